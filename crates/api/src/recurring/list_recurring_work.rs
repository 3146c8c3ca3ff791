//! ListRecurringWork: one kind after the other. A page token has the number of the kind, and that kind's own token.

use bytes::Bytes;
use prost::Message as _;
use proto::steadfast::api::v1::{
    ListRecurringWorkRequest, ListRecurringWorkResponse, RecurringKind,
};
use rpc::page_token::PageTokens;

use super::pages::{PAGE_MAX, page};
use super::unknown_kind;
use crate::{Call, WireError, validate};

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
            answer.next_page_token = token(&tokens, kind, &request.next_page_token);
            break;
        }
    }
    Ok(answer)
}

fn token(tokens: &PageTokens, kind: RecurringKind, own: &[u8]) -> Bytes {
    tokens.token(&[[kind as u8].as_slice(), own].concat())
}
