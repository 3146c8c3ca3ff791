//! Lists and counts of executions. Converts the text of a query to the store's filter, and the store's rows to messages
//! of the API.

use bytes::Bytes;
use engine::Namespace;
use engine::execution::Kind;
use engine::explain::problem::open_problems;
use engine::routing::deployment::Version;
use engine::search::search_attributes::PROBLEM;
use engine::search::visibility::{self, FilterError, Options, Query, Scope, attribute_type};
use engine::values::time::{Timestamp, wire};
use engine::workflows::schedule;
use prost::Message;
use proto::Lists;
use proto::temporal::api::common::v1::{
    Memo, Payload, SearchAttributes, WorkflowExecution, WorkflowType,
};
use proto::temporal::api::enums::v1::{
    ActivityExecutionStatus, NexusOperationExecutionStatus, WorkflowExecutionStatus,
};
use proto::temporal::api::filter::v1::StartTimeFilter;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use rpc::error::WireError;
use rpc::page_token::{PageTokens, page_size};
use serde_json::json;
use store::{
    Column, Comparison, ExecutionKey, Filter, OrderBy, Row, SearchAttributeType, Store, StoreError,
    Value,
};
use uuid::Uuid;

/// The most rows on a page, and the number of rows if the page size is unset.
const PAGE_SIZE_MAX: usize = 1000;

pub use engine::explain::function::RECENT_FOR;

pub fn open() -> Filter {
    Filter::IsNull(Column::CloseTime)
}

/// Open workflows where something fails again and again. The store finds the values of an attribute by their index, but not
/// "any value".
pub fn stuck() -> Filter {
    let column = Column::Attribute(PROBLEM.into(), SearchAttributeType::Keyword);
    let values = open_problems().map(Value::Text).collect();
    // The negation must find workflows without this attribute.
    let has_value = Filter::Not(Box::new(Filter::IsNull(column.clone())));
    Filter::And(vec![open(), has_value, Filter::In { column, values }])
}

/// Runs that have closed with this status within [`RECENT_FOR`].
pub fn closed_recently(status: WorkflowExecutionStatus, now: Timestamp) -> Filter {
    let since = Value::Int(now.before(RECENT_FOR).0);
    Filter::And(vec![
        Filter::Not(Box::new(open())),
        status_is(status),
        Filter::Compare { column: Column::CloseTime, op: Comparison::Ge, value: since },
    ])
}

/// Counts by the values of columns. `None` if the store refuses this many groups.
///
/// # Errors
/// Other errors of the store.
pub async fn count_groups(
    store: &dyn Store,
    namespace: Uuid,
    filter: &Filter,
    columns: &[Column],
) -> Result<Option<Vec<(Vec<Value>, u64)>>, StoreError> {
    match store.count(namespace, filter, columns).await {
        Err(StoreError::InvalidFilter { .. }) => Ok(None),
        counted => counted.map(Some),
    }
}

/// Converts a list's query to a filter and an order. An empty order means the default one.
///
/// # Errors
/// INVALID_ARGUMENT with the documented texts (docs/reference/behaviour.md#list-filters).
pub fn filter_and_order(
    query: &str,
    namespace: &Namespace,
) -> Result<(Filter, Vec<OrderBy>), WireError> {
    let query = parse(query, namespace)?;
    Ok((query.filter, query.order_by))
}

/// A query about schedules that are not deleted. Queries use the id of the schedule, and rows have the id of its
/// execution.
///
/// # Errors
/// As [`filter_and_order`].
pub fn schedules(query: &str, namespace: &Namespace) -> Result<Scoped, WireError> {
    let scoped = Scoped::parse(query, namespace, Kind::Schedule)?;
    let open = status_is(WorkflowExecutionStatus::Running);
    Ok(Scoped { filter: Filter::And(vec![open, with_execution_ids(scoped.filter)]), ..scoped })
}

