//! The order of a check: start the stand-in and the worker, scan each task queue that the worker polls, and stop the worker.

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tokio::time::Instant;

use crate::error::{Error, Result};
use crate::options::{Options, Progress};
use crate::report::{Finding, Report, counted};
use crate::scan::Scan;
use crate::source::Source;
use crate::stand_in::{NEXT_QUEUE_TIMEOUT, Queue, StandIn};
use crate::worker::{Isolation, Process, Program, Witness};

struct Check<'a> {
    source: &'a Source,
    options: &'a Options,
    progress: &'a dyn Fn(Progress),
    scan: Scan<'a>,
    stand_in: Option<Arc<StandIn>>,
    isolation: Option<Isolation>,
    witness: Option<Witness>,
    process: Option<Process>,
}

/// Runs a whole check. After an error or an `interrupt`, the report has what was found until then.
pub fn check<'a>(
    source: &'a Source,
    options: &'a Options,
    progress: &'a dyn Fn(Progress),
    interrupt: LocalBoxFuture<'a, ()>,
) -> LocalBoxFuture<'a, Report> {
    Box::pin(async move {
        let scan = Scan::new(source, options, progress);
        let mut check = Check {
            source,
            options,
            progress,
            scan,
            stand_in: None,
            isolation: None,
            witness: None,
            process: None,
        };
        let result = tokio::select! {
            result = check.run() => result,
            () = interrupt => Err(Error::Interrupted),
        };
        check.finish(result.err()).await
    })
}

impl Check<'_> {
    async fn run(&mut self) -> Result<()> {
        if let Some(folder) = &self.options.save_to {
            std::fs::create_dir_all(folder).map_err(Error::file(folder))?;
        }
        let Some(address) = self.options.listen else { return self.save().await };
        let stand_in = StandIn::start(address, self.source.server(), self.options.timeout).await?;
        self.stand_in = Some(Arc::clone(&stand_in));
        (self.progress)(Progress::Listening(stand_in.address));
        let Some(program) = &self.options.program else {
            return replay(self.source, self.options, &self.scan, &stand_in, None, || {}).await;
        };
        self.isolation = self.isolate(program, stand_in.address).await;
        let isolation = self.isolation.as_ref();
        let witness = &*self.witness.insert(Witness::new(&self.options.allowed_lost_signals));
        let process =
            Process::start(program, isolation, witness, stand_in.address, &self.options.namespace)?;
        let at_first_poll = || {
            if isolation.is_some_and(|isolation| !isolation.has_worker()) {
                let cause = "it is no descendant of this command, as in a container";
                (self.progress)(Progress::NotIsolated(cause.to_owned()));
            }
        };
        tokio::select! {
            result = replay(self.source, self.options, &self.scan, &stand_in, Some(witness), at_first_poll) => result,
            error = self.process.insert(process).supervise() => Err(error),
        }
    }

    async fn isolate(&self, program: &Program, stand_in: SocketAddr) -> Option<Isolation> {
        let ports = match self.source.server() {
            Some(server) => server.ports().await,
            None => Vec::new(),
        };
        let isolation = Isolation::new(&program.real_server, &ports, stand_in);
        isolation.map_err(|cause| (self.progress)(Progress::NotIsolated(cause.to_string()))).ok()
    }

    async fn save(&self) -> Result<()> {
        if self.options.task_queues.is_empty() {
            return self.scan.save(None).await;
        }
        for queue in &self.options.task_queues {
            self.scan.save(Some(queue)).await?;
        }
        Ok(())
    }

    async fn finish(self, mut error: Option<Error>) -> Report {
        let mut report = self.scan.finish();
        if let Some(stand_in) = &self.stand_in {
            report.refused_calls = stand_in.refused_calls();
            report.discarded_starts = stand_in.discarded_starts();
            stand_in.end_polls();
        }
        if let Some(isolation) = &self.isolation {
            report.is_isolated = isolation.has_worker();
            report.refused_calls.extend(isolation.refusals());
        }
        if let Some(process) = self.process {
            process.stop().await;
        }
        if let Some(witness) = &self.witness {
            if error.as_ref().is_some_and(Error::is_about_worker) {
                report.worker_output = witness.last_lines();
            }
            // A log that is written late can no longer be assigned to a run.
            let late = witness.take_dropped_signal(&self.options.allowed_lost_signals);
            if error.is_none() && !report.findings.iter().any(Finding::breaks) {
                error = late.map(|(_, line)| Error::DroppedSignal(line));
            }
        }
        if error.is_none() && report.replayed > 0 {
            let limits = "Code that no run has reached or that follows a new local activity, and the arguments that it passes to activities.";
            report.not_checked.push(limits.to_owned());
        }
        report.error = error.map(|error| error.to_string());
        report.conclude(self.source.noun(), self.options.listen.is_some());
        report
    }
}

