//! Which requests need a level of all nodes (docs/internals/stored-formats.md#levels).
//!
//! The shard checks the changes of journals by itself. This table has what no schema of a journal shows: an RPC or a field that
//! an older owner of the shard would not know, a value that it would misread, and the rows of job queues.

use std::any::Any;

use engine::jobs;
use engine::jobs::api::{Batch, Operation, operation};
use engine::values::{cron, level};
use engine::workflows::schedule;
use node::levels::Levels;
use proto::steadfast::api::v1 as own;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::schedule::v1::Schedule;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use rpc::error::WireError;
use store::StoreFuture;

use crate::api;
use crate::call::Answering;
use crate::rule::{Access, Rule};

/// A level, and the words for what needs it.
type Capability = (u32, &'static str);

const STREAMS: Capability = (level::STREAMS, "streams");
const CONTINUATIONS: Capability = (level::FAILED_WORK, "continuations from a failed step");
const JOB_STEPS: Capability = (level::DURABLE_JOBS, "steps in jobs");
const LOGS: Capability = (level::DURABLE_JOBS, "the logs of runs");
const OUTBOX: Capability = (level::DURABLE_JOBS, "the outbox");
const PAUSED_FUNCTIONS: Capability = (level::BULK, "paused functions");

/// The note of a level, if the store still lacks it.
#[must_use]
pub(crate) struct Note(Option<StoreFuture<()>>);

impl Note {
    /// Lets a handler begin only when the note is durable.
    pub(crate) fn before(self, answering: Answering) -> Answering {
        let Some(note) = self.0 else { return answering };
        Box::pin(async move {
            note.await?;
            answering.await
        })
    }
}

/// Refuses a request while a node lacks the level that it needs.
pub(crate) fn admit(levels: &Levels, rule: Rule, request: &dyn Any) -> Result<Note, WireError> {
    let Some((level, capability)) = needed(request) else { return Ok(Note(None)) };
    levels.check(level, capability)?;
    Ok(Note(match rule.access {
        Access::Read | Access::ReadOrWork => None,
        _ => levels.note(level),
    }))
}

#[rustfmt::skip]
fn needed(request: &dyn Any) -> Option<Capability> {
    let row = Row(request);
    row.with(|it: &api::StartWorkflowExecutionRequest| of_cron(&it.cron_schedule))
        .or_else(|| row.with(|it: &api::SignalWithStartWorkflowExecutionRequest| of_cron(&it.cron_schedule)))
        .or_else(|| row.with(|it: &api::RespondWorkflowTaskCompletedRequest| it.commands.iter().find_map(of_command)))
        .or_else(|| row.with(|it: &api::CreateScheduleRequest| of_schedule(it.schedule.as_ref()?)))
        .or_else(|| row.with(|it: &api::UpdateScheduleRequest| of_schedule(it.schedule.as_ref()?)))
        .or_else(|| row.with(|it: &own::ChangeJobsRequest| of_jobs(it.batch.as_ref()?)))
        .or_else(|| row.with(|it: &own::ProcessJobsRequest| of_jobs(it.batch.as_ref()?)))
        .or_else(|| row.with(|it: &own::PollJobsRequest| of_jobs(it.batch.as_ref()?)))
        .or_else(|| row.with(|it: &own::SendEventsRequest| it.outbox_rows.as_ref().map(|_| OUTBOX)))
        .or_else(|| row.with(|it: &own::RerunFunctionRequest| of_rerun(it)))
        .or_else(|| row.with(|it: &own::StartBulkActionRequest| of_bulk_action(it.action.as_ref()?)))
        .or_else(|| row.always::<own::PreviewContinuationRequest>(CONTINUATIONS))
        .or_else(|| row.always::<own::ContinueWorkflowRequest>(CONTINUATIONS))
        .or_else(|| row.always::<own::StartEndpointRunRequest>((level::ENDPOINTS, "durable endpoints")))
        .or_else(|| row.always::<own::AnnotateFunctionRunRequest>((level::ENDPOINTS, "metadata of runs")))
        .or_else(|| row.always::<own::StartBulkActionRequest>((level::BULK, "bulk actions")))
        .or_else(|| row.always::<own::PauseFunctionRequest>(PAUSED_FUNCTIONS))
        .or_else(|| row.always::<own::ResumeFunctionRequest>(PAUSED_FUNCTIONS))
        .or_else(|| row.always::<own::AppendStreamRequest>(STREAMS))
        .or_else(|| row.always::<own::ReadStreamRequest>(STREAMS))
        .or_else(|| row.always::<own::DescribeStreamRequest>(STREAMS))
        .or_else(|| row.always::<own::ListStreamsRequest>(STREAMS))
        .or_else(|| row.always::<own::DeleteStreamRequest>(STREAMS))
        .or_else(|| row.always::<own::AppendLogRequest>(LOGS))
        .or_else(|| row.always::<own::ReadLogRequest>(LOGS))
        .or_else(|| row.always::<own::ChangeRecurringWorkRequest>((level::RECURRING, "changes of recurring work")))
}

/// Applies a row of the table to a request, if that has the row's type.
struct Row<'a>(&'a dyn Any);

