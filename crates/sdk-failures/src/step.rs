//! The steps of the small SDK. They run in a workflow task, and the history has a marker for each attempt.

use std::collections::HashMap;

use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::enums::v1::TimeoutType;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use serde_json::Value;

use crate::marker::fact;
use crate::small::{self, Timer};

const MARKER: &str = "steadfast-step";
const VERSION: u64 = 1;

/// Milliseconds since the epoch.
pub type Millis = i64;

/// The timer before a retry, by the call and the attempt that its id names.
pub type RetryTimer = (u32, i32);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Running,
    /// The attempt has failed, and another one follows.
    Retrying,
    Completed,
    Failed,
    Canceled,
}

/// What a marker says about an attempt.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Attempt<'e> {
    /// From 1, and less than `i32::MAX`.
    pub number: i32,
    pub state: State,
    /// Neither is later than the marker, also if the clock of the worker is ahead. A running attempt ends at its marker.
    pub started: Millis,
    pub ended: Millis,
    pub failure: Option<&'e Failure>,
    pub result: &'e [Payload],
    pub event_id: i64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Marker<'e> {
    /// The number of the step among the calls of the workflow's code.
    pub call: u32,
    pub name: String,
    pub attempt: Attempt<'e>,
    /// When the attempt has started and ended, by the worker's clock alone.
    pub worker_times: Option<(Millis, Millis)>,
    /// `None` is no limit.
    attempts_max: Option<i32>,
    task_event_id: i64,
    retry_timer: RetryTimer,
    crashes: i32,
}

impl<'e> Marker<'e> {
    /// `None` for other events and markers, for a later version, and for a marker that is not well-formed.
    pub fn read(event: &'e HistoryEvent) -> Option<Self> {
        let Attributes::MarkerRecordedEventAttributes(marker) = event.attributes.as_ref()? else {
            return None;
        };
        let json = (marker.marker_name == MARKER).then(|| fact(marker, ("step", "")))??;
        let count = |json: &Value| {
            i32::try_from(json.as_i64()?).ok().filter(|it| (1..i32::MAX).contains(it))
        };
        let state = match json["state"].as_str().filter(|_| json["version"] == VERSION)? {
            "running" => State::Running,
            "completed" => State::Completed,
            "failed" if json["retryIn"].is_number() => State::Retrying,
            "failed" => State::Failed,
            "cancelled" => State::Canceled,
            _ => return None,
        };
        let (started, ended) = times(&json, time_of(event));
        let attempt = Attempt {
            number: count(&json["attempt"])?,
            state,
            started,
            ended,
            failure: marker.failure.as_ref(),
            result: marker.details.get("result").map_or(&[][..], |result| &result.payloads),
            event_id: event.event_id,
        };
        let call = json["number"].as_u64()?.try_into().ok()?;
        let shared_timer = json["retryTimer"].as_str().and_then(retry_timer);
        Some(Self {
            call,
            name: json["name"].as_str()?.to_owned(),
            attempt,
            worker_times: json["startedAt"]
                .as_i64()
                .map(|at| (at, json["endedAt"].as_i64().unwrap_or(at))),
            attempts_max: count(&json["attempts"]),
            task_event_id: marker.workflow_task_completed_event_id,
            retry_timer: shared_timer.unwrap_or((call, attempt.number)),
            crashes: count(&json["crashes"]).unwrap_or(0),
        })
    }
}

fn retry_timer(id: &str) -> Option<RetryTimer> {
    let Timer::Retry { call, attempt, .. } = Timer::read(id)? else { return None };
    Some((call, attempt))
}

/// When an attempt has started and ended. One that ends after it was recorded keeps its length.
fn times(json: &Value, recorded: Millis) -> (Millis, Millis) {
    let time = |name: &str| json[name].as_i64().filter(|at| *at > 0);
    let ended = time("endedAt").unwrap_or(recorded);
    let length = ended - time("startedAt").unwrap_or(ended).min(ended);
    let ended = ended.min(recorded);
    ((ended - length).max(0), ended)
}

fn time_of(event: &HistoryEvent) -> Millis {
    let time = event.event_time.unwrap_or_default();
    millis(time.seconds, time.nanos)
}

fn millis(seconds: i64, nanos: i32) -> Millis {
    seconds.saturating_mul(1000).saturating_add((nanos / 1_000_000).into()).max(0)
}

/// One call of `ctx.step`, with the attempts that the events have.
#[derive(Clone, Debug, PartialEq)]
pub struct Step<'e> {
    pub call: u32,
    pub name: String,
    pub state: State,
    pub started: Millis,
    /// Its first marker, and the end of the workflow task that recorded it. A reset to there runs the step again.
    pub event_id: i64,
    pub task_event_id: i64,
    /// The attempts before the last one.
    pub earlier: Vec<Attempt<'e>>,
    pub last: Attempt<'e>,
    /// `None` is no limit.
    pub attempts_max: Option<i32>,
    /// When its next attempt begins, while it waits for that.
    pub retry_at: Option<Millis>,
    /// What it waits for then. Steps that fail together share the timer of the first.
    pub retry_timer: RetryTimer,
    /// How often a worker has died in it, as far as its markers say.
    pub crashes: i32,
    /// The worker that has recorded its last marker.
    pub worker: &'e str,
}

