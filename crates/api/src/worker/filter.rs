//! Queries for workers. They have the syntax of other lists' queries, and use the fields of a heartbeat.

use std::borrow::Cow;

use engine::search::visibility::{self, FilterError, Options, attribute_name, attribute_type};
use engine::values::time::Timestamp;
use proto::temporal::api::enums::v1::WorkerStatus;
use proto::temporal::api::worker::v1::WorkerHeartbeat;
use rpc::error::WireError;
use store::{Column, Comparison, Filter, RowValue, SearchAttributeType, Value};

/// The fields that queries may use.
const FIELDS: [(&str, SearchAttributeType); 13] = [
    ("WorkerInstanceKey", SearchAttributeType::Keyword),
    ("WorkerIdentity", SearchAttributeType::Keyword),
    ("HostName", SearchAttributeType::Keyword),
    ("TaskQueue", SearchAttributeType::Keyword),
    ("DeploymentName", SearchAttributeType::Keyword),
    ("BuildId", SearchAttributeType::Keyword),
    ("SdkName", SearchAttributeType::Keyword),
    ("SdkVersion", SearchAttributeType::Keyword),
    ("WorkerStatus", SearchAttributeType::Keyword),
    // Other spellings of WorkerStatus.
    ("Status", SearchAttributeType::Keyword),
    ("status", SearchAttributeType::Keyword),
    ("StartTime", SearchAttributeType::Datetime),
    ("HeartbeatTime", SearchAttributeType::Datetime),
];

/// A parsed query for workers.
pub(super) struct WorkerFilter(Filter);

impl WorkerFilter {
    /// Parses a query. An empty one matches all workers.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for a malformed query, or one with fields that workers do not have.
    pub(super) fn parse(query: &str) -> Result<Self, WireError> {
        let parsed = visibility::parse(query, &kind, Options::default()).map_err(refusal)?;
        // The parser also accepts fields that only workflows have.
        match parsed.names.iter().find(|name| kind(name).is_none()) {
            Some(name) => Err(refusal(FilterError::UnknownAttribute(name.clone()))),
            None => Ok(Self(missing_as_empty(parsed.filter))),
        }
    }

    pub(super) fn matches(&self, worker: &WorkerHeartbeat) -> bool {
        let value = |column: &_| Some(Cow::Owned(RowValue::One(value(worker, column)?)));
        self.0.matches(&value)
    }
}

fn refusal(error: FilterError) -> WireError {
    match error {
        FilterError::Malformed { position, near } => WireError::invalid(format!(
            "malformed query: syntax error at position {position}{near}"
        )),
        error => WireError::invalid(error.to_string()),
    }
}

fn kind(name: &str) -> Option<SearchAttributeType> {
    let field = FIELDS.iter().find(|(known, _)| *known == name);
    field.map(|(_, kind)| *kind)
}

/// For queries, a text that a worker does not send is an empty text: `IS NULL` matches it, and so does `!=`.
fn missing_as_empty(filter: Filter) -> Filter {
    filter.map(&|part| match part {
        Filter::IsNull(column) if attribute_type(&column) == SearchAttributeType::Keyword => {
            Filter::Compare { column, op: Comparison::Eq, value: Value::Text(String::new()) }
        }
        part => part,
    })
}

fn value(worker: &WorkerHeartbeat, column: &Column) -> Option<Value> {
    let time = |time: &proto::Timestamp| Value::Int(Timestamp::from_proto(time).0);
    let host = worker.host_info.as_ref();
    let version = worker.deployment_version.as_ref();
    let text = match attribute_name(column) {
        "StartTime" => return worker.start_time.as_ref().map(time),
        "HeartbeatTime" => return worker.heartbeat_time.as_ref().map(time),
        "WorkerInstanceKey" => &worker.worker_instance_key,
        "WorkerIdentity" => &worker.worker_identity,
        "HostName" => host.map_or("", |host| &host.host_name),
        "TaskQueue" => &worker.task_queue,
        "SdkName" => &worker.sdk_name,
        "SdkVersion" => &worker.sdk_version,
        "DeploymentName" => version.map_or("", |version| &version.deployment_name),
        "BuildId" => version.map_or("", |version| &version.build_id),
        "WorkerStatus" | "Status" | "status" => status_name(worker.status()),
        _ => return None,
    };
    Some(Value::Text(text.to_owned()))
}

