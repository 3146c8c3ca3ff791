//! What a workflow of the load does: a small script in its input.

use serde::{Deserialize, Serialize};

/// The timer of an open workflow. It is longer than any measurement.
pub(crate) const OPEN_TIMER_MS: u64 = 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Script {
    /// Runs activities one after the other, then completes. The number may be 0.
    Sequential { activities: u64 },
    /// Runs all activities at once, then completes.
    Parallel { activities: u64 },
    /// Completes after this many signals.
    Signals { signals: u64 },
    /// Completes after this many updates.
    Updates { updates: u64 },
    /// Waits for one timer, then completes.
    Timer { millis: u64 },
    /// Never completes. With `timer`, it sleeps on a timer of a day.
    Open { timer: bool },
}

/// A workflow's input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) script: Script,
    /// The result of the workflow begins with this text.
    pub(crate) echo: String,
}

impl Script {
    /// How many activities one workflow executes.
    pub(crate) fn activity_count(self) -> u64 {
        match self {
            Self::Sequential { activities } | Self::Parallel { activities } => activities,
            Self::Signals { .. }
            | Self::Updates { .. }
            | Self::Timer { .. }
            | Self::Open { .. } => 0,
        }
    }

    /// How many signals the starter sends.
    pub(crate) fn signal_count(self) -> u64 {
        match self {
            Self::Signals { signals } => signals,
            _ => 0,
        }
    }

    /// How many updates the starter sends.
    pub(crate) fn update_count(self) -> u64 {
        match self {
            Self::Updates { updates } => updates,
            _ => 0,
        }
    }
}

impl Plan {
    /// The result of the workflow on a correct server.
    pub(crate) fn expected_result(&self) -> String {
        let script = self.script;
        let count = script.activity_count() + script.signal_count() + script.update_count();
        // The activities, signals and updates have the numbers from 0 on.
        let sum = (0..count).sum::<u64>();
        self.result(count, sum)
    }

    /// The result of a workflow that got this many numbers, with this sum.
    pub(crate) fn result(&self, count: u64, sum: u64) -> String {
        format!("{}/{count}/{sum}", self.echo)
    }
}
