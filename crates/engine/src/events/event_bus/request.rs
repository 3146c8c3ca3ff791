//! What callers and runs ask of a bus. A request has parts, and each part is one transaction.

use proto::steadfast::api::v1::{Cancellation, OutboxRows};

use super::keys;
use super::keys::Table;
use super::lineage::Work;
use super::rerun::{Outcome, Rerun};
use super::transaction::{Decided, Transaction};
use crate::events::functions::Event;
use crate::machine::{Message, MessageAnswer};
use crate::owned_rows::outbox::Outbox;
use crate::values::formats::event_bus::{OutboxEntry, Run, Wait};
use crate::values::formats::functions::request::Kind;
use crate::values::formats::functions::{Requests, Superseded, news};
use crate::values::formats::permits::PermitRequest;
use crate::values::time::Timestamp;

#[derive(Clone, Debug)]
pub enum Request {
    Send(Vec<Event>),
    /// The rows have a number for each event.
    SendRows(Vec<Event>, OutboxRows),
    /// `data` is JSON.
    Signal {
        name: String,
        data: String,
    },
    /// These functions have been registered or removed. They may have other crons, or new limits for calls that wait.
    Registered(Vec<String>),
    Rerun(Box<Rerun>),
    Pause {
        function_id: String,
        reason: String,
        /// As in the row of a pause.
        allows_queues: bool,
    },
    Resume {
        function_id: String,
    },
    /// A run outside the due times. `time` is that of the request, on the wall clock.
    RunCron {
        function_id: String,
        request_id: String,
        time: Timestamp,
    },
    SetGracePeriod {
        function_id: String,
        period: Option<proto::Duration>,
    },
    Cancel(Cancellation),
    DeleteCancellation(String),
    OfRun(Requests),
    Permit(PermitRequest),
}

#[derive(Clone, Debug, Default)]
pub struct Response {
    /// Of the events; or of the run that was signalled or started, if any.
    pub ids: Vec<String>,
    pub cancellation: Option<Cancellation>,
    /// The work, if it needs no replay.
    pub work: Option<Work>,
    /// The run because of which a replay was not started: it repeats one of the invocations.
    pub invoked_rerun: Option<String>,
}

/// What a part has come to.
pub(super) enum Progress {
    Done(Response),
    /// It is a wait, and must look at the events after this time, too.
    LookedUpTo(i64),
}

impl Request {
    pub(super) fn part_count(&self) -> usize {
        match self {
            Self::Send(events) | Self::SendRows(events, _) => events.len(),
            Self::Registered(functions) => functions.len(),
            Self::OfRun(of_run) => of_run.requests.len(),
            _ => 1,
        }
    }
}

