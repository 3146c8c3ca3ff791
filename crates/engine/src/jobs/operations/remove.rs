//! `remove` and `removeChildren`.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use proto::steadfast::jobs::v1::{ChildState, JobState, Remove};

use crate::formats::queue_set::ChildQueue;
use crate::jobs::job::OpenJob;
use crate::jobs::keys;
use crate::jobs::refusal::Refusal;
use crate::jobs::transaction::{Decided, PAGE, Queue, Stop, Transaction, decode};

/// A job by its queue and its number. Its removal may change others, so each is loaded when its turn comes.
type Member = (Queue, u64);
type Descendant = ((u32, u64), u64, ChildQueue);

impl Transaction<'_> {
    /// Returns whether the job has existed.
    pub(super) fn remove_job(&mut self, remove: &Remove) -> Decided<bool> {
        let queue = &self.operation.queue;
        let Some(job) = self.find_in(queue, &remove.id)? else { return Ok(false) };
        if self.is_next_of_scheduler(&job)? {
            return Err(Refusal::OfScheduler(remove.id.clone()).into());
        }
        let unless_locked = |this: &Self, job: &OpenJob| match this.valid_lock(job) {
            Some(_) => Err(Refusal::Locked(job.id.clone())),
            None => Ok(true),
        };
        unless_locked(self, &job)?;
        let mut tree = vec![(job.queue, job.number)];
        if !remove.keep_children {
            tree.extend(self.descendants(job, None, unless_locked)?);
        }
        self.remove_tree(tree).map(|()| true)
    }

    /// The requester of the batch no longer wants its job. If a worker has the job, that attempt goes on, and is the last.
    /// Otherwise its children go with it, except those that run.
    pub(super) fn withdraw(&mut self, remove: &Remove) -> Decided<()> {
        let job = self.find_in(&self.operation.queue, &remove.id)?;
        let is_its =
            |job: &OpenJob| job.requester == self.batch.requester && job.finished_at.is_none();
        let Some(mut job) = job.filter(is_its) else { return Ok(()) };
        if self.valid_lock(&job).is_some() {
            job.stored.is_withdrawn = true;
            self.save(&mut job);
            return Ok(());
        }
        let mut tree = vec![(job.queue, job.number)];
        tree.extend(self.descendants(job, None, |this, job| Ok(this.valid_lock(job).is_none()))?);
        self.remove_tree(tree)
    }

    /// Removes the children that have neither begun nor ended, with their own such children.
    pub(super) fn remove_children(&mut self, id: &str) -> Decided<()> {
        let queue = &self.operation.queue;
        let Some(job) = self.find_in(queue, id)? else { return Ok(()) };
        let is_untouched = |this: &Self, job: &OpenJob| {
            Ok(this.valid_lock(job).is_none() && job.state() != JobState::Failed)
        };
        let tree = self.descendants(job, Some(ChildState::Pending), is_untouched)?;
        self.remove_tree(tree)
    }

    /// The descendants that are `wanted`, level by level. `state` selects among the children of each job.
    fn descendants(
        &mut self,
        root: OpenJob,
        state: Option<ChildState>,
        wanted: impl Fn(&Self, &OpenJob) -> Result<bool, Refusal>,
    ) -> Decided<Vec<Member>> {
        // A job can become the child of its own descendant.
        let mut seen = BTreeSet::from([(self[root.queue].number, root.number)]);
        let (mut all, mut level) = (Vec::new(), vec![root]);
        while !level.is_empty() {
            let children = self.each(&level, |this, parent| this.children_of(parent, state))?;
            let children =
                self.each(children.into_iter().flatten(), |this, (parent, number, child)| {
                    let Some(queue) = this.queue(&child.queue)? else { return Ok(None) };
                    let (keys, job) = (this.keys(queue), this.load(queue, number));
                    let job = this.or_read_ahead(job, keys.job(number)..keys.jobs().range().end)?;
                    // The child may have been removed with its queue, and another job may have its number now.
                    Ok(job.filter(|job| {
                        job.stored.link.is_some_and(|link| (link.queue, link.job) == parent)
                    }))
                })?;
            level.clear();
            for job in children.into_iter().flatten() {
                if seen.insert((self[job.queue].number, job.number)) && wanted(self, &job)? {
                    all.push((job.queue, job.number));
                    level.extend(job.children.is_some().then_some(job));
                }
            }
        }
        Ok(all)
    }

    /// Each read begins the operation again. So a read for each level would take minutes for a long chain of jobs.
    fn or_read_ahead<T>(&mut self, found: Decided<T>, next: Range<Bytes>) -> Decided<T> {
        if let Err(Stop::Missing) = found {
            self.rows.scan(next, PAGE)?;
        }
        found
    }

    /// Each with the numbers of the parent, and its own.
    fn children_of(
        &mut self,
        parent: &OpenJob,
        state: Option<ChildState>,
    ) -> Decided<Vec<Descendant>> {
        let (keys, mut children) = (self.keys(parent.queue), Vec::new());
        let prefix = state
            .map_or(keys.children(parent.number), |state| keys.children_in(parent.number, state));
        let mut rest = prefix.range();
        while parent.children.is_some() {
            let rows = self.rows.scan(rest.clone(), 10_000).map_err(Stop::from);
            let rows =
                self.or_read_ahead(rows, rest.end.clone()..keys.all_children().range().end)?;
            let Some((last, _)) = rows.last() else { break };
            rest.start = keys::after(last);
            for (key, value) in rows {
                let number = keys::number_at(&key, key.len().saturating_sub(8));
                children.push(((keys.0, parent.number), number, decode(value)?));
            }
        }
        Ok(children)
    }

    /// Removes jobs, of which parents come first. Each parent loses its children before it is removed.
    fn remove_tree(&mut self, tree: Vec<Member>) -> Decided<()> {
        self.each(tree.into_iter().rev(), |this, (queue, number)| {
            let Some(mut job) = this.load(queue, number)? else { return Ok(()) };
            this.emit(queue, &job.event("removed", job.state()));
            this.take_out(&mut job)?;
            this.leave_parent(&mut job)?;
            this.forget_deduplication(&job)?;
            this.delete(&job)
        })?;
        Ok(())
    }

    /// Removes a job without an event. A parent in the same queue that has only waited for this job goes with it.
    pub(super) fn discard(&mut self, job: OpenJob) -> Decided<()> {
        let mut next = Some(job);
        while let Some(mut job) = next.take() {
            self.take_out(&mut job)?;
            self.forget_deduplication(&job)?;
            self.delete(&job)?;
            match self.disown(&mut job)? {
                Some(parent) if parent.child_counts().pending > 0 => {}
                Some(parent)
                    if parent.queue == job.queue && parent.state() == JobState::WaitingChildren =>
                {
                    next = Some(parent)
                }
                Some(mut parent) => self.wake_if_childless(&mut parent)?,
                None => {}
            }
        }
        Ok(())
    }
}
