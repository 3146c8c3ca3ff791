//! Plays the [scenarios](crate::scenarios) against real processes, and serves their app on a port.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use client::Method;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tonic::Status;

use super::context::Context;
use crate::error::Error;
use crate::random::Random;
use crate::scenarios::{Millis, SETTINGS, Scenarios, Subject, World};

/// How many scenarios of each subject are under way at a time.
const CLIENTS: usize = 3;

struct Processes {
    context: Arc<Context>,
    began: Instant,
    random: Mutex<Random>,
}

/// The arguments that each server needs.
pub(super) fn arguments() -> Vec<String> {
    SETTINGS.iter().map(|(name, value)| format!("--dynamic-config-value={name}={value}")).collect()
}

/// Starts the app, the workers and the clients.
pub(super) async fn start(
    context: &Arc<Context>,
    subjects: &[Subject],
    clients: &mut JoinSet<()>,
    workers: &mut JoinSet<()>,
) -> Result<Arc<Scenarios>, Error> {
    let port =
        TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(Error::io("open a port"))?;
    let url = format!("http://{}/", port.local_addr().map_err(Error::io("open a port"))?);
    let random = Mutex::new(Random::named(context.seed, "scenarios"));
    let world = Processes { context: Arc::clone(context), began: Instant::now(), random };
    let scenarios = Scenarios::new(Arc::new(world), subjects, &url);
    workers.spawn(serve_app(port, Arc::clone(&scenarios)));
    workers.spawn(Arc::clone(&scenarios).work());
    // Large payloads cost much CPU and room.
    let count = |subject| if subject == Subject::Payloads { 1 } else { CLIENTS };
    for subject in subjects.iter().flat_map(|subject| vec![*subject; count(*subject)]) {
        let (context, scenarios) = (Arc::clone(context), Arc::clone(&scenarios));
        clients.spawn(
            async move { while context.goes_on().await && scenarios.play(subject).await {} },
        );
    }
    Ok(scenarios)
}

async fn serve_app(port: TcpListener, scenarios: Arc<Scenarios>) {
    let answer = move |head: http::request::Parts, body: Bytes| {
        Arc::clone(&scenarios)
            .answer(http::Request::from_parts(head, body))
            .map(|response| response.map(Body::from))
    };
    // It never ends.
    let _ = axum::serve(port, axum::Router::new().fallback(answer)).await;
}

impl World for Processes {
    fn send<'w>(
        &'w self,
        method: Method,
        _: &'w str,
        request: Bytes,
    ) -> BoxFuture<'w, Result<Bytes, Status>> {
        self.context.send_once(method, request).boxed()
    }

    fn sleep(&self, span: Millis) -> BoxFuture<'static, ()> {
        tokio::time::sleep(Duration::from_millis(span)).boxed()
    }

    fn now(&self) -> Millis {
        self.began.elapsed().as_millis() as Millis
    }

    fn below(&self, end: u64) -> u64 {
        self.random.lock().unwrap_or_else(PoisonError::into_inner).below(end)
    }

    /// Well within the deadline of a call.
    fn poll_time(&self) -> Millis {
        5_000
    }

    /// All processes have one clock, but it may be adjusted meanwhile.
    fn clock_error(&self) -> Millis {
        500
    }

    fn clocks_agree(&self) -> bool {
        true
    }

    fn is_gentle(&self) -> bool {
        false
    }

    fn problem(&self, text: String) {
        self.context.ledger.finding(text);
    }

    fn count(&self, what: &'static str) {
        self.context.ledger.acknowledged(what);
    }
}
