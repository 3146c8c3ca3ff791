//! A run's own time. It is ahead of the clock by what the run has skipped. All times in the run's state and history are
//! in its own time. Only deadlines and offers, which the server sees, are in the clock's time.

use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::common::v1::{
    TimeSkippingConfig, TimeSkippingFastForwardInfo, TimeSkippingInfo,
};
use proto::temporal::api::history::v1::{
    WorkflowExecutionOptionsUpdatedEventAttributes, WorkflowExecutionStartedEventAttributes,
    WorkflowExecutionTimeSkippingTransitionedEventAttributes as Transitioned,
};

use super::State;
use crate::values::time::{Timestamp, duration};

/// The time skipping of a run that skips time, or has skipped some.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeSkipping {
    /// As requested. The server turns `enabled` off when a fast-forward is over, or after too many skips.
    pub config: Option<TimeSkippingConfig>,
    /// How far the run's time is ahead of the clock.
    pub ahead: Duration,
    /// Skips since the configuration was last set.
    pub skip_count: i32,
    /// The fast-forward, if one was requested.
    pub fast_forward: Option<FastForward>,
    /// How many buffered events change the time skipping configuration. They were applied when they
    /// were buffered, so the flush must not apply them again.
    pub buffered: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FastForward {
    /// The target, in the run's own time.
    pub target: Timestamp,
    /// The target was reached.
    pub completed: bool,
}

impl TimeSkipping {
    /// The initial time skipping, from the run's started event. `None` if the run has no
    /// configuration and has inherited no skipped time.
    pub(super) fn started(
        a: &WorkflowExecutionStartedEventAttributes,
        time: Timestamp,
    ) -> Option<Arc<Self>> {
        let inherited = a.time_skipping_state_propagation.unwrap_or_default();
        let ahead = duration(inherited.initial_skipped_duration.as_ref());
        if a.time_skipping_config.is_none() && ahead.is_zero() {
            return None;
        }
        let mut own = Self {
            config: a.time_skipping_config.clone(),
            ahead,
            skip_count: inherited.initial_skip_count,
            ..Self::default()
        };
        let target = inherited.fast_forward_target_time;
        own.fast_forward_from(time, target.as_ref().map(Timestamp::from_proto));
        Some(Arc::new(own))
    }

    /// Replaces the configuration and resets the skip count. A fast-forward restarts from `time`,
    /// even if the configuration is unchanged.
    fn set(&mut self, config: Option<TimeSkippingConfig>, time: Timestamp) {
        self.config = config;
        self.skip_count = 0;
        self.fast_forward_from(time, None);
    }

    fn fast_forward_from(&mut self, time: Timestamp, inherited: Option<Timestamp>) {
        let config = self.config.as_mut();
        let asked = config.and_then(|config| Some((config.fast_forward_config.clone()?, config)));
        let Some((asked, config)) = asked else {
            self.fast_forward = None;
            return;
        };
        let target = inherited.unwrap_or_else(|| time.after(duration(asked.duration.as_ref())));
        // The previous run of the chain may have reached the inherited target already.
        let completed = inherited.is_some() && time >= target;
        if completed {
            config.enabled = false;
        }
        self.fast_forward = Some(FastForward { target, completed });
    }

    fn transitioned(&mut self, a: &Transitioned, time: Timestamp) {
        if let Some(target) = &a.target_time {
            self.ahead += Timestamp::from_proto(target).since(time);
        }
        self.skip_count += 1;
        let skip_count = self.skip_count;
        let Some(config) = &mut self.config else {
            return;
        };
        if a.disabled_after_fast_forward
            && let Some(fast_forward) = &mut self.fast_forward
        {
            fast_forward.completed = true;
            config.enabled = false;
        }
        if skip_count >= config.max_session_skip_count {
            config.enabled = false;
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.config.as_ref().is_some_and(|config| config.enabled)
    }

    /// The target of a fast-forward that is not over.
    pub(crate) fn pending_fast_forward(&self) -> Option<Timestamp> {
        let pending = self.fast_forward.filter(|it| !it.completed)?;
        self.is_enabled().then_some(pending.target)
    }

    /// The fast-forward as clients see it.
    pub fn fast_forward_info(&self) -> Option<TimeSkippingFastForwardInfo> {
        let FastForward { target, completed } = self.fast_forward?;
        let config = self.config.as_ref();
        let asked = config.and_then(|config| config.fast_forward_config.clone());
        let asked = asked.unwrap_or_default();
        Some(TimeSkippingFastForwardInfo {
            fast_forward_duration: asked.duration,
            fast_forward_id: asked.id,
            target_time: Some(target.to_proto()),
            has_completed: completed,
        })
    }

    /// The time skipping as clients see it, at a moment of the run's own time.
    pub(crate) fn info(&self, time: Timestamp) -> TimeSkippingInfo {
        TimeSkippingInfo {
            current_time: Some(time.to_proto()),
            effective_config: self.config.clone(),
            fast_forward_info: self.fast_forward_info(),
            current_session_skip_count: self.skip_count,
        }
    }
}

impl State {
    /// How far the run's time is ahead of the clock.
    pub(crate) fn ahead(&self) -> Duration {
        let own = self.core.time_skipping.as_ref();
        own.map_or(Duration::ZERO, |own| own.ahead)
    }

    /// Converts a time of the clock to the run's own time.
    pub(crate) fn own_time(&self, clock: Timestamp) -> Timestamp {
        clock.after(self.ahead())
    }

    /// Converts a time of the run to the clock's time.
    pub(crate) fn clock_time(&self, own: Timestamp) -> Timestamp {
        own.before(self.ahead())
    }

    /// When the clock ends the fast-forward. That waits while a workflow task is started, because
    /// the worker has been promised the next event id for the task's started event.
    pub(crate) fn fast_forward_due(&self) -> Option<Timestamp> {
        let target = self.core.time_skipping.as_ref()?.pending_fast_forward()?;
        self.started_workflow_task().is_none().then_some(target)
    }

    pub(super) fn time_skipping_transitioned(&mut self, a: &Transitioned, time: Timestamp) {
        if let Some(own) = &mut self.core.time_skipping {
            Arc::make_mut(own).transitioned(a, time);
        }
    }

    /// Changes the configuration. An event that was buffered has taken effect then, and not again when it leaves the
    /// buffer.
    pub(super) fn time_skipping_updated(
        &mut self,
        a: &WorkflowExecutionOptionsUpdatedEventAttributes,
        time: Timestamp,
        buffered: bool,
    ) {
        if !a.time_skipping_config_updated {
            return;
        }
        let own = self.core.time_skipping.get_or_insert_default();
        let own = Arc::make_mut(own);
        if buffered {
            own.buffered += 1;
        } else if own.buffered > 0 {
            own.buffered -= 1;
            return;
        }
        own.set(a.time_skipping_config.clone(), time);
    }
}