fn with_execution_ids(filter: Filter) -> Filter {
    let id = |value: Value| match value {
        Value::Text(id) => Value::Text(schedule::workflow_id(&id)),
        value => value,
    };
    let column = Column::WorkflowId;
    filter.map(&|part| match part {
        Filter::Compare { column: Column::WorkflowId, op, value } => {
            Filter::Compare { column: column.clone(), op, value: id(value) }
        }
        Filter::In { column: Column::WorkflowId, values } => {
            Filter::In { column: column.clone(), values: values.into_iter().map(id).collect() }
        }
        Filter::Between { column: Column::WorkflowId, low, high } => {
            Filter::Between { column: column.clone(), low: id(low), high: id(high) }
        }
        Filter::StartsWith { column: Column::WorkflowId, prefix } => {
            Filter::StartsWith { column: column.clone(), prefix: schedule::workflow_id(&prefix) }
        }
        Filter::HasPart { column: Column::WorkflowId, text } => Filter::HasPart {
            column: Column::IdAfter(schedule::WORKFLOW_ID_PREFIX.len() as u8),
            text,
        },
        part => part,
    })
}

/// Replaces the relative times and plain dates in a query with what they mean at `now`. Every query of a caller needs this
/// before it is parsed.
pub fn fix_times(query: &mut String, namespace: &Namespace, now: Timestamp) {
    if let Some(fixed) = with_fixed_times(query, namespace, now) {
        *query = fixed;
    }
}

fn with_fixed_times(query: &str, namespace: &Namespace, now: Timestamp) -> Option<String> {
    visibility::with_fixed_times(query, &|name| namespace.search_attributes.get(name).copied(), now)
}

/// When the first page of a list was read, if its query has a relative time. The tokens of such a list end with it, so that
/// "in the last hour" is the same hour on all pages.
pub struct FirstPage(Option<Timestamp>);

impl FirstPage {
    /// As [`fix_times`], for any page of a list. Takes the time off its token.
    pub fn fix_times(
        query: &mut String,
        token: &mut Bytes,
        namespace: &Namespace,
        now: Timestamp,
    ) -> Self {
        if with_fixed_times(query, namespace, now).is_none() {
            return Self(None);
        }
        let mut time = now;
        // What is too short stays, and is refused as a token.
        if let Some((rest @ [_, ..], nanos)) = token.split_last_chunk() {
            (time, *token) = (Timestamp(i64::from_be_bytes(*nanos)), token.slice(..rest.len()));
        }
        fix_times(query, namespace, time);
        Self(Some(time))
    }

    /// The token for the caller.
    pub fn token(&self, next: Bytes) -> Bytes {
        match self.0 {
            Some(time) if !next.is_empty() => [&next[..], &time.0.to_be_bytes()].concat().into(),
            _ => next,
        }
    }
}

/// A query about executions of one kind, converted for the store. It has no order.
pub struct Scoped {
    pub kind: Kind,
    pub filter: Filter,
    /// The columns that define the groups of a count.
    pub group_by: Vec<Column>,
}

impl Scoped {
    /// Parses a query about executions of a kind.
    ///
    /// # Errors
    /// As [`filter_and_order`].
    pub fn parse(query: &str, namespace: &Namespace, kind: Kind) -> Result<Self, WireError> {
        let scope = match kind {
            Kind::Workflow
            | Kind::BatchOperation
            | Kind::QueueSet
            | Kind::EventBus
            | Kind::FunctionRun
            | Kind::Stream => Scope::Workflows,
            Kind::Activity => Scope::Activities,
            Kind::Schedule => Scope::Schedules,
            Kind::NexusOperation => Scope::NexusOperations,
        };
        if kind.division().is_none() {
            let query = parse(query, namespace)?;
            if !query.order_by.is_empty() {
                let refusal = FilterError::NotSupported("'ORDER BY' clause".to_owned());
                return Err(WireError::invalid(refusal.to_string()));
            }
            return Ok(Self { kind, filter: query.filter, group_by: query.group_by });
        }
        let query = parse_with(query, namespace, Options { scope, ..Options::default() })?;
        let filter = Filter::And(vec![kind_is(kind), query.filter]);
        Ok(Self { kind, filter, group_by: query.group_by })
    }

