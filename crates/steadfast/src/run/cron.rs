//! Runs a crontab: in a process of its own, or beside a server.

use std::sync::Arc;

use bytes::Bytes;
use client::call::SHORT;
use client::{BoxFuture, Method, Transport};
use crontab::{Control, Service, Source};
use http::HeaderMap;
use platform::signals::Signal;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::Status;

use crate::error::ProcessError;
use crate::output::Output;
use crate::server::Api;
use crate::stop;

pub(super) fn alone(
    source: Source,
    server: crontab::Server,
    log: &Output,
) -> Result<(), ProcessError> {
    platform::init::leave_pid_1().map_err(ProcessError::Init)?;
    let (service, control) = Service::open(source)?;
    let stopper = control.clone();
    let prepare = async move { stopper.stop().await };
    drop(stop::watch(log.clone(), prepare).map_err(ProcessError::Signals)?);
    runtime()?.block_on(async {
        let mut hangups = Signal::hangup().map_err(ProcessError::Signals)?;
        // Scripts that were written for supercronic ask for a reload with this signal.
        let (mut reloads, reloader) =
            (Signal::user_defined2().map_err(ProcessError::Signals)?, control.clone());
        tokio::spawn(async move {
            while reloads.recv().await.is_some() {
                reloader.reload();
            }
        });
        let had_terminal = has_terminal();
        tokio::spawn(async move {
            // A terminal that closes sends this signal, too.
            while hangups.recv().await.is_some() && (!had_terminal || has_terminal()) {
                control.reload();
            }
            control.stop().await;
        });
        Ok(service.run(server, async {}).await?)
    })
}

/// `nohup` leaves the terminal to the process, but not its output.
fn has_terminal() -> bool {
    std::io::IsTerminal::is_terminal(&std::io::stderr())
}

fn runtime() -> Result<Runtime, ProcessError> {
    let runtime = Builder::new_current_thread().enable_all().build();
    runtime.map_err(ProcessError::CrontabRuntime)
}

/// The crontab of `--cron`. It has a thread of its own, so its commands go on while the node starts again.
#[derive(Clone)]
pub(super) struct Embedded {
    pub control: Control,
    /// The node and its runtime, while it works.
    node: watch::Sender<Option<(Api, Handle)>>,
}

impl Embedded {
    /// No command runs before the first [`Self::attach`].
    pub(super) fn start(source: Source) -> Result<Self, ProcessError> {
        platform::init::leave_pid_1().map_err(ProcessError::Init)?;
        let (service, control) = Service::open(source).map_err(ProcessError::EmbeddedCrontab)?;
        let embedded = Self { control, node: watch::Sender::new(None) };
        let server = crontab::Server::new(Arc::new(embedded.clone()), "default");
        let (runtime, mut node) = (runtime()?, embedded.node.subscribe());
        let run = move || {
            let begin = async { drop(node.wait_for(Option::is_some).await) };
            if let Err(error) = runtime.block_on(service.run(server, begin)) {
                tracing::error!("--cron: {error}");
            }
        };
        let thread = std::thread::Builder::new().name("crontab".to_owned()).spawn(run);
        thread.map_err(ProcessError::Threads)?;
        Ok(embedded)
    }

    /// Call this on the node's runtime.
    pub(super) fn attach(&self, api: Api) {
        self.node.send_replace(Some((api, Handle::current())));
    }

    pub(super) fn detach(&self) {
        self.node.send_replace(None);
    }
}

impl Transport for Embedded {
    type Error = Status;

    fn send(&self, method: Method, message: Bytes) -> BoxFuture<'_, Result<Bytes, Status>> {
        // Dropping the set ends the call.
        let mut call = JoinSet::new();
        if let Some((api, runtime)) = self.node.borrow().clone() {
            let answer = async move {
                api.call(method.service, method.name, &HeaderMap::new(), message).await
            };
            call.spawn_on(answer, &runtime);
        }
        Box::pin(async move {
            match tokio::time::timeout(SHORT, call.join_next()).await {
                // In a rolling upgrade, an older node may get the call.
                Ok(Some(Ok(Err(old)))) if old.code() == tonic::Code::Unimplemented => {
                    Err(Status::unavailable(old.message()))
                }
                Ok(Some(Ok(answer))) => answer,
                _ => Err(Status::unavailable("this node does not work at present")),
            }
        })
    }
}
