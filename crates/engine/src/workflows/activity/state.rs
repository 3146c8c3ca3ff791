//! The state of a standalone activity: a fold of its journal.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::common::v1::{Priority, RetryPolicy};
use proto::temporal::api::enums::v1::{ActivityExecutionStatus, PendingActivityState};
use proto::temporal::api::workflowservice::v1::StartActivityExecutionRequest;
use uuid::Uuid;

use crate::values::downtime::Downtime;
pub(crate) use crate::values::formats::activity::{Callback, Core, PendingReset};
pub(super) use crate::values::formats::activity::{Phase, Status};
use crate::values::time::{Timestamp, duration};

#[derive(Clone, Debug)]
pub struct State {
    pub activity_id: Arc<str>,
    pub run_id: Uuid,
    pub namespace_id: Uuid,
    /// The durable part.
    pub(crate) core: Core,
    /// Whether matching has an offer of the scheduled attempt. In memory only.
    pub offered: bool,
    /// The downtime after which the activity was loaded. In memory only.
    pub(crate) downtime: Downtime,
    /// The callbacks to external addresses that are on their way. In memory only.
    pub(crate) calling: BTreeSet<u64>,
}

impl Status {
    pub fn is_open(self) -> bool {
        self == Self::Paused || self == Self::Scheduled || self.has_attempt()
    }

    pub(crate) fn has_attempt(self) -> bool {
        matches!(
            self,
            Self::Started | Self::CancelRequested | Self::PauseRequested | Self::ResetRequested
        )
    }

    /// The status as clients see it.
    pub(crate) fn shown(self) -> ActivityExecutionStatus {
        use ActivityExecutionStatus as Shown;
        match self {
            Self::Unspecified => Shown::Unspecified,
            Self::Scheduled
            | Self::Started
            | Self::CancelRequested
            | Self::PauseRequested
            | Self::ResetRequested => Shown::Running,
            Self::Paused => Shown::Paused,
            Self::Completed => Shown::Completed,
            Self::Failed => Shown::Failed,
            Self::Canceled => Shown::Canceled,
            Self::Terminated => Shown::Terminated,
            Self::TimedOut => Shown::TimedOut,
        }
    }
}

impl State {
    pub fn status(&self) -> Status {
        self.core.status()
    }

    pub(crate) fn activity_type(&self) -> &str {
        self.core.start.activity_type.as_ref().map_or("", |t| &t.name)
    }

    /// The options in force.
    pub(crate) fn options(&self) -> ActivityOptions {
        match &self.core.options {
            Some(options) => (**options).clone(),
            None => self.original_options(),
        }
    }

    /// The options of the start.
    pub(crate) fn original_options(&self) -> ActivityOptions {
        let start = &self.core.start;
        ActivityOptions {
            task_queue: start.task_queue.clone(),
            schedule_to_close_timeout: start.schedule_to_close_timeout,
            schedule_to_start_timeout: start.schedule_to_start_timeout,
            start_to_close_timeout: start.start_to_close_timeout,
            heartbeat_timeout: start.heartbeat_timeout,
            retry_policy: start.retry_policy.clone(),
            priority: start.priority.clone(),
            start_delay: start.start_delay,
        }
    }

    /// The options of the start, except for a start delay that has passed: it stays as it is.
    pub(crate) fn restored_options(&self) -> ActivityOptions {
        let mut options = self.original_options();
        if self.core.first_started_time != 0 {
            options.start_delay = self.options().start_delay;
        }
        options
    }

    pub(crate) fn retry_policy(&self) -> Option<&RetryPolicy> {
        self.option(|start| start.retry_policy.as_ref(), |options| options.retry_policy.as_ref())
    }

    pub(crate) fn task_queue(&self) -> &str {
        let queue =
            self.option(|start| start.task_queue.as_ref(), |options| options.task_queue.as_ref());
        queue.map_or("", |queue| &queue.name)
    }

    pub(crate) fn priority(&self) -> Option<&Priority> {
        self.option(|start| start.priority.as_ref(), |options| options.priority.as_ref())
    }