async fn replay(
    source: &Source,
    options: &Options,
    scan: &Scan<'_>,
    stand_in: &StandIn,
    witness: Option<&Witness>,
    at_first_poll: impl FnOnce(),
) -> Result<()> {
    let deadline = Instant::now() + options.timeout;
    let mut queues = Queues { source, options, stand_in, done: Vec::new() };
    stand_in.first_poll(deadline).await?;
    at_first_poll();
    while let Some(queue) = queues.next(deadline).await? {
        scan.replay(stand_in, &queue, witness).await?;
    }
    for namespace in stand_in.namespaces().into_iter().filter(|it| !queues.is_checked(it)) {
        if queues.done.is_empty() {
            return Err(Error::OtherNamespace {
                theirs: namespace,
                ours: options.namespace.clone(),
            });
        }
        scan.note(format!("The namespace {namespace}, which the worker also polls."));
    }
    for name in stand_in.shared_queues() {
        scan.note(format!(
            "A second worker on {name}, with another SDK or version than the first."
        ));
    }
    let (count, names) = source.elsewhere(&queues.done).await?;
    if count == 0 {
        return Ok(());
    }
    let others = format!("{} on other task queues: {names}", counted(count, source.noun()));
    // A worker with a mistyped task queue must not pass.
    if scan.is_empty() && (options.task_queues.is_empty() || source.server().is_none()) {
        return Err(Error::OnlyElsewhere { polled: queues.done.join(", "), others });
    }
    scan.note(others + ".");
    Ok(())
}

/// The task queues of a check, as the worker begins to poll them.
struct Queues<'a> {
    source: &'a Source,
    options: &'a Options,
    stand_in: &'a StandIn,
    done: Vec<String>,
}

impl Queues<'_> {
    async fn next(&mut self, deadline: Instant) -> Result<Option<Arc<Queue>>> {
        let required = &self.options.task_queues;
        let queue = match required.iter().find(|name| !self.done.contains(name)) {
            Some(name) => Some(self.required(name, deadline).await?),
            None if required.is_empty() => self.any().await?,
            None => None,
        };
        self.done.extend(queue.as_ref().map(|queue| queue.name.clone()));
        Ok(queue)
    }

    async fn required(&self, name: &str, deadline: Instant) -> Result<Arc<Queue>> {
        let is_wanted = |queue: &Queue| queue.name == name && self.is_checked(&queue.namespace);
        let queue = self.stand_in.queue(is_wanted, deadline).await;
        queue.ok_or_else(|| Error::QueueNotPolled {
            queue: name.to_owned(),
            timeout: self.options.timeout,
        })
    }

    async fn any(&self) -> Result<Option<Arc<Queue>>> {
        let is_wanted =
            |queue: &Queue| !self.done.contains(&queue.name) && self.is_checked(&queue.namespace);
        if let Some(queue) = self.stand_in.queue(is_wanted, Instant::now()).await {
            return Ok(Some(queue));
        }
        if !self.done.is_empty() && self.source.elsewhere(&self.done).await?.0 == 0 {
            return Ok(None);
        }
        Ok(self.stand_in.queue(is_wanted, Instant::now() + NEXT_QUEUE_TIMEOUT).await)
    }

    /// Files belong to no namespace.
    fn is_checked(&self, namespace: &str) -> bool {
        self.source.server().is_none() || namespace == self.options.namespace
    }
}
