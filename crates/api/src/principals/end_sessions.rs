//! EndSessions. Everybody may end their own sessions. Those of others need an admin of the server, because a session is
//! not limited to a namespace.

use access::changes::{KEY, USER, not_found};
use access::{SSO, Target, normal_name};
use proto::steadfast::api::v1::{EndSessionsRequest, EndSessionsResponse};

use crate::about::signed_out;
use crate::{Call, Rule, WireError};

pub(crate) async fn handle(
    Call { frontend, request, metadata, .. }: Call<EndSessionsRequest, ()>,
) -> Result<EndSessionsResponse, WireError> {
    let name = &*normal_name(&request.principal);
    if *metadata.principal.name != *name {
        let rule = Rule::admin::<EndSessionsRequest>();
        frontend.authorize(&metadata, rule, Target::Server, &signed_out(&request))?;
    }
    // After a theft, a misspelt name must not look like success.
    if name.starts_with(USER) || name.starts_with(KEY) {
        frontend.access.accounts().get(name).ok_or_else(|| not_found(name))?;
    } else if !name.starts_with(SSO) {
        let text = "Only user:, key: and sso: principals have sessions, such as user:alice.";
        return Err(WireError::invalid(text));
    }
    if let Some(sign_in) = &frontend.sign_in {
        sign_in.sessions.end_all(name).await?;
    }
    Ok(EndSessionsResponse {})
}
