//! ListActivityAttempts: all attempts of an activity of a workflow, or of a standalone one. History only has the last one.

use engine::execution::{AttemptsCursor, Kind};
use node::shard::AttemptsRequest;
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1::{ListActivityAttemptsRequest, ListActivityAttemptsResponse};
use rpc::page_token::{PageTokens, page_size};

use crate::{Call, WireError, validate};

const PAGE_SIZE_MAX: usize = 1000;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<ListActivityAttemptsRequest>,
) -> Result<ListActivityAttemptsResponse, WireError> {
    if request.activity_id.is_empty() {
        return Err(WireError::invalid("ActivityId is not set on request."));
    }
    let run_id = validate::run_id(&request.run_id, "Invalid RunId.")?;
    let tokens = PageTokens::new(ListActivityAttemptsRequest::METHOD, namespace.id)
        .of_workflow(&format!("{}/{}", request.workflow_id, request.activity_id));
    let from = tokens.position(&request.next_page_token)?.map(AttemptsCursor::decode);
    let from = from.transpose().map_err(|_| WireError::invalid_page_token())?;
    let (execution, activity_id) = match request.workflow_id.is_empty() {
        true => ((Kind::Activity, request.activity_id), None),
        false => ((Kind::Workflow, request.workflow_id), Some(request.activity_id)),
    };
    let page_size = page_size(request.page_size, PAGE_SIZE_MAX);
    let wanted = AttemptsRequest { execution, run_id, activity_id, page_size, from };
    let (attempts, next) = frontend.node.shards.attempts(&namespace, wanted).await?;
    let next_page_token = next.map(|next| tokens.token(&next.encode_to_vec())).unwrap_or_default();
    Ok(ListActivityAttemptsResponse { attempts, next_page_token })
}
