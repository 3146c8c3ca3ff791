//! SetLimitRule, DeleteLimitRule and ListLimitRules.

use engine::events::event_bus::read;
use engine::events::functions::LimitRule;
use proto::steadfast::api::v1 as own;

use crate::{Call, WireError};

pub(crate) async fn set(
    Call { frontend, request, namespace, .. }: Call<own::SetLimitRuleRequest>,
) -> Result<own::SetLimitRuleResponse, WireError> {
    let rule = own::LimitRule { waiting: 0, ..request.rule.unwrap_or_default() };
    LimitRule::new(rule.clone())?;
    frontend.node.functions.apps.limits.set(namespace.id, &rule.name, &rule).await?;
    Ok(own::SetLimitRuleResponse {})
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteLimitRuleRequest>,
) -> Result<own::DeleteLimitRuleResponse, WireError> {
    frontend.node.functions.apps.limits.delete(namespace.id, &request.name).await?;
    Ok(own::DeleteLimitRuleResponse {})
}

pub(crate) async fn list(
    Call { frontend, namespace, .. }: Call<own::ListLimitRulesRequest>,
) -> Result<own::ListLimitRulesResponse, WireError> {
    let mut rules = frontend.node.functions.apps.limits.list(namespace.id);
    let held_back = frontend.node.shards.read_bus(&namespace, read::held_back).await?;
    for rule in &mut rules {
        rule.waiting = read::waiting_for(&rule.name, &held_back);
    }
    Ok(own::ListLimitRulesResponse { rules })
}
