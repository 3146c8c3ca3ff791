//! ListRecurringWork: one kind after the other. A page token has the number of the kind, and that kind's own token.

use std::sync::Arc;

use bytes::Bytes;
use engine::Namespace;
use engine::values::recurring::LISTED_RUNS_MAX;
use prost::Message as _;
use proto::steadfast::api::v1::{
    ListRecurringWorkRequest, ListRecurringWorkResponse, RecurringKey, RecurringKind, RecurringWork,
};
use rpc::page_token::PageTokens;
use text::search::Needle;

use super::pages::{PAGE_MAX, page};
use super::removed::still_removed;
use super::unknown_kind;
use crate::{Call, Frontend, WireError, validate};

/// In a page token, this stands for the removed work, which follows all kinds.
const REMOVED: u8 = u8::MAX;
const PAGE_DEFAULT: i32 = 100;
/// Clients refuse a message of more than 4 MiB.
const PAGE_BYTES_MAX: usize = 3 << 20;

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<ListRecurringWorkRequest>,
) -> Result<ListRecurringWorkResponse, WireError> {
    validate::length(&request.search, &frontend.limits, "The text to search for is too long.")?;
    let wanted = RecurringKind::try_from(request.kind).map_err(|_| unknown_kind())?;
    let tokens = PageTokens::new(&format!("ListRecurringWork/{}", request.kind), namespace.id);
    let position = tokens.position(&request.next_page_token)?.unwrap_or_default();
    let first = position.first().copied().unwrap_or_default();
    request.next_page_token = position.slice(position.len().min(1)..);
    request.page_size =
        if request.page_size > 0 { request.page_size.min(PAGE_MAX) } else { PAGE_DEFAULT };

    let mut kinds = RecurringKind::ALL.to_vec();
    kinds.retain(|kind| {
        *kind as u8 >= first && (wanted == *kind || wanted == RecurringKind::Unspecified)
    });
    let mut answer = ListRecurringWorkResponse::default();
    for kind in kinds {
        request.set_kind(kind);
        let mut is_read = false;
        while !is_read && request.page_size > 0 {
            let mut found = page(&frontend, &namespace, &request).await?;
            found.work.retain(|work| !request.only_problems || work.state().is_problem());
            if request.page_size > 1 && answer.encoded_len() + found.encoded_len() > PAGE_BYTES_MAX
            {
                request.page_size /= 2;
                continue;
            }
            request.page_size -= i32::try_from(found.work.len()).unwrap_or(PAGE_MAX);
            answer.work.append(&mut found.work);
            (request.next_page_token, is_read) = (found.next_page_token, true);
        }
        if !is_read || !request.next_page_token.is_empty() {
            answer.next_page_token = token(&tokens, kind as u8, &request.next_page_token);
            return Ok(answer);
        }
    }
    if request.includes_removed && !request.only_problems {
        request.set_kind(wanted);
        let (removed, next) = removed_page(
            &frontend,
            &namespace,
            &request,
            PAGE_BYTES_MAX.saturating_sub(answer.encoded_len()),
        )
        .await?;
        answer.work.extend(removed);
        answer.next_page_token =
            next.map(|at| token(&tokens, REMOVED, &at.to_be_bytes())).unwrap_or_default();
    }
    Ok(answer)
}

/// Also returns how many come before the next page, if there is one. That is the request's token.
async fn removed_page(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
    mut bytes_left: usize,
) -> Result<(Vec<RecurringWork>, Option<u64>), WireError> {
    let (needle, kind) = (Needle::new(&request.search), request.kind());
    let is_wanted = |key: &RecurringKey| {
        needle.is_in(&key.id) && (kind == RecurringKind::Unspecified || key.kind() == kind)
    };
    let mut all = frontend.node.removed_work.list(namespace.id, frontend.node.clock.now());
    all.retain(|work| work.key.as_ref().is_some_and(is_wanted));
    let all = Box::pin(still_removed(frontend, namespace, all)).await?;
    let first = request.next_page_token[..].try_into().map_or(0, u64::from_be_bytes) as usize;
    let mut page = Vec::new();
    for work in all.iter().skip(first).take(request.page_size.max(0) as usize) {
        let mut listed = RecurringWork::clone(work);
        listed.runs.truncate(LISTED_RUNS_MAX);
        let Some(left) = bytes_left.checked_sub(listed.encoded_len()) else { break };
        bytes_left = left;
        page.push(listed);
    }
    let end = first + page.len();
    Ok((page, (end < all.len()).then_some(end as u64)))
}

fn token(tokens: &PageTokens, stage: u8, own: &[u8]) -> Bytes {
    tokens.token(&[[stage].as_slice(), own].concat())
}