fn status_name(status: WorkerStatus) -> &'static str {
    match status {
        WorkerStatus::Running => "Running",
        WorkerStatus::ShuttingDown => "ShuttingDown",
        WorkerStatus::Shutdown => "Shutdown",
        WorkerStatus::Unspecified => "Unspecified",
    }
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
    use proto::temporal::api::worker::v1::WorkerHostInfo;
    use tonic::Code;

    use super::*;

    fn at(seconds: i64) -> Option<proto::Timestamp> {
        Some(proto::Timestamp { seconds, nanos: 0 })
    }

    #[test]
    fn workers_are_found_by_all_their_fields() {
        let worker = WorkerHeartbeat {
            worker_instance_key: "k".into(),
            worker_identity: "me".into(),
            host_info: Some(WorkerHostInfo { host_name: "h".into(), ..Default::default() }),
            task_queue: "q".into(),
            deployment_version: Some(WorkerDeploymentVersion {
                deployment_name: "d".into(),
                build_id: "b".into(),
            }),
            sdk_name: "temporal-python".into(),
            sdk_version: "1.2".into(),
            status: WorkerStatus::Running.into(),
            start_time: at(1000),
            heartbeat_time: at(2000),
            ..Default::default()
        };
        let bare = WorkerHeartbeat::default();
        // The query, and whether it matches the worker with all fields and the worker without any.
        for (query, expected) in [
            ("", (true, true)),
            ("WorkerInstanceKey = 'k'", (true, false)),
            ("WorkerIdentity = 'me'", (true, false)),
            ("HostName = 'h'", (true, false)),
            ("TaskQueue = 'q'", (true, false)),
            ("TaskQueue != 'q'", (false, true)),
            ("DeploymentName = 'd'", (true, false)),
            ("DeploymentName IS NULL", (false, true)),
            ("DeploymentName IS NOT NULL", (true, false)),
            ("BuildId IN ('a', 'b')", (true, false)),
            ("SdkName STARTS_WITH 'temporal'", (true, false)),
            ("SdkName NOT STARTS_WITH 'temporal'", (false, true)),
            ("SdkVersion = '1.2'", (true, false)),
            ("`WorkerStatus`=\"Running\"", (true, false)),
            ("Status = 'Running' OR status = 'Unspecified'", (true, true)),
            ("StartTime < '2020-01-01T00:00:00Z'", (true, false)),
            ("StartTime IS NULL", (false, true)),
            (
                "HeartbeatTime BETWEEN '1970-01-01T00:00:00Z' AND '1970-01-02T00:00:00Z'",
                (true, false),
            ),
            ("NOT (TaskQueue = 'other')", (true, true)),
        ] {
            let filter = WorkerFilter::parse(query).ok().unwrap();
            let found = (filter.matches(&worker), filter.matches(&bare));
            assert_eq!(found, expected, "{query}");
        }
    }

    #[test]
    fn queries_with_other_fields_are_refused() {
        for query in [
            "Nope = 1",
            "WorkflowId = 'w'",
            "LastHeartbeatTime IS NULL",
            "TaskQueue = 'q' AND ExecutionStatus = 'Running'",
            "StartTime > 'yesterday'",
            "GROUP BY WorkerStatus",
            "GROUP BY ExecutionStatus",
            "TaskQueue = 'q' ORDER BY StartTime",
            "TaskQueue =",
        ] {
            let refused = WorkerFilter::parse(query).err().expect(query);
            assert_eq!(refused.code, Code::InvalidArgument, "{query}");
        }
    }
}
