//! Other web sites can make a browser send forms to this server, with the visitor's cookies. Two checks refuse them
//! (docs/reference/security.md#browser-protections): browsers say where a form comes from, and each form of a session has a secret token.

use axum::http::HeaderMap;
use maud::html;

/// The name of the hidden field with the token.
pub(crate) const FIELD: &str = "csrf";

/// Adds the token to each form of a page that changes something, so that no page can forget it. The templates escape
/// `<`, `>` and `"` in all texts and attributes, so data cannot look like a form.
pub(crate) fn with_token(page: &str, token: &str) -> String {
    let field = html! { input type="hidden" name=(FIELD) value=(token); }.into_string();
    let mut changed = String::with_capacity(page.len() + field.len());
    for part in page.split_inclusive('>') {
        changed.push_str(part);
        let form = part.rsplit_once("<form ").map(|(_, attributes)| attributes);
        if form.is_some_and(|attributes| attributes.contains(r#"method="post""#)) {
            changed.push_str(&field);
        }
    }
    changed
}

/// Whether an encoded form has this token. A token has only characters that need no encoding.
pub(crate) fn has_token(form: &[u8], token: &str) -> bool {
    let mut pairs = form.split(|byte| *byte == b'&');
    let sent = pairs.find_map(|pair| pair.strip_prefix(FIELD.as_bytes())?.strip_prefix(b"="));
    // The time of the comparison must not tell how much of a guess is right.
    let differences =
        |sent: &[u8]| sent.iter().zip(token.bytes()).fold(0, |all, (a, b)| all | (a ^ b));
    sent.is_some_and(|sent| sent.len() == token.len() && differences(sent) == 0)
}

/// Whether a page of this server sent the form. Browsers always send `Origin` with a form, but `Sec-Fetch-Site` only to
/// HTTPS addresses and to the local machine. Scripts send neither.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => site == "same-origin" || site == "none",
        (None, Some(origin)) => {
            let host = origin.split_once("://").map(|(_, host)| host);
            host.is_some() && (host == text("host") || host == text("x-forwarded-host"))
        }
        (None, None) => true,
    }
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};

    use super::*;

    #[test]
    fn forms_of_other_web_sites_are_recognised() {
        let is_same_origin = |pairs: &[(&'static str, &str)]| {
            let pairs = pairs.iter().map(|(name, value)| {
                (HeaderName::from_static(name), HeaderValue::from_str(value).expect("a value"))
            });
            is_same_origin(&pairs.collect())
        };
        assert!(is_same_origin(&[("sec-fetch-site", "same-origin")]));
        assert!(!is_same_origin(&[("sec-fetch-site", "cross-site")]));
        // Over plain HTTP, browsers only send the origin.
        let host = ("host", "10.0.0.5:8233");
        assert!(is_same_origin(&[host, ("origin", "http://10.0.0.5:8233")]));
        assert!(!is_same_origin(&[host, ("origin", "http://10.0.0.6:8233")]));
        assert!(!is_same_origin(&[host, ("origin", "null")]));
        assert!(is_same_origin(&[
            ("host", "ui"),
            ("x-forwarded-host", "a.example"),
            ("origin", "https://a.example")
        ]));
        assert!(is_same_origin(&[host]));
    }

    #[test]
    fn only_forms_that_change_something_get_the_token() {
        let hostile = r#"<form method="post">"#;
        let page = html! { form action=(hostile) { (hostile) } form.row method="post" {} };
        let page = with_token(&page.into_string(), "t");
        assert_eq!(page.matches(FIELD).count(), 1);
        assert!(page.ends_with(r#"<input type="hidden" name="csrf" value="t"></form>"#));
    }

    #[test]
    fn only_the_whole_token_counts() {
        assert!(has_token(b"a=1&csrf=abc", "abc"));
        for form in ["", "csrf=", "csrf=ab", "csrf=abd", "csrf=abcd", "xcsrf=abc", "a=csrf=abc"] {
            assert!(!has_token(form.as_bytes(), "abc"), "{form}");
        }
    }
}
