//! Decides whether the new code takes the signals that a run has recorded (docs/internals/replay.md#signals).
//!
//! - `handlers`: what a worker says about them. `look_ahead`: whether one comes later. `stimulus`: the made-up events for that.

mod handlers;
mod look_ahead;
mod stimulus;

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use proto::temporal::api::common::v1::{Payload, Payloads};
use sdk_failures::{METADATA_QUERY, TRACE_QUERY};
use tokio::sync::{Mutex, MutexGuard};

use self::handlers::Handlers;
use self::look_ahead::Outlook;
use crate::answer;
use crate::error::Result;
use crate::gaps::Gap;
use crate::history::Run;
use crate::judge::Judge;
use crate::obstacle::{Fit, Obstacle};
use crate::path::PathDigest;
use crate::probe::{Form, Probe};
use crate::sdk::Drops;
use crate::sentinel;
use crate::source::Deployed;
use crate::worker::Witness;

/// The signals of one name in a run.
struct Signal {
    name: String,
    /// The first that any of them has.
    input: Option<Payloads>,
}

/// The check of signals for one task queue.
pub(crate) struct Signals<'a> {
    judge: &'a Judge<'a>,
    deployed: &'a Deployed<'a>,
    witness: Option<&'a Witness>,
    /// The names that the user has allowed to be lost.
    allowed: &'a [String],
    drops: Drops,
    log_turn: Mutex<()>,
    outlooks: RefCell<HashMap<(PathDigest, String), Outlook>>,
}

impl<'a> Signals<'a> {
    pub(crate) fn new(
        judge: &'a Judge<'a>,
        deployed: &'a Deployed<'a>,
        witness: Option<&'a Witness>,
        allowed: &'a [String],
    ) -> Self {
        let sdk = judge.queue.sdk;
        let is_hooked = sdk.has_hook && witness.is_some_and(Witness::is_hooked);
        let drops = if is_hooked { Drops::Fail } else { sdk.drops };
        let log_turn = Mutex::default();
        Self { judge, deployed, witness, allowed, drops, log_turn, outlooks: RefCell::default() }
    }

