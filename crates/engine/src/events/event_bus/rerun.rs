//! A run that repeats another one, with the same events, and perhaps with the results of its first steps
//! (docs/guides/functions.md#rerun-a-function).

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use proto::steadfast::api::v1::function_step::Kind as StepKind;
use proto::steadfast::api::v1::{
    DeferredFunction, FunctionRun, FunctionRunStatus as Status, FunctionStep, WorkState,
};
use serde_json::value::RawValue;

use super::kept_steps::{Beginning, check_size, ended, keep, kept_steps};
use super::keys;
use super::keys::Table;
use super::lineage::Work;
use super::transaction::{Decided, Transaction, later};
use crate::events::functions::event::{Written, short_id};
use crate::events::functions::json::wrapped;
use crate::events::functions::{Catalog, Event};
use crate::values::formats::event_bus::{EventId, Lineage, LineageRun, Run};
use crate::values::formats::functions::{KeptStep, Start};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// How long the bus recognises the id of a request.
pub(super) const REQUEST_ID_TIME: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, Debug)]
pub struct Rerun {
    of: LineageRun,
    function_id: String,
    events: Vec<Event>,
    kept: Vec<KeptStep>,
    /// The deferred functions that must not start a second time.
    deferred: Vec<DeferredFunction>,
    /// When the last of the kept waits has ended.
    waited_until: i64,
    request_id: String,
    /// From this time on, an event of `cancelOn` has had no effect on the old run. 0 if that run has left no work undone.
    unwatched_since: i64,
    /// It is a replay: nothing starts unless the work is undone, or if a later run has its singleton.
    pub only_if_latest: bool,
    superseded: Vec<Superseded>,
}

/// A failed run that a rerun invokes again.
#[derive(Clone, Debug)]
struct Superseded {
    function_id: String,
    /// Its first one.
    event: Event,
    /// As the caller has seen it.
    seen: Lineage,
}

impl Superseded {
    fn row(&self) -> Bytes {
        keys::lineage(&self.function_id, &self.event.id)
    }
}

pub(super) enum Outcome {
    /// With the id of the new run.
    Started(String),
    /// It is a replay, and the work needs none.
    Needless(Work),
    /// With the id of a rerun that has begun in one of the lineages that it would supersede.
    Overtaken(String),
    /// A singleton prevents it, or the function is gone.
    Refused,
}

impl Rerun {
    /// A repeat with the same `request_id` starts no second run.
    ///
    /// # Errors
    /// The run has no such step, or the results before it are too large.
    pub fn new(
        run: &FunctionRun,
        beginning: Beginning<'_>,
        request_id: String,
    ) -> Result<Self, Rejection> {
        let steps = kept_steps(run, beginning)?;
        let waits = steps.iter().filter(|step| step.kind() == StepKind::WaitForEvent);
        let waited_until = waits.map(|step| ended(step)).max().unwrap_or_default();
        let kept = Vec::from_iter(steps.into_iter().map(keep));
        check_size(&kept)?;
        let has_started =
            |it: &&DeferredFunction| beginning != Beginning::Start && !it.event_id.is_empty();
        let unwatched_since = match run.status() {
            // An event may have been on its way when the run failed.
            Status::Failed => run.create_time.as_ref(),
            Status::Canceled => run.close_time.as_ref(),
            _ => None,
        };
        Ok(Self {
            unwatched_since: unwatched_since.map_or(0, |time| Timestamp::from_proto(time).0),
            events: events_of(run),
            of: LineageRun::of(run),
            function_id: run.function_id.clone(),
            kept,
            deferred: run.deferred.iter().filter(has_started).cloned().collect(),
            waited_until,
            request_id,
            only_if_latest: false,
            superseded: Vec::new(),
        })
    }

    pub fn keeps(&self, step: &FunctionStep) -> bool {
        self.kept.iter().any(|kept| kept.id == step.id)
    }

