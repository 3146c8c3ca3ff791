//! Search attributes: which ones exist, their types, which of them clients may set, and how they are stored.
//!
//! May depend on: `proto`, `serde_json`.
//!
//! Rules: docs/reference/behaviour.md#search-attributes. Names are those that users see. There are no separate column names.

pub mod value;

#[cfg(test)]
mod tests;

pub use filter::SearchAttributeType;
use prost::Message;
use proto::temporal::api::common::v1::{Payload, SearchAttributes};
use proto::temporal::api::enums::v1::IndexedValueType;

pub use self::value::{Value, decode};

/// Prefix of names that no user may define.
pub const RESERVED_PREFIX: &str = "Temporal";

/// The attribute that separates schedules, batches and activities from workflows in one list.
pub(crate) const NAMESPACE_DIVISION: &str = "TemporalNamespaceDivision";

/// True for the run that stands for a cron workflow in lists. False for a failed run of a cron workflow or a cron function, which is
/// no new error, because its cron reports it. Only filters have it.
pub const CRON: &str = "SteadfastCron";
/// Why a workflow is stuck or has failed.
pub const PROBLEM: &str = "SteadfastProblem";
/// The type of the activity that fails. Not set if the workflow's code fails.
pub const PROBLEM_ACTIVITY: &str = "SteadfastProblemActivity";
/// The error, without ids and long numbers.
pub const PROBLEM_ERROR: &str = "SteadfastProblemError";
/// The task queue without a worker on which a workflow waits. It is not stored: a worker that does not come writes nothing,
/// so filters ask the task queues.
pub const PROBLEM_QUEUE: &str = "SteadfastProblemQueue";
/// Whether a workflow does not progress by itself, for whatever reason. Filters compute it from the others.
pub const STUCK: &str = "SteadfastStuck";

/// The type that a number on the wire means. `None` for "unspecified" and for unknown numbers.
pub fn type_from_wire(number: i32) -> Option<SearchAttributeType> {
    SearchAttributeType::ALL.into_iter().find(|kind| type_to_wire(*kind) == number)
}

pub fn type_to_wire(kind: SearchAttributeType) -> i32 {
    let wire = match kind {
        SearchAttributeType::Text => IndexedValueType::Text,
        SearchAttributeType::Keyword => IndexedValueType::Keyword,
        SearchAttributeType::Int => IndexedValueType::Int,
        SearchAttributeType::Double => IndexedValueType::Double,
        SearchAttributeType::Bool => IndexedValueType::Bool,
        SearchAttributeType::Datetime => IndexedValueType::Datetime,
        SearchAttributeType::KeywordList => IndexedValueType::KeywordList,
    };
    wire.into()
}

/// Where the value of a system attribute comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A field of every row, derived from the execution itself.
    Row,
    /// Stored among the search attributes. Clients may also set it.
    Shared,
    /// Stored among the search attributes. Only the server sets it.
    Server,
}

