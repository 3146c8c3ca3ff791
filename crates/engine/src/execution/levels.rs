//! The level of what a decision writes. The shard refuses the decision if a node of its cluster has a lower one.

use super::{NewRun, Record, ResetOutcome, StartOutcome, Transition};
use crate::machine::level_of;
use crate::values::formats::HIGHEST_LEVEL;
use crate::values::level;

/// No record has a higher level.
pub const RECORD_LEVEL_MAX: u32 = HIGHEST_LEVEL;
const _: () =
    assert!(RECORD_LEVEL_MAX <= level::OWN, "a schema has a level that `values/level.rs` lacks");

/// A decision of the engine, or a part of one.
pub trait Leveled {
    /// The highest level among the records that it writes.
    fn level(&self) -> u32;
}

impl<T: Leveled> Leveled for Option<T> {
    fn level(&self) -> u32 {
        self.as_ref().map_or(0, T::level)
    }
}

impl Leveled for Record {
    fn level(&self) -> u32 {
        match self {
            Self::Workflow(record) => record.level,
            Self::Encoded(record) => level_of(record),
        }
    }
}

impl Leveled for NewRun {
    fn level(&self) -> u32 {
        match self {
            Self::Workflow(run) => {
                run.copied.iter().map(|it| it.level).fold(run.record.level, u32::max)
            }
            Self::Other(run) => level_of(&run.record),
        }
    }
}

impl Leveled for Transition {
    fn level(&self) -> u32 {
        self.record.level().max(self.successor.level())
    }
}

impl Leveled for StartOutcome {
    fn level(&self) -> u32 {
        self.current.level().max(self.new_run.level())
    }
}

impl Leveled for ResetOutcome {
    fn level(&self) -> u32 {
        self.new_run.level()
    }
}

#[cfg(test)]
mod tests;
