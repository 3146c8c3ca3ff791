//! DeletePrincipal. The admins of a namespace may delete its API keys. All else needs an admin of the server.

use access::{changes, normal_name};
use proto::steadfast::api::v1::{DeletePrincipalRequest, DeletePrincipalResponse};

use super::change::{AccountCall, change_accounts};
use crate::WireError;
use crate::about::deleted_principal;

pub(crate) async fn handle(
    call: AccountCall<DeletePrincipalRequest>,
) -> Result<DeletePrincipalResponse, WireError> {
    let name = normal_name(&call.request.principal);
    change_accounts(&call, deleted_principal, |all| changes::delete(all, &name)).await?;
    Ok(DeletePrincipalResponse {})
}