impl Transaction<'_> {
    /// Carries out a part. `since` is how far an earlier try has looked.
    pub(super) fn serve(
        &mut self,
        request: &Request,
        part: usize,
        since: i64,
    ) -> Decided<Progress> {
        let mut response = Response::default();
        match request {
            Request::Send(events) => response.ids.push(self.accept(events[part].clone())?),
            Request::SendRows(events, rows) => {
                response.ids.push(self.accept_row(&events[part], rows, rows.numbers[part])?)
            }
            Request::Signal { name, data } => response.ids.extend(self.signal(name, data)?),
            Request::Registered(ids) => {
                self.review_gates_of(&ids[part])?;
                self.plan_flush(&ids[part])?;
                self.register_crons(&ids[part])?;
            }
            Request::Rerun(asked) => match self.rerun(asked)? {
                Outcome::Started(id) => response.ids.push(id),
                Outcome::Needless(work) => response.work = Some(work),
                Outcome::Overtaken(id) => response.invoked_rerun = Some(id),
                Outcome::Refused => {}
            },
            Request::Pause { function_id, reason, allows_queues } => {
                self.pause(function_id, reason, *allows_queues)?;
                self.note_pause(function_id, true)?;
            }
            Request::Resume { function_id } => {
                self.note_pause(function_id, false)?;
                self.resume(function_id)?;
            }
            Request::RunCron { function_id, request_id, time } => {
                response.ids.extend(self.run_cron(function_id, request_id, *time)?);
            }
            Request::SetGracePeriod { function_id, period } => {
                self.set_grace_period(function_id, *period)?;
            }
            Request::Cancel(asked) => {
                response.cancellation = Some(self.begin_cancellation(asked.clone()))
            }
            Request::DeleteCancellation(id) => {
                let key = Table::Cancellations.row(id);
                if self.rows.get(&key)?.is_some() {
                    response.ids.push(id.clone());
                    self.remove(key);
                }
            }
            Request::Permit(request) => self.serve_permit(request)?,
            Request::OfRun(requests) => {
                if let Some(since) = self.serve_run(requests, part, since)? {
                    return Ok(Progress::LookedUpTo(since));
                }
            }
        }
        Ok(Progress::Done(response))
    }

    fn serve_run(&mut self, of_run: &Requests, part: usize, since: i64) -> Decided<Option<i64>> {
        let Requests { run_id, first, requests, nominal_end, cron_run, .. } = of_run;
        let (key, number) = (Table::Runs.row(run_id), first + part as u64);
        if let Some(Kind::Opened(opened)) = &requests[part].kind {
            return self.adopt_run(run_id, opened).map(|()| None);
        }
        // Without its row, the run has sent its last request, so this is a repeat.
        let Some(mut run) = self.get::<Run>(&key)?.filter(|run| run.applied < number) else {
            return Ok(None);
        };
        match requests[part].kind.clone() {
            Some(Kind::Wait(mut wait)) => {
                wait.since = self.since_by_own_clock(&wait).max(since);
                let (cancels, step_id) = (wait.cancels, wait.step_id.clone());
                let looked = self.begin_wait(Wait {
                    run_id: run_id.clone(),
                    function_id: run.function_id.clone(),
                    wait,
                    ..Wait::default()
                })?;
                if looked.is_some() {
                    return Ok(looked);
                }
                if cancels {
                    let has_matched = !self.has_wait(run_id, &step_id)?;
                    run.is_canceled |= has_matched;
                    run.is_withdrawn |= has_matched;
                } else if run.cancels_itself && self.has_wait(run_id, &step_id)? {
                    let unmet = Superseded { nominal_cancel: 0, unmet_waits: vec![step_id] };
                    self.tell(run_id, news::Kind::Superseded(unmet));
                }
            }
            Some(Kind::EndWait(step_id)) => self.end_wait(of_run, &step_id)?,
            Some(Kind::Send(event)) => _ = self.accept(event)?,
            Some(Kind::Acquire(acquire)) => self.acquire(run_id, &run, acquire)?,
            Some(Kind::Release(reservation)) => {
                self.release(keys::reservation(run_id, reservation))?
            }
            Some(Kind::Answer(answer)) => {
                self.tell(&answer.run_id, news::Kind::Resume(answer.resume))
            }
            Some(Kind::Report(report)) => {
                self.tell(&report.to.run_id.clone(), news::Kind::Report(report))
            }
            Some(Kind::Closed(is_gone)) => {
                self.note_work(&run, of_run)?;
                self.note_end(run_id, &run, cron_run.as_deref())?;
                self.release_singleton(run_id, &mut run, *nominal_end)?;
                if is_gone {
                    return self.forget_run(run_id, &run).map(|()| None);
                }
                run.is_closed = true;
            }
            Some(Kind::Opened(_)) | None => {}
        }
        self.put(key, &Run { applied: number, ..run });
        Ok(None)
    }

    /// Removes a message that is answered. Returns false if it must be sent again.
    pub(super) fn answered(&mut self, seq: u64, answer: &MessageAnswer) -> Decided<bool> {
        let key = Outbox::key(seq);
        if !matches!(answer, MessageAnswer::Taken(()) | MessageAnswer::Started(_))
            && let Some(entry) = self.get::<OutboxEntry>(&key)?
        {
            if let Some(Message::PermitGranted(grant)) = &entry.message.kind {
                self.grant_refused(seq, &grant.holder)?;
            } else if !entry.rule.is_empty() {
                self.workflow_answered(entry, answer);
            } else if let Some(run) = self.get::<Run>(&Table::Runs.row(&entry.to))?
                && run.start_message != seq
                && !run.is_closed
            {
                // It has overtaken the start of its run.
                return Ok(false);
            }
        }
        self.remove(key);
        Ok(true)
    }
}
