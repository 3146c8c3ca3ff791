//! As much of S3 as the server uses, in memory. A test can set a trap for a request, and kill the server in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use http::{Method, StatusCode, header};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    /// The request has no effect, and no answer.
    Before,
    /// It has its effect, and no answer.
    Unanswered,
    Answered,
}

struct Trap {
    method: Method,
    moment: Moment,
    /// This many such requests pass first.
    spared: usize,
    sprung: oneshot::Sender<()>,
}

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Bytes>,
    is_full: bool,
    refusals: usize,
    trap: Option<Trap>,
}

pub(crate) struct Bucket {
    pub(crate) url: String,
    state: Arc<Mutex<State>>,
}

impl Bucket {
    pub(crate) async fn start() -> Self {
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("s3://bucket?endpoint=http://{}", port.local_addr().unwrap());
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let router =
            axum::Router::new().fallback(move |request| serve(Arc::clone(&shared), request));
        tokio::spawn(axum::serve(port, router).into_future());
        Self { url, state }
    }

    pub(crate) fn objects(&self) -> usize {
        self.state.lock().unwrap().objects.keys().filter(|name| is_pack(name)).count()
    }

    /// It refuses uploads until the next trap is set.
    pub(crate) fn fill(&self) {
        let mut state = self.state.lock().unwrap();
        (state.is_full, state.refusals) = (true, 0);
    }

    pub(crate) fn has_refused(&self) -> bool {
        self.state.lock().unwrap().refusals > 0
    }

    /// For a request about a pack. The result ends when the trap has sprung.
    pub(crate) fn trap(
        &self,
        method: Method,
        moment: Moment,
        spared: usize,
    ) -> oneshot::Receiver<()> {
        let (sprung, receiver) = oneshot::channel();
        let mut state = self.state.lock().unwrap();
        (state.is_full, state.trap) = (false, Some(Trap { method, moment, spared, sprung }));
        receiver
    }
}

async fn serve(state: Arc<Mutex<State>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, usize::MAX).await else { return error(400, "IncompleteBody") };
    let Some(name) = head.uri.path().strip_prefix("/bucket/").filter(|name| !name.is_empty())
    else {
        return state.lock().unwrap().list(head.uri.query().unwrap_or_default());
    };
    let response = {
        let mut state = state.lock().unwrap();
        let trap = state.trap.take_if(|trap| {
            trap.method == head.method
                && is_pack(name)
                && trap.spared.checked_sub(1).map(|it| trap.spared = it).is_none()
        });
        let moment = trap.as_ref().map_or(Moment::Answered, |trap| trap.moment);
        let range = head.headers.get(header::RANGE).map(|range| range.to_str().unwrap());
        let response =
            (moment != Moment::Before).then(|| state.answer(&head.method, name, range, body));
        trap.into_iter().for_each(|trap| trap.sprung.send(()).unwrap());
        response.filter(|_| moment == Moment::Answered)
    };
    match response {
        Some(response) => response,
        None => std::future::pending().await,
    }
}

impl State {
    fn answer(
        &mut self,
        method: &Method,
        name: &str,
        range: Option<&str>,
        body: Bytes,
    ) -> Response {
        let ok = Response::builder().header(header::ETAG, "\"1\"");
        match (method.as_str(), self.objects.get(name)) {
            ("PUT", _) if self.is_full && is_pack(name) => {
                self.refusals += 1;
                error(403, "QuotaExceeded")
            }
            ("PUT", Some(_)) if is_pack(name) => error(412, "PreconditionFailed"),
            ("PUT", _) => {
                self.objects.insert(name.to_owned(), body);
                ok.body(Body::empty()).unwrap()
            }
            ("DELETE", _) => {
                self.objects.remove(name);
                ok.status(StatusCode::NO_CONTENT).body(Body::empty()).unwrap()
            }
            (_, None) => error(404, "NoSuchKey"),
            (_, Some(object)) => {
                let (first, last) =
                    range.unwrap().trim_start_matches("bytes=").split_once('-').unwrap();
                let first: usize = first.parse().unwrap();
                let last = last.parse::<usize>().unwrap().min(object.len() - 1);
                ok.status(StatusCode::PARTIAL_CONTENT)
                    .header(header::CONTENT_RANGE, format!("bytes {first}-{last}/{}", object.len()))
                    .header(header::LAST_MODIFIED, "Tue, 01 Jan 2030 00:00:00 GMT")
                    .body(object.slice(first..=last).into())
                    .unwrap()
            }
        }
    }

    fn list(&self, query: &str) -> Response {
        let parameter = |name: &str| {
            let value = query.split('&').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
            value.unwrap_or_default().replace("%2F", "/")
        };
        let (prefix, after) = (parameter("prefix"), parameter("start-after"));
        let entry = |(name, object): (&String, &Bytes)| {
            let rest = name.strip_prefix(&prefix).filter(|_| *name > after)?;
            Some(match rest.split_once('/').filter(|_| query.contains("delimiter=")) {
                Some((folder, _)) => {
                    format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>")
                }
                None => format!(
                    "<Contents><Key>{name}</Key><Size>{}</Size><LastModified>2030-01-01T00:00:00Z</LastModified></Contents>",
                    object.len()
                ),
            })
        };
        let entries = String::from_iter(BTreeSet::from_iter(self.objects.iter().filter_map(entry)));
        Response::new(format!("<ListBucketResult>{entries}</ListBucketResult>").into())
    }
}

fn is_pack(name: &str) -> bool {
    name.ends_with(".pack")
}

fn error(status: u16, code: &str) -> Response {
    let body = format!("<Error><Code>{code}</Code></Error>");
    Response::builder().status(status).body(body.into()).unwrap()
}
