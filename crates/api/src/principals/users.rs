//! CreateUser and SetPassword.

use access::changes::USER;
use access::{Target, changes, check_new_password};
use proto::steadfast::api::v1 as own;

use super::change::{AccountCall, change_accounts};
use super::grants::{author, created, stored};
use crate::about::{new_user, password_owner};
use crate::{Call, Rule, WireError};

pub(crate) async fn create(
    call: AccountCall<own::CreateUserRequest>,
) -> Result<own::CreateUserResponse, WireError> {
    let Call { frontend, request, metadata, .. } = &call;
    changes::check_name(&request.name)?;
    let grants = request.grants.iter().map(|grant| stored(frontend, grant));
    let grants = grants.collect::<Result<Vec<_>, _>>()?;
    let hash = frontend.access.hash_password(&request.password).await?;
    let user = author(metadata).user(format!("{USER}{}", request.name), &grants, hash);
    change_accounts(&call, new_user, |all| changes::create(all, user.clone())).await?;
    Ok(own::CreateUserResponse { principal: created(frontend, metadata, &user.name) })
}

/// Users change their own password with the current one, so that a stolen session cannot take over the account. Admins of
/// the server change those of others.
pub(crate) async fn set_password(
    call: AccountCall<own::SetPasswordRequest>,
) -> Result<own::SetPasswordResponse, WireError> {
    let Call { frontend, request, metadata, .. } = &call;
    let name = format!("{USER}{}", request.name);
    let (rule, about) = (Rule::admin::<own::SetPasswordRequest>(), password_owner(request));
    let is_own = *metadata.principal.name == name;
    if !is_own {
        frontend.authorize(metadata, rule, Target::Server, &about)?;
    }
    check_new_password(&request.password)?;
    let access = &frontend.access;
    if is_own && access.check_password(&request.name, &request.current_password).await.is_none() {
        let reason = "the current password is wrong".to_owned();
        return Err(frontend.refuse(metadata, rule, Target::Server, &about, reason));
    }
    let hash = access.hash_password(&request.password).await?;
    change_accounts(&call, password_owner, |all| changes::set_password(all, &name, &hash)).await?;
    Ok(own::SetPasswordResponse {})
}
