//! SetEventRule, DeleteEventRule and ListEventRules.

use engine::events::functions::Rule;
use proto::steadfast::api::v1 as own;

use crate::{Call, WireError};

pub(crate) async fn set(
    Call { frontend, request, namespace, .. }: Call<own::SetEventRuleRequest>,
) -> Result<own::SetEventRuleResponse, WireError> {
    let rule = request.rule.unwrap_or_default();
    Rule::new(rule.clone())?;
    frontend.node.functions.apps.rules.set(namespace.id, &rule.name, &rule).await?;
    Ok(own::SetEventRuleResponse {})
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteEventRuleRequest>,
) -> Result<own::DeleteEventRuleResponse, WireError> {
    frontend.node.functions.apps.rules.delete(namespace.id, &request.name).await?;
    Ok(own::DeleteEventRuleResponse {})
}

pub(crate) async fn list(
    Call { frontend, namespace, .. }: Call<own::ListEventRulesRequest>,
) -> Result<own::ListEventRulesResponse, WireError> {
    Ok(own::ListEventRulesResponse { rules: frontend.node.functions.apps.rules.list(namespace.id) })
}
