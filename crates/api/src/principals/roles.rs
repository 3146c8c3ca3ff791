//! GrantRole and RevokeRole.

use access::{changes, normal_name};
use proto::steadfast::api::v1 as own;

use super::change::{AccountCall, change_accounts};
use super::grants::{administers, author, stored};
use crate::about::{granted, revoked};
use crate::{Call, WireError};

pub(crate) async fn grant(
    call: AccountCall<own::GrantRoleRequest>,
) -> Result<own::GrantRoleResponse, WireError> {
    let Call { frontend, request, metadata, .. } = &call;
    let grant = stored(frontend, &request.grant.clone().unwrap_or_default())?;
    let (name, author) = (&*normal_name(&request.principal), author(metadata));
    let change = change_accounts(&call, granted, |all| {
        let key = all.get(name).map(|it| &it.record).filter(|it| it.key_digest.is_some());
        // The keys of others do not exist for the admin of a namespace.
        if key.is_some_and(|key| !administers(frontend, &metadata.principal, key.owner_id())) {
            return Err(changes::not_found(name));
        }
        changes::grant(all, &author, name, &grant)
    });
    change.await?;
    Ok(own::GrantRoleResponse {})
}

pub(crate) async fn revoke(
    call: AccountCall<own::RevokeRoleRequest>,
) -> Result<own::RevokeRoleResponse, WireError> {
    let Call { frontend, request, .. } = &call;
    let grant = stored(frontend, &request.grant.clone().unwrap_or_default())?;
    let name = normal_name(&request.principal);
    change_accounts(&call, revoked, |all| changes::revoke(all, &name, &grant)).await?;
    Ok(own::RevokeRoleResponse {})
}
