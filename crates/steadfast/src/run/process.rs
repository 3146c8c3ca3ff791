//! The life of a process. Its node may wait for its site, work, lose its place in the cluster, and start again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::waiting::Reason;
use base::memory_limit;
use cassandra::CassandraAddress;
use node::time_skipping::TimeSkipping;
use platform::signals::{Signal, survive_file_size_limits};
use store::site::Wait;
use store::survey::CommitObstacle;
use store::{PostgresAddress, PostgresStore, SiteGate, Stopped};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::cron::Embedded;
use super::greeting::greet;
use super::sockets::{Sockets, bind_for_peers};
use super::waiting::Waiting;
use crate::config::{Dev, FlagError, TestServer};
use crate::dynamic_config::Settings;
use crate::error::ProcessError;
use crate::notice::{Notice, announce_slow_join};
use crate::stop;
use crate::storage::{Endings, Obstacle, Storage};
use api::Alerting;
use server::alerts::AlertOptions;
use server::{Extras, Options, Server, program};

/// How often a node that waits for its site checks whether it may start.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The pause after a start that has failed.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a node tries to start again despite an obstacle of its own. For its database and its site, it waits without a limit:
/// a new process would only meet the same, and its supervisor may give up.
const REJOIN_TIME: Duration = Duration::from_secs(60);

type StopSignal = oneshot::Receiver<stop::Extension>;

/// What the process does when the node's runtime has ended.
pub(super) enum Next {
    Exit,
    /// With the reason that clients hear meanwhile.
    StartAgain(Reason),
}

pub(super) struct Process {
    dev: Dev,
    settings: Settings,
    test: Option<TestServer>,
    postgres: Option<PostgresAddress>,
    cassandra: Option<CassandraAddress>,
    other_site: Option<PostgresAddress>,
    /// `None` before the first start, and when the process stops.
    sockets: Option<Sockets>,
    waiting: Option<Waiting>,
    has_worked: bool,
    /// Whether the node has worked, or has waited for its site or for a host. Before that, an obstacle is probably a wrong flag.
    is_set_up: bool,
    /// The last cause in the log, without its numbers. `None` while the node works.
    logged: Option<String>,
    /// Since when each start fails with an obstacle of the node's own.
    failing_since: Option<Instant>,
}

impl Process {
    pub(super) fn new(
        dev: Dev,
        settings: Settings,
        test: Option<&TestServer>,
    ) -> Result<Self, FlagError> {
        if let Some(bytes) = dev.memory_limit.map(|size| size.0).or_else(memory_limit::of_cgroup) {
            tracing::info!(
                "caches and buffers are sized for a memory limit of {}",
                text::size(bytes)
            );
            if bytes < memory_limit::ADVISED_MIN {
                tracing::warn!(
                    "the memory limit is below 256 MiB, so the server may exceed it under load"
                );
            }
            memory_limit::set(bytes);
        }
        dev.sites.check_for_node(&dev.store)?;
        Ok(Self {
            postgres: dev.store.postgres()?,
            cassandra: dev.cassandra()?,
            other_site: dev.sites.other()?,
            dev,
            settings,
            test: test.cloned(),
            sockets: None,
            waiting: None,
            has_worked: false,
            is_set_up: false,
            logged: None,
            failing_since: None,
        })
    }

