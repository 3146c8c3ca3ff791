//! A run that repeats another one, with the same events, and perhaps with the results of its first steps
//! (docs/guides/functions.md#rerun-a-function).

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use proto::steadfast::api::v1::{FunctionRun, FunctionRunStatus as Status, FunctionStep};
use serde_json::value::RawValue;

use super::keys;
use super::keys::Table;
use super::transaction::{Decided, Transaction, later};
use crate::events::functions::Event;
use crate::events::functions::event::{Written, short_id};
use crate::events::functions::json::wrapped;
use crate::values::formats::event_bus::{EventId, Lineage};
use crate::values::formats::functions::{KeptStep, Start};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// How long the bus recognises the id of a request.
pub(super) const REQUEST_ID_TIME: Duration = Duration::from_secs(24 * 3600);
/// A lineage outlasts the retention of its earlier runs by this long. They may have been open at the rerun, or be removed late.
const LINEAGE_MARGIN: Duration = Duration::from_secs(30 * 24 * 3600);
/// The limit for the results that a new run keeps, in bytes. One message takes them there.
const KEPT_MAX: usize = 8 << 20;

#[derive(Clone, Debug)]
pub struct Rerun {
    of: String,
    function_id: String,
    events: Vec<Event>,
    kept: Vec<KeptStep>,
    request_id: String,
    /// From this time on, an event of `cancelOn` has had no effect on the old run. 0 if that run has left no work undone.
    unwatched_since: i64,
    /// It is a replay: nothing starts if a later run has got the same events, or has its singleton.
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

impl Lineage {
    /// The run that has taken over the work of this one.
    pub fn successor_of(&self, run_id: &str) -> Option<&String> {
        [&self.superseded_by, &self.latest].into_iter().find(|id| !id.is_empty() && *id != run_id)
    }
}

pub(super) enum Outcome {
    /// With the id of the new run.
    Started(String),
    /// With the id of the latest run of the lineage.
    NotLatest(String),
    /// With the id of a rerun that has begun in one of the lineages that it would supersede.
    Overtaken(String),
    /// A singleton prevents it, or the function is gone.
    Refused,
}

impl Rerun {
    /// `from_step` is the id or the name of a step, or empty. A repeat with the same `request_id` starts no second run.
    ///
    /// # Errors
    /// The run has no such step, or the results before it are too large.
    pub fn new(run: FunctionRun, from_step: &str, request_id: String) -> Result<Self, Rejection> {
        let kept = if from_step.is_empty() { Vec::new() } else { kept_before(&run, from_step)? };
        check_size(&kept)?;
        let unwatched_since = match run.status() {
            // An event may have been on its way when the run failed.
            Status::Failed => run.create_time.as_ref(),
            Status::Canceled => run.close_time.as_ref(),
            _ => None,
        };
        Ok(Self {
            unwatched_since: unwatched_since.map_or(0, |time| Timestamp::from_proto(time).0),
            events: events_of(&run),
            of: run.id,
            function_id: run.function_id,
            kept,
            request_id,
            only_if_latest: false,
            superseded: Vec::new(),
        })
    }

