//! ListBatchOperations: the newest first.

use engine::execution::Kind;
use engine::workflows::batch;
use node::visibility;
use store::{Column, OrderBy};

use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::ListBatchOperationsRequest>,
) -> Result<api::ListBatchOperationsResponse, WireError> {
    let filter = visibility::kind_is(Kind::BatchOperation);
    let latest_first = [OrderBy { column: Column::StartTime, descending: true }];
    let store = frontend.node.store.as_ref();
    let which = (&filter, &latest_first[..]);
    let listed = visibility::list(store, namespace.id, &request, which, |key, row| {
        batch::info(&key.id, row.status, (row.start_time, row.close_time), row.memo)
    });
    let (operation_info, next_page_token) = listed.await?;
    Ok(api::ListBatchOperationsResponse { operation_info, next_page_token })
}
