//! What every page needs.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::Uri;
use axum::http::header::COOKIE;
use axum::http::request::Parts;
use bytes::Bytes;
use client::{BoxFuture, Caller, JobCaller, JobQueue, Method, Transport};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use prost::DecodeError;
use proto::Request;
use proto::steadfast::api::v1::{
    ExplainExecutionRequest, Explanation, ListProblemsRequest, ListProblemsResponse,
};
use proto::steadfast::jobs::v1::Refusal;
use proto::temporal::api::common::v1::Payload;
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use crate::kit::account::{Account, DEFAULT_NAMESPACE, Need, READ};
use crate::kit::api::sign_in::SignIn;
use crate::kit::api::{Client, Codec, CodecCall, FailedCalls, Failure, Server, Visitor};
use crate::kit::codec::{Budget, PAGE, Problem, WHOLE, convert};
use crate::kit::payloads::{AnyMessage, Opened};

/// All characters that have a meaning in an address, or that browsers show differently.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
/// Who makes the changes of visitors, as histories and batch operations name it.
pub(crate) const IDENTITY: &str = "web UI";
/// The cookie with the name of the visitor's time zone.
const ZONE: &str = "zone";
/// The header with which the script reads an open page again.
pub const REFRESH: &str = "x-refresh";
/// A page should take less than 200 ms. The server stops a count or a list when nobody waits for it.
const OPTIONAL_PARTS_TIMEOUT: Duration = Duration::from_millis(130);
/// A page that is late still gets what the server has at hand.
const LAST_CHANCE: Duration = Duration::from_millis(10);
/// A build without optimisation shows the same, although it needs about this many times as long.
const SLOWNESS: u32 = if cfg!(debug_assertions) { 20 } else { 1 };

/// A request for a page: who asks, for which namespace, and when.
#[derive(Clone)]
pub(crate) struct View {
    client: Client,
    pub namespace: String,
    /// All times on a page are in this zone.
    pub zone: TimeZone,
    pub now: Timestamp,
    /// The path of the page, with the query.
    pub address: String,
    began: Instant,
    problems: Arc<OnceCell<ListProblemsResponse>>,
    decoding: Arc<Mutex<Decoding>>,
}

/// What the codec server did for a page.
#[derive(Debug, Clone, Default)]
pub(crate) struct Decoding {
    /// How many milliseconds the page waited for it.
    pub cost: f64,
    /// How many payloads it did not decode, and why.
    pub missing: usize,
    pub problem: String,
}

/// The encoding of what stands for a large input that the page has not read.
pub(crate) const LEFT_OUT: &str = "steadfast/left-out";
/// The encodings that the pages show. Everything else is for the codec server.
const READABLE: [&[u8]; 5] =
    [b"binary/null", b"binary/plain", b"json/plain", b"json/protobuf", LEFT_OUT.as_bytes()];

fn is_encoded(payload: &Payload) -> bool {
    payload.metadata.get("encoding").is_some_and(|encoding| !READABLE.contains(&&encoding[..]))
}

impl View {
    /// Calls the server's API for the visitor.
    pub(crate) async fn call<R: Request>(&self, request: R) -> Result<R::Response, Failure> {
        client::typed::call(self, request).await
    }