    /// Counts the rows, in groups if the query asks for them. `group` makes a group of the values that its rows have in
    /// common, and their count.
    ///
    /// # Errors
    /// Errors of the store.
    pub async fn count<G>(
        self,
        store: &dyn Store,
        namespace: Uuid,
        group: fn(Vec<Payload>, i64) -> G,
    ) -> Result<(i64, Vec<G>), WireError> {
        let columns = self.group_by;
        let counted = store.count(namespace, &self.filter, &columns).await?;
        let wire_count = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
        let count = counted.iter().map(|(_, count)| wire_count(*count)).sum();
        let groups = counted.into_iter().filter(|_| !columns.is_empty());
        let groups = groups.map(|(values, count)| {
            let values = values.iter().zip(&columns);
            let shown = values.map(|(value, column)| group_value(value, column, self.kind));
            group(shown.collect(), wire_count(count))
        });
        Ok((count, groups.collect()))
    }
}

/// Counts the open workflows that are pinned to a version.
///
/// # Errors
/// Errors of the store.
pub async fn count_pinned(
    store: &dyn Store,
    namespace: Uuid,
    version: &Version,
) -> Result<i64, StoreError> {
    let is = |column, value| Filter::Compare { column, op: Comparison::Eq, value };
    let keyword = |name: &str, text: &str| {
        let column = Column::Attribute(name.into(), SearchAttributeType::Keyword);
        is(column, Value::Text(text.to_owned()))
    };
    let running = i64::from(WorkflowExecutionStatus::Running as i32);
    let filter = Filter::And(vec![
        keyword("TemporalWorkerDeploymentVersion", &version.to_string()),
        keyword("TemporalWorkflowVersioningBehavior", "Pinned"),
        is(Column::Status, Value::Int(running)),
    ]);
    let counted = store.count(namespace, &filter, &[]).await?;
    let count: u64 = counted.iter().map(|(_, count)| count).sum();
    Ok(i64::try_from(count).unwrap_or(i64::MAX))
}

fn parse(query: &str, namespace: &Namespace) -> Result<Query, WireError> {
    // We allow more than the reference: any order, and groups by any field.
    let options = Options { extended: true, ..Options::default() };
    parse_with(query, namespace, options)
}

fn parse_with(query: &str, namespace: &Namespace, options: Options) -> Result<Query, WireError> {
    let custom = |name: &str| namespace.search_attributes.get(name).copied();
    let parsed = visibility::parse(query, &custom, options);
    let query = parsed.map_err(|error| WireError::invalid(error.to_string()))?;
    Ok(Query { filter: with_close_time(query.filter), ..query })
}

/// A status also says whether a run is open. The store does not know that, but its indexes need it, so the filter says
/// both.
fn with_close_time(filter: Filter) -> Filter {
    filter.map(&|part| {
        let Filter::Compare { column: Column::Status, op: Comparison::Eq, value } = &part else {
            return part;
        };
        let open = [WorkflowExecutionStatus::Running, WorkflowExecutionStatus::Paused];
        let is_open = open.iter().any(|open| *value == Value::Int(i64::from(*open as i32)));
        Filter::And(vec![part, Filter::IsNull(Column::CloseTime).negate_if(!is_open)])
    })
}

/// A value that the rows of a group have in common, as a payload with its type. A status is given by its name.
fn group_value(value: &Value, column: &Column, kind: Kind) -> Payload {
    let json = match (value, column) {
        (Value::Int(number), Column::Status) => json!(status_name(kind, *number)),
        (Value::Null, _) => json!(null),
        (Value::Bool(truth), _) => json!(truth),
        (Value::Int(number), _) => json!(number),
        (Value::Double(number), _) => json!(number),
        (Value::Text(text), _) => json!(text),
        (Value::Uuid(id), _) => json!(id.to_string()),
    };
    let metadata = [("encoding", "json/plain"), ("type", attribute_type(column).name())];
    Payload {
        metadata: metadata
            .map(|(key, text)| (key.to_owned(), Bytes::from_static(text.as_bytes())))
            .into(),
        data: json.to_string().into(),
        ..Default::default()
    }
}

