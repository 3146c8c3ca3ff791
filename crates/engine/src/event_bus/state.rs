//! An event bus in memory. The shard gives it requests, and lets it advance. It then says which rows to write and to read, and which
//! requests are done.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use uuid::Uuid;

use super::agenda::Next;
use super::request::{Progress, Request, Response};
use super::transaction::{Decided, PAGE, Surroundings, Transaction};
use crate::formats::event_bus::OutboxEntry;
use crate::functions::BUS_ID;
use crate::ids::Now;
use crate::machine::{Envelope, Kind, Message, MessageAnswer};
use crate::owned_rows::cache::{Missing, Rows};
use crate::owned_rows::outbox::Outbox;
use crate::owned_rows::{Advanced, FoundRows, RowOwner, Ticket};
use crate::rejection::Rejection;
use crate::time::Timestamp;

/// In one round, requests get so many uses of rows, and the agenda as many. Together they take about a millisecond.
const ROUND_USES: usize = if cfg!(test) { 32 } else { 500 };
/// While so many changes wait for the disk, the bus makes no further ones.
const PENDING_MAX: usize = 1_500;
/// A transaction that has missed rows so often keeps them in the cache. They may be more than the cache holds otherwise.
const MISSES_MAX: u32 = 4;

type Answer = Result<Response, Rejection>;

#[derive(Clone, Debug)]
pub struct State {
    pub(super) id: Arc<str>,
    pub(super) run_id: Uuid,
    pub(super) namespace_id: Uuid,
    pub(super) created: Timestamp,
    pub(super) seq: u64,
    /// Set while its rows are removed, because its namespace is deleted. Then it closes. Both are in memory only.
    pub(super) is_deleting: bool,
    pub(super) close_time: Option<Timestamp>,
    pub(super) rows: Rows,
    pub(super) outbox: Outbox,
    /// In the order of their turns.
    pub(super) tasks: VecDeque<Task>,
    pub(super) agenda: Agenda,
    last_ticket: Ticket,
    reads_begun: u64,
    reads_ended: u64,
    /// For the removal of answered messages.
    answers_wait: ReadWait,
}

#[derive(Clone, Debug)]
pub(super) struct Task {
    ticket: Ticket,
    request: Request,
    /// How many of its parts are done, and how far the next one has looked.
    done: usize,
    since: i64,
    response: Response,
    wait: ReadWait,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Agenda {
    /// It may have something to do.
    Open(ReadWait),
    /// It has nothing to do until this time, or until a request.
    Idle(Option<Timestamp>),
}

/// How a piece of work waits for rows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReadWait {
    /// It goes on when so many reads have ended.
    until: u64,
    /// How often in a row it has missed rows.
    misses: u32,
}

/// Why a transaction was undone.
enum Undone {
    Missing,
    /// The panic hook has logged it.
    Panicked,
}

struct Round<'r> {
    now: &'r mut Now,
    around: &'r Surroundings<'r>,
    advanced: Advanced<Answer>,
}

impl State {
    pub(super) fn new(run_id: Uuid, namespace_id: Uuid, created: Timestamp) -> Self {
        Self {
            id: BUS_ID.into(),
            run_id,
            namespace_id,
            created,
            seq: 0,
            is_deleting: false,
            close_time: None,
            rows: Rows::default(),
            outbox: Outbox::new(),
            tasks: VecDeque::new(),
            agenda: Agenda::Idle(Some(Timestamp::MIN)),
            last_ticket: 0,
            reads_begun: 0,
            reads_ended: 0,
            answers_wait: ReadWait::default(),
        }
    }

    pub(crate) fn submit(&mut self, request: Request) -> Ticket {
        self.last_ticket += 1;
        let (ticket, (response, wait)) = (self.last_ticket, Default::default());
        self.tasks.push_back(Task { ticket, request, done: 0, since: 0, response, wait });
        ticket
    }

    fn missed(&self, wait: ReadWait) -> ReadWait {
        ReadWait { until: self.reads_begun + 1, misses: wait.misses + 1 }
    }

    fn is_over(&self, wait: ReadWait) -> bool {
        wait.until <= self.reads_ended
    }

    fn open_agenda(&mut self) {
        if let Agenda::Idle(_) = self.agenda {
            self.agenda = Agenda::Open(ReadWait::default());
        }
    }

    fn outbox_has_work(&self) -> bool {
        self.outbox.has_work() && !self.is_deleting
    }

