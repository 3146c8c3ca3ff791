//! List filters: from the text of a query to a [`Filter`] that any store can apply.
//!
//! May depend on: `filter`, `text`, `logos`, which finds the tokens, and the crate's search attributes.
//!
//! Rules: docs/reference/behaviour.md#list-filters. The steps are [`tokens`], [`syntax`] (what was written), and [`convert`]
//! (what it means, by the types of the fields). The grammar is our own: `STARTS_WITH` is
//! not SQL, the error texts are part of the API, and no query, however long, may cause deep recursion.

mod convert;
mod fields;
mod literals;
mod syntax;
mod times;
mod token;
mod tokens;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use filter::{Column, Filter, OrderBy, SearchAttributeType};

pub use self::fields::{attribute_name, attribute_type};
pub use self::times::with_fixed_times;
pub(crate) use self::tokens::QUERY_BYTES_MAX;

/// What is listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    #[default]
    Workflows,
    /// Standalone activities: `ActivityId` is a row's workflow id, `ActivityType` its workflow
    /// type, and `ExecutionStatus` the number of an `ActivityExecutionStatus`.
    Activities,
    /// Schedules: `ScheduleId` is a row's workflow id. A query may only name it, `TemporalSchedulePaused`, and custom
    /// attributes.
    Schedules,
    /// Standalone Nexus operations: `OperationId` is a row's workflow id, `Operation` its workflow type, `Endpoint`
    /// its task queue, and `ExecutionStatus` the number of a `NexusOperationExecutionStatus`.
    NexusOperations,
}

/// The attribute that holds the service of a standalone Nexus operation.
pub(crate) const NEXUS_SERVICE: &str = "TemporalNexusService";
/// The attribute that holds the request id of a standalone Nexus operation.
pub(crate) const NEXUS_REQUEST_ID: &str = "TemporalNexusRequestId";

/// How to read a query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    pub scope: Scope,
    /// Allows what Temporal's server refuses: ORDER BY, and GROUP BY with any fields.
    pub extended: bool,
}

/// A parsed query.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// The rows that match.
    pub filter: Filter,
    /// The columns by which rows are counted. Only for counts; lists ignore it.
    pub group_by: Vec<Column>,
    /// The order. Empty means the default order.
    pub order_by: Vec<OrderBy>,
    /// Whether the query names `TemporalNamespaceDivision`. If not, the caller leaves out all rows that have one, or,
    /// for a scope with its own division, all rows of other divisions.
    pub mentions_division: bool,
    /// All attributes in the query, as they were written.
    pub names: BTreeSet<String>,
}

/// Why a query is refused. `Display` is the message on the wire, with INVALID_ARGUMENT.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// The query is not SQL. The position counts from the start of the whole statement that Temporal's server builds
    /// from it.
    #[error("invalid query: malformed SQL query: syntax error at position {position}{near}")]
    Malformed {
        /// The position of the error.
        position: usize,
        /// ` near '…'`, or empty.
        near: String,
    },
    /// The query is SQL that lists do not support.
    #[error("invalid query: operation is not supported: {0}")]
    NotSupported(String),
    /// The query makes no sense.
    #[error("invalid query: invalid expression: {0}")]
    InvalidExpression(String),
    /// The query names an unknown attribute.
    #[error("invalid query: invalid search attribute: {0}")]
    UnknownAttribute(String),
    /// The query names an attribute by which schedules cannot be listed.
    #[error("invalid query filter for schedules: cannot filter on {0:?}")]
    NotOfSchedules(String),
}

/// Parses a query. An empty one matches all rows. `attributes` returns the type of a custom search attribute of the
/// namespace.
pub fn parse(
    query: &str,
    attributes: &dyn Fn(&str) -> Option<SearchAttributeType>,
    options: Options,
) -> Result<Query, FilterError> {
    let statement = syntax::parse(query)?;
    convert::convert(statement, attributes, options)
}
