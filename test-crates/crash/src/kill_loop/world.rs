//! The world of the workloads, with real processes.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::Method;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tonic::Status;
use workloads::random::Random;
use workloads::world::{Millis, World};

use super::context::Context;

pub(super) struct Processes {
    context: Arc<Context>,
    began: Instant,
    random: Mutex<Random>,
}

impl Processes {
    pub(super) fn new(context: &Arc<Context>) -> Arc<Self> {
        let random = Mutex::new(Random::named(context.seed, "workloads"));
        Arc::new(Self { context: Arc::clone(context), began: Instant::now(), random })
    }
}

impl World for Processes {
    fn send<'w>(
        &'w self,
        method: Method,
        _: &'w str,
        request: Bytes,
    ) -> BoxFuture<'w, Result<Bytes, Status>> {
        self.context.send(method, request).boxed()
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

    fn needs_backpressure(&self) -> bool {
        true
    }

    fn goes_on(&self) -> BoxFuture<'_, bool> {
        self.context.goes_on().boxed()
    }

    fn problem(&self, text: String) {
        self.context.summary.finding(text);
    }

    fn count(&self, what: &'static str) {
        self.context.summary.acknowledged(what);
    }
}