/// A status as queries write it, such as `TimedOut`.
fn status_name(kind: Kind, number: i64) -> String {
    let number = i32::try_from(number).unwrap_or_default();
    let name = match kind {
        Kind::Workflow
        | Kind::Schedule
        | Kind::BatchOperation
        | Kind::QueueSet
        | Kind::EventBus
        | Kind::FunctionRun
        | Kind::Stream => {
            WorkflowExecutionStatus::try_from(number).unwrap_or_default().as_str_name()
        }
        Kind::Activity => {
            ActivityExecutionStatus::try_from(number).unwrap_or_default().as_str_name()
        }
        Kind::NexusOperation => {
            NexusOperationExecutionStatus::try_from(number).unwrap_or_default().as_str_name()
        }
    };
    let name = name.split_once("_STATUS_").map_or(name, |(_, name)| name);
    let words = name.split('_').map(|word| format!("{}{}", &word[..1], word[1..].to_lowercase()));
    words.collect()
}

/// The page of a list that a request asks for, and the token of the next. Its tokens are good for no other RPC. An empty
/// order is the default one.
///
/// # Errors
/// What the store refuses; INVALID_ARGUMENT for the token of another list or order.
pub async fn list<R: Lists, T>(
    store: &dyn Store,
    namespace: Uuid,
    request: &R,
    (filter, order): (&Filter, &[OrderBy]),
    show: fn(&ExecutionKey, Row) -> T,
) -> Result<(Vec<T>, Bytes), WireError> {
    let tokens = PageTokens::new(R::METHOD, namespace);
    let after = tokens.position(request.next_page_token())?;
    let size = page_size(*request.page_size(), PAGE_SIZE_MAX);
    let page = store.list(namespace, filter, order, after.as_deref(), size).await?;
    let next = page.next.map(|position| tokens.token(&position));
    let shown = page.rows.into_iter().map(|(key, row)| show(&key, row));
    Ok((shown.collect(), next.unwrap_or_default()))
}

/// Rows of this kind, which has a division.
pub fn kind_is(kind: Kind) -> Filter {
    text_is(Column::Division, kind.division().unwrap_or_default().to_owned())
}

/// Rows of this status.
pub fn status_is(status: WorkflowExecutionStatus) -> Filter {
    let value = Value::Int(i64::from(i32::from(status)));
    Filter::Compare { column: Column::Status, op: Comparison::Eq, value }
}

/// Rows with this text.
pub fn text_is(column: Column, text: String) -> Filter {
    Filter::Compare { column, op: Comparison::Eq, value: Value::Text(text) }
}

/// Rows whose time is within a legacy filter's bounds.
///
/// # Errors
/// INVALID_ARGUMENT if the earliest time is after the latest.
pub fn started_within(
    filter: Option<&StartTimeFilter>,
    column: Column,
) -> Result<Option<Filter>, WireError> {
    let Some(filter) = filter else {
        return Ok(None);
    };
    let nanos = |time: &proto::Timestamp| Timestamp::from_proto(time).0;
    let low = filter.earliest_time.as_ref().map_or(0, nanos);
    let high = filter.latest_time.as_ref().map_or(i64::MAX, nanos);
    if low > high {
        return Err(WireError::invalid(
            "EarliestTime in StartTimeFilter should not be larger than LatestTime.",
        ));
    }
    Ok(Some(Filter::Between { column, low: Value::Int(low), high: Value::Int(high) }))
}

