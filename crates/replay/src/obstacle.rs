//! What keeps a run from going on, although the new code fits its history.

use crate::gaps::Gap;

/// Each has the name of a signal or an activity.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Obstacle {
    /// The deployed code has a handler for it.
    HandlerRemoved(String),
    /// Nothing is known about the deployed code.
    NoHandler(String),
    SignalInput(String),
    NoActivity(String),
    ActivityInput(String),
}

/// The result for one signal or activity.
pub(crate) enum Fit {
    Yes,
    /// With what the worker has said, if anything.
    No(Obstacle, Option<String>),
    Unknown(Gap),
}

impl Obstacle {
    pub(crate) fn effect(&self) -> &'static str {
        match self {
            Self::HandlerRemoved(_) | Self::NoHandler(_) | Self::SignalInput(_) => {
                "would lose a signal"
            }
            Self::NoActivity(_) | Self::ActivityInput(_) => "would not get past a pending activity",
        }
    }

    pub(crate) fn cause(&self) -> String {
        match self {
            Self::HandlerRemoved(name) => {
                format!("the deployed code has a handler for `{name}`, and the new code has none")
            }
            Self::NoHandler(name) => format!("the new code has no handler for `{name}`"),
            Self::SignalInput(name) => format!("the new code cannot decode the input of `{name}`"),
            Self::NoActivity(name) => format!("the worker does not have the activity `{name}`"),
            Self::ActivityInput(name) => format!("`{name}` cannot take its recorded arguments"),
        }
    }

    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Self::HandlerRemoved(_) => "Keep a handler of this name until these runs have closed.",
            Self::NoHandler(_) => {
                "Keep a handler of this name until these runs have closed. No deployed worker has said whether it has one; if it has none, use --allow-lost-signal."
            }
            Self::SignalInput(_) => {
                "Accept the recorded input, such as by a default for a new field. If the deployed code drops it too, use --allow-lost-signal."
            }
            Self::NoActivity(_) => {
                "Keep the activity registered under this name until these calls have ended."
            }
            Self::ActivityInput(_) => {
                "Accept the recorded arguments, such as by a default for a new field or parameter."
            }
        }
    }
}