    /// Keeps the results of the functions with `idempotency` that the run has invoked. They would refuse a second invocation.
    ///
    /// # Errors
    /// The results are too large.
    pub fn keep_idempotent(
        &mut self,
        run: &FunctionRun,
        catalog: &Catalog,
    ) -> Result<(), Rejection> {
        for step in run.steps.iter().filter(|step| step.kind() == StepKind::Invoke) {
            let is_once = catalog.function(&step.target).is_some_and(|it| it.idempotency.is_some());
            if is_once && step.end_time.is_some() && !step.has_failed && !self.keeps(step) {
                self.kept.push(keep(step));
            }
        }
        check_size(&self.kept)
    }

    /// The work, if it needs no replay. The replay of a completed run is meant to do it again.
    fn needless_for(&self, lineage: &Lineage, of: &LineageRun) -> Option<Work> {
        let work = lineage.present_work(of);
        let is_wanted = match of.state() {
            WorkState::Done => lineage.latest == of.id && lineage.superseded_by.is_empty(),
            _ => work.state == WorkState::Undone,
        };
        (self.only_if_latest && !is_wanted).then_some(work)
    }

    /// Notes that the new run, or a descendant, repeats the invocation of this step. `latest` is the last run that has failed at it.
    pub fn supersede(&mut self, step: &FunctionStep, latest: &FunctionRun) {
        let seen = Lineage {
            first: step.source_id.clone(),
            latest: latest.id.clone(),
            ..Lineage::default()
        };
        let event = events_of(latest).into_iter().next().unwrap_or_default();
        self.superseded.push(Superseded { function_id: latest.function_id.clone(), event, seen });
    }

    /// Gives a step that has invoked a function the result of this run.
    ///
    /// # Errors
    /// The results are too large.
    pub fn keep_invocation(
        &mut self,
        step: &FunctionStep,
        run: FunctionRun,
    ) -> Result<(), Rejection> {
        let result = wrapped("data", run.output_json.as_bytes()).into();
        self.kept.push(KeptStep { result, has_failed: false, source_id: run.id, ..keep(step) });
        check_size(&self.kept)
    }
}

fn events_of(run: &FunctionRun) -> Vec<Event> {
    let events: Vec<&RawValue> = serde_json::from_str(&run.events_json).unwrap_or_default();
    let events = run.event_ids.iter().cloned().zip(events).map(|(id, json)| {
        let Written { name, id: shown_id, .. } =
            serde_json::from_str(json.get()).unwrap_or_default();
        let own_id = shown_id.filter(|shown| *shown != id).map(short_id).unwrap_or_default();
        Event { id, name, own_id, json: json.get().to_owned().into(), ..Event::default() }
    });
    events.collect()
}