    /// Starts the node once, and serves until the signal to stop, or until the node may not go on.
    pub(super) async fn serve(
        &mut self,
        stop_signal: &mut StopSignal,
        cron: Option<&Embedded>,
    ) -> Result<Next, ProcessError> {
        survive_file_size_limits().map_err(ProcessError::Signals)?;
        let hangups = (!ends_with_terminal(&self.dev)).then(Signal::hangup);
        let hangups = hangups.transpose().map_err(ProcessError::Signals)?;
        let start = async {
            match self.start().await {
                Ok(started) => Ok(Ok(started)),
                Err(obstacle) => self.pause_after(obstacle).await.map(Err),
            }
        };
        let (server, endings) = tokio::select! {
            started = start => match started? {
                Ok(started) => started,
                Err(reason) => return Ok(Next::StartAgain(reason)),
            },
            // The server has not taken any request yet.
            _ = &mut *stop_signal => return Ok(Next::Exit),
        };
        if let Some(cron) = cron {
            cron.attach(server.api());
        }
        let Endings { mut stopped, handed_over } = endings;
        let handed_over = async {
            let why = handed_over.await;
            program::drain_with_peers(&server).await;
            why
        };
        let handed_over = tokio::select! {
            // The sender lives as long as the process, so this is always a signal.
            extension = &mut *stop_signal => {
                extension.unwrap_or_default().get_or_init(|| program::begin_to_drain(&server));
                None
            }
            () = reload_at(hangups, &server, cron) => None,
            why = &mut stopped => return Ok(self.end(why)),
            why = handed_over => Some(why),
            task = failed(&server, cron) => {
                // A clean stop might need the very task that has ended. A start after a crash is always possible.
                return Err(ProcessError::TaskEnded { task });
            }
        };
        let Some(why) = handed_over else {
            // New clients must be refused when the server accepts no more.
            self.sockets = None;
            server.stop().await;
            return Ok(Next::Exit);
        };
        tokio::select! {
            next = self.hand_over(server, &why, stop_signal) => next,
            why = stopped => Ok(self.end(why)),
        }
    }

    /// Stops as on SIGTERM, but keeps the ports.
    async fn hand_over(
        &mut self,
        server: Server,
        why: &Wait,
        stop_signal: &mut StopSignal,
    ) -> Result<Next, ProcessError> {
        self.log_waiting(why);
        let ports_are_free = program::accepts_no_more(&server);
        let leave = async {
            let refuse = async {
                ports_are_free.await;
                self.refuse_calls(reason_of(why))
            };
            tokio::join!(server.stop(), refuse).1
        };
        let mut leave = std::pin::pin!(leave);
        tokio::select! {
            left = &mut leave => left.map(|()| Next::StartAgain(reason_of(why))),
            _ = stop_signal => leave.await.map(|()| Next::Exit),
        }
    }

    /// The store can never write again.
    fn end(&mut self, why: Stopped) -> Next {
        match why {
            Stopped::Site(wait) => {
                self.log_waiting(&wait);
                Next::StartAgain(reason_of(&wait))
            }
            Stopped::Ended(why) => {
                let reason = format!("this node starts again, because {why}");
                tracing::error!("{reason}");
                Next::StartAgain(Reason::fault(reason))
            }
        }
    }

    /// Makes the ports answer with this reason, until the node works.
    pub(super) fn refuse_calls(&mut self, reason: Reason) -> Result<(), ProcessError> {
        match (&self.waiting, &self.sockets) {
            (Some(waiting), _) => waiting.explain(reason),
            (None, Some(sockets)) => self.waiting = Some(Waiting::begin(sockets, reason)?),
            (None, None) => {}
        }
        Ok(())
    }

    fn log_waiting(&mut self, wait: &Wait) {
        // The details of a failed connection change with each attempt.
        let text = wait.to_string();
        self.log_once(&format!("this node waits: {text}"), text.split(':').next().unwrap_or(&text));
    }

    /// Logs a line, unless the last one had the same `cause`.
    fn log_once(&mut self, line: &str, cause: &str) {
        let form = Some(text::without_numbers(cause));
        if self.logged != form {
            tracing::warn!("{line}");
            self.logged = form;
        }
    }

    /// Returns the reason when it is time for the next start.
    ///
    /// # Errors
    /// The obstacle, if the process should end.
    async fn pause_after(&mut self, obstacle: Obstacle) -> Result<Reason, ProcessError> {
        let failing_since = self.failing_since.take().unwrap_or_else(Instant::now);
        self.is_set_up |= self.postgres.as_ref().is_some_and(PostgresStore::awaits_host);
        let error = match obstacle {
            Obstacle::Site(wait) => return self.wait(&wait).await.map(|()| reason_of(&wait)),
            Obstacle::Database(error) | Obstacle::Own(error) if !self.is_set_up => {
                return Err(error);
            }
            Obstacle::Own(error) if failing_since.elapsed() > REJOIN_TIME => return Err(error),
            Obstacle::Own(error) => {
                self.failing_since = Some(failing_since);
                error
            }
            Obstacle::Database(error) => error,
        };
        let error = error.to_string();
        let again = if self.has_worked { " again" } else { "" };
        let reason = Reason::fault(format!("this node cannot start{again} yet: {error}"));
        self.log_once(&reason.text, &error);
        self.refuse_calls(reason.clone())?;
        // `site status` sees the error for as long as the gate has its connection.
        let mut gate = self.gate(Some(&error));
        let announce = async { gate.as_mut()?.check().await.ok() };
        drop(tokio::join!(sleep(PAUSE), tokio::time::timeout(PAUSE, announce)));
        Ok(reason)
    }