    fn can_advance_outbox(&self) -> bool {
        self.outbox_has_work() && self.outbox.needs_reads <= self.reads_ended
    }

    /// Works for about a millisecond. `commits` are the last durable one, and the one that gets the writes.
    pub(crate) fn advance(
        &mut self,
        now: &mut Now,
        commits: (u64, u64),
        around: &Surroundings<'_>,
    ) -> Advanced<Answer> {
        self.rows.set_durable(commits.0);
        let round = &mut Round { now, around, advanced: Advanced::default() };
        if self.can_advance_outbox() {
            self.remove_answered(round);
        }
        self.rows.uses = 0;
        for _ in 0..self.tasks.len() {
            if self.rows.uses >= ROUND_USES {
                break;
            }
            let Some(task) = self.tasks.pop_front() else { break };
            if let Some(task) = self.run_task(task, round) {
                self.tasks.push_back(task);
            }
        }
        self.rows.uses = 0;
        self.follow_agenda(round);
        if self.can_advance_outbox() {
            let envelope = |seq, row| envelope(self.namespace_id, seq, row);
            match self.outbox.send(&mut self.rows, round.now.time.millis(), envelope) {
                Ok(messages) => round.advanced.messages = messages,
                Err(Missing) => self.outbox.needs_reads = self.reads_begun + 1,
            }
        }
        let of_agenda = if let Agenda::Open(wait) = self.agenda { Some(wait) } else { None };
        if self
            .tasks
            .iter()
            .map(|task| task.wait)
            .chain(of_agenda)
            .chain([self.answers_wait])
            .all(|wait| wait.misses < MISSES_MAX)
        {
            self.rows.evict_if_full();
        }
        let reads = self.rows.begin_read();
        self.reads_begun += u64::from(reads.is_some());
        Advanced {
            writes: self.rows.write(commits.1),
            reads,
            ..std::mem::take(&mut round.advanced)
        }
    }

    fn remove_answered(&mut self, round: &mut Round<'_>) {
        let (now, before) = (round.now.time.millis(), std::mem::take(&mut self.answers_wait));
        for (seq, answer) in std::mem::take(&mut self.outbox.answers) {
            match self.transact(round, |transaction| transaction.answered(seq, &answer)) {
                Ok(true) => self.outbox.done(seq),
                Ok(false) | Err(Undone::Panicked) => self.outbox.failed(seq, now),
                Err(Undone::Missing) => {
                    self.outbox.answers.push((seq, answer));
                    self.answers_wait = self.missed(before);
                    self.outbox.needs_reads = self.answers_wait.until;
                }
            }
        }
    }

    /// Returns the task unless it is done.
    fn run_task(&mut self, mut task: Task, round: &mut Round<'_>) -> Option<Task> {
        if self.is_deleting {
            let refusal =
                Rejection::FailedPrecondition("The namespace is being deleted.".to_owned());
            round.advanced.answers.push((task.ticket, Err(refusal)));
            return None;
        }
        while task.done < task.request.part_count() {
            if self.rows.uses >= ROUND_USES || !self.is_over(task.wait) {
                return Some(task);
            }
            match self.transact(round, |transaction| {
                transaction.serve(&task.request, task.done, task.since)
            }) {
                Ok(Progress::LookedUpTo(since)) => task.since = since,
                Ok(Progress::Done(Response { ids, cancellation })) => {
                    task.response.ids.extend(ids);
                    task.response.cancellation = cancellation;
                    // For each part, because the shard takes the audit entry only in a round that writes.
                    round.advanced.writers.push(task.ticket);
                    (task.done, task.since) = (task.done + 1, 0);
                }
                Err(Undone::Missing) => {
                    let further = (task.done + 1..task.request.part_count()).take(2 * PAGE);
                    further.for_each(|part| {
                        self.rehearse(round, |transaction| {
                            transaction.serve(&task.request, part, 0).map(drop)
                        })
                    });
                    return Some(Task { wait: self.missed(task.wait), ..task });
                }
                Err(Undone::Panicked) => {
                    round.advanced.answers.push((
                        task.ticket,
                        Err(Rejection::Internal("the event bus has failed".to_owned())),
                    ));
                    return None;
                }
            }
            task.wait = ReadWait::default();
            self.open_agenda();
        }
        round.advanced.answers.push((task.ticket, Ok(task.response)));
        None
    }

