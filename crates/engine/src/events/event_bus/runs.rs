//! Starts function runs, and cleans up after them. The bus keeps a `Run` row for each run from its
//! start until its last request.

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::EventOutcome;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use serde_json::Value;
use text::cut;

use super::gates::FIRST_RESERVATION;
use super::grace::start_timeout;
use super::keys;
use super::keys::Table;
use super::transaction::{Decided, Transaction, entry, later};
use crate::events::functions::json::wrapped;
use crate::events::functions::{Event, Expression, Function, Work, json, new_id};
use crate::machine::Message;
use crate::owned_rows::outbox::Outbox;
use crate::values::formats::event_bus::gate_use::Limit;
use crate::values::formats::event_bus::{EventId, GateUse, Run};
use crate::values::formats::functions::{CancelOn, Opened, Resume, Start, StepOfRun, news};
use crate::values::time::Timestamp;

/// A function's `priority` moves a run forward or back in a gate's queue by at most this many
/// seconds.
const PRIORITY_MAX: f64 = 600.0;
/// The delay before each run of an overlong chain, in which each run's event triggers the next run.
/// The delay slows down an infinite loop
/// (docs/reference/events.md#event-chains-and-infinite-loops).
const CHAIN_PAUSE: Duration = Duration::from_millis(100);

/// The gates (limiters) that the calls of a run must pass, in order: the throttle, the concurrency
/// limits, and a second check of the throttle. All runs take shared gates in the same order, which
/// prevents deadlock. Per-function and per-key limits come before wider ones, so that a call does
/// not hold a widely shared permit while it queues for its own key.
fn gates(function: &Function, event: &Value, work: &mut Work) -> Vec<GateUse> {
    let mut key_of =
        |key: &Option<Expression>| key.as_ref().map(|it| it.key(event, work)).unwrap_or_default();
    let gate = |parts: [&str; 2], key: String, limit| GateUse {
        gate: Bytes::copy_from_slice(&keys::digest(&[parts[0], parts[1], &key])),
        key: cut(&key, 200),
        limit: Some(limit),
        rule: String::new(),
    };
    let mut permits = Vec::from_iter((0..).zip(&function.concurrency).map(|(index, limit)| {
        let own = [&*function.id, limit.key.as_ref().map_or("", Expression::text)];
        let parts = if limit.is_shared { ["", "shared"] } else { own };
        (
            (limit.is_shared, limit.key.is_none()),
            gate(parts, key_of(&limit.key), Limit::Concurrency(index)),
            limit.limit,
        )
    }));
    permits
        .sort_by(|one, other| (one.0, &one.1.gate, one.2).cmp(&(other.0, &other.1.gate, other.2)));
    // Two limits may map to the same gate. Keep only the lower limit, because a call that needed
    // two permits of one gate could deadlock on itself.
    permits.dedup_by(|one, other| one.1.gate == other.1.gate);
    let throttle_key = function.throttle.as_ref().map(|rate| key_of(&rate.key));
    let throttle = |name, limit| Some(gate([&function.id, name], throttle_key.clone()?, limit));
    // Several runs that have passed the throttle may get their permits at the same moment, and
    // would then start in a burst. So the rate is checked again after the permits.
    let check = throttle("\0check", Limit::ThrottleCheck(true)).filter(|_| !permits.is_empty());
    let permits = permits.into_iter().map(|(_, gate, _)| gate);
    throttle("\0throttle", Limit::Throttle(true)).into_iter().chain(permits).chain(check).collect()
}

/// Resolves the function's `cancelOn` options for one run, and turns their timeouts into deadlines
/// (0 for none). `time` is the time of the run's event. `since` is nonzero only for a replay, and
/// is the time from which past events can also cancel the run.
fn cancel_on(function: &Function, time: i64, since: i64) -> Vec<CancelOn> {
    let all = function.cancel_on.iter().map(|on| {
        let until = |from| on.timeout.map_or(0, |timeout| timeout.from(Timestamp(from)).0);
        CancelOn {
            event: on.event.clone(),
            condition: on.condition.clone(),
            until: until(time),
            earlier_until: if since > 0 { until(since) } else { 0 },
        }
    });
    all.collect()
}

