//! Reads the runs of a task queue, has them judged, and counts the results.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use futures_util::{TryStreamExt as _, stream};
use tokio::time::Instant;

use crate::activities::Activities;
use crate::code_search;
use crate::error::Result;
use crate::examiner::Examiner;
use crate::gaps::Gaps;
use crate::history::Run;
use crate::judge::{Difference, Judge};
use crate::options::{Options, Progress};
use crate::path::{self, PathDigest};
use crate::probe::Form;
use crate::report::{Finding, Report, counted};
use crate::sample::{GroupId, Sample};
use crate::signals::Signals;
use crate::source::{Deployed, Entry, Source, save};
use crate::stand_in::{NEXT_QUEUE_TIMEOUT, Queue, StandIn};
use crate::step::Step;
use crate::worker::{Program, Witness};

/// So many runs are read or replayed at a time. More would slow the server's other work down, and trip deadlock detectors.
const CONCURRENCY: usize = 4;

pub(crate) struct Scan<'a> {
    source: &'a Source,
    options: &'a Options,
    progress: &'a dyn Fn(Progress),
    tally: RefCell<Tally>,
    gaps: RefCell<Gaps>,
}

#[derive(Default)]
struct Tally {
    report: Report,
    sample: Sample,
    /// The index of each finding, by its key.
    findings: HashMap<u64, usize>,
    /// The count of runs, by their type and by whether they are closed.
    totals: HashMap<(String, bool), u64>,
    /// What the source files have said about a workflow type and a new step.
    places: HashMap<(String, Option<Step>), Option<String>>,
    listed: u64,
    expected: u64,
    /// Runs that were listed, but whose history is gone.
    missing: u64,
    /// Runs that no worker has begun.
    unbegun: u64,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(
        source: &'a Source,
        options: &'a Options,
        progress: &'a dyn Fn(Progress),
    ) -> Self {
        Self { source, options, progress, tally: RefCell::default(), gaps: RefCell::default() }
    }

    /// Saves the runs of one task queue, or of all.
    pub(crate) async fn save(&self, queue: Option<&str>) -> Result<()> {
        self.visit_all(queue, None).await
    }

    pub(crate) async fn replay(
        &self,
        stand_in: &StandIn,
        queue: &Queue,
        witness: Option<&Witness>,
    ) -> Result<()> {
        let judge = &Judge::new(queue, self.options.allows_local_activities);
        let deployed = &Deployed::new(self.source.server());
        let signals = Signals::new(judge, deployed, witness, &self.options.allowed_lost_signals);
        let deadline = Instant::now() + NEXT_QUEUE_TIMEOUT;
        let activities = Activities::new(stand_in, queue, deployed, witness, deadline);
        let examiner = &Examiner { judge, signals, activities, gaps: &self.gaps };
        self.tally.borrow_mut().report.task_queues.push(queue.name.clone());
        self.visit_all(Some(&queue.name), Some(examiner)).await?;
        let oldest = self.tally.borrow_mut().sample.take_oldest();
        let replay_oldest = |(group, execution): (GroupId, _)| async move {
            match self.source.read(&Entry::of_server(execution, None)).await? {
                Some(loaded) if PathDigest::of(&loaded.run) == group.0 => {
                    self.examine(&loaded.run, group, examiner).await
                }
                // It has moved on since it was counted.
                _ => Ok(()),
            }
        };
        stream::iter(oldest.into_iter().map(Ok))
            .try_for_each_concurrent(CONCURRENCY, replay_oldest)
            .await?;
        if judge.is_weak() {
            self.note(weakness(queue));
        }
        Ok(())
    }

    /// Adds to what is not checked.
    pub(crate) fn note(&self, sentence: String) {
        self.tally.borrow_mut().report.not_checked.push(sentence);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tally.borrow().listed == 0
    }

    /// A scan that only saves has no examiner.
    async fn visit_all(&self, queue: Option<&str>, examiner: Option<&Examiner<'_>>) -> Result<()> {
        let (count, entries) = self.source.list(queue).await?;
        self.tally.borrow_mut().expected += count;
        if let Some(name) = queue.filter(|_| count == 0) {
            self.note(format!("The task queue {name}, which has no such runs."));
        }
        entries.try_for_each_concurrent(CONCURRENCY, |entry| self.visit(entry, examiner)).await
    }

    async fn visit(&self, entry: Entry, examiner: Option<&Examiner<'_>>) -> Result<()> {
        self.tally.borrow_mut().listed += 1;
        self.show_progress();
        if examiner.is_some_and(|it| !it.judge.queue.serves(entry.pinned_version.as_deref())) {
            self.tally.borrow_mut().report.pinned += 1;
            return Ok(());
        }
        let Some(loaded) = self.source.read(&entry).await? else {
            self.tally.borrow_mut().missing += 1;
            return Ok(());
        };
        let path = PathDigest::of(&loaded.run);
        if !self.tally.borrow().sample.has(path) {
            self.keep(&loaded.run, path)?;
        }
        match self.count(&loaded.run, path).zip(examiner) {
            Some((group, examiner)) => self.examine(&loaded.run, group, examiner).await,
            None => Ok(()),
        }
    }

