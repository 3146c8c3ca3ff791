//! The address of a stream in the query of a link.

use crate::kit::values::Values;
use proto::steadfast::api::v1::StreamAddress;

pub(super) fn query(stream: &StreamAddress) -> Values {
    Values::default()
        .with("workflow_id", &stream.workflow_id)
        .with("activity_id", &stream.activity_id)
        .with("job_queue", &stream.job_queue)
        .with("job_id", &stream.job_id)
        .with("function_run_id", &stream.function_run_id)
        .with("run_id", &stream.run_id)
        .with("name", &stream.name)
}

pub(super) fn read(query: &Values) -> StreamAddress {
    let part = |name: &str| query.raw(name).to_owned();
    StreamAddress {
        workflow_id: part("workflow_id"),
        activity_id: part("activity_id"),
        job_queue: part("job_queue"),
        job_id: part("job_id"),
        function_run_id: part("function_run_id"),
        run_id: part("run_id"),
        name: part("name"),
    }
}
