//! All entries that match the filter as a file, the oldest first.

use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::body::Body;
use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{StreamExt, iter, try_unfold};
use proto::steadfast::api::v1::ListAuditEntriesRequest;

use super::filter;
use crate::audit_export::AuditFormat;

pub(super) async fn csv(view: View, values: Values) -> Result<Response, Failure> {
    file(view, values, AuditFormat::Csv).await
}

pub(super) async fn json_lines(view: View, values: Values) -> Result<Response, Failure> {
    file(view, values, AuditFormat::JsonLines).await
}

async fn file(view: View, values: Values, format: AuditFormat) -> Result<Response, Failure> {
    let mut typed = Typed::from(values);
    let request =
        ListAuditEntriesRequest { oldest_first: true, ..filter::request(&view, &mut typed) };
    if !typed.is_fine() {
        return Err(Failure::new(Failure::INVALID_ARGUMENT, "the filter cannot be read"));
    }
    // A refusal must be an error page and not a broken file.
    let (first, next) = page(&view, request, format).await?;
    let pages = try_unfold((view, next), move |(view, request)| async move {
        let Some(request) = request else { return Ok(None) };
        match page(&view, request, format).await {
            Ok((text, next)) => Ok(Some((text, (view, next)))),
            // The connection breaks off, so that nobody takes the part for the whole.
            Err(failure) => Err(std::io::Error::other(failure.message)),
        }
    });
    let (content_type, disposition) = match format {
        AuditFormat::Csv => ("text/csv; charset=utf-8", "attachment; filename=\"audit.csv\""),
        AuditFormat::JsonLines => ("application/jsonl", "attachment; filename=\"audit.jsonl\""),
    };
    let headers = [
        (CONTENT_TYPE, content_type),
        (CONTENT_DISPOSITION, disposition),
        (CACHE_CONTROL, "no-store"),
    ];
    let body = iter([Ok(format.heading() + &first)]).chain(pages);
    Ok((headers, Body::from_stream(body)).into_response())
}

/// The text of one page of entries, and the request for the next page.
async fn page(
    view: &View,
    request: ListAuditEntriesRequest,
    format: AuditFormat,
) -> Result<(String, Option<ListAuditEntriesRequest>), Failure> {
    let found = view.call(request.clone()).await?;
    let text = found.entries.iter().map(|entry| format.line(entry)).collect();
    let next = ListAuditEntriesRequest { next_page_token: found.next_page_token, ..request };
    Ok((text, Some(next).filter(|next| !next.next_page_token.is_empty())))
}