    pub(crate) fn job_queue(&self, name: &str) -> JobQueue<'_, Self> {
        JobQueue { is_numbered: true, ..JobQueue::new(self, name) }
    }

    pub(crate) fn visitor(&self) -> &Visitor {
        &self.client.visitor
    }

    /// The way to sign in, if the server has access control.
    pub(crate) fn sign_in(&self) -> Option<&dyn SignIn> {
        self.client.server.0.sign_in()
    }

    /// Who has signed in. Without access control, nobody has.
    pub(crate) fn account(&self) -> Option<&Account> {
        self.visitor().extensions.get()
    }

    /// Whether the visitor has what a page or an action of this namespace needs.
    pub(crate) fn may(&self, need: Need) -> bool {
        match self.account() {
            Some(account) => account.meets(need, &self.namespace),
            None => self.sign_in().is_none(),
        }
    }

    /// Who makes a change, as histories and batch operations name it.
    pub(crate) fn identity(&self) -> String {
        let named = |account: &Account| format!("{} ({IDENTITY})", account.name);
        self.account().map_or_else(|| IDENTITY.to_owned(), named)
    }

    /// Whether the script reads an open page again.
    pub(crate) fn is_refresh(&self) -> bool {
        self.visitor().headers.contains_key(REFRESH)
    }

    /// Why an execution does not progress, or how it ended. Pages are useful without the answer.
    pub(crate) async fn explain(&self, about: ExplainExecutionRequest) -> Option<Explanation> {
        let request = ExplainExecutionRequest { namespace: self.namespace.clone(), ..about };
        self.call(request).await.ok()?.explanation
    }

    /// What needs attention in the namespace. The page and its navigation share one call.
    pub(crate) async fn problems(&self) -> Result<&ListProblemsResponse, Failure> {
        let accept_old = self.is_refresh();
        let request = || ListProblemsRequest { namespace: self.namespace.clone(), accept_old };
        self.problems.get_or_try_init(|| self.call(request())).await
    }

    /// As [`View::problems`], for pages that are useful without them.
    pub(crate) async fn known_problems(&self) -> Option<&ListProblemsResponse> {
        if !self.may(READ) {
            return None;
        }
        if let Some(fresh) = self.in_time(self.problems()).await {
            return fresh.ok();
        }
        // An older answer needs no search. Without one, the badges of the navigation would come and go between pages.
        let request = ListProblemsRequest { namespace: self.namespace.clone(), accept_old: true };
        self.in_time(self.problems.get_or_try_init(|| self.call(request))).await?.ok()
    }

    /// Waits for a part that the page can do without. `None` if the page would be late.
    pub(crate) async fn in_time<T>(&self, part: impl Future<Output = T>) -> Option<T> {
        let end = (self.began + OPTIONAL_PARTS_TIMEOUT * SLOWNESS)
            .max(Instant::now() + LAST_CHANCE * SLOWNESS);
        timeout_at(end, part).await.ok()
    }

    /// How many milliseconds of a core the page has needed at most. The store reads for a namespace on two cores.
    pub(crate) fn cost(&self) -> f64 {
        (2 * self.began.elapsed() / SLOWNESS).as_secs_f64() * 1000.0
    }

    fn codec(&self) -> Option<&dyn Codec> {
        self.client.server.0.codec()
    }

    /// Whether there is a codec server.
    pub(crate) fn has_codec(&self) -> bool {
        self.codec().is_some()
    }

    /// Exchanges the payloads in messages that only the codec server can read for what it makes of them. What it does not
    /// decode stays as it is, and the page says so. The messages should be those that the page shows, and all of them.
    pub(crate) async fn decode<'a>(
        &self,
        messages: impl IntoIterator<Item = &'a mut dyn AnyMessage>,
    ) {
        let begin = Instant::now();
        let (missing, problem) = self.decode_within(messages, &PAGE).await;
        let mut decoding = self.decoding.lock().unwrap_or_else(PoisonError::into_inner);
        decoding.cost += begin.elapsed().as_secs_f64() * 1000.0;
        decoding.missing += missing;
        if let Some(problem) = problem {
            decoding.problem = problem;
        }
    }

    /// Like [`View::decode`], for a file: all payloads or none.
    pub(crate) async fn decode_all<'a>(
        &self,
        messages: impl IntoIterator<Item = &'a mut dyn AnyMessage>,
    ) -> Result<(), Failure> {
        match self.decode_within(messages, &WHOLE).await {
            (0, _) => Ok(()),
            (_, problem) => {
                let problem = problem.unwrap_or_default();
                let message = format!("the codec server did not decode everything: {problem}");
                Err(Failure::new(Failure::FAILED_PRECONDITION, message))
            }
        }
    }

    /// Returns how many payloads were not decoded, and why.
    async fn decode_within<'a>(
        &self,
        messages: impl IntoIterator<Item = &'a mut dyn AnyMessage>,
        budget: &Budget,
    ) -> (usize, Option<String>) {
        let Some(codec) = self.codec() else { return (0, None) };
        let opened = Opened::new(messages, is_encoded);
        if opened.found.is_empty() {
            return (0, None);
        }
        let (visitor, call) = (&self.client.visitor, CodecCall::Decode);
        let converted = convert(codec, visitor, &self.namespace, call, &opened.found, budget).await;
        let missing = converted.payloads.iter().filter(|payload| payload.is_none()).count();
        let both = converted.payloads.into_iter().zip(&opened.found);
        let decoded = both.map(|(decoded, stored)| decoded.unwrap_or_else(|| stored.clone()));
        let decoded = decoded.collect();
        opened.replace(is_encoded, decoded);
        (missing, converted.problem.map(|problem| problem.to_string()))
    }

    /// Payloads as the page shows them.
    pub(crate) async fn decoded(&self, payloads: &[Payload]) -> Vec<Payload> {
        let mut payloads = payloads.to_vec();
        self.decode(payloads.iter_mut().map(|payload| payload as &mut dyn AnyMessage)).await;
        payloads
    }

    /// What the codec server did for this page so far.
    pub(crate) fn decoding(&self) -> Decoding {
        self.decoding.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Encodes payloads as workers expect them.
    ///
    /// # Errors
    /// If the codec server did not encode all of them.
    pub(crate) async fn encode(&self, payloads: Vec<Payload>) -> Result<Vec<Payload>, Problem> {
        let Some(codec) = self.codec().filter(|_| !payloads.is_empty()) else {
            return Ok(payloads);
        };
        let (visitor, call) = (&self.client.visitor, CodecCall::Encode);
        let converted = convert(codec, visitor, &self.namespace, call, &payloads, &WHOLE).await;
        match converted.problem {
            Some(problem) => Err(problem),
            None => Ok(converted.payloads.into_iter().flatten().collect()),
        }
    }

    /// The method of the API whose call failed in this way.
    pub(crate) fn failed_method(&self, failure: &Failure) -> Option<&'static str> {
        self.client.visitor.extensions.get::<FailedCalls>()?.method(failure)
    }

    /// The address of a page of this namespace. `parts` may contain any characters.
    pub(crate) fn link<const N: usize>(&self, parts: [&str; N]) -> String {
        let parts = parts.into_iter().map(|part| format!("/{}", segment(part)));
        format!("/namespaces/{}", segment(&self.namespace)) + &parts.collect::<String>()
    }

    /// A part of the page's path. The first one has the number 0.
    pub(crate) fn part(&self, number: usize) -> String {
        let path = self.address.split('?').next().unwrap_or_default();
        decoded(path.split('/').nth(number + 1).unwrap_or_default())
    }

    fn read(parts: &Parts, server: Server) -> Self {
        let visitor =
            Visitor { headers: parts.headers.clone(), extensions: parts.extensions.clone() };
        let home = parts.extensions.get().and_then(Account::home).unwrap_or(DEFAULT_NAMESPACE);
        Self {
            client: Client { server, visitor },
            namespace: namespace_of(parts.uri.path()).unwrap_or_else(|| home.to_owned()),
            zone: zone(parts),
            now: Timestamp::now(),
            address: own_address(&parts.uri),
            began: Instant::now(),
            problems: Arc::default(),
            decoding: Arc::default(),
        }
    }
}

