//! The rules of the operations that change rows. They follow those of BullMQ, unless docs/jobs.md#differences says otherwise.

mod add;
mod change;
mod deduplication;
mod events;
mod expiry;
mod flow;
mod log;
mod many;
mod remove;
mod report;
mod scheduler;
mod settings;
mod stalled;
mod take;
mod tell;

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Changed, Counted, Ids, JobId, Nothing, outcome};

pub(super) use self::events::{event_id, events_max};
pub(super) use self::scheduler::cron_of;
use super::refusal::Refusal;
use super::transaction::{Decided, Transaction};

impl Transaction<'_> {
    /// Carries out the transaction's operation. One without a kind removes what has expired.
    pub(super) fn carry_out(&mut self) -> Decided<outcome::Kind> {
        use outcome::Kind as Out;
        let done = |()| Out::Done(Nothing {});
        let changed = |has: bool| Out::Changed(Changed { count: has.into(), ..Changed::default() });
        let ids = |ids| Out::Ids(Ids { ids });
        let Some(kind) = &self.operation.kind else { return self.remove_expired().map(done) };
        match kind {
            Kind::Add(job) => self.add_one(job).map(|id| Out::Added(JobId { id })),
            Kind::AddMany(many) => self.add_many(&many.jobs).map(ids),
            Kind::Promote(job) => self.promote(&job.id).map(done),
            Kind::ChangeDelay(change) => self.change_delay(change).map(done),
            Kind::ChangePriority(change) => self.change_priority(change).map(done),
            Kind::ChangeData(change) => self.change_data(change).map(done),
            Kind::Progress(progress) => self.progress(progress).map(done),
            Kind::Retry(retry) => self.retry(retry).map(done),
            Kind::Remove(job) if self.batch.requester.is_some() => self.withdraw(job).map(done),
            Kind::Remove(remove) => self.remove_job(remove).map(changed),
            Kind::RemoveChildren(job) => self.remove_children(&job.id).map(done),
            Kind::Detach(job) => self.detach(&job.id).map(changed),
            Kind::Pause(_) => self.set_paused(true).map(done),
            Kind::Resume(_) => self.set_paused(false).map(done),
            Kind::Drain(drain) => self.drain(drain).map(Out::Changed),
            Kind::Clean(clean) => self.clean(clean).map(Out::Changed),
            Kind::RetryAll(all) => self.retry_all(all).map(Out::Changed),
            Kind::PromoteAll(all) => self.promote_all(all).map(Out::Changed),
            Kind::Obliterate(obliterate) => self.obliterate(obliterate).map(Out::Changed),
            Kind::Configure(configure) => self.configure(configure).map(done),
            Kind::ConfigureGroup(configure) => self.configure_group(configure).map(done),
            Kind::HoldBack(hold) => self.hold_back(hold).map(changed),
            Kind::UpsertScheduler(scheduler) => {
                self.upsert_scheduler(scheduler).map(Out::Scheduled)
            }
            Kind::AdvanceScheduler(advance) => self.advance_scheduler(advance).map(Out::Scheduled),
            Kind::RemoveScheduler(scheduler) => self.remove_scheduler(&scheduler.id).map(changed),
            Kind::Publish(publish) => self.publish(publish).map(Out::Events),
            Kind::TrimEvents(trim) => self.trim_events(trim.keep).map(Out::Changed),
            Kind::Events(list) => self.list_events(list.after.as_deref()).map(Out::Events),
            Kind::Attend(_) => self.list_events(None).map(Out::Events),
            Kind::Take(take) => self.take(take).map(Out::Taken),
            Kind::Complete(complete) => self.complete(complete).map(Out::Ended),
            Kind::Fail(fail) => self.fail(fail).map(Out::Ended),
            Kind::Postpone(postpone) => self.postpone(postpone).map(done),
            Kind::Release(release) => self.release(release).map(Out::Taken),
            Kind::AwaitChildren(wait) => self.await_children(wait).map(changed),
            Kind::Extend(extend) => self.extend(extend).map(ids),
            Kind::RecoverStalled(recover) => self.recover_stalled(recover).map(ids),
            Kind::Log(log) => {
                self.log(log).map(|count| Out::Counted(Counted { count, cursor: None }))
            }
            Kind::ClearLogs(clear) => self.clear_logs(clear).map(done),
            Kind::EndDeduplication(end) => self.end_deduplication(end).map(changed),
            _ => Err(Refusal::invalid("this operation is no transaction").into()),
        }
    }
}
