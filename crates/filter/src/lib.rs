//! What can be asked about a list of executions: columns, filters over them, and orders.
//!
//! The engine makes a [`Filter`] from the text of a query, and every store applies it. So this crate knows neither how a
//! query is written nor how rows are stored.
//!
//! The logic is that of SQL, with three values: a comparison with a missing value is neither true nor false, so neither
//! it nor its negation matches the row.

mod combine;
mod matches;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
pub use text::search::Needle;
use uuid::Uuid;

pub use self::combine::{DEPTH_MAX, PARTS_MAX, VALUES_MAX};
pub use self::matches::{RowValue, compare};

/// What a filter, an order or a group can refer to.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Column {
    /// The workflow id; text.
    WorkflowId,
    /// The run id: a UUID, or text for comparisons with other text.
    RunId,
    /// The workflow type; text.
    WorkflowType,
    /// The number of the status; integer.
    Status,
    /// The task queue; text.
    TaskQueue,
    /// Nanoseconds since the epoch.
    StartTime,
    /// Nanoseconds since the epoch.
    ExecutionTime,
    /// Nanoseconds since the epoch; missing while the run is open.
    CloseTime,
    /// Events.
    HistoryLength,
    /// Bytes.
    HistorySize,
    /// Transitions.
    StateTransitionCount,
    /// Nanoseconds from execution time to close time, at least 0; missing while the run is open.
    ExecutionDuration,
    /// Text; missing without a parent.
    ParentWorkflowId,
    /// UUID; missing without a parent.
    ParentRunId,
    /// Text.
    RootWorkflowId,
    /// UUID.
    RootRunId,
    /// Text; missing for ordinary rows. A filter that names it also sees rows with a division.
    Division,
    /// A search attribute. A row with the same attribute of another type counts as a row without it.
    Attribute(Arc<str>, SearchAttributeType),
    /// The workflow id after this many characters, for ids that are stored with a prefix; text.
    IdAfter(u8),
}

/// The type of a search attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SearchAttributeType {
    /// Text that is searched by its words. Supports only [`Filter::AnyToken`] and [`Filter::IsNull`].
    Text,
    /// Text that is compared as a whole.
    Keyword,
    /// A signed 64-bit integer.
    Int,
    /// Can also be compared with integers.
    Double,
    Bool,
    /// Is compared with [`Value::Int`] in nanoseconds since the epoch.
    Datetime,
    /// A set of keywords. Supports only [`Filter::Contains`] and [`Filter::IsNull`].
    KeywordList,
}

impl SearchAttributeType {
    /// All types, in the order of the wire.
    pub const ALL: [Self; 7] = [
        Self::Text,
        Self::Keyword,
        Self::Int,
        Self::Double,
        Self::Bool,
        Self::Datetime,
        Self::KeywordList,
    ];

    /// The name in messages and in a payload's `type` metadata.
    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "Text",
            Self::Keyword => "Keyword",
            Self::Int => "Int",
            Self::Double => "Double",
            Self::Bool => "Bool",
            Self::Datetime => "Datetime",
            Self::KeywordList => "KeywordList",
        }
    }
}

/// A value to compare with, or the value of a group.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Value {
    /// Missing. Only the store returns it.
    Null,
    /// For columns of type Bool.
    Bool(bool),
    /// For integers, statuses, times (nanoseconds since the epoch) and durations (nanoseconds).
    Int(i64),
    /// For columns of type Double.
    Double(f64),
    /// For keywords and names.
    Text(String),
    /// For run ids.
    Uuid(Uuid),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Comparison {
    Eq,
    Ne,
    Lt,
    Le,
    Gt,
    Ge,
}

