//! ListQuotas: the quota that applies to one namespace, or all quotas. Without a namespace, the caller needs its role in `*`.

use std::sync::Arc;

use access::ALL;
use node::registry::namespaces::Entry;
use proto::steadfast::api::v1::{ListQuotasRequest, ListQuotasResponse, QuotaStatus};

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, namespace, .. }: Call<ListQuotasRequest, Option<Arc<Entry>>>,
) -> Result<ListQuotasResponse, WireError> {
    let all = &frontend.node.quotas;
    all.catch_up().await;
    let is_about_all = namespace.is_none();
    let (each_namespace, each_caller) = if is_about_all { all.defaults() } else { (None, None) };
    let default =
        |quota| QuotaStatus { quota: Some(quota), is_default: true, ..Default::default() };
    let mut quotas = Vec::new();
    quotas.extend(each_namespace.map(|it| QuotaStatus { namespace: ALL.into(), ..default(it) }));
    let namespaces = namespace.map_or_else(|| frontend.namespaces.all(), |entry| vec![entry]);
    for entry in namespaces.iter().filter(|entry| !entry.is_deleted()) {
        let status = all.of_namespace(entry.namespace.id).await;
        quotas.extend(status.map(|it| QuotaStatus { namespace: entry.record.name.clone(), ..it }));
    }
    quotas.extend(each_caller.map(|it| QuotaStatus { principal: ALL.into(), ..default(it) }));
    if is_about_all {
        quotas.extend(all.of_callers());
    }
    Ok(ListQuotasResponse { quotas })
}
