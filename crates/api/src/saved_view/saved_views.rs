//! ListSavedViews, SaveView and DeleteSavedView.

use engine::search::saved_view;
use node::visibility::{filter_and_order, fix_times};
use proto::steadfast::api::v1 as own;
use rpc::error::WireError;

use crate::Call;

pub(crate) async fn list(
    Call { frontend, namespace, .. }: Call<own::ListSavedViewsRequest>,
) -> Result<own::ListSavedViewsResponse, WireError> {
    let views = frontend.node.saved_views.list(namespace.id);
    Ok(own::ListSavedViewsResponse { views })
}

pub(crate) async fn save(
    Call { frontend, request, namespace, .. }: Call<own::SaveViewRequest>,
) -> Result<own::SaveViewResponse, WireError> {
    let view = request.view.unwrap_or_default();
    let check = |count| saved_view::check(&view, count, &frontend.limits).map_err(WireError::from);
    // A long query is refused before it is parsed.
    check(0)?;
    // The view keeps its relative times.
    let mut query = view.query.clone();
    fix_times(&mut query, &namespace, frontend.node.clock.now());
    filter_and_order(&query, &namespace)?;
    frontend.node.saved_views.save(namespace.id, &view, check).await?;
    Ok(own::SaveViewResponse {})
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteSavedViewRequest>,
) -> Result<own::DeleteSavedViewResponse, WireError> {
    match frontend.node.saved_views.delete(namespace.id, &request.name).await? {
        true => Ok(own::DeleteSavedViewResponse {}),
        false => Err(WireError::not_found(format!("There is no saved view {:?}.", request.name))),
    }
}
