//! The name of a call in the metrics (docs/reference/metrics.md#calls).

use prost::Message;
use telemetry::metrics::Operation;

use super::method::Method;
use super::rule::{DISPATCH_NEXUS_TASK, Rule};
use super::table::{OPERATOR_SERVICE, STEADFAST_SERVICE};

/// The field of a `temporal.api.workflowservice.v1.GetWorkflowExecutionHistoryRequest` that makes it a long poll.
#[derive(Clone, PartialEq, Message)]
struct HistoryRequest {
    #[prost(bool, tag = "5")]
    wait_new_event: bool,
}

/// The operations that are no rows of the table have the first indexes.
const FIRST_ROW: usize = 3;
const POLL_HISTORY: Operation =
    Operation { index: 0, prefix: "", name: "PollWorkflowExecutionHistory", waits: true };

/// The operation of one of the two rules for Nexus over HTTP.
pub fn nexus_operation(rule: Rule) -> Operation {
    let index = if rule.method == DISPATCH_NEXUS_TASK.method { 1 } else { 2 };
    Operation { index, prefix: "", name: rule.method, waits: true }
}

/// The operation of an encoded request.
pub(crate) fn operation(method: &Method, request: &[u8]) -> Operation {
    let prefix = match method.service {
        OPERATOR_SERVICE => "Operator",
        STEADFAST_SERVICE => "Steadfast",
        _ => "",
    };
    let name = method.rule.method;
    if name == "GetWorkflowExecutionHistory"
        && HistoryRequest::decode(request).is_ok_and(|request| request.wait_new_event)
    {
        return POLL_HISTORY;
    }
    Operation { index: FIRST_ROW + method.row, prefix, name, waits: method.waits }
}
