//! Names and values from the query of an address or from a form. A name can have several values.

use std::fmt::Display;
use std::str::FromStr;

use axum::Form;
use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};

use crate::kit::api::Failure;
use crate::kit::forgery;
use crate::kit::view::encoded;

/// A field of two bytes can become hundreds on a page.
const FIELDS_MAX: usize = 10_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Values(Vec<(String, String)>);

/// Reads the query of a GET request, or the form of a POST request.
impl<S: Send + Sync> FromRequest<S> for Values {
    type Rejection = Response;

    async fn from_request(request: Request, state: &S) -> Result<Self, Self::Rejection> {
        let unreadable = |why: &dyn Display| {
            let message = format!("What the browser sent cannot be read: {why}");
            Failure { code: Failure::INVALID_ARGUMENT, message }.into_response()
        };
        let (head, body) = request.into_parts();
        let body = Bytes::from_request(Request::from_parts(head.clone(), body), state).await;
        let body = body.map_err(|error| unreadable(&error))?;
        let sent = head.uri.query().unwrap_or_default().as_bytes().iter().chain(&body);
        if sent.filter(|byte| **byte == b'&').count() >= FIELDS_MAX {
            return Err(unreadable(&format_args!("it has more than {FIELDS_MAX} fields")));
        }
        let request = Request::from_parts(head, body.into());
        let read = Form::<Vec<(String, String)>>::from_request(request, state).await;
        // Pages repeat values in links, and the token must never be in an address.
        let values = |Form(mut values): Form<Vec<(String, String)>>| {
            values.retain(|(name, _)| name != forgery::FIELD);
            Self(values)
        };
        read.map(values).map_err(|error| unreadable(&error))
    }
}

impl Values {
    pub(crate) fn of<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let pairs = pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        Self(pairs.collect())
    }

    /// The first value, without spaces around it; empty if there is none.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.raw(name).trim()
    }

    /// The first value as it was typed.
    pub(crate) fn raw(&self, name: &str) -> &str {
        self.all(name).next().unwrap_or_default()
    }

    /// The first value, if it can be read.
    pub(crate) fn parsed<T: FromStr>(&self, name: &str) -> Option<T> {
        self.get(name).parse().ok()
    }

    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        let values = self.0.iter().filter(move |(key, _)| key == name);
        values.map(|(_, value)| value.as_str())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.all(name).next().is_some()
    }

    pub(crate) fn add(&mut self, name: &str, value: impl Into<String>) {
        self.0.push((name.to_owned(), value.into()));
    }

    /// Adds a value, unless it is empty.
    #[must_use]
    pub(crate) fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        let value = value.into();
        if !value.is_empty() {
            self.add(name, value);
        }
        self
    }

    /// Without all values of these names.
    #[must_use]
    pub(crate) fn without(&self, names: &[&str]) -> Self {
        Self::of(self.pairs().filter(|(name, _)| !names.contains(name)))
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The address of a page with these values in its query.
    pub(crate) fn after(&self, path: &str) -> String {
        let pairs = self.pairs().map(|(name, value)| format!("{name}={}", encoded(value)));
        match pairs.collect::<Vec<_>>().join("&") {
            query if query.is_empty() => path.to_owned(),
            query => format!("{path}?{query}"),
        }
    }

    /// The address of the same page with other values, at `fragment`. An empty value removes a name.
    pub(crate) fn changed(&self, changes: &[(&str, &str)], fragment: &str) -> String {
        let names: Vec<&str> = changes.iter().map(|(name, _)| *name).collect();
        let changed =
            changes.iter().fold(self.without(&names), |all, (name, value)| all.with(name, *value));
        // Without a path, an address needs the question mark to lose the old query.
        let query = changed.after("");
        format!("{}#{fragment}", if query.is_empty() { "?" } else { &query })
    }
}

/// What a browser sends for a hidden field with this text (HTML standard: "preprocessing the input stream", "converting an entry list").
pub(crate) fn as_submitted(text: &str) -> String {
    text.replace("\r\n", "\n").replace(['\r', '\n'], "\r\n").replace('\0', "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_keeps_any_value() {
        let values =
            Values::default().with("query", "A = 'x&y#%'").with("column", "").with("column", "Ä");
        assert_eq!(values.after("/x"), "/x?query=A%20%3D%20%27x%26y%23%25%27&column=%C3%84");
        assert_eq!(Values::default().after("/x"), "/x");
    }

    #[test]
    fn links_change_one_value_and_keep_the_others() {
        let values = Values::of([("zoom", "4"), ("find", "a&b")]);
        assert_eq!(values.changed(&[("zoom", "16")], "steps"), "?find=a%26b&zoom=16#steps");
        assert_eq!(values.changed(&[("find", "")], "history"), "?zoom=4#history");
        assert_eq!(values.changed(&[("find", ""), ("zoom", "")], "x"), "?#x");
    }
}