/// Which rows match.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Filter {
    /// All rows.
    True,
    /// The rows that match all parts. Without parts: all rows.
    And(Vec<Filter>),
    /// The rows that match any part. Without parts: none.
    Or(Vec<Filter>),
    /// The rows for which the part is false.
    Not(Box<Filter>),
    /// The rows whose value has this relation to `value`.
    Compare { column: Column, op: Comparison, value: Value },
    /// The rows whose value is one of these. An empty list is false for every row that has a value.
    In { column: Column, values: Vec<Value> },
    /// The rows whose value is between these two, inclusive.
    Between { column: Column, low: Value, high: Value },
    /// The rows without a value. If `IsNull(CloseTime)` must hold, a list of open runs does not read the closed ones.
    /// So a caller that asks for a status that only open runs have should add it.
    IsNull(Column),
    /// The rows whose text begins with the prefix.
    StartsWith {
        /// A column with text or a run id.
        column: Column,
        prefix: String,
    },
    /// The rows whose text has this part, in any letter case, as a [`Needle`] finds it.
    HasPart {
        /// A column with text or a run id.
        column: Column,
        /// At most [`PART_BYTES_MAX`].
        text: String,
    },
    /// The rows whose text has any of these tokens, in upper or lower case.
    AnyToken {
        /// A column of type Text.
        column: Column,
        /// Each token is split into words like the text. These words must be next to each other in the text: `order-17`
        /// is not found in `order-18 of 17`.
        tokens: Vec<String>,
    },
    /// The rows whose keyword list has any of these keywords.
    Contains { column: Column, values: Vec<String> },
}

/// One column of an order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderBy {
    /// The column. It must not have type Text or KeywordList.
    pub column: Column,
    /// The greatest value first. Rows without a value always come last.
    pub descending: bool,
}

/// How the values of a column are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Text,
    Uuid,
    Int,
    Double,
    Bool,
    Words,
    Set,
}

/// The longest text of [`Filter::HasPart`]. A database may need a regular expression for it.
pub const PART_BYTES_MAX: usize = 1000;

/// The limit for the values of all groups of a count.
const GROUP_VALUES_MAX: usize = 5_000;

/// A filter, an order or a group that no store supports: a value has the wrong type, or the column does not have the
/// operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unsupported(pub String);

impl Column {
    pub fn kind(&self) -> Kind {
        match self {
            Self::WorkflowId
            | Self::IdAfter(_)
            | Self::WorkflowType
            | Self::TaskQueue
            | Self::ParentWorkflowId
            | Self::RootWorkflowId
            | Self::Division => Kind::Text,
            Self::RunId | Self::ParentRunId | Self::RootRunId => Kind::Uuid,
            Self::Status
            | Self::StartTime
            | Self::ExecutionTime
            | Self::CloseTime
            | Self::HistoryLength
            | Self::HistorySize
            | Self::StateTransitionCount
            | Self::ExecutionDuration => Kind::Int,
            Self::Attribute(_, attribute_type) => match attribute_type {
                SearchAttributeType::Keyword => Kind::Text,
                SearchAttributeType::Text => Kind::Words,
                SearchAttributeType::Int | SearchAttributeType::Datetime => Kind::Int,
                SearchAttributeType::Double => Kind::Double,
                SearchAttributeType::Bool => Kind::Bool,
                SearchAttributeType::KeywordList => Kind::Set,
            },
        }
    }

    /// Checks that a row has at most one value in this column.
    pub fn check_single(&self) -> Result<(), Unsupported> {
        match self.kind() {
            Kind::Words | Kind::Set => Err(Unsupported(format!(
                "{self:?} has several values in a row, which cannot be compared, sorted or grouped"
            ))),
            _ => Ok(()),
        }
    }

    fn check_value(&self, value: &Value) -> Result<(), Unsupported> {
        let fits = match (self.kind(), value) {
            (Kind::Text | Kind::Uuid, Value::Text(_))
            | (Kind::Uuid, Value::Uuid(_))
            | (Kind::Int | Kind::Double, Value::Int(_))
            | (Kind::Bool, Value::Bool(_)) => true,
            (Kind::Double, Value::Double(number)) => !number.is_nan(),
            _ => false,
        };
        if fits {
            return Ok(());
        }
        Err(Unsupported(format!("{self:?} does not compare with {value:?}")))
    }
}

impl Filter {
    /// Whether the filter names the namespace division, and so must see rows with one.
    pub fn names_division(&self) -> bool {
        match self {
            Self::And(parts) | Self::Or(parts) => parts.iter().any(Self::names_division),
            Self::Not(part) => part.names_division(),
            part => part.column() == Some(&Column::Division),
        }
    }