/// The system's attributes: name, type, origin. Sorted by name.
const SYSTEM: [(&str, SearchAttributeType, Origin); 39] = {
    use Origin::{Row, Server, Shared};
    use SearchAttributeType::{Bool, Datetime, Int, Keyword, KeywordList};
    [
        ("BatcherNamespace", Keyword, Shared),
        ("BatcherUser", Keyword, Shared),
        ("BinaryChecksums", KeywordList, Shared),
        ("BuildIds", KeywordList, Shared),
        ("CloseTime", Datetime, Row),
        ("ExecutionDuration", Int, Row),
        ("ExecutionStatus", Keyword, Row),
        ("ExecutionTime", Datetime, Row),
        ("HistoryLength", Int, Row),
        ("HistorySizeBytes", Int, Row),
        ("ParentRunId", Keyword, Row),
        ("ParentWorkflowId", Keyword, Row),
        ("RootRunId", Keyword, Row),
        ("RootWorkflowId", Keyword, Row),
        ("RunId", Keyword, Row),
        ("StartTime", Datetime, Row),
        ("StateTransitionCount", Int, Row),
        (CRON, Bool, Server),
        (PROBLEM, Keyword, Server),
        (PROBLEM_ACTIVITY, Keyword, Server),
        (PROBLEM_ERROR, Keyword, Server),
        (PROBLEM_QUEUE, Keyword, Server),
        (STUCK, Bool, Server),
        ("TaskQueue", Keyword, Row),
        ("TemporalChangeVersion", KeywordList, Shared),
        ("TemporalExternalPayloadCount", Int, Server),
        ("TemporalExternalPayloadSizeBytes", Int, Server),
        (NAMESPACE_DIVISION, Keyword, Shared),
        ("TemporalPauseInfo", KeywordList, Shared),
        ("TemporalReportedProblems", KeywordList, Shared),
        ("TemporalSchedulePaused", Bool, Shared),
        ("TemporalScheduledById", Keyword, Shared),
        ("TemporalScheduledStartTime", Datetime, Shared),
        ("TemporalUsedWorkerDeploymentVersions", KeywordList, Server),
        ("TemporalWorkerDeployment", Keyword, Server),
        ("TemporalWorkerDeploymentVersion", Keyword, Server),
        ("TemporalWorkflowVersioningBehavior", Keyword, Server),
        ("WorkflowId", Keyword, Row),
        ("WorkflowType", Keyword, Row),
    ]
};

/// Names that are not attributes, and that users may not define.
const RESERVED: [&str; 4] = ["Memo", "MemoEncoding", "NamespaceId", "VisibilityTaskKey"];

/// The attributes of every namespace, by name. ListSearchAttributes calls them system attributes.
pub fn system_attributes() -> impl Iterator<Item = (&'static str, SearchAttributeType)> {
    SYSTEM.into_iter().map(|(name, kind, _)| (name, kind))
}

/// The type and origin of a system attribute. `None` for any other name.
pub fn system(name: &str) -> Option<(SearchAttributeType, Origin)> {
    let index = SYSTEM.binary_search_by(|(other, _, _)| (*other).cmp(name)).ok()?;
    let (_, kind, origin) = SYSTEM[index];
    Some((kind, origin))
}

/// Whether the system reserves a name, so that users may not define it.
pub fn is_reserved(name: &str) -> bool {
    system(name).is_some() || RESERVED.contains(&name) || name.starts_with(RESERVED_PREFIX)
}

/// How much may be set at once (docs/reference/behaviour.md#sizes). A value that equals its limit is allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Attributes of one execution.
    pub key_count_max: usize,
    /// Bytes of one value.
    pub value_bytes_max: usize,
    /// Bytes of all attributes, as encoded on the wire.
    pub total_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { key_count_max: 100, value_bytes_max: 2 * 1024, total_bytes_max: 40 * 1024 }
    }
}

/// Why attributes are refused. `Display` is the message on the wire, with INVALID_ARGUMENT.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SearchAttributeError {
    /// The attribute does not exist.
    #[error("Namespace {namespace} has no mapping defined for search attribute {name}")]
    Unknown { namespace: String, name: String },
    /// Only the server may set it.
    #[error("{0} attribute can't be set in SearchAttributes")]
    NotSettable(String),
    /// The value is not of the attribute's type.
    #[error("invalid value for search attribute {name} of type {}: {value}", .kind.name())]
    WrongType {
        name: String,
        kind: SearchAttributeType,
        /// The value, as Temporal's server prints it.
        value: String,
    },
    /// There are too many attributes.
    #[error("number of search attributes {count} exceeds limit {limit}")]
    TooMany { count: usize, limit: usize },
    /// One value is too large.
    #[error("search attribute {name} value size {size} exceeds size limit {limit}")]
    ValueTooLarge { name: String, size: usize, limit: usize },
    /// All values together are too large.
    #[error("total size of search attributes {size} exceeds size limit {limit}")]
    TotalTooLarge {
        /// The size of all values in bytes.
        size: usize,
        limit: usize,
    },
    /// A name that users may not define.
    #[error("Search attribute {0} is reserved by system.")]
    Reserved(String),
    /// A type that does not exist.
    #[error("Unknown search attribute type: {0}.")]
    UnknownType(i32),
}

