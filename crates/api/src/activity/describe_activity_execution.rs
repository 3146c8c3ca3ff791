//! DescribeActivityExecution: answers at once, or when something has changed since the answer that contained the token.

use std::sync::Arc;

use engine::execution::{Execution, Kind, records_seen};
use engine::workflows::activity::{self, Include};

use crate::standalone::{ACTIVITY, describe};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<api::DescribeActivityExecutionRequest>,
) -> Result<api::DescribeActivityExecutionResponse, WireError> {
    let token = request.long_poll_token;
    ACTIVITY.id(&request.activity_id, &frontend.limits)?;
    if !token.is_empty() && request.run_id.is_empty() {
        return Err(WireError::invalid("run id is required when long poll token is provided"));
    }
    let run_id = ACTIVITY.run_id(&request.run_id)?;
    let include = Include {
        input: request.include_input,
        outcome: request.include_outcome,
        heartbeat_details: request.include_heartbeat_details,
        last_failure: request.include_last_failure,
    };
    let clock = Arc::clone(&frontend.node.clock);
    let extract =
        move |state: &Execution| Some(activity::describe(state.activity()?, include, clock.now()));
    let run = run_id.filter(|_| !token.is_empty());
    let records = run.map(|run| records_seen(&token, run)).transpose()?;
    let which = (Kind::Activity, request.activity_id, run_id);
    describe(&frontend, &metadata, &namespace, which, records, extract).await
}