impl Transaction<'_> {
    /// Starts a run: posts the start message, stores the `Run` row, and reserves permits for the
    /// first call. Returns the run's id, or `None` if a singleton refuses the run. `given` supplies
    /// the events and the fields for a rerun or a start delayed by a pause, and `parsed` is the
    /// first event's JSON.
    pub(super) fn start_run(
        &mut self,
        function: &Function,
        given: Start,
        parsed: &Value,
    ) -> Decided<Option<String>> {
        let run_id = new_id(self.now);
        let singleton = self.singleton_row(function, parsed);
        if let Some(row) = &singleton
            && !self.take_singleton(function, row, &run_id, &given)?
        {
            return Ok(None);
        }
        let Start {
            mut events,
            rerun_of,
            kept,
            kept_deferred,
            nominal_start,
            nominal_cancel,
            cancels_since,
            waits_since,
            ..
        } = given;
        let detail = if events.len() > 1 {
            format!("in a batch of {} events", events.len())
        } else if nominal_start > 0 {
            // A pause has already delayed this run, so it gets no further delay for being in a long
            // event chain.
            String::new()
        } else {
            self.slow_down_chain(&mut events).unwrap_or_default()
        };
        for event in &mut events {
            self.note_function(&function.id, event, OutcomeKind::Started, &run_id, &detail);
            event.buckets.clear();
        }
        let time = events.iter().map(|event| event.time).max().unwrap_or_default();
        let lateness = if nominal_start > 0 { self.time() - nominal_start } else { 0 };
        if lateness > 0 {
            self.pin_for_run(&run_id, time);
        }
        let canceled = match events.first() {
            Some(first) => self.missed_cancellation(&function.id, first, nominal_start)?,
            None => None,
        };
        let gates = self.evaluate(|work| gates(function, parsed, work));
        let grace = self.grace(function, &gates)?;
        let start_timeout = start_timeout(function, &gates, lateness, grace);
        let nanos = |span: Duration| Timestamp(0).after(span).0;
        let priority = function
            .priority
            .as_ref()
            .and_then(|priority| self.evaluate(|work| priority.number(parsed, work)))
            .unwrap_or_default();
        let due = events.iter().map(|event| event.not_before).min().unwrap_or_default().max(time);
        let start = Start {
            run_id: run_id.clone(),
            function_id: function.id.clone(),
            app: function.app.clone(),
            events,
            attempts_max: function.attempts_max,
            // A run that is canceled from the start must wait for a grant, which it never gets. So
            // the run cannot call the app before the cancel message arrives.
            first_call_needs_grant: function.throttle.is_some() || canceled.is_some(),
            throttle_turn: function.throttle.as_ref().map_or(0, |rate| nanos(rate.period)),
            has_concurrency_limit: !function.concurrency.is_empty(),
            start_timeout: if rerun_of.is_empty() { start_timeout } else { 0 },
            finish_timeout: nanos(function.finish_timeout),
            is_in_burst: lateness > 0 || grace > 0 || !rerun_of.is_empty(),
            cancel_on: cancel_on(function, time, cancels_since),
            cancels_since,
            rerun_of,
            kept,
            kept_deferred,
            waits_since,
            nominal_start,
            nominal_cancel,
        };
        let run = Run {
            is_rerun: start.is_manual(),
            has_lineage: !start.rerun_of.is_empty(),
            cron_run: self.note_start(&start)?,
            function_id: function.id.clone(),
            start_message: self.post(entry(&run_id, Message::StartFunctionRun(Box::new(start)))),
            gates,
            is_canceled: canceled.is_some(),
            rank: due.saturating_sub((priority.clamp(-PRIORITY_MAX, PRIORITY_MAX) * 1e9) as i64),
            // The time of the run's event or timer, which every later event exceeds. The clock would
            // not do: it can go back, for example when the bus moves to another node.
            nominal_start: singleton.as_ref().map_or(0, |_| self.moment.max(time)),
            lateness,
            cancels_itself: nominal_cancel > 0,
            singleton: singleton.unwrap_or_default(),
            ..Run::default()
        };
        if let Some(cancel) = canceled {
            self.tell(&run_id, news::Kind::Cancel(cancel));
        } else if !run.gates.is_empty() && due <= self.time() {
            self.reserve(&run_id, &run)?;
        }
        self.put(Table::Runs.row(&run_id), &run);
        Ok(Some(run_id))
    }

    /// Registers the run of a durable endpoint, which an HTTP request to the app has started
    /// without the bus, and stores the run's event. This is idempotent: if the event is already
    /// stored, the request is a duplicate and changes nothing.
    pub(super) fn adopt_run(&mut self, run_id: &str, opened: &Opened) -> Decided {
        let Opened { function_id, event } = opened;
        if self.get::<EventId>(&Table::EventIds.row(&event.id))?.is_none() {
            let stored = Event { time: self.store(event.clone())?.time, ..Event::default() };
            self.note_run(&stored, function_id, run_id, OutcomeKind::Started);
            let run = Run { function_id: function_id.clone(), applied: 1, ..Run::default() };
            self.put(Table::Runs.row(run_id), &run);
        }
        Ok(())
    }

    /// Delays a run by `CHAIN_PAUSE` if its first event comes from a chain of more than
    /// `event_chain_max` runs that have triggered each other. Returns the explanation for the
    /// event's outcome, or `None` if the run is not delayed.
    fn slow_down_chain(&self, events: &mut [Event]) -> Option<String> {
        let max = self.context.limits.event_chain_max;
        let event = events.first_mut().filter(|event| event.depth > max)?;
        event.not_before = event.not_before.max(later(self.time(), CHAIN_PAUSE));
        Some(format!("after a pause, because more than {max} runs in a row have led to this event"))
    }

    /// Removes what the bus keeps for a run that has closed and sent its last request.
    pub(super) fn forget_run(&mut self, run_id: &str, run: &Run) -> Decided {
        if !run.gates.is_empty() {
            // The bus reserves permits for the first call in advance. A run that has ended before
            // asking for that reservation never releases it.
            self.release(keys::reservation(run_id, FIRST_RESERVATION))?;
        }
        self.remove(Table::Runs.row(run_id));
        // If the answer to the start message was lost, the message is still in the outbox. Sent
        // again after the run's deletion, it would start the run a second time.
        self.remove(Outbox::key(run.start_message));
        Ok(())
    }

    /// Records that an event starts no run of this function, and why. If the event is an
    /// invocation, this also fails the invoking step, which would otherwise wait for a result that
    /// never comes.
    pub(super) fn drop_event(
        &mut self,
        function_id: &str,
        event: &Event,
        kind: OutcomeKind,
        why: &str,
    ) -> Decided {
        self.note_function(function_id, event, kind, "", why);
        self.fail_invocation(function_id, event.parent.as_ref(), why);
        self.note_dropped(event, why)
    }

    pub(super) fn fail_invocation(
        &mut self,
        function_id: &str,
        parent: Option<&StepOfRun>,
        why: &str,
    ) {
        self.fail_parent(parent, &format!("{function_id} was not started: {why}"));
    }

    pub(super) fn fail_parent(&mut self, parent: Option<&StepOfRun>, message: &str) {
        if let Some(parent) = parent {
            let error = json::error("InvokeError", message);
            let result = wrapped("error", error.as_bytes()).into();
            self.tell(
                &parent.run_id,
                news::Kind::Resume(Resume {
                    step_id: parent.step_id.clone(),
                    result,
                    has_failed: true,
                    ..Resume::default()
                }),
            );
        }
    }

    pub(super) fn note_function(
        &mut self,
        function_id: &str,
        event: &Event,
        kind: OutcomeKind,
        run_id: &str,
        detail: &str,
    ) {
        let outcome = EventOutcome {
            function_id: function_id.to_owned(),
            run_id: run_id.to_owned(),
            detail: detail.to_owned(),
            ..EventOutcome::default()
        };
        self.note(event.time, &["function", function_id], kind, outcome);
    }

    /// Records the effect of an event on one run, such as resuming or canceling it, as one of the
    /// event's outcomes.
    pub(super) fn note_run(
        &mut self,
        event: &Event,
        function_id: &str,
        run_id: &str,
        kind: OutcomeKind,
    ) {
        let outcome = EventOutcome {
            function_id: function_id.to_owned(),
            run_id: run_id.to_owned(),
            ..EventOutcome::default()
        };
        self.note(event.time, &["run", run_id], kind, outcome);
    }
}