impl Row<'_> {
    fn with<R: Any>(&self, needs: impl FnOnce(&R) -> Option<Capability>) -> Option<Capability> {
        self.0.downcast_ref().and_then(needs)
    }

    fn always<R: Any>(&self, capability: Capability) -> Option<Capability> {
        self.0.is::<R>().then_some(capability)
    }
}

/// A node that cannot read a cron schedule would end its chain.
fn of_cron(cron_schedule: &str) -> Option<Capability> {
    let is_extended = || cron::Cron::parse(cron_schedule).is_ok_and(|cron| cron.needs_new_nodes());
    (!cron_schedule.is_empty() && is_extended())
        .then_some((level::RECURRING, "extended cron expressions"))
}

fn of_command(command: &Command) -> Option<Capability> {
    match command.attributes.as_ref()? {
        Attributes::StartChildWorkflowExecutionCommandAttributes(a) => of_cron(&a.cron_schedule),
        Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(a) => of_cron(&a.cron_schedule),
        _ => None,
    }
}

fn of_schedule(schedule: &Schedule) -> Option<Capability> {
    of_job_options(schedule).or_else(|| of_spec(schedule))
}

/// An older owner of the queue would refuse each job.
fn of_job_options(schedule: &Schedule) -> Option<Capability> {
    let Action::StartWorkflow(start) = schedule.action.as_ref()?.action.as_ref()?;
    proto::job_queue(&start.task_queue.as_ref()?.name)?;
    let options = &start.input.as_ref()?.payloads.get(1)?.data;
    let options: serde_json::Value = serde_json::from_slice(options).ok()?;
    options
        .get("startWithinMs")
        .map(|_| (level::FAILED_WORK, "a limit on the wait of a scheduled job"))
}

fn of_spec(schedule: &Schedule) -> Option<Capability> {
    let mut spec = schedule.spec.clone()?;
    // The handler refuses a spec that is not valid.
    schedule::spec::canonicalize(&mut spec).ok()?;
    let capability = (level::RECURRING, "options in the spec of a schedule");
    due_times::options::needs_new_nodes(&spec).then_some(capability)
}

fn of_rerun(rerun: &own::RerunFunctionRequest) -> Option<Capability> {
    let from_step =
        (!rerun.from_step.is_empty()).then_some((level::BULK, "runs that begin at a step"));
    from_step.max(rerun.from_failed_step.then_some(CONTINUATIONS))
}

fn of_bulk_action(action: &own::BulkAction) -> Option<Capability> {
    (action.from_failed_step || action.verb() == own::bulk_action::Verb::Continue)
        .then_some(CONTINUATIONS)
        .max(action.start_over.then_some(JOB_STEPS))
}

fn of_jobs(batch: &Batch) -> Option<Capability> {
    // An older node would ignore the guard.
    let guard = batch.guard.as_ref().map(|_| (level::BULK, "guards of job operations"));
    let outbox = batch.is_of_outbox.then_some(OUTBOX);
    batch.operations.iter().filter_map(of_job_operation).chain(guard).chain(outbox).max()
}

fn of_job_operation(asked: &Operation) -> Option<Capability> {
    const RECURRING: Capability =
        (level::RECURRING, "support for this operation, option or pattern");
    // An older node would let a parent run that is held, and would run a copied job again.
    const FLOWS: Capability = (level::ENDPOINTS, "flows in parts and copied jobs");
    if jobs::needs_any_ids(asked) {
        return Some((level::ANY_IDS, "support for numeric or long job ids"));
    }
    match asked.kind.as_ref()? {
        operation::Kind::ChangeScheduler(_) | operation::Kind::Terminate(_) => Some(RECURRING),
        operation::Kind::UpsertScheduler(it) => jobs::needs_new_nodes(it).then_some(RECURRING),
        operation::Kind::Configure(it) if it.ids_after.is_some() => {
            Some((level::FAILED_WORK, "a start for automatic job ids"))
        }
        operation::Kind::Configure(it) => {
            it.set.as_ref()?.timeout_ms.map(|_| (level::FAILED_WORK, "timeouts of job queues"))
        }
        operation::Kind::BeginStep(_) | operation::Kind::SaveStep(_) => Some(JOB_STEPS),
        operation::Kind::Retry(it) => it.start_over.then_some(JOB_STEPS),
        operation::Kind::StageFlow(_) => Some(FLOWS),
        operation::Kind::Add(job) => job.history.as_ref().map(|_| FLOWS),
        operation::Kind::AddMany(many) => {
            many.jobs.iter().any(|job| job.history.is_some()).then_some(FLOWS)
        }
        _ => None,
    }
}