    /// A line of the log names no run. So runs that can cause one are replayed one at a time, while they hold this.
    pub(crate) async fn log_turn(&self, run: &Run) -> Option<MutexGuard<'_, ()>> {
        let may_log = self.drops == Drops::Log && run.signals().next().is_some();
        if may_log && self.witness.is_some() { Some(self.log_turn.lock().await) } else { None }
    }

    /// A signal that the worker has dropped in this turn, and the line about it.
    pub(crate) async fn logged(
        &self,
        run: &Run,
        _turn: &MutexGuard<'_, ()>,
    ) -> Result<Option<(String, String)>> {
        // This probe has no signal. Meanwhile, the lines of the earlier ones pass through the pipe.
        self.judge.ask(&Arc::new(run.cut(1)), 1).await?;
        Ok(self.witness.and_then(|witness| witness.take_dropped_signal(self.allowed)))
    }

    /// The result for each name among the signals of an open run.
    pub(crate) async fn check(&self, run: &Run) -> Result<Vec<(String, Fit)>> {
        let signals = self.signals_of(run);
        if signals.is_empty() {
            return Ok(Vec::new());
        }
        let seen = Arc::new(run.cut(run.with_pending().unwrap_or_else(|| run.recorded())));
        // Nothing is known about the cache of another SDK.
        let is_known = self.judge.queue.sdk.form != Form::TraceQuery;
        let handlers = if is_known { self.handlers(&seen).await? } else { None };
        let mut fits = Vec::new();
        for signal in signals {
            let fit = match &handlers {
                None => Fit::Unknown(Gap::HiddenHandlers),
                Some(it) if it.take(&signal.name) => self.check_input(run, &seen, &signal).await?,
                Some(_) => self.check_unhandled(run, &seen, &signal).await?,
            };
            fits.push((signal.name, fit));
        }
        Ok(fits)
    }

    fn signals_of(&self, run: &Run) -> Vec<Signal> {
        let mut inputs = BTreeMap::<&String, Option<&Payloads>>::new();
        for signal in run.signals().filter(|it| !self.allowed.contains(&it.signal_name)) {
            let input = inputs.entry(&signal.signal_name).or_default();
            *input = input.or(signal.input.as_ref().filter(|it| !it.payloads.is_empty()));
        }
        let signal = |(name, input): (&String, Option<&Payloads>)| Signal {
            name: name.clone(),
            input: input.cloned(),
        };
        inputs.into_iter().map(signal).collect()
    }

    /// `seen` is the part of the run that a probe has. No history says whether the old code took a signal, so a deployed worker is asked.
    async fn check_unhandled(&self, run: &Run, seen: &Arc<Run>, signal: &Signal) -> Result<Fit> {
        let name = &signal.name;
        if self.decodes(seen, name).await? {
            return Ok(Fit::Yes);
        }
        let sdk = self.judge.queue.sdk;
        let deployed = self.deployed.query(run, METADATA_QUERY).await;
        let was_handled = deployed.and_then(|it| Handlers::read(&it, sdk)).map(|it| it.take(name));
        // In the other SDKs, the deployed code may only set its handler later.
        if was_handled == Some(false) && sdk.declares_handlers {
            return Ok(Fit::Yes);
        }
        let outlook = self.outlook(seen, signal).await?;
        let was_delivered = run.cut(run.recorded()).signals().any(|it| it.signal_name == *name);
        let is_abandoned = was_delivered && outlook == Outlook::Never;
        Ok(match outlook {
            Outlook::Taken => Fit::Yes,
            _ if was_handled == Some(false) => Fit::Unknown(Gap::UnreadSignal),
            _ if was_handled.is_some() => Fit::No(Obstacle::HandlerRemoved(name.clone()), None),
            _ if sdk.declares_handlers || is_abandoned => {
                Fit::No(Obstacle::NoHandler(name.clone()), None)
            }
            _ => Fit::Unknown(Gap::BufferedSignal),
        })
    }

    /// A search takes many probes, so the runs of a path share it.
    async fn outlook(&self, seen: &Run, signal: &Signal) -> Result<Outlook> {
        let key = (PathDigest::of(seen), signal.name.clone());
        if let Some(known) = self.outlooks.borrow().get(&key) {
            return Ok(*known);
        }
        let outlook = self.look_ahead(seen, signal).await?;
        self.outlooks.borrow_mut().insert(key, outlook);
        Ok(outlook)
    }

    async fn check_input(&self, run: &Run, seen: &Arc<Run>, signal: &Signal) -> Result<Fit> {
        Ok(match self.drops {
            _ if signal.input.is_none() => Fit::Yes,
            Drops::Fail => Fit::Yes,
            Drops::Log => Fit::Unknown(Gap::LoggedDrop),
            Drops::Silent if self.waits_in_vain(run, seen, &signal.name).await? => {
                Fit::No(Obstacle::SignalInput(signal.name.clone()), None)
            }
            Drops::Silent => Fit::Unknown(Gap::SilentDrop),
        })
    }

    /// Whether Go code still waits for a signal that has come, although it would accept one without input, and the deployed code does not wait.
    async fn waits_in_vain(&self, run: &Run, seen: &Arc<Run>, name: &str) -> Result<bool> {
        let waits = |trace: Option<Payload>| {
            let trace: String = serde_json::from_slice(&trace?.data).ok()?;
            Some(sdk_failures::waits_on_channel(&trace, name))
        };
        if waits(self.query(seen, TRACE_QUERY).await?) != Some(true) {
            return Ok(false);
        }
        let emptied = Arc::new(seen.with_signal_input(name, None));
        Ok(waits(self.query(&emptied, TRACE_QUERY).await?) == Some(false)
            && waits(self.deployed.query(run, TRACE_QUERY).await) != Some(true))
    }

    /// Whether the code fails if these signals cannot be decoded. That shows a handler which the metadata lacks: a default handler
    /// of TypeScript, or one that has been removed since.
    async fn decodes(&self, seen: &Run, name: &str) -> Result<bool> {
        if self.drops != Drops::Fail {
            return Ok(false);
        }
        let poisoned = Arc::new(seen.with_signal_input(name, Some(&sentinel::poison())));
        Ok(self.query(&poisoned, METADATA_QUERY).await?.is_none())
    }

    async fn handlers(&self, run: &Arc<Run>) -> Result<Option<Handlers>> {
        let answer = self.query(run, METADATA_QUERY).await?;
        Ok(answer.and_then(|answer| Handlers::read(&answer, self.judge.queue.sdk)))
    }

    /// `None` if the worker fails.
    async fn query(&self, run: &Arc<Run>, name: &'static str) -> Result<Option<Payload>> {
        let queue = self.judge.queue;
        let reply = queue.send(Probe::query(run, queue.sdk.form, name)).await?;
        if queue.sdk.form == Form::CoreSentinel {
            queue.send(Probe::eviction(run)).await?;
        }
        Ok(answer::query_result(reply))
    }
}