/// A row as lists of workflows show it.
pub fn workflow(key: &ExecutionKey, row: Row) -> WorkflowExecutionInfo {
    let time = |nanos: i64| Timestamp(nanos).to_proto();
    let execution = |workflow_id: &str, run_id: Uuid| WorkflowExecution {
        workflow_id: workflow_id.to_owned(),
        run_id: run_id.to_string(),
    };
    let closed = row.close_time.is_some();
    let when_closed = |value: i64| if closed { value } else { 0 };
    let duration =
        row.close_time.map(|close| wire(Timestamp(close).since(Timestamp(row.execution_time))));
    WorkflowExecutionInfo {
        execution: Some(execution(&key.id, key.run_id)),
        r#type: Some(WorkflowType { name: row.workflow_type.to_string() }),
        start_time: Some(time(row.start_time)),
        close_time: row.close_time.map(time),
        status: row.status,
        history_length: when_closed(row.history_length),
        parent_execution: row.parent.as_ref().map(|(id, run)| execution(id, *run)),
        execution_time: Some(time(row.execution_time)),
        memo: Some(Memo::decode(row.memo).unwrap_or_default()),
        search_attributes: Some(
            SearchAttributes::decode(row.search_attributes).unwrap_or_default(),
        ),
        task_queue: row.task_queue.to_string(),
        state_transition_count: when_closed(row.state_transition_count),
        history_size_bytes: when_closed(row.history_size),
        execution_duration: duration,
        root_execution: Some(execution(&row.root.0, row.root.1)),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn namespace() -> Namespace {
        Namespace {
            id: Uuid::nil(),
            name: "n".into(),
            retention: Duration::ZERO,
            is_archived: false,
            search_attributes: [
                ("K".to_owned(), SearchAttributeType::Keyword),
                ("L".to_owned(), SearchAttributeType::KeywordList),
            ]
            .into(),
        }
    }

    #[test]
    fn queries_become_the_stores_filters() {
        let keyword = || Column::Attribute("K".into(), SearchAttributeType::Keyword);
        let list = || Column::Attribute("L".into(), SearchAttributeType::KeywordList);
        let equal = |column, value| Filter::Compare { column, op: Comparison::Eq, value };
        let table = [
            ("", Filter::True),
            ("WorkflowId = 'a'", text_is(Column::WorkflowId, "a".into())),
            (
                "ExecutionStatus = 'Running'",
                Filter::And(vec![
                    status_is(WorkflowExecutionStatus::Running),
                    Filter::IsNull(Column::CloseTime),
                ]),
            ),
            (
                "ExecutionStatus = 'Failed'",
                Filter::And(vec![
                    status_is(WorkflowExecutionStatus::Failed),
                    Filter::Not(Box::new(Filter::IsNull(Column::CloseTime))),
                ]),
            ),
            ("K = 'x'", equal(keyword(), Value::Text("x".into()))),
            ("K IS NULL", Filter::IsNull(keyword())),
            ("K STARTS_WITH 'x'", Filter::StartsWith { column: keyword(), prefix: "x".into() }),
            ("L = 'x'", Filter::Contains { column: list(), values: vec!["x".into()] }),
            (
                "L IN ('x', 'y')",
                Filter::Contains { column: list(), values: vec!["x".into(), "y".into()] },
            ),
        ];
        for (query, expected) in table {
            assert_eq!(filter_and_order(query, &namespace()), Ok((expected, vec![])), "{query}");
        }
        let unknown = filter_and_order("Nope = 1", &namespace()).unwrap_err();
        assert_eq!(unknown.message, "invalid query: invalid search attribute: Nope");
    }

    #[test]
    fn lists_may_have_an_order() {
        let query = "WorkflowId = 'a' ORDER BY K DESC, StartTime";
        let (filter, order) = filter_and_order(query, &namespace()).unwrap();
        assert_eq!(filter, text_is(Column::WorkflowId, "a".into()));
        let by = |column, descending| OrderBy { column, descending };
        let keyword = Column::Attribute("K".into(), SearchAttributeType::Keyword);
        assert_eq!(order, [by(keyword, true), by(Column::StartTime, false)]);
        assert_eq!(filter_and_order("", &namespace()), Ok((Filter::True, vec![])));
    }

    #[test]
    fn all_pages_of_a_list_have_the_times_of_the_first() {
        let page = |token: &Bytes, hour: i64| {
            let (mut query, mut token) = ("StartTime > '-1h'".to_owned(), token.clone());
            let now = Timestamp::from_millis(hour * 3_600_000);
            let first = FirstPage::fix_times(&mut query, &mut token, &namespace(), now);
            (query, token, first.token("next".into()))
        };
        let (query, _, next) = page(&Bytes::new(), 3);
        assert_eq!(query, "StartTime > '1970-01-01T02:00:00Z'");
        assert_eq!(page(&next, 9), (query, "next".into(), next.clone()));
    }

    #[test]
    fn groups_by_status_have_its_name() {
        let payload = group_value(&Value::Int(1), &Column::Status, Kind::Workflow);
        assert_eq!(payload.data, "\"Running\"");
        assert_eq!(payload.metadata["type"], "Keyword");
        assert_eq!(payload.metadata["encoding"], "json/plain");
    }
}