    /// The column of a filter that does not consist of other filters.
    pub fn column(&self) -> Option<&Column> {
        match self {
            Self::True | Self::And(_) | Self::Or(_) | Self::Not(_) => None,
            Self::Compare { column, .. }
            | Self::In { column, .. }
            | Self::Between { column, .. }
            | Self::IsNull(column)
            | Self::StartsWith { column, .. }
            | Self::HasPart { column, .. }
            | Self::AnyToken { column, .. }
            | Self::Contains { column, .. } => Some(column),
        }
    }

    /// Checks the size of the filter, and that the column of each operation supports it, so that every store refuses the
    /// same filters.
    pub fn check(&self) -> Result<(), Unsupported> {
        // A caller may put the largest query into one more part.
        if !self.fits(1) {
            return Err(Unsupported("it is too large".to_owned()));
        }
        self.check_parts()
    }

    fn check_parts(&self) -> Result<(), Unsupported> {
        match self {
            Self::True | Self::IsNull(_) => Ok(()),
            Self::And(parts) | Self::Or(parts) => parts.iter().try_for_each(Self::check_parts),
            Self::Not(part) => part.check_parts(),
            Self::Compare { column, value, .. } => column.check_value(value),
            Self::In { column, values } => {
                column.check_single()?;
                values.iter().try_for_each(|value| column.check_value(value))
            }
            Self::Between { column, low, high } => {
                column.check_value(low)?;
                column.check_value(high)
            }
            Self::StartsWith { column, .. } => {
                column.require(&[Kind::Text, Kind::Uuid], "StartsWith")
            }
            Self::HasPart { text, .. } if text.len() > PART_BYTES_MAX => {
                Err(Unsupported(format!("a part may have at most {PART_BYTES_MAX} bytes")))
            }
            Self::HasPart { column, .. } => column.require(&[Kind::Text, Kind::Uuid], "HasPart"),
            Self::AnyToken { column, .. } => column.require(&[Kind::Words], "AnyToken"),
            Self::Contains { column, .. } => column.require(&[Kind::Set], "Contains"),
        }
    }
}

impl Column {
    fn require(&self, kinds: &[Kind], operation: &str) -> Result<(), Unsupported> {
        if kinds.contains(&self.kind()) {
            return Ok(());
        }
        Err(Unsupported(format!("{self:?} does not have {operation}")))
    }
}

/// The order in which a list is sorted.
#[derive(Debug)]
pub struct Order {
    pub by: Vec<OrderBy>,
    /// The caller asked for no order, so open runs come first.
    pub is_default: bool,
}

impl Order {
    /// The requested order with each column checked, or the default order if it is empty.
    pub fn new(asked: &[OrderBy]) -> Result<Self, Unsupported> {
        asked.iter().try_for_each(|by| by.column.check_single())?;
        let is_default = asked.is_empty();
        let newest_first = |column| OrderBy { column, descending: true };
        let by = if is_default {
            [Column::CloseTime, Column::StartTime].map(newest_first).to_vec()
        } else {
            asked.to_vec()
        };
        Ok(Self { by, is_default })
    }
}

/// How many groups a count may have. Each group is read, held in memory and sent with one value per column.
pub fn groups_max(group_by: &[Column]) -> usize {
    GROUP_VALUES_MAX / group_by.len().max(1)
}

pub fn check_groups(count: usize, group_by: &[Column]) -> Result<(), Unsupported> {
    let max = groups_max(group_by);
    if count > max {
        return Err(Unsupported(format!("'GROUP BY' clause leads to more than {max} groups")));
    }
    Ok(())
}

/// Whether rows with equal values are sorted by descending run id. The direction is that of the last column.
pub fn ties_descend(order: &[OrderBy]) -> bool {
    order.last().is_none_or(|by| by.descending)
}

/// The words of a text, in lower case. All characters except letters and digits separate words.
pub fn words(text: &str) -> impl Iterator<Item = String> + '_ {
    text.split(|character: char| !character.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
}

/// The words of a text in sequence, with a space before and after each. Empty if there are no words. A text has a token
/// if its phrase contains the token's phrase.
pub fn phrase(text: &str) -> String {
    words(text).fold(String::new(), |phrase, word| {
        let start = if phrase.is_empty() { " " } else { "" };
        phrase + start + &word + " "
    })
}
