//! Which runs of a path are replayed, and for how many runs their results count.

use std::collections::HashMap;

use proto::temporal::api::common::v1::WorkflowExecution;

use crate::path::PathDigest;

/// So many runs of each path are replayed in any case.
const FIRST: u64 = 4;
/// So many shapes of data are told apart in a path. JSON with ids as keys has a new shape in each run.
const SHAPES_MAX: usize = 32;

/// The index of a finding, or `None` for a run that fits.
pub(crate) type Verdict = Option<usize>;

#[derive(Default)]
pub(crate) struct Sample {
    paths: HashMap<PathDigest, Vec<Group>>,
}

/// The runs of a path whose data has one shape.
#[derive(Default)]
struct Group {
    shape: u64,
    runs: u64,
    /// How many replays have had each verdict.
    verdicts: Vec<(Verdict, u64)>,
    /// Its last run so far, unless that is replayed. Lists end with the oldest run.
    last: Option<Box<WorkflowExecution>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct GroupId(pub(crate) PathDigest, usize);

/// What a group contributes to a finding.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Share {
    pub(crate) finding: usize,
    pub(crate) runs: u64,
    /// The verdicts differ within the group, so the runs that were not replayed are not counted.
    pub(crate) is_lower_bound: bool,
}

impl Sample {
    pub(crate) fn paths(&self) -> usize {
        self.paths.len()
    }

    pub(crate) fn has(&self, path: PathDigest) -> bool {
        self.paths.contains_key(&path)
    }

    /// Counts a run. Returns its group if it is to be replayed.
    pub(crate) fn add(
        &mut self,
        path: PathDigest,
        shape: u64,
        run: &WorkflowExecution,
        takes_all: bool,
    ) -> Option<GroupId> {
        let groups = self.paths.entry(path).or_default();
        let known = groups.iter().position(|group| group.shape == shape);
        if known.is_none() && groups.len() < SHAPES_MAX {
            groups.reserve_exact(1);
            groups.push(Group { shape, ..Group::default() });
        }
        let index = known.unwrap_or(groups.len() - 1);
        let group = &mut groups[index];
        group.runs += 1;
        // Runs 16, 64, 256 and so on spread the sample over the ages.
        let is_spread =
            group.runs.is_power_of_two() && group.runs.trailing_zeros().is_multiple_of(2);
        let is_taken = takes_all || is_spread || (index == 0 && group.runs <= FIRST);
        group.last = (!is_taken).then(|| Box::new(run.clone()));
        is_taken.then_some(GroupId(path, index))
    }

    /// The oldest run of each group that has not been replayed yet.
    pub(crate) fn take_oldest(&mut self) -> Vec<(GroupId, WorkflowExecution)> {
        let mut oldest = Vec::new();
        for (path, groups) in &mut self.paths {
            for (index, group) in groups.iter_mut().enumerate() {
                oldest.extend(group.last.take().map(|run| (GroupId(*path, index), *run)));
            }
        }
        oldest
    }

    pub(crate) fn record(&mut self, GroupId(path, index): GroupId, verdict: Verdict) {
        let Some(groups) = self.paths.get_mut(&path) else { return };
        let verdicts = &mut groups[index].verdicts;
        if let Some((_, count)) = verdicts.iter_mut().find(|(known, _)| *known == verdict) {
            *count += 1;
        } else {
            verdicts.reserve_exact(1);
            verdicts.push((verdict, 1));
        }
    }

    pub(crate) fn shares(&self) -> impl Iterator<Item = Share> {
        self.paths.values().flatten().flat_map(|group| {
            let replayed: u64 = group.verdicts.iter().map(|(_, count)| count).sum();
            let agree = group.verdicts.len() == 1;
            group.verdicts.iter().filter_map(move |&(verdict, count)| {
                Some(Share {
                    finding: verdict?,
                    runs: if agree { group.runs } else { count },
                    is_lower_bound: !agree && replayed < group.runs,
                })
            })
        })
    }
}