    pub fn keeps(&self, step: &FunctionStep) -> bool {
        self.kept.iter().any(|kept| kept.id == step.id)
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

/// The steps that had ended when the first one with this id or name began, in the order of their ends.
fn kept_before(run: &FunctionRun, from: &str) -> Result<Vec<KeptStep>, Rejection> {
    let time = |time: &Option<proto::Timestamp>| time.as_ref().map(Timestamp::from_proto);
    let by_id = run.steps.iter().position(|step| step.id == from);
    let still_fails =
        || run.attempts.iter().any(|attempt| attempt.step_id == from || attempt.step_name == from);
    let (earlier, began) =
        match by_id.or_else(|| run.steps.iter().position(|step| step.name == from)) {
            Some(index) => (&run.steps[..index], time(&run.steps[index].begin_time)),
            None if still_fails() => (&run.steps[..], None),
            None => return Err(no_such_step(run, from)),
        };
    let has_ended = |step: &&FunctionStep| {
        time(&step.end_time).is_some_and(|end| began.is_none_or(|began| end <= began))
    };
    let mut kept = Vec::from_iter(earlier.iter().filter(has_ended));
    kept.sort_by_key(|step| time(&step.end_time));
    Ok(kept.into_iter().map(keep).collect())
}

fn keep(step: &FunctionStep) -> KeptStep {
    KeptStep {
        id: step.id.clone(),
        name: step.name.clone(),
        kind: step.kind,
        target: step.target.clone(),
        result: step.result_json.clone().into(),
        has_failed: step.has_failed,
        source_id: step.source_id.clone(),
    }
}

fn check_size(kept: &[KeptStep]) -> Result<(), Rejection> {
    if kept.iter().map(|step| step.result.len()).sum::<usize>() > KEPT_MAX {
        return Err(Rejection::FailedPrecondition(format!(
            "The results before this step have more than {KEPT_MAX} bytes. Choose an earlier step."
        )));
    }
    Ok(())
}

fn no_such_step(run: &FunctionRun, from: &str) -> Rejection {
    const NAMED_MAX: usize = 10;
    let failing =
        run.attempts.last().map(|attempt| &attempt.step_name).filter(|name| !name.is_empty());
    let names = run.steps.iter().map(|step| &step.name).chain(failing).take(NAMED_MAX);
    let names = Vec::from_iter(names.map(|name| format!("{:?}", text::cut(name, 60))));
    let known = if names.is_empty() {
        "It has no steps".to_owned()
    } else {
        format!("Its first steps are {}", names.join(", "))
    };
    Rejection::InvalidArgument(format!(
        "from_step: the run has no step {:?}. {known}.",
        text::cut(from, 60)
    ))
}

impl Transaction<'_> {
    /// Starts a run, unless the request is a repeat, or is only for the latest run of a lineage.
    pub(super) fn rerun(&mut self, asked: &Rerun) -> Decided<Outcome> {
        let Rerun { of, function_id, events, request_id, .. } = asked;
        let row = keys::lineage(function_id, events.first().map_or("", |event| &event.id));
        let lineage = self.get::<Lineage>(&row);
        let request =
            (!request_id.is_empty()).then(|| Table::Reruns.row(keys::digest(&[of, request_id])));
        if let Some(row) = &request
            && let Some(run_id) = self.get::<String>(row)?
        {
            return Ok(Outcome::Started(run_id));
        }
        let new = || Lineage { first: of.clone(), latest: of.clone(), ..Lineage::default() };
        let lineage = lineage?.unwrap_or_else(new);
        if let Some(successor) = lineage.successor_of(of).filter(|_| asked.only_if_latest) {
            return Ok(Outcome::NotLatest(successor.clone()));
        }
        if let Some(other) = self.overtaken_by(asked)?.filter(|_| asked.only_if_latest) {
            return Ok(Outcome::Overtaken(other));
        }
        let Some(run_id) = self.start_rerun(asked)? else { return Ok(Outcome::Refused) };
        let (Lineage { first, latest: previous, .. }, time) = (lineage, self.time());
        self.save_lineage(
            row,
            &Lineage { first, latest: run_id.clone(), previous, time, ..Lineage::default() },
        );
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

    fn save_lineage(&mut self, row: Bytes, lineage: &Lineage) {
        self.set_timer(later(self.expires(lineage.time), LINEAGE_MARGIN), &row);
        self.put(row, lineage);
    }

    /// The timer of a lineage has fired. There may have been another rerun since, or the retention may have grown.
    pub(super) fn lineage_is_due(&mut self, row: Bytes) -> Decided {
        let Some(Lineage { time, .. }) = self.get(&row)? else { return Ok(()) };
        match later(self.expires(time), LINEAGE_MARGIN) {
            due if due > self.time() => self.set_timer(due, &row),
            _ => self.remove(row),
        }
        Ok(())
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
        // The run is new: its waits do not get the events between the first run and this one.
        self.head.last_time = self.time() + 1;
        let events = events
            .iter()
            .map(|event| Event { time: self.head.last_time, ..event.clone() })
            .collect();
        let start = Start {
            events,
            rerun_of: of.clone(),
            kept: kept.clone(),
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
