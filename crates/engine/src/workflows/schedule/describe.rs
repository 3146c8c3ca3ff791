//! DescribeSchedule and ListScheduleMatchingTimes.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::schedule::v1::ScheduleInfo;
use proto::temporal::api::workflowservice::v1::DescribeScheduleResponse;

use super::spec;
use super::spec::{Budget, Next, Spec, SpecError};
use super::state::State;
use crate::machine::ExecutionState;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// How many future times clients see.
const FUTURE_MAX: usize = 10;
/// How many matching times are listed.
const MATCHING_MAX: usize = 1000;
/// After this many calls of [`MatchingTimes::search`], the search fails.
const PORTIONS_MAX: usize = 200;

/// # Errors
/// The schedule has ended.
pub fn describe(state: &State, now: Timestamp) -> Result<DescribeScheduleResponse, Rejection> {
    if !state.is_open() {
        return Err(Rejection::NotFound("schedule not found".to_owned()));
    }
    let core = &state.core;
    let mut schedule = core.schedule.clone();
    if let Some(spec) = schedule.as_mut().and_then(|schedule| schedule.spec.as_mut()) {
        spec::fill_ranges(spec);
    }
    let time = |at: i64| (at != 0).then(|| Timestamp(at).to_proto());
    let running = core.running.iter();
    let recent = core.recent.iter();
    let info = ScheduleInfo {
        action_count: core.action_count,
        missed_catchup_window: core.missed_catchup_window,
        overlap_skipped: core.overlap_skipped,
        buffer_dropped: core.buffer_dropped,
        buffer_size: i64::try_from(core.buffer.len()).unwrap_or(i64::MAX),
        running_workflows: running.map(|running| running.execution.clone()).collect(),
        recent_actions: recent.map(|recent| recent.result.clone()).collect(),
        future_action_times: state.future_times(now, FUTURE_MAX, &mut Budget::new()),
        create_time: time(core.create_time),
        update_time: time(core.update_time),
        invalid_schedule_error: state.spec_error().map_or_else(String::new, ToString::to_string),
        ..ScheduleInfo::default()
    };
    let memo = core.memo.clone().filter(|memo| !memo.fields.is_empty());
    let attributes = core.search_attributes.clone();
    Ok(DescribeScheduleResponse {
        schedule,
        info: Some(info),
        memo,
        search_attributes: attributes.filter(|all| !all.indexed_fields.is_empty()),
        conflict_token: Bytes::copy_from_slice(&core.conflict_token.to_be_bytes()),
    })
}

/// A search for ListScheduleMatchingTimes. It has several parts, so that other work can run between them.
#[derive(Debug)]
pub struct MatchingTimes {
    spec: Arc<Result<Spec, SpecError>>,
    seed: String,
    at: Timestamp,
    until: Timestamp,
    portions: usize,
    times: Vec<proto::Timestamp>,
}

impl MatchingTimes {
    pub fn new(state: &State, after: Timestamp, until: Timestamp) -> Self {
        Self {
            spec: state.spec(),
            seed: state.jitter_seed(),
            at: after,
            until,
            portions: 0,
            times: Vec::new(),
        }
    }

    /// Searches for as long as one step of a schedule may take. `None` means that the search is not complete.
    ///
    /// # Errors
    /// The spec is invalid, or it is so large or has so many exclusions that the search takes too long.
    pub fn search(&mut self) -> Result<Option<Vec<proto::Timestamp>>, Rejection> {
        let spec = match &*self.spec {
            Ok(spec) => spec,
            Err(error) => return Err(Rejection::invalid(format!("invalid schedule: {error}"))),
        };
        let mut budget = Budget::new();
        while !budget.is_spent() {
            self.at = match spec.next(&self.seed, self.at, &mut budget) {
                Next::NotUntil(searched) if searched <= self.until => searched,
                Next::At { actual, .. } if actual <= self.until => {
                    self.times.push(actual.to_proto());
                    actual
                }
                _ => return Ok(Some(std::mem::take(&mut self.times))),
            };
            if self.times.len() >= MATCHING_MAX {
                return Ok(Some(std::mem::take(&mut self.times)));
            }
        }
        self.portions += 1;
        if self.portions < PORTIONS_MAX {
            return Ok(None);
        }
        Err(Rejection::invalid(
            "the schedule calendar specification has too many exclusions. Please modify the specification.",
        ))
    }
}