/// Checks the definition of an attribute, and returns its type.
pub fn check_definition(
    name: &str,
    kind: i32,
) -> Result<SearchAttributeType, SearchAttributeError> {
    if is_reserved(name) {
        return Err(SearchAttributeError::Reserved(name.to_owned()));
    }
    type_from_wire(kind).ok_or(SearchAttributeError::UnknownType(kind))
}

/// Checks the attributes that a client or a worker sets, in the order of Temporal's server: all names, then the number,
/// then each value, then the sizes. `custom` returns the type of a user's attribute.
pub fn validate(
    attributes: &SearchAttributes,
    namespace: &str,
    custom: &dyn Fn(&str) -> Option<SearchAttributeType>,
    limits: Limits,
) -> Result<(), SearchAttributeError> {
    let fields = &attributes.indexed_fields;
    if let Some(name) = fields.keys().find(|name| system(name).is_none() && custom(name).is_none())
    {
        return Err(SearchAttributeError::Unknown {
            namespace: namespace.to_owned(),
            name: name.clone(),
        });
    }
    if fields.len() > limits.key_count_max {
        return Err(SearchAttributeError::TooMany {
            count: fields.len(),
            limit: limits.key_count_max,
        });
    }
    for (name, payload) in fields {
        validate_value(name, payload, custom)?;
    }
    validate_sizes(attributes, limits)
}

fn validate_value(
    name: &str,
    payload: &Payload,
    custom: &dyn Fn(&str) -> Option<SearchAttributeType>,
) -> Result<(), SearchAttributeError> {
    let kind = match system(name) {
        Some((kind, Origin::Shared)) => Some(kind),
        Some(_) => return Err(SearchAttributeError::NotSettable(name.to_owned())),
        None => custom(name),
    };
    let Some(kind) = kind else { return Ok(()) };
    match decode(payload, kind) {
        Ok(_) => Ok(()),
        Err(undecodable) => Err(SearchAttributeError::WrongType {
            name: name.to_owned(),
            kind,
            value: undecodable.0,
        }),
    }
}

fn validate_sizes(
    attributes: &SearchAttributes,
    limits: Limits,
) -> Result<(), SearchAttributeError> {
    for (name, payload) in &attributes.indexed_fields {
        if payload.data.len() > limits.value_bytes_max {
            return Err(SearchAttributeError::ValueTooLarge {
                name: name.clone(),
                size: payload.data.len(),
                limit: limits.value_bytes_max,
            });
        }
    }
    let size = attributes.encoded_len();
    if size > limits.total_bytes_max {
        return Err(SearchAttributeError::TotalTooLarge { size, limit: limits.total_bytes_max });
    }
    Ok(())
}

/// Valid attributes in the form of a start event: each value is unchanged, with its type in the metadata. Empty ones
/// are left out.
pub fn normalise(
    attributes: &SearchAttributes,
    custom: &dyn Fn(&str) -> Option<SearchAttributeType>,
) -> SearchAttributes {
    let mut typed = with_types(attributes, custom);
    typed.indexed_fields.retain(|_, payload| !value::is_none(payload));
    typed
}

/// Valid attributes in the form of an upsert event: as [`normalise`], but with the empty ones, which delete an
/// attribute.
pub(crate) fn with_types(
    attributes: &SearchAttributes,
    custom: &dyn Fn(&str) -> Option<SearchAttributeType>,
) -> SearchAttributes {
    let mut typed = attributes.clone();
    for (name, payload) in &mut typed.indexed_fields {
        let kind = system(name).map(|(kind, _)| kind).or_else(|| custom(name));
        if let Some(kind) = kind {
            // An SDK finds a value by the type of its own key, which may differ from the registered one.
            let given = payload.metadata.entry(value::TYPE.to_owned());
            given.or_insert_with(|| kind.name().as_bytes().into());
        }
    }
    typed
}
