//! Runs a crontab until a stop: follows the file, syncs it, and keeps a runner on its queue.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::error::Error;
use crate::runner::{Host, Runner, Stop, run_at_start};
use crate::server::Server;
use crate::source::{Loaded, Source};
use crate::sync::{Assignment, Syncer};
use crate::watcher::Watcher;

const POLL_EVERY: Duration = Duration::from_millis(250);
const ROUND_EVERY: Duration = Duration::from_secs(2);
const LEAVE_TIME: Duration = Duration::from_secs(2);

pub struct Service {
    source: Source,
    loaded: Loaded,
    watcher: Watcher,
    host: Arc<Host>,
    stop: watch::Receiver<bool>,
    reload: Arc<Notify>,
}

/// Steers a [`Service`] from any thread. The service stops when the last clone is dropped.
#[derive(Clone)]
pub struct Control {
    stop: watch::Sender<bool>,
    reload: Arc<Notify>,
}

impl Control {
    pub fn reload(&self) {
        self.reload.notify_one();
    }

    /// Starts no more commands, and returns when those that run have ended.
    pub async fn stop(&self) {
        self.stop.send_replace(true);
        self.stop.closed().await;
    }

    /// Returns if the service ends without a stop.
    pub async fn failed(&self) {
        self.stop.closed().await;
        if *self.stop.borrow() {
            std::future::pending::<()>().await;
        }
    }
}

impl Service {
    /// Call this before the process raises its limits, which commands must not inherit.
    ///
    /// # Errors
    /// The file cannot be read or has a mistake, or this machine cannot run commands.
    pub fn open(source: Source) -> Result<(Self, Control), Error> {
        let watcher = Watcher::new(&source);
        let (loaded, host) = (source.load()?, Host::prepare()?);
        let control = Control { stop: watch::Sender::new(false), reload: Arc::default() };
        let (stop, reload) = (control.stop.subscribe(), Arc::clone(&control.reload));
        Ok((Self { source, loaded, watcher, host, stop, reload }, control))
    }

    /// Runs from `begin` until a stop. It waits for a server that does not answer.
    ///
    /// # Errors
    /// The server refuses the key or lacks the namespace, and has done so from the beginning.
    pub async fn run(self, server: Server, begin: impl Future) -> Result<(), Error> {
        let Self { source, loaded, watcher, host, mut stop, reload } = self;
        tokio::select! {
            _ = begin => {}
            _ = stop.changed() => return Ok(()),
        }
        let mut tasks = Tasks { host, running: JoinSet::new(), stops: Vec::new() };
        for line in loaded.lines.iter().filter(|line| line.is_for_start()) {
            let name = line.name();
            let (host, stop) = (Arc::clone(&tasks.host), tasks.new_stop());
            tasks.running.spawn(run_at_start(host, name, line.command(), stop));
        }
        let mut syncer = Syncer::new(server.clone(), source, loaded);
        let (attend, assignment) = (syncer.attend(), syncer.assignment());
        let outcome = tokio::select! {
            error = follow(watcher, &mut syncer, &reload) => Err(error),
            never = attend => match never {},
            () = tasks.keep_runner(&server, assignment) => Ok(()),
            _ = stop.changed() => Ok(()),
        };
        for stop in &tasks.stops {
            stop.send_replace(Stop::AfterCommands);
        }
        // The server also forgets a runner that does not say that it leaves.
        drop(timeout(LEAVE_TIME, syncer.leave()).await);
        tasks.running.join_all().await;
        outcome
    }
}

/// Reloads and syncs. Returns only an error that says that a flag is wrong.
async fn follow(mut watcher: Watcher, syncer: &mut Syncer, reload: &Notify) -> Error {
    let (mut round_at, mut is_asked, mut has_worked) = (Instant::now(), false, false);
    let mut trouble = None;
    loop {
        let is_edited = watcher.is_settling();
        if let Some(loaded) = watcher.poll(is_asked) {
            match loaded {
                Ok(loaded) => syncer.accept(loaded, is_edited),
                Err(error) => {
                    let outlook = error.outlook();
                    tracing::error!(
                        "the edit is refused, and all lines run as before{outlook}: {error}"
                    );
                    syncer.refuse(&error);
                }
            }
            round_at = Instant::now();
        }
        // Another runner of the same file may have synced the edit that this one waits for.
        if Instant::now() >= round_at && !watcher.is_settling() {
            let outcome = syncer.round().await;
            let pause = if matches!(outcome, Ok(true)) { Duration::ZERO } else { ROUND_EVERY };
            round_at = Instant::now() + pause;
            match outcome {
                Ok(_) => (has_worked, trouble) = (true, None),
                Err(error) if !has_worked && error.is_about_flags() => return error,
                Err(error) => {
                    let form = Some(text::without_numbers(&error.to_string()));
                    if form != trouble {
                        tracing::warn!("the crontab waits for the server: {error}");
                    }
                    trouble = form;
                }
            }
        }
        is_asked = timeout(POLL_EVERY, reload.notified()).await.is_ok();
    }
}

/// All that runs commands.
struct Tasks {
    host: Arc<Host>,
    running: JoinSet<()>,
    stops: Vec<watch::Sender<Stop>>,
}

impl Tasks {
    fn new_stop(&mut self) -> watch::Receiver<Stop> {
        let (sender, receiver) = watch::channel(Stop::No);
        self.stops.push(sender);
        receiver
    }

    /// If the file becomes another crontab, the runner of the old queue finishes its commands beside the new one.
    async fn keep_runner(&mut self, server: &Server, mut assigned: watch::Receiver<Assignment>) {
        let mut queue = String::new();
        let mut commands = watch::Sender::default();
        loop {
            tokio::select! {
                changed = assigned.changed() => if changed.is_err() { return },
                Some(ended) = self.running.join_next() => {
                    if let Err(Ok(panic)) = ended.map_err(|error| error.try_into_panic()) {
                        std::panic::resume_unwind(panic);
                    }
                }
            }
            let new = assigned.borrow_and_update().clone();
            if new.queue == queue {
                commands.send_replace(new.commands);
                continue;
            }
            if let Some(stop) = self.stops.last().filter(|_| !queue.is_empty()) {
                stop.send_replace(Stop::AfterCommands);
            }
            (queue, commands) = (new.queue, watch::Sender::new(new.commands));
            let runner = Runner {
                host: Arc::clone(&self.host),
                server: server.clone(),
                queue: queue.clone(),
                commands: commands.subscribe(),
                stop: self.new_stop(),
            };
            self.running.spawn(runner.run());
        }
    }
}
