//! TerminateActivityExecution, RequestCancelActivityExecution and DeleteActivityExecution, which first terminates an open
//! activity.

use engine::execution::{ClientRequest, Kind};
use engine::workflows::activity::Input;

use super::command::check_end;
use crate::standalone::ACTIVITY;
use crate::{Call, WireError, api};

pub(crate) async fn terminate(
    Call { frontend, mut request, namespace, .. }: Call<api::TerminateActivityExecutionRequest>,
) -> Result<api::TerminateActivityExecutionResponse, WireError> {
    let run_id = check_end(&mut request, &frontend.limits)?;
    let (reason, identity) = (request.reason, request.identity);
    let input =
        Input::Terminate(ClientRequest { reason, identity, request_id: request.request_id });
    frontend.node.shards.step(&namespace, request.activity_id, run_id, input).await?;
    Ok(api::TerminateActivityExecutionResponse {})
}

pub(crate) async fn request_cancel(
    Call { frontend, mut request, namespace, .. }: Call<api::RequestCancelActivityExecutionRequest>,
) -> Result<api::RequestCancelActivityExecutionResponse, WireError> {
    let run_id = check_end(&mut request, &frontend.limits)?;
    let id = request.activity_id.clone();
    let input = Input::RequestCancel(Box::new(request));
    frontend.node.shards.step(&namespace, id, run_id, input).await?;
    Ok(api::RequestCancelActivityExecutionResponse {})
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<api::DeleteActivityExecutionRequest>,
) -> Result<api::DeleteActivityExecutionResponse, WireError> {
    let run_id = ACTIVITY.target(&request.activity_id, &request.run_id, &frontend.limits)?;
    let shards = &frontend.node.shards;
    shards.delete(&namespace, Kind::Activity, request.activity_id, run_id).await?;
    Ok(api::DeleteActivityExecutionResponse {})
}