impl Transport for View {
    type Error = Failure;

    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(self.client.exchange(method, request))
    }
}

impl Caller for View {
    fn unreadable(&self, method: Method, cause: DecodeError) -> Failure {
        let message = format!("the reply of {} cannot be read: {cause}", method.name);
        Failure::new(Failure::INTERNAL, message)
    }
}

impl JobCaller for View {
    type JobError = Failure;

    fn namespace(&self) -> String {
        self.namespace.clone()
    }

    fn refused(_: &str, refusal: Refusal) -> Failure {
        Failure::new(Failure::FAILED_PRECONDITION, refusal.message)
    }
}

impl FromRequestParts<Server> for View {
    type Rejection = Infallible;

    async fn from_request_parts(
        parts: &mut Parts,
        server: &Server,
    ) -> Result<Self, Self::Rejection> {
        Ok(Self::read(parts, server.clone()))
    }
}

/// The path and the query of a request, for links. Browsers would read `//host` and `/\host` as another server.
fn own_address(uri: &Uri) -> String {
    let address = uri.path_and_query().map_or("", |address| address.as_str());
    format!("/{}", address.trim_start_matches(['/', '\\']))
}

/// The namespace that a path names.
pub(crate) fn namespace_of(path: &str) -> Option<String> {
    let name = path.strip_prefix("/namespaces/")?.split('/').next();
    name.filter(|name| !name.is_empty()).map(decoded)
}

/// The zone that the visitor has chosen, or UTC.
fn zone(parts: &Parts) -> TimeZone {
    let cookies = parts.headers.get_all(COOKIE).iter().filter_map(|cookie| cookie.to_str().ok());
    let mut pairs = cookies.flat_map(|cookie| cookie.split(';')).filter_map(|c| c.split_once('='));
    let name = pairs.find(|(name, _)| name.trim() == ZONE).map(|(_, value)| value.trim());
    let name = name.map(|name| percent_decode_str(name).decode_utf8_lossy());
    name.and_then(|name| TimeZone::get(&name).ok()).unwrap_or(TimeZone::UTC)
}

/// A part of a path or of a query, with all characters that have a meaning there escaped.
pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// A part of a path. Browsers take `.` and `..` as steps in the path, however they are escaped. So these two get an
/// ending that no other part has.
pub fn segment(text: &str) -> String {
    match text {
        "." | ".." => format!("{text};"),
        text => encoded(text),
    }
}

/// The text of a part of a path.
pub(crate) fn decoded(segment: &str) -> String {
    percent_decode_str(segment.trim_end_matches(';')).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_page_never_names_another_server() {
        for address in ["/a/b?c", "//a/b?c", "/\\a/b?c", "///a/b?c", "https://other/a/b?c"] {
            assert_eq!(own_address(&address.parse().unwrap()), "/a/b?c", "{address}");
        }
    }
}
