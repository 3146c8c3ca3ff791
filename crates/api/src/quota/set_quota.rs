//! SetQuota. It needs the role admin in `*`, so that no tenant can raise its own quota.

use access::{ALL, normal_name};
use node::quotas::Holder;
use proto::steadfast::api::v1::{Quota, SetQuotaRequest, SetQuotaResponse};

use crate::{Call, Frontend, WireError};

/// The lowest rate: about one call a day.
const RATE_MIN: f64 = 0.000_01;

pub(crate) async fn handle(
    Call { frontend, request, .. }: Call<SetQuotaRequest, ()>,
) -> Result<SetQuotaResponse, WireError> {
    let holder = holder(&frontend, &request)?;
    if let Some(quota) = &request.quota {
        check(quota, &holder)?;
    }
    frontend.node.quotas.set(&holder, request.quota).await?;
    Ok(SetQuotaResponse {})
}

fn holder(frontend: &Frontend, request: &SetQuotaRequest) -> Result<Holder, WireError> {
    match (&*request.namespace, &*normal_name(&request.principal)) {
        (ALL, "") => Ok(Holder::EachNamespace),
        ("", ALL) => Ok(Holder::EachCaller),
        (name, "") if !name.is_empty() => {
            let entry = frontend.namespaces.by_name(name).filter(|entry| !entry.is_deleted());
            let entry = entry.ok_or_else(|| WireError::namespace_not_found(name))?;
            Ok(Holder::Namespace(entry.namespace.id))
        }
        ("", "") => Err(WireError::invalid("A quota needs a namespace or a principal.")),
        ("", name) => {
            // A quota for a misspelt name would limit nobody. That of a deleted key can still be removed.
            if request.quota.is_some() {
                frontend.access.check_principal(name)?;
            }
            Ok(Holder::Caller(name.into()))
        }
        _ => Err(WireError::invalid("A quota is for a namespace or for a principal, not both.")),
    }
}

fn check(quota: &Quota, holder: &Holder) -> Result<(), WireError> {
    let is_rate = |rate: f64| rate == 0.0 || (rate.is_finite() && rate >= RATE_MIN);
    if !is_rate(quota.requests_per_second) || !is_rate(quota.starts_per_second) {
        let text = format!("A rate must be at least {RATE_MIN}, or 0 for no limit.");
        return Err(WireError::invalid(text));
    }
    if quota.concurrent_requests < 0 || quota.open_executions < 0 {
        return Err(WireError::invalid("A limit must be positive, or 0 for no limit."));
    }
    if quota.open_executions > 0 && matches!(holder, Holder::Caller(_) | Holder::EachCaller) {
        return Err(WireError::invalid("Only a namespace can have a limit of open executions."));
    }
    Ok(())
}