    /// `None` if the node has no site.
    fn gate(&self, fault: Option<&str>) -> Option<SiteGate> {
        let (address, name) = (self.postgres.as_ref()?, self.dev.sites.name.clone()?);
        let mut gate = SiteGate::new(address, name, self.other_site.as_ref());
        gate.announce(&Notice::text(&self.dev, fault));
        Some(gate)
    }

    /// Tells everybody why the site may not work, and returns when it is time for the next check.
    async fn wait(&mut self, wait: &Wait) -> Result<(), ProcessError> {
        if !self.is_set_up
            && let Some((address, sockets)) = self.postgres.as_ref().zip(self.sockets.as_ref())
        {
            if let Wait::Unreachable(cause) = wait {
                let address = address.to_string();
                return Err(ProcessError::Unreachable { address, cause: cause.clone() });
            }
            greet(&self.dev, &format!("{address}\nWaiting:   {wait}"), &sockets.addresses, None);
        }
        (self.is_set_up, self.failing_since) = (true, None);
        self.log_waiting(wait);
        self.refuse_calls(reason_of(wait))?;
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    async fn start(&mut self) -> Result<(Server, Endings), Obstacle> {
        let options = self.options()?;
        let cold = self.dev.cold_flags().options()?;
        let outbox = self.dev.outbox.settings()?.filter(|_| !self.dev.trial);
        let growth = self.dev.growth.settings(self.dev.database());
        if let Some(problem) = growth.volatile.map(api::storage::problems::of_volatile) {
            tracing::warn!("{} {}", problem.summary, problem.advice);
        }
        // Open the ports first: a second server, started by mistake, must not touch the database of the first.
        if self.sockets.is_none() {
            self.sockets = Some(Sockets::open(&self.dev).await?);
        }
        let Storage { store, summary, endings, cluster } = self.open_storage().await?;
        // From now on, new connections wait for the server.
        self.waiting = None;
        let (mcp_allows_writes, is_trial) = (self.dev.mcp_allow_writes, self.dev.trial);
        let alerting = self.dev.alerts.alerting(self.dev.is_production && !is_trial);
        if alerting.lacks_receiver && !self.has_worked {
            tracing::warn!("{} {}", Alerting::NO_RECEIVER, Alerting::ADD_RECEIVER);
        }
        let started = async {
            let ports = self.sockets.as_ref().map(Sockets::ports).transpose()?;
            let options = Options { cluster, ports, ..options };
            let ui_path = self.dev.ui_path().to_owned();
            let extras = Extras {
                ui_path,
                cold,
                growth,
                app_transport: None,
                mcp_allows_writes,
                is_trial,
                alerting,
            };
            Ok(program::start(options, Arc::clone(&store), extras).await?)
        };
        let started: Result<_, Obstacle> = started.await;
        let mut server = match started {
            Ok(server) => server,
            Err(obstacle) => {
                // The node has joined its cluster. If it did not leave, the others would report it as fenced.
                drop(store.close().await);
                return Err(obstacle);
            }
        };
        if let Some(outbox) = outbox {
            program::drain_outbox(&mut server, outbox);
        }
        let greets = !self.has_worked || server.new_admin().is_some();
        if let Some(sockets) = self.sockets.as_ref().filter(|_| greets) {
            greet(&self.dev, &summary, &sockets.addresses, server.new_admin());
        }
        if self.logged.take().is_some() {
            tracing::warn!("this node works now");
        }
        (self.has_worked, self.is_set_up, self.failing_since) = (true, true, None);
        Ok((server, endings))
    }

    /// A trial alerts nobody.
    fn alerts(&self) -> Result<Option<AlertOptions>, FlagError> {
        let dev = &self.dev;
        let settings = dev.alerts.options(&dev.pings, dev.public_ui_url())?;
        Ok(settings.filter(|_| !dev.trial).map(AlertOptions::from))
    }

    /// All but the store and the ports. Each start reads the files again.
    fn options(&self) -> Result<Options, FlagError> {
        let dev = &self.dev;
        let mut access = dev.access_options()?;
        if let Some(access) = &mut access {
            access.first_admin.reset &= !self.has_worked;
        }
        Ok(Options {
            settings: self.settings.clone(),
            search_attributes: dev.search_attributes(),
            namespaces: dev.namespaces.clone(),
            app_urls: dev.app_urls.clone(),
            time_skipping: self.test.as_ref().map(|it| TimeSkipping::new(!it.enable_time_skipping)),
            audit_retention: dev.audit.retention(dev.access.is_on()),
            codec: dev.codec(),
            ui_url: dev.public_ui_url(),
            sign_in: dev.access.sign_in.options()?,
            alerts: self.alerts()?,
            // The variables of a test are meant for the program under test.
            traces: if self.test.is_some() { None } else { dev.traces.options()? },
            access,
            tls: dev.tls.options(),
            ..Options::default()
        })
    }

    async fn open_storage(&mut self) -> Result<Storage, Obstacle> {
        if let Some(address) = &self.cassandra {
            return Storage::in_cassandra(address, &self.dev, bind_for_peers(&self.dev).await?)
                .await;
        }
        let Some(address) = self.postgres.clone() else {
            return match self.dev.database() {
                Some(file) => Ok(Storage::in_file(file).await?),
                None => Ok(Storage::in_memory()),
            };
        };
        let listener = bind_for_peers(&self.dev).await?;
        let mut gate = self.gate(None);
        if let Some(gate) = &mut gate {
            while let Err(wait) = gate.check().await {
                let Reason { text, is_regular } = reason_of(&wait);
                gate.announce(&Notice::text(&self.dev, (!is_regular).then_some(&text)));
                self.wait(&wait).await?;
            }
            // A promoted database may wait for a standby, and the join would only say "no answer".
            if self.is_set_up
                && let Some(cause) = CommitObstacle::find(&address).await
            {
                let address = address.to_string();
                return Err(ProcessError::CannotCommit { address, cause }.into());
            }
            // With a guard, this takes until the other site confirms the node.
            self.refuse_calls(Reason::fault("this node joins its site".to_owned()))?;
        }
        let announce = announce_slow_join(self.gate(None), &self.dev, self.other_site.as_ref());
        tokio::select! {
            storage = Storage::in_postgres(&address, gate.as_mut(), &self.dev, listener) => storage,
            never = announce => match never {},
        }
    }
}

fn reason_of(wait: &Wait) -> Reason {
    let is_regular = !matches!(
        wait,
        Wait::Unconfirmed(_)
            | Wait::Unreachable(_)
            | Wait::NamedAsOtherSite(_)
            | Wait::OnOldDatabase(_)
    );
    Reason { text: wait.to_string(), is_regular }
}

/// Whether SIGHUP ends the process. Supervisors send it to ask for a reload, and a terminal sends it when it closes. A
/// developer's server must not stay behind then (docs/operate/tls.md#renewal).
fn ends_with_terminal(dev: &Dev) -> bool {
    dev.tls.options().is_none() && !dev.access.is_on() && platform::terminal::sends_hangup()
}

/// Waits until a part that the process cannot work without has ended, and returns its name.
async fn failed(server: &Server, cron: Option<&Embedded>) -> String {
    let Some(cron) = cron else { return server.failed().await };
    tokio::select! {
        task = server.failed() => task,
        () = cron.control.failed() => "the runner of the crontab".to_owned(),
    }
}

/// Reloads the TLS files and the crontab, if there are any, at each signal. Never returns.
async fn reload_at(signals: Option<Signal>, server: &Server, cron: Option<&Embedded>) {
    if let Some(mut signals) = signals {
        while signals.recv().await.is_some() {
            server.reload_tls();
            if let Some(cron) = cron {
                cron.control.reload();
            }
        }
    }
    std::future::pending().await
}