    /// One of the options in force.
    fn option<'a, T>(
        &'a self,
        of_start: impl Fn(&'a StartActivityExecutionRequest) -> T,
        of_options: impl Fn(&'a ActivityOptions) -> T,
    ) -> T {
        match &self.core.options {
            Some(options) => of_options(options),
            None => of_start(&self.core.start),
        }
    }

    fn span(
        &self,
        of_start: impl Fn(&StartActivityExecutionRequest) -> Option<proto::Duration>,
        of_options: impl Fn(&ActivityOptions) -> Option<proto::Duration>,
    ) -> Duration {
        duration(self.option(of_start, of_options).as_ref())
    }

    /// When the first attempt is or was ready: the execution time.
    pub(crate) fn first_dispatch_time(&self) -> Timestamp {
        let delay = self.span(|s| s.start_delay, |o| o.start_delay);
        Timestamp(self.core.schedule_time).after(delay)
    }

    /// A time for the first attempt, but not before the start delay has passed.
    pub(crate) fn not_before_delay(&self, at: Timestamp) -> Timestamp {
        if self.core.first_started_time == 0 { at.max(self.first_dispatch_time()) } else { at }
    }

    /// When schedule-to-close ends. It covers all attempts.
    pub(crate) fn expires_at(&self) -> Option<Timestamp> {
        let timeout = self.span(|s| s.schedule_to_close_timeout, |o| o.schedule_to_close_timeout);
        deadline(self.first_dispatch_time(), timeout)
    }

    /// When the activity times out as a whole: at the end of schedule-to-close, or later if a worker could not report
    /// while the server was down.
    pub(crate) fn ends_at(&self) -> Option<Timestamp> {
        let expires = self.expires_at()?;
        if !self.status().has_attempt() {
            return Some(expires);
        }
        let started = Timestamp(self.core.started_time);
        Some(self.downtime.put_off(expires, started))
    }

    /// When the scheduled attempt times out without a worker.
    pub(crate) fn schedule_to_start_at(&self) -> Option<Timestamp> {
        let timeout = self.span(|s| s.schedule_to_start_timeout, |o| o.schedule_to_start_timeout);
        deadline(Timestamp(self.core.dispatch_time), timeout)
    }

    /// When the current attempt times out.
    pub(crate) fn start_to_close_at(&self) -> Option<Timestamp> {
        let timeout = self.span(|s| s.start_to_close_timeout, |o| o.start_to_close_timeout);
        let started = Timestamp(self.core.started_time);
        Some(self.downtime.put_off(deadline(started, timeout)?, started))
    }

    /// When the current attempt times out without a heartbeat.
    pub(crate) fn heartbeat_at(&self) -> Option<Timestamp> {
        let timeout = self.span(|s| s.heartbeat_timeout, |o| o.heartbeat_timeout);
        let heard = self.core.started_time.max(self.core.heartbeat_time);
        (!timeout.is_zero()).then(|| self.downtime.silent_too_long(Timestamp(heard), timeout))
    }

    pub(super) fn callback(&self, index: u64) -> Option<&Callback> {
        self.core.callbacks.get(usize::try_from(index).ok()?)
    }

    /// When the next call to an external address is due.
    pub(super) fn next_call(&self) -> Option<Timestamp> {
        let callbacks = (0..).zip(&self.core.callbacks);
        callbacks
            .filter(|(index, callback)| callback.is_to_be_called() && !self.calling.contains(index))
            .map(|(_, callback)| Timestamp(callback.due))
            .min()
    }

    /// The state of the current attempt, as clients see it.
    pub(crate) fn run_state(&self) -> PendingActivityState {
        use PendingActivityState as Shown;
        match self.status() {
            Status::Scheduled => Shown::Scheduled,
            Status::Started => Shown::Started,
            Status::ResetRequested if self.core.reset.is_some_and(|reset| reset.pauses) => {
                Shown::PauseRequested
            }
            Status::ResetRequested => Shown::Started,
            Status::CancelRequested => Shown::CancelRequested,
            Status::Paused => Shown::Paused,
            Status::PauseRequested => Shown::PauseRequested,
            _ => Shown::Unspecified,
        }
    }
}

fn deadline(from: Timestamp, timeout: Duration) -> Option<Timestamp> {
    (timeout > Duration::ZERO).then(|| from.after(timeout))
}