impl Transaction<'_> {
    /// Starts a run, unless the request is a repeat, or a replay of work that needs none.
    pub(super) fn rerun(&mut self, asked: &Rerun) -> Decided<Outcome> {
        let Rerun { of, function_id, events, request_id, .. } = asked;
        let row = keys::lineage(function_id, events.first().map_or("", |event| &event.id));
        let (lineage, seen) = (self.get::<Lineage>(&row), self.as_bus_knows(of));
        let request = (!request_id.is_empty())
            .then(|| Table::Reruns.row(keys::digest(&[&of.id, request_id])));
        if let Some(row) = &request
            && let Some(run_id) = self.get::<String>(row)?
        {
            return Ok(Outcome::Started(run_id));
        }
        let (mut lineage, of) = (lineage?.unwrap_or_else(|| Lineage::of_only(&of.id)), seen?);
        if let Some(work) = asked.needless_for(&lineage, &of) {
            return Ok(Outcome::Needless(work));
        }
        if let Some(other) = self.overtaken_by(asked)?.filter(|_| asked.only_if_latest) {
            return Ok(Outcome::Overtaken(other));
        }
        let Some(run_id) = self.start_rerun(asked)? else { return Ok(Outcome::Refused) };
        let time = self.time();
        self.change_open_run(&of.id, |run| run.has_lineage = true)?;
        lineage.add(&of, &run_id, time);
        self.save_lineage(row, &Lineage { superseded_by: String::new(), ..lineage });
        // One read gets all rows that are missing.
        for done in Vec::from_iter(asked.superseded.iter().map(|it| self.supersede(it, &run_id))) {
            done?;
        }
        if let Some(row) = request {
            self.set_timer(later(time, REQUEST_ID_TIME), &row);
            self.put(row, &run_id);
        }
        Ok(Outcome::Started(run_id))
    }

    /// The run may have ended since the caller has read it, or may have failed while its withdrawal was on its way.
    fn as_bus_knows(&mut self, seen: &LineageRun) -> Decided<LineageRun> {
        let open = self.get::<Run>(&Table::Runs.row(&seen.id))?.filter(|run| !run.is_closed);
        let state = match (seen.state(), open) {
            (WorkState::Open, None) => WorkState::Unspecified,
            (WorkState::Undone, Some(run)) if run.is_withdrawn => WorkState::Withdrawn,
            (state, _) => state,
        };
        Ok(LineageRun { state: state.into(), ..seen.clone() })
    }

    /// The failed invocation no longer counts for idempotency or a rate limit, which would drop the new one.
    fn supersede(&mut self, failed: &Superseded, run_id: &str) -> Decided {
        let (context, time) = (self.context, self.time());
        let stored = self.get::<Lineage>(&failed.row())?;
        let lineage = stored.unwrap_or_else(|| Lineage { time, ..failed.seen.clone() });
        if lineage.superseded_by.is_empty()
            && let Some(function) = context.catalog.function(&failed.function_id)
            && let Some(accepted) = self.get::<EventId>(&Table::EventIds.row(&failed.event.id))?
        {
            self.refund(function, accepted.time, &failed.event.parsed())?;
        }
        self.save_lineage(failed.row(), &Lineage { superseded_by: run_id.to_owned(), ..lineage });
        Ok(())
    }

    fn overtaken_by(&mut self, asked: &Rerun) -> Decided<Option<String>> {
        let stored =
            Vec::from_iter(asked.superseded.iter().map(|it| self.get::<Lineage>(&it.row())));
        for (stored, Superseded { seen, .. }) in stored.into_iter().zip(&asked.superseded) {
            if let Some(changed) = stored?.filter(|stored| stored.latest != seen.latest) {
                return Ok(Some(changed.latest));
            }
        }
        Ok(None)
    }

    /// Starts a run, whatever would drop or hold back its events, except a singleton. Returns its id.
    fn start_rerun(&mut self, asked: &Rerun) -> Decided<Option<String>> {
        let Rerun { of, function_id, events, kept, .. } = asked;
        let context = self.context;
        let Some((function, first)) = context.catalog.function(function_id).zip(events.first())
        else {
            return Ok(None);
        };
        let parsed = first.parsed();
        // Old work must not cancel newer work.
        if asked.only_if_latest
            && let Some(row) = self.singleton_row(function, &parsed)
            && self.rows.get(&row)?.is_some()
        {
            return Ok(None);
        }
        let accepted = self.get::<EventId>(&Table::EventIds.row(&first.id))?.map(|it| it.time);
        // Its own event must not cancel it, even if the clock of the old run was behind.
        let cancels_since = match asked.unwatched_since {
            since @ 1.. if asked.only_if_latest => since.max(accepted.unwrap_or_default()),
            _ => 0,
        };
        // The approval for which it waits may have come for the old run, or since.
        let waits_since = accepted.unwrap_or(cancels_since).max(asked.waited_until);
        self.head.last_time = self.time() + 1;
        let events = events
            .iter()
            .map(|event| Event { time: self.head.last_time, ..event.clone() })
            .collect();
        let start = Start {
            events,
            rerun_of: of.id.clone(),
            kept: kept.clone(),
            kept_deferred: asked.deferred.clone(),
            waits_since: if cancels_since > 0 { waits_since } else { 0 },
            cancels_since,
            ..Start::default()
        };
        let Some(run_id) = self.start_run(function, start, &parsed)? else {
            return Ok(None);
        };
        if let Some(time) = accepted {
            self.note_run(
                &Event { time, ..Event::default() },
                function_id,
                &run_id,
                OutcomeKind::Started,
            );
        }
        Ok(Some(run_id))
    }
}
