//! ListWorkerDeployments: sorted by name.

use bytes::Bytes;
use rpc::page_token::{PageTokens, page_size};

use crate::{Call, WireError, api};

/// The largest page, and the size of a page if the request sets none.
const PAGE_SIZE_MAX: usize = 1000;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::ListWorkerDeploymentsRequest>,
) -> Result<api::ListWorkerDeploymentsResponse, WireError> {
    let all = frontend.node.deployments.all(namespace.id);
    let tokens = PageTokens::new("ListWorkerDeployments", namespace.id);
    let after = tokens.name(&request.next_page_token)?;
    let rest: Vec<_> = all.iter().filter(|deployment| deployment.name > after).collect();
    let size = page_size(request.page_size, PAGE_SIZE_MAX);
    let page = &rest[..size.min(rest.len())];
    let last = page.last().filter(|_| rest.len() > page.len());
    Ok(api::ListWorkerDeploymentsResponse {
        next_page_token: last.map_or_else(Bytes::new, |last| tokens.token(last.name.as_bytes())),
        worker_deployments: page.iter().map(|deployment| deployment.list_entry()).collect(),
    })
}
