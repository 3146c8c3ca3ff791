//! Opening a run: its first record. Every new run is opened here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::temporal::api::common::v1::{Link, Memo, TimeSkippingStatePropagation};
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, WorkflowExecutionStartedEventAttributes};
use proto::temporal::api::sdk::v1::UserMetadata;
use uuid::Uuid;

use super::cron;
use super::record::{ChangeKind, Created, CronLog, TakenRequest, TakenUpdate};
use super::state::State;
use super::step::Step;
use super::transition::NewRun;
use crate::Env;
use crate::machine::Watcher;
use crate::values::earlier_starts::EarlierStart;
use crate::values::ids::Now;
use crate::values::limits::{Limits, WORKFLOW_TASK_TIMEOUT_MAX};
use crate::values::time::duration;

/// What a new run is made of.
pub(crate) struct Opening {
    pub(crate) workflow_id: Arc<str>,
    pub(crate) run_id: Uuid,
    pub(crate) request_id: String,
    pub(crate) attributes: WorkflowExecutionStartedEventAttributes,
    pub(crate) user_metadata: Option<UserMetadata>,
    pub(crate) links: Vec<Link>,
    pub(crate) awaits_parent: bool,
    pub(crate) taken_requests: Vec<TakenRequest>,
    pub(crate) taken_updates: Vec<TakenUpdate>,
    pub(crate) earlier_starts: Vec<EarlierStart>,
    pub(crate) cron_start: Option<Box<WorkflowExecutionStartedEventAttributes>>,
    pub(crate) cron: Option<Box<CronLog>>,
    pub(crate) watcher: Option<Watcher>,
}

/// Opens a run and does `then` in the same record: a signal, the first workflow task.
pub(crate) fn open<T>(
    opening: Opening,
    now: &mut Now,
    env: Env<'_>,
    then: impl FnOnce(&mut Step<'_>) -> T,
) -> (NewRun, T) {
    let inherited = opening.attributes.time_skipping_state_propagation;
    let time = now.time.after(ahead(inherited.as_ref()));
    let created = Created {
        namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()),
        run_id: Bytes::copy_from_slice(opening.run_id.as_bytes()),
        request_id: opening.request_id,
        awaits_parent: opening.awaits_parent,
        namespace: (*env.namespace.name).to_owned(),
        taken_messages: Vec::new(),
        taken_requests: opening.taken_requests,
        taken_updates: opening.taken_updates,
        earlier_starts: opening.earlier_starts,
        cron_start: opening.cron_start,
        cron: opening.cron,
        reset: None,
        watcher: opening.watcher,
    };
    let event = HistoryEvent {
        event_id: 1,
        event_time: Some(time.to_proto()),
        event_type: EventType::WorkflowExecutionStarted as i32,
        task_id: now.next_task_id(),
        user_metadata: opening.user_metadata,
        links: opening.links,
        attributes: Some(Attributes::WorkflowExecutionStartedEventAttributes(opening.attributes)),
        ..HistoryEvent::default()
    };
    let mut state = State::create(opening.workflow_id, &created, &event);
    let mut step = Step::begin(&mut state, now, env);
    step.change(ChangeKind::Created(created));
    step.adopt_first_event(&event);
    cron::pause::hold(&mut step);
    let value = then(&mut step);
    let (record, effects) = step.into_new_run_parts();
    (NewRun { state, copied: Vec::new(), record, effects }, value)
}

/// How far the time of a new run is ahead of the clock.
pub(crate) fn ahead(inherited: Option<&TimeSkippingStatePropagation>) -> Duration {
    duration(inherited.and_then(|it| it.initial_skipped_duration.as_ref()))
}

/// The run timeout in effect: an execution timeout limits it, and replaces a missing one
/// (docs/reference/behaviour.md#workflow-timeouts). Zero means none.
pub(crate) fn run_timeout(run: Duration, execution: Duration) -> Duration {
    match (run.is_zero(), execution.is_zero()) {
        (true, _) => execution,
        (false, true) => run,
        (false, false) => run.min(execution),
    }
}

/// A memo as events show it: an empty one is left out.
pub(crate) fn shown_memo(memo: Option<Memo>) -> Option<Memo> {
    memo.filter(|memo| !memo.fields.is_empty())
}

/// The workflow task timeout in effect.
pub(crate) fn task_timeout(asked: Duration, run: Duration, limits: &Limits) -> Duration {
    let asked = if asked.is_zero() { limits.workflow_task_timeout_default } else { asked };
    let capped = asked.min(WORKFLOW_TASK_TIMEOUT_MAX);
    if run.is_zero() { capped } else { capped.min(run) }
}