    /// Returns the run's group if it is to be replayed.
    fn count(&self, run: &Run, path: PathDigest) -> Option<GroupId> {
        let mut tally = self.tally.borrow_mut();
        tally.report.runs += 1;
        tally.unbegun += u64::from(run.recorded() == 0);
        *tally.totals.entry((run.workflow_type.clone(), run.is_closed())).or_default() += 1;
        let takes_all = !self.options.samples;
        let shape = if takes_all { 0 } else { path::shape(run) };
        tally.sample.add(path, shape, &run.execution, takes_all)
    }

    async fn examine(&self, run: &Arc<Run>, group: GroupId, examiner: &Examiner<'_>) -> Result<()> {
        let difference = examiner.examine(run).await?;
        let queue = examiner.judge.queue;
        let finding =
            difference.map(|it| Finding::new(run, self.with_place(it, run, queue), queue.sdk));
        // The saved history of a path must show what the server's runs show.
        if finding.as_ref().is_some_and(Finding::breaks) {
            self.keep(run, group.0)?;
        }
        let mut tally = self.tally.borrow_mut();
        tally.report.replayed += 1;
        let verdict = finding.map(|finding| tally.add_finding(finding, run));
        tally.sample.record(group, verdict);
        Ok(())
    }

    fn with_place(&self, mut difference: Difference, run: &Run, queue: &Queue) -> Difference {
        if difference.place.is_none() && difference.number.is_some() {
            let (name, step) = (&run.workflow_type, &difference.now);
            let mut roots = self.options.program.as_ref().map(Program::sources).unwrap_or_default();
            roots.push(".".into());
            let search = || code_search::find(&roots, queue.sdk.extensions, name, step.as_ref());
            let places = &mut self.tally.borrow_mut().places;
            difference.place =
                places.entry((name.clone(), step.clone())).or_insert_with(search).clone();
        }
        difference
    }

    fn keep(&self, run: &Run, path: PathDigest) -> Result<()> {
        self.options.save_to.as_ref().map_or(Ok(()), |folder| save(folder, run, path))
    }

    fn show_progress(&self) {
        let tally = self.tally.borrow();
        let paths = tally.sample.paths();
        (self.progress)(Progress::Runs { done: tally.listed, total: tally.expected, paths });
    }

    pub(crate) fn finish(self) -> Report {
        let Tally { mut report, sample, totals, missing, unbegun, .. } = self.tally.into_inner();
        report.paths = sample.paths() as u64;
        for share in sample.shares() {
            report.findings[share.finding].runs += share.runs;
            report.findings[share.finding].is_lower_bound |= share.is_lower_bound;
        }
        for finding in &mut report.findings {
            let total = totals.get(&(finding.workflow_type.clone(), finding.are_closed));
            finding.summarise(total.copied().unwrap_or(finding.runs));
        }
        let skipped = if self.options.samples && report.replayed > 0 {
            report.runs - report.replayed
        } else {
            0
        };
        report.is_sample = self.options.samples;
        let omissions = [
            (report.pinned, "pinned to another version, which this worker would not get."),
            (unbegun, "without a first step yet, which any order of steps fits."),
            (missing, "deleted during the check."),
            (skipped, "outside the sample. Their data may differ from that of the replayed runs."),
        ];
        for (count, words) in omissions.into_iter().filter(|(count, _)| *count > 0) {
            report.not_checked.push(format!("{} {words}", counted(count, "run")));
        }
        report.not_checked.extend(self.gaps.into_inner().sentences());
        report
    }
}

impl Tally {
    fn add_finding(&mut self, finding: Finding, run: &Run) -> usize {
        let (findings, step) = (&mut self.report.findings, finding.step);
        let index = *self.findings.entry(finding.key()).or_insert_with(|| {
            findings.push(finding);
            findings.len() - 1
        });
        findings[index].add(run, step);
        index
    }
}

fn weakness(queue: &Queue) -> String {
    const FLAG: &str = "--allow-local-activities checks fully, but may run a local activity";
    let (cause, remedy) = match queue.sdk.form {
        Form::ReplayQuery => ("has an old version of steadfast-workflows", "Upgrade it"),
        Form::GoSentinel => ("encrypts its failures", FLAG),
        _ => ("has an SDK that this command does not know", FLAG),
    };
    let name = &queue.name;
    format!(
        "Some changes on {name}: the worker {cause}, so it got the weaker check by a query. {remedy}."
    )
}