impl<'e> Step<'e> {
    pub fn is_open(&self) -> bool {
        matches!(self.state, State::Running | State::Retrying)
    }

    /// The last attempt that has failed.
    pub fn last_failed(&self) -> Option<&Attempt<'e>> {
        self.earlier
            .iter()
            .chain([&self.last])
            .rfind(|it| matches!(it.state, State::Retrying | State::Failed))
    }
}

/// What some events of a run say about its steps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Steps<'e> {
    /// In the order of their first markers.
    pub all: Vec<Step<'e>>,
    /// Whether the small SDK runs the workflow, also if it has no steps.
    pub is_small_sdk: bool,
    /// The events at which a worker had a workflow task and did not answer in time.
    pub timeouts: Vec<i64>,
    /// Whether no workflow task has completed since one was lost. The steps that were running must begin again.
    pub is_interrupted: bool,
    /// The ends of workflow tasks that only say that steps still run.
    pub heartbeats: Vec<i64>,
    by_call: HashMap<u32, usize>,
    /// What the last event of each timer means for the steps that wait for it.
    timers: HashMap<RetryTimer, (Option<Millis>, State)>,
}

impl<'e> Steps<'e> {
    /// Reads events, the latest last.
    pub fn read(events: &'e [HistoryEvent]) -> Self {
        let mut steps = Self::default();
        // The last workflow task, while it has recorded nothing new.
        let (mut idle, mut worker) = (None, "");
        for event in events {
            let idle_before = idle.take();
            match &event.attributes {
                Some(Attributes::WorkflowTaskCompletedEventAttributes(task)) => {
                    steps.is_small_sdk |= small::has_completed(event);
                    steps.is_interrupted = false;
                    (idle, worker) = (Some(event.event_id), &task.identity);
                }
                Some(Attributes::WorkflowTaskScheduledEventAttributes(_)) => {
                    steps.heartbeats.extend(idle_before)
                }
                Some(Attributes::WorkflowTaskTimedOutEventAttributes(task))
                    if task.timeout_type() == TimeoutType::StartToClose =>
                {
                    steps.timeouts.push(event.event_id);
                    steps.is_interrupted = true;
                }
                Some(Attributes::WorkflowTaskFailedEventAttributes(_)) => {
                    steps.is_interrupted = true
                }
                Some(Attributes::MarkerRecordedEventAttributes(_)) => {
                    let Some(marker) = Marker::read(event) else { continue };
                    idle = idle_before.filter(|_| marker.attempt.state == State::Running);
                    steps.record(marker, worker);
                }
                _ => steps.read_timer(event),
            }
        }
        steps.follow_timers();
        // Other SDKs keep a task alive for local activities, of which the history says nothing else.
        if !steps.is_small_sdk {
            steps.heartbeats.clear();
        }
        steps
    }

    /// The step whose next attempt waits for the timer with this id.
    pub fn of_timer(&self, id: &str) -> Option<usize> {
        let (call, _) = retry_timer(id)?;
        self.by_call.get(&call).copied()
    }

    fn record(&mut self, marker: Marker<'e>, worker: &'e str) {
        let Marker {
            call, name, attempt, attempts_max, task_event_id, retry_timer, crashes, ..
        } = marker;
        self.is_small_sdk = true;
        let known = self.by_call.get(&call).and_then(|index| self.all.get_mut(*index));
        let Some(step) =
            known.filter(|step| step.name == name && step.last.state != State::Completed)
        else {
            self.by_call.insert(call, self.all.len());
            return self.all.push(Step {
                call,
                name,
                state: attempt.state,
                started: attempt.started,
                event_id: attempt.event_id,
                task_event_id,
                earlier: Vec::new(),
                last: attempt,
                attempts_max,
                retry_at: None,
                retry_timer,
                crashes,
                worker,
            });
        };
        let before = std::mem::replace(&mut step.last, attempt);
        // A crash is no attempt, so a marker after one that says "running" is about the same attempt.
        if before.state != State::Running {
            step.earlier.push(before);
        }
        step.state = attempt.state;
        step.attempts_max = attempts_max;
        step.retry_timer = retry_timer;
        step.crashes = step.crashes.max(crashes);
        step.worker = worker;
    }

    fn read_timer(&mut self, event: &HistoryEvent) {
        let (id, retry_at, state) = match &event.attributes {
            Some(Attributes::TimerStartedEventAttributes(timer)) => {
                let pause = timer.start_to_fire_timeout.unwrap_or_default();
                let at = time_of(event).saturating_add(millis(pause.seconds, pause.nanos));
                (&timer.timer_id, Some(at), State::Retrying)
            }
            Some(Attributes::TimerFiredEventAttributes(timer)) => {
                (&timer.timer_id, None, State::Retrying)
            }
            Some(Attributes::TimerCanceledEventAttributes(timer)) => {
                (&timer.timer_id, None, State::Canceled)
            }
            _ => return,
        };
        if let Some(timer) = retry_timer(id) {
            self.timers.insert(timer, (retry_at, state));
        }
    }

    /// This comes last, because a shared timer may start before or after the marker of a step.
    fn follow_timers(&mut self) {
        for step in self.all.iter_mut().filter(|step| step.state == State::Retrying) {
            if let Some(timer) = self.timers.get(&step.retry_timer) {
                (step.retry_at, step.state) = *timer;
            }
        }
    }
}

#[cfg(test)]
mod tests;
