//! ListNamespaces: in pages, sorted by name. A caller only gets those in which it has a role.

use access::Target;
use rpc::page_token::{PageTokens, page_size};
use uuid::Uuid;

use super::view::describe;
use crate::rule::Access;
use crate::{Call, WireError, api};

const PAGE_SIZE_MAX: usize = 1000;

pub(crate) async fn handle(
    call: Call<api::ListNamespacesRequest, ()>,
) -> Result<api::ListNamespacesResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    let size = page_size(request.page_size, PAGE_SIZE_MAX);
    let tokens = PageTokens::new("ListNamespaces", Uuid::nil());
    let after = tokens.name(&request.next_page_token)?;
    let all = frontend.namespaces.all();
    let caller = &call.metadata.principal;
    let own = all
        .iter()
        .filter(|it| Access::ReadOrWork.is_given(caller, Target::Namespace(&it.namespace)));
    let rest: Vec<_> = own.filter(|entry| entry.record.name > after).collect();
    let page = &rest[..size.min(rest.len())];
    let last = page.last().filter(|_| rest.len() > page.len());
    Ok(api::ListNamespacesResponse {
        namespaces: page.iter().map(|entry| describe(&entry.record, &frontend.limits)).collect(),
        next_page_token: last
            .map(|entry| tokens.token(entry.record.name.as_bytes()))
            .unwrap_or_default(),
    })
}
