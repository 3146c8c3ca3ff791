//! ListAuditEntries: those of one namespace, or all of them.

use std::ops::Range;
use std::sync::Arc;

use access::normal_name;
use engine::values::time::Timestamp;
use node::registry::namespaces::Entry;
use proto::steadfast::api::v1::{AuditOutcome, ListAuditEntriesRequest, ListAuditEntriesResponse};
use rpc::page_token::{PageTokens, page_size};
use store::AuditQuery;
use telemetry::audit::shown;

use crate::{Call, WireError};

/// The most entries of a page. With the longest texts, they still fit into a message of 4 MiB.
const PAGE_MAX: usize = 500;
/// The most entries that the store looks at for one page: some tens of milliseconds.
const EXAMINED_MAX: usize = 100_000;

pub(crate) async fn handle(
    call: Call<ListAuditEntriesRequest, Option<Arc<Entry>>>,
) -> Result<ListAuditEntriesResponse, WireError> {
    let Call { frontend, request, namespace, .. } = call;
    let Some(log) = &frontend.audit else {
        let text = "the audit log is off; start the server with --audit to switch it on";
        return Err(WireError::failed_precondition(text));
    };
    // By its id, because an earlier namespace may have had its name.
    let namespace = namespace.map(|entry| entry.namespace.id);
    let is_refusal = match AuditOutcome::try_from(request.outcome) {
        Ok(AuditOutcome::Unspecified) => None,
        Ok(outcome) => Some(outcome == AuditOutcome::Refused),
        Err(_) => return Err(WireError::invalid("outcome is neither DONE nor REFUSED")),
    };
    let list = if request.oldest_first { "ListAuditEntries/oldest" } else { "ListAuditEntries" };
    let tokens = PageTokens::new(list, namespace.unwrap_or_default());
    let time = |time: Option<proto::Timestamp>| Some(Timestamp::from_proto(&time?).0);
    let mut times =
        time(request.start_time).unwrap_or(i64::MIN)..time(request.end_time).unwrap_or(i64::MAX);
    if let Some(position) = tokens.position(&request.next_page_token)? {
        let position = position[..].try_into().map_err(|_| WireError::invalid_page_token())?;
        let position = i64::from_be_bytes(position);
        match request.oldest_first {
            true => times.start = times.start.max(position),
            false => times.end = times.end.min(position),
        }
    }
    let query = AuditQuery {
        namespace,
        times,
        is_refusal,
        principal: normal_name(&request.principal).into_owned(),
        action: request.action,
        subject: request.subject,
        oldest_first: request.oldest_first,
        count_max: page_size(request.page_size, PAGE_MAX),
        examined_max: EXAMINED_MAX,
    };
    let page = log.list(query).await?;
    let token = |rest: Range<i64>| {
        tokens.token(&if request.oldest_first { rest.start } else { rest.end }.to_be_bytes())
    };
    Ok(ListAuditEntriesResponse {
        entries: page.entries.into_iter().map(shown).collect(),
        next_page_token: page.rest.map(token).unwrap_or_default(),
    })
}
