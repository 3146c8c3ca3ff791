//! Locks: workers extend them, and a job whose lock has ended waits for another worker.

use proto::steadfast::jobs::v1 as api;
use proto::steadfast::jobs::v1::{EndWait, Extend, JobState, RecoverStalled};

use crate::jobs::job::{OpenJob, Side};
use crate::jobs::keys;
use crate::jobs::transaction::{
    Decided, PAGE, Queue, Transaction, at_latest, decode, job_event, later,
};
use crate::values::formats::queue_set::{LineEntry, Lock};

/// The text of BullMQ, which users match on.
const STALLED_TOO_OFTEN: &str = "job stalled more than allowable limit";

impl Transaction<'_> {
    /// Returns the ids of the jobs whose locks are lost.
    pub(super) fn extend(&mut self, extend: &Extend) -> Decided<Vec<String>> {
        if let Some(is_connected) = extend.connected {
            self.note_connection(is_connected)?;
        }
        let lost = self.each(&extend.locks, |this, wanted| {
            Ok((!this.extend_lock(wanted, extend)?).then(|| wanted.id.clone()))
        })?;
        Ok(lost.into_iter().flatten().collect())
    }

    /// Returns false if the lock is lost. If `lock_ms` is 0, the lock keeps its duration.
    fn extend_lock(&mut self, wanted: &api::Lock, extend: &Extend) -> Decided<bool> {
        let Extend { lock_ms, untouched: is_untouched, .. } = *extend;
        let Some(queue) = self.queue(&self.operation.queue)? else { return Ok(false) };
        let Some(mut entry) = self.find_active(queue, &wanted.id)? else { return Ok(false) };
        let (now, token) = (self.time.now, wanted.new_token.as_ref().unwrap_or(&wanted.token));
        // The lock has the new token already if this is a repeat.
        let is_held =
            |lock: &Lock| now < self.end_of(lock) && [&wanted.token, token].contains(&&lock.token);
        let Some(lock) = entry.lock.take().filter(is_held) else { return Ok(false) };
        let only_renames = lock_ms == 0 && wanted.new_token.is_some();
        let lock_ms = if lock_ms == 0 { lock.lock_ms } else { lock_ms };
        let end = if only_renames { lock.end } else { later(now, lock_ms) };
        let disconnected_at = lock.disconnected_at.filter(|_| only_renames);
        entry.lock = Some(Lock {
            token: token.clone(),
            end,
            lock_ms,
            is_untouched,
            disconnected_at,
            ..lock
        });
        self.put_active(queue, &entry);
        Ok(true)
    }

    /// The connection of this session has closed, or its worker is back. The locks stay, because a handler may still run.
    fn note_connection(&mut self, is_connected: bool) -> Decided<()> {
        let Some(queue) = self.queue(&self.operation.queue)? else { return Ok(()) };
        if self.batch.session.is_empty() || is_connected && self[queue].disconnected_at.is_none() {
            return Ok(());
        }
        let (now, mut earliest) = (self.time.now, None);
        for mut entry in self.active(queue)? {
            let Some(lock) = &mut entry.lock else { continue };
            let is_changed = lock.session == self.batch.session
                && lock.disconnected_at.is_some() == is_connected;
            if is_changed {
                lock.disconnected_at = (!is_connected).then_some(now);
            }
            lock.disconnected_at.into_iter().for_each(|at| at_latest(&mut earliest, at));
            if is_changed {
                self.put_active(queue, &entry);
            }
        }
        self[queue].disconnected_at = earliest;
        Ok(())
    }

    /// A worker closes while its `take` is open.
    pub(super) fn give_back(&mut self, end: &EndWait) -> Decided<()> {
        if !end.gives_back {
            return Ok(());
        }
        let Some(queue) = self.queue(&self.operation.queue)? else { return Ok(()) };
        let session = &self.batch.session;
        let is_meant = |lock: &Lock| lock.token == end.token && lock.session == *session;
        let mut locked = self.active(queue)?;
        locked.retain(|entry| entry.lock.as_ref().is_some_and(is_meant));
        self.each(locked, |this, entry| {
            let mut job = this.load_entry(queue, &entry)?;
            this.release_untouched(&mut job)
        })?;
        Ok(())
    }

    /// An active job that no handler has begun waits again. It does not count as started.
    pub(super) fn release_untouched(&mut self, job: &mut OpenJob) -> Decided<()> {
        job.attempts_started = job.attempts_started.saturating_sub(1);
        job.started_at = job.started_at.filter(|_| job.attempts_started > 0);
        self.move_to_wait(job, Side::Front)
    }

    pub(super) fn recover_stalled(&mut self, recover: &RecoverStalled) -> Decided<Vec<String>> {
        match self.queue(&self.operation.queue)? {
            Some(queue) => self.recover(queue, Some(recover)),
            None => Ok(Vec::new()),
        }
    }

    /// Lets jobs without a lock wait again, and returns the ids of those that have stalled. Unless a worker has `asked`, each has its grace.
    pub(super) fn recover(
        &mut self,
        queue: Queue,
        asked: Option<&RecoverStalled>,
    ) -> Decided<Vec<String>> {
        let (mut stalled, mut next) = (Vec::new(), None);
        for entry in self.active(queue)? {
            let Some(lock) = &entry.lock else { continue };
            let (end, position) = (self.end_of(lock), lock.position);
            let grace_end = lock.with_grace(end);
            if stalled.len() < PAGE
                && self.time.now >= if asked.is_some() { end } else { grace_end }
            {
                stalled.push((
                    position,
                    asked.and_then(|asked| asked.stalled_max).unwrap_or(lock.stalled_max),
                    entry,
                ));
            } else {
                at_latest(&mut next, grace_end);
            }
        }
        if asked.is_none() {
            self[queue].next_stall = next;
        }
        // Each goes to the front, so they end up in the order in which they were taken.
        stalled.sort_by_key(|(position, ..)| -position);
        let ids = self.each(stalled, |this, (_, stalled_max, entry)| {
            let mut job = this.load_entry(queue, &entry)?;
            if job.lock.as_ref().is_some_and(|lock| lock.is_untouched) {
                return this.release_untouched(&mut job).map(|()| None);
            }
            job.note_failure(None, this.time.of_jobs);
            job.stalled_count = job.stalled_count.saturating_add(1);
            if job.stalled_count > stalled_max && this.scheduler_of(&job)?.is_none() {
                (job.deferred_error, job.failed_child) = (Some(STALLED_TOO_OFTEN.to_owned()), None);
            }
            this.move_to_wait(&mut job, Side::Front)?;
            this.emit(queue, &job_event("stalled", &job.id));
            Ok(Some(job.stored.job.id))
        })?;
        Ok(ids.into_iter().rev().flatten().collect())
    }

    /// The entries of all active jobs.
    pub(super) fn active(&mut self, queue: Queue) -> Decided<Vec<LineEntry>> {
        let (mut rest, mut entries) = (self.keys(queue).line(JobState::Active).range(), Vec::new());
        let count = usize::try_from(self[queue].counts.active).unwrap_or(usize::MAX);
        while entries.len() < count {
            let rows = self.rows.scan(rest.clone(), count - entries.len())?;
            let Some((last, _)) = rows.last() else { break };
            rest.start = keys::after(last);
            for (_, value) in rows {
                entries.push(decode(value)?);
            }
        }
        Ok(entries)
    }
}
