//! PreviewBulkAction. The page token has all that was counted so far, so the server keeps nothing.

use bytes::Bytes;
use engine::workflows::batch::Preview;
use engine::workflows::batch::bulk::normalized;
use prost::Message as _;
use proto::steadfast::api::v1 as own;

use super::calls::Calls;
use super::selection::Selection;
use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<own::PreviewBulkActionRequest>,
) -> Result<own::PreviewBulkActionResponse, WireError> {
    let action = normalized(request.action, &frontend.limits)?;
    let calls = Calls::of_request(frontend, namespace);
    let (selection, mut preview) = if request.next_page_token.is_empty() {
        let (selection, preview) = Selection::now(calls, action).await?;
        selection.check_step().await?;
        (selection, preview)
    } else {
        let preview = Preview::decode(request.next_page_token).ok();
        let preview = preview.filter(|preview| preview.snapshot.is_of(&action));
        let preview = preview.ok_or_else(WireError::invalid_page_token)?;
        (Selection::new(calls, action, preview.snapshot.clone()), preview)
    };
    let progress = selection.count(&mut preview).await?;
    let total = preview.snapshot.total;
    Ok(own::PreviewBulkActionResponse {
        count: total.unwrap_or(preview.count),
        left_out_count: preview.left_out,
        snapshot: preview.snapshot.text(),
        progress: Some(progress),
        next_page_token: if total.is_some() {
            Bytes::new()
        } else {
            preview.encode_to_vec().into()
        },
        sample: preview.sample,
        left_out_sample: preview.left_out_sample,
        repeated_steps: preview.repeated_steps,
    })
}
