//! Serves the pages under a path such as `/steadfast` (docs/operate/reverse-proxy.md). Routes and templates know only addresses from
//! the root, so that no page can forget the path: this module takes it off each request, and adds it to each answer.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};

/// The attributes whose value is an address. Others can have users' text.
const ADDRESSES: [&str; 10] = [
    "href",
    "src",
    "action",
    "formaction",
    "data-copy-from",
    "data-entries",
    "data-follow",
    "data-load",
    "data-rest",
    "data-version-at",
];

/// `path` is empty, or begins with a slash and needs no escapes. Requests without it are served too, because some proxies remove it.
pub fn under_path(router: Router, path: &str) -> Router {
    if path.is_empty() {
        return router;
    }
    // A layer of `router` itself would come after its routing.
    Router::new().fallback_service(router).layer(from_fn_with_state(Arc::from(path), translate))
}

async fn translate(State(path): State<Arc<str>>, mut request: Request, next: Next) -> Response {
    if let Some(inner) = without_path(request.uri(), &path) {
        *request.uri_mut() = inner;
    }
    let (mut head, body) = next.run(request).await.into_parts();
    let location =
        head.headers.get(LOCATION).and_then(|it| it.to_str().ok()).filter(|it| is_from_root(it));
    if let Some(outer) = location.and_then(|inner| format!("{path}{inner}").parse().ok()) {
        head.headers.insert(LOCATION, outer);
    }
    if !is_page(&head.headers) {
        return Response::from_parts(head, body);
    }
    head.headers.remove(CONTENT_LENGTH);
    match to_bytes(body, usize::MAX).await {
        Ok(page) => Response::from_parts(
            head,
            Body::from(with_path(&String::from_utf8_lossy(&page), &path)),
        ),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn without_path(uri: &Uri, path: &str) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(path)?;
    match rest.chars().next() {
        Some('/') => rest.parse().ok(),
        None | Some('?') => format!("/{rest}").parse().ok(),
        Some(_) => None,
    }
}

/// A download is users' data, whatever its type.
fn is_page(headers: &HeaderMap) -> bool {
    let is_html =
        headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/html"));
    is_html && !headers.contains_key(CONTENT_DISPOSITION)
}

fn is_from_root(address: &str) -> bool {
    address.starts_with('/') && !address.starts_with("//")
}

/// The templates escape `<` and `>` in texts, and also `"` in attributes, so data cannot look like an attribute.
fn with_path(page: &str, path: &str) -> String {
    let mut written = String::with_capacity(page.len());
    for part in page.split_inclusive('>') {
        let (text, tag) = part.split_at(part.find('<').unwrap_or(part.len()));
        written.push_str(text);
        let mut pieces = tag.split_inclusive('"');
        while let Some(before) = pieces.next() {
            let name = before.trim_end_matches(['=', '"']).rsplit(' ').next().unwrap_or_default();
            let value = pieces.next().unwrap_or_default();
            let prefix = if ADDRESSES.contains(&name) && is_from_root(value) { path } else { "" };
            written.extend([before, prefix, value]);
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_get_the_path_and_data_does_not() {
        let page = r#"<a title="/a href=" href="@/b"> href="/c"</a><a href="//d" data-copy="/e" hidden data-load="@/">"#;
        assert_eq!(with_path(&page.replace('@', ""), "/ui"), page.replace('@', "/ui"));
    }

    #[test]
    fn only_whole_segments_are_taken_off() {
        let inner = |uri: &str| {
            without_path(&uri.parse().unwrap(), "/ui").map_or("-".to_owned(), |it| it.to_string())
        };
        assert_eq!(
            ["/ui", "/ui?a", "/ui/ui/b?c", "/uix", "/b"].map(inner),
            ["/", "/?a", "/ui/b?c", "-", "-"]
        );
    }
}