    fn follow_agenda(&mut self, round: &mut Round<'_>) {
        while let Agenda::Open(wait) = self.agenda
            && self.is_over(wait)
            && self.rows.uses < ROUND_USES
        {
            self.agenda = match self.do_next(round) {
                Ok(Next::Nothing(until)) => Agenda::Idle(until.map(Timestamp)),
                Ok(_) | Err(Undone::Panicked) => Agenda::Open(ReadWait::default()),
                Err(Undone::Missing) => Agenda::Open(self.missed(wait)),
            };
        }
    }

    fn do_next(&mut self, round: &mut Round<'_>) -> Result<Next, Undone> {
        if self.is_deleting {
            let has_removed = self.transact(round, |transaction| transaction.remove_some())?;
            self.close_time = (!has_removed).then_some(round.now.time);
            return Ok(if has_removed { Next::Timer(Bytes::new()) } else { Next::Nothing(None) });
        }
        let next = self.transact(round, |transaction| transaction.next())?;
        match self.transact(round, |transaction| transaction.carry_out(&next)) {
            Err(Undone::Panicked) => self.transact(round, |transaction| {
                transaction.skip(&next);
                Ok(())
            })?,
            Err(Undone::Missing) => {
                self.rehearse(round, |transaction| transaction.look_ahead(&next));
                return Err(Undone::Missing);
            }
            Ok(()) => {}
        }
        Ok(next)
    }

    /// Runs a transaction, and keeps its changes if it succeeds.
    fn transact<T>(
        &mut self,
        round: &mut Round<'_>,
        act: impl FnOnce(&mut Transaction<'_>) -> Decided<T>,
    ) -> Result<T, Undone> {
        let run = || {
            let mut transaction = Transaction::begin(&mut self.rows, round.now, round.around)?;
            let result = act(&mut transaction)?;
            Ok((result, transaction.finish()))
        };
        // A transaction changes nothing but rows, so one that panics is undone like any other.
        match catch_unwind(AssertUnwindSafe(run)) {
            Ok(Ok((result, finished))) => {
                self.rows.keep();
                self.outbox.has_more |= finished.has_posted;
                Ok(result)
            }
            failed => {
                self.rows.undo();
                Err(if matches!(failed, Ok(Err(Missing))) {
                    Undone::Missing
                } else {
                    Undone::Panicked
                })
            }
        }
    }

    /// Runs a transaction and undoes it, so that the next read also gets its rows.
    fn rehearse(
        &mut self,
        round: &mut Round<'_>,
        act: impl FnOnce(&mut Transaction<'_>) -> Decided,
    ) {
        if self.rows.uses < 2 * ROUND_USES {
            let _ = self.transact(round, |transaction| act(transaction).and(Err::<(), _>(Missing)));
        }
    }
}

fn envelope(namespace_id: Uuid, seq: u64, row: Bytes) -> Option<Envelope> {
    let OutboxEntry { to, message, rule, .. } = OutboxEntry::decode(row).ok()?;
    let message = message.kind?;
    let (kind, run_id) = match &message {
        Message::SlotGranted(grant) => grant.holder.receiver(),
        _ if rule.is_empty() => (Kind::FunctionRun, None),
        _ => (Kind::Workflow, None),
    };
    Some(Envelope { seq, namespace_id, kind, id: to, run_id, message })
}

impl RowOwner for State {
    fn has_tasks(&self) -> bool {
        !self.tasks.is_empty() || matches!(self.agenda, Agenda::Open(_)) || self.outbox_has_work()
    }

    fn can_advance(&self, durable: u64) -> bool {
        let has_work = self.tasks.iter().any(|task| self.is_over(task.wait))
            || matches!(self.agenda, Agenda::Open(wait) if self.is_over(wait))
            || self.can_advance_outbox();
        has_work && self.rows.pending(durable) < PENDING_MAX
    }

    fn begun(&self) -> Vec<Ticket> {
        self.tasks.iter().filter(|task| task.done > 0).map(|task| task.ticket).collect()
    }

    fn rows_read(&mut self, results: Vec<FoundRows>) {
        self.rows.end_read(results);
        self.reads_ended += 1;
    }

    fn wake(&mut self, now: Timestamp) {
        self.outbox.wake(now.millis());
        self.open_agenda();
    }

    fn delete(&mut self, now: Timestamp) {
        self.is_deleting = true;
        self.wake(now);
    }

    fn message_answered(&mut self, seq: u64, answer: MessageAnswer) {
        self.outbox.answers.push((seq, answer));
    }

    fn message_failed(&mut self, seq: u64, now: Timestamp) {
        self.outbox.failed(seq, now.millis());
    }
}
