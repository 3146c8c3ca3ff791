use access::{Role, Target};
use proto::steadfast::api::v1::{ListPrincipalsRequest, ListPrincipalsResponse};

use super::grants::seen_by;
use crate::{About, Call, Rule, WireError};

pub(crate) async fn handle(
    Call { frontend, metadata, .. }: Call<ListPrincipalsRequest, ()>,
) -> Result<ListPrincipalsResponse, WireError> {
    let caller = &metadata.principal;
    if !caller.grants.iter().any(|grant| grant.role == Role::Admin) {
        let rule = Rule::admin::<ListPrincipalsRequest>();
        frontend.authorize(&metadata, rule, Target::Server, &About::Nothing)?;
    }
    if let Some(peers) = &frontend.node.peers {
        frontend.access.learn_last_uses(peers).await;
    }
    let accounts = frontend.access.accounts();
    let all = accounts.from("").filter_map(|(_, account)| seen_by(&frontend, caller, account));
    Ok(ListPrincipalsResponse { principals: all.collect() })
}
