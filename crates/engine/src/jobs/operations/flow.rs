//! Flows: a parent waits for its children. It has a row for each child, and counts them by state. The child knows its row.

use bytes::Bytes;
use proto::steadfast::jobs::v1::{
    Child, ChildCounts, ChildState, JobKey, JobState, OnFailure, Parent,
};

use crate::formats::queue_set::Link;
use crate::jobs::job::{OpenJob, Side};
use crate::jobs::refusal::Refusal;
use crate::jobs::transaction::{Decided, PAGE, Transaction, decode};

impl OpenJob {
    pub(super) fn child_counts(&self) -> ChildCounts {
        self.children.unwrap_or_default()
    }

    /// The state in which its parent has it, if any.
    pub(super) fn child_state(&self) -> Option<ChildState> {
        self.stored.link.filter(|link| link.state.is_some()).map(|link| link.state())
    }
}

/// None of these saves the child.
impl Transaction<'_> {
    /// The parent of a job, unless it has been removed.
    pub(super) fn parent_of(&mut self, child: &OpenJob) -> Decided<Option<OpenJob>> {
        let (Some(parent), Some(link)) = (&child.parent, child.stored.link) else {
            return Ok(None);
        };
        match self.queue(&parent.queue)? {
            Some(queue) if self[queue].number == link.queue => self.load(queue, link.job),
            _ => Ok(None),
        }
    }

    /// Makes a job a child. One that has completed does not count as pending. For one that has failed, the caller must
    /// [tell the parent](Self::tell_parent_of_old_failure).
    pub(super) fn adopt(&mut self, child: &mut OpenJob, wanted: &Parent) -> Decided<()> {
        let missing =
            || Refusal::ParentNotFound { queue: wanted.queue.clone(), id: wanted.id.clone() };
        let is_child = |job: &OpenJob| (job.queue, job.number) == (child.queue, child.number);
        let mut parent = self
            .find_in(&wanted.queue, &wanted.id)?
            .filter(|job| !is_child(job))
            .ok_or_else(missing)?;
        match self.parent_of(child)? {
            Some(before) if (before.queue, before.number) == (parent.queue, parent.number) => {
                // The flow is added again, and the parent has already dealt with this failure.
                if child.state() == JobState::Failed
                    && child.child_state() != Some(ChildState::Pending)
                {
                    return Ok(());
                }
            }
            Some(_) => return Err(Refusal::ParentTaken(child.id.clone()).into()),
            None => {
                self.forget_failure_of_namesake(child, &mut parent)?;
                child.stored.link =
                    Some(Link { queue: self[parent.queue].number, job: parent.number, state: None })
            }
        }
        child.parent = Some(wanted.clone());
        self[child.queue].is_awaited = true;
        let is_completed = child.state() == JobState::Completed;
        if is_completed {
            self.fill_in(child)?;
        }
        self.move_child(
            child,
            &mut parent,
            Some(if is_completed { ChildState::Completed } else { ChildState::Pending }),
        );
        Ok(())
    }

    /// A failed child was removed, and this job has its id. The old failure would keep the parent from completing for ever.
    /// Each child of a flow comes here, so this only searches one page of failures.
    fn forget_failure_of_namesake(&mut self, child: &OpenJob, parent: &mut OpenJob) -> Decided<()> {
        if parent.child_counts().failed == 0 {
            return Ok(());
        }
        let failed = self.keys(parent.queue).children_in(parent.number, ChildState::Failed);
        let of_queue = failed.number(self[child.queue].number.into()).range();
        for (key, row) in self.rows.scan(of_queue, PAGE)? {
            if decode::<Child>(row)?.id == child.id {
                self.remove(key);
                let count = count_of(parent.children.get_or_insert_default(), ChildState::Failed);
                *count = count.saturating_sub(1);
            }
        }
        Ok(())
    }

    /// Tells the parent of a job that has completed or failed.
    pub(super) fn tell_parent(&mut self, child: &mut OpenJob, end: JobState) -> Decided<()> {
        let Some(mut parent) = self.awaiting_parent(child)? else { return Ok(()) };
        let on_failure = child.parent.as_ref().map(Parent::on_failure).unwrap_or_default();
        let state = match on_failure {
            _ if end == JobState::Completed => Some(ChildState::Completed),
            OnFailure::Wait => return Ok(()),
            OnFailure::Fail => Some(ChildState::Failed),
            OnFailure::Continue | OnFailure::Ignore => Some(ChildState::Ignored),
            OnFailure::Forget => None,
        };
        if state == Some(ChildState::Failed) && parent.state() != JobState::Failed {
            let (queue, id) = (self.name(child.queue).to_owned(), child.id.clone());
            parent.deferred_error = Some(format!("child {queue}:{id} failed"));
            parent.failed_child = Some(JobKey { queue, id });
        }
        self.move_child(child, &mut parent, state);
        match (end, on_failure, parent.state()) {
            (JobState::Failed, OnFailure::Fail, JobState::Delayed) => {
                self.move_to_wait(&mut parent, Side::Front)
            }
            (JobState::Failed, OnFailure::Fail | OnFailure::Continue, _) => self.wake(&mut parent),
            _ => self.wake_if_childless(&mut parent),
        }
    }

    /// Tells a parent that it has adopted a job that had failed before. Unlike the others, this saves the child.
    pub(super) fn tell_parent_of_old_failure(&mut self, queue: &str, id: &str) -> Decided<()> {
        if let Some(mut child) = self.find_in(queue, id)? {
            self.tell_parent(&mut child, JobState::Failed)?;
            self.save(&mut child);
        }
        Ok(())
    }

    /// A finished child runs again.
    pub(super) fn await_again(&mut self, child: &mut OpenJob) -> Decided<()> {
        if child.child_state().is_some_and(|state| state != ChildState::Pending)
            && let Some(mut parent) = self.parent_of(child)?
        {
            self.move_child(child, &mut parent, Some(ChildState::Pending));
        }
        Ok(())
    }

    /// Ends the wait for a pending child. Returns the parent. The caller decides what follows if that was its last child.
    pub(super) fn disown(&mut self, child: &mut OpenJob) -> Decided<Option<OpenJob>> {
        let Some(mut parent) = self.awaiting_parent(child)? else { return Ok(None) };
        self.move_child(child, &mut parent, None);
        Ok(Some(parent))
    }

    /// As [`Self::disown`]. A parent without other children can then run. Returns whether it has waited for this child.
    pub(in crate::jobs) fn leave_parent(&mut self, child: &mut OpenJob) -> Decided<bool> {
        let Some(mut parent) = self.disown(child)? else { return Ok(false) };
        self.wake_if_childless(&mut parent).map(|()| true)
    }

    pub(super) fn detach(&mut self, id: &str) -> Decided<bool> {
        let mut child = self.job(id)?;
        if self.parent_of(&child)?.is_none() {
            let Parent { queue, id, .. } = child.parent.clone().unwrap_or_default();
            return Err(Refusal::ParentNotFound { queue, id }.into());
        }
        let has_left = self.leave_parent(&mut child)?;
        if has_left {
            (child.stored.job.parent, child.stored.link) = (None, None);
            self.save(&mut child);
        }
        Ok(has_left)
    }

    fn awaiting_parent(&mut self, child: &OpenJob) -> Decided<Option<OpenJob>> {
        if child.child_state() == Some(ChildState::Pending) {
            self.parent_of(child)
        } else {
            Ok(None)
        }
    }

    /// Moves the parent's row of a child to another state, or removes it. Saves the parent.
    fn move_child(&mut self, child: &mut OpenJob, parent: &mut OpenJob, to: Option<ChildState>) {
        if let Some(from) = child.child_state() {
            self.remove(self.child_key(child, parent, from));
            let count = count_of(parent.children.get_or_insert_default(), from);
            *count = count.saturating_sub(1);
        }
        if let Some(to) = to {
            let row = Child {
                queue: self.name(child.queue).to_owned(),
                id: child.id.clone(),
                result: child.result.clone().filter(|_| to == ChildState::Completed),
                error: child
                    .error
                    .clone()
                    .filter(|_| matches!(to, ChildState::Ignored | ChildState::Failed)),
            };
            self.put(self.child_key(child, parent, to), &row);
            *count_of(parent.children.get_or_insert_default(), to) += 1;
        }
        if let Some(link) = &mut child.stored.link {
            link.state = to.map(Into::into);
        }
        self.save(parent);
    }

    fn child_key(&self, child: &OpenJob, parent: &OpenJob, state: ChildState) -> Bytes {
        let of_state = self.keys(parent.queue).children_in(parent.number, state);
        of_state.number(self[child.queue].number.into()).number(child.number).done()
    }

    pub(super) fn wake_if_childless(&mut self, parent: &mut OpenJob) -> Decided<()> {
        if parent.child_counts().pending == 0 { self.wake(parent) } else { Ok(()) }
    }

    /// A parent that waits for its children waits no longer. It goes first, so that flows end before others begin.
    fn wake(&mut self, parent: &mut OpenJob) -> Decided<()> {
        match (parent.state(), parent.delay_ms) {
            (JobState::WaitingChildren, 0) => {
                self.move_to_wait(parent, Side::of_lifo(parent.priority == 0))
            }
            (JobState::WaitingChildren, delay_ms) => {
                self.take_out(parent)?;
                self.put_in_delay(parent, self.time.of_jobs, delay_ms)
            }
            _ => Ok(()),
        }
    }
}

fn count_of(counts: &mut ChildCounts, state: ChildState) -> &mut u64 {
    match state {
        ChildState::Pending => &mut counts.pending,
        ChildState::Completed => &mut counts.completed,
        ChildState::Ignored => &mut counts.ignored,
        ChildState::Failed => &mut counts.failed,
    }
}
