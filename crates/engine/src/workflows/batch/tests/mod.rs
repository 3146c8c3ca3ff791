mod bulk;
mod execution;

use prost::Message;
use proto::temporal::api::batch::v1 as batch;
use proto::temporal::api::common::v1::{Execution, ResetOptions, WorkflowExecution, reset_options};
use proto::temporal::api::enums::v1::{BatchOperationState, EventType, ExecutionType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1 as api;
use proto::temporal::api::workflowservice::v1::StartBatchOperationRequest;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;

use super::*;
use crate::values::time::Timestamp;

fn request(operation: Operation) -> StartBatchOperationRequest {
    StartBatchOperationRequest {
        namespace: "n".into(),
        visibility_query: "WorkflowType = 'T'".into(),
        job_id: "j".into(),
        reason: "r".into(),
        operation: Some(operation),
        ..Default::default()
    }
}

fn terminate() -> Operation {
    Operation::TerminationOperation(batch::BatchOperationTermination {
        identity: "me".into(),
        ..Default::default()
    })
}

fn refused(change: impl FnOnce(&mut StartBatchOperationRequest)) -> String {
    let mut request = request(terminate());
    change(&mut request);
    validate(&request).unwrap_err().to_string()
}

#[test]
fn requests_must_name_an_operation_and_its_targets() {
    assert_eq!(validate(&request(terminate())), Ok(()));
    let required = "must provide required parameters: BatchType,Reason,Namespace, AND one of (Query OR \
                    Executions OR TargetExecutions)";
    assert_eq!(refused(|r| r.operation = None), required);
    assert_eq!(refused(|r| r.reason.clear()), required);
    assert_eq!(refused(|r| r.visibility_query.clear()), required);
    assert_eq!(refused(|r| r.job_id.clear()), "JobId is not set on request.");
    assert_eq!(
        refused(|r| r.executions.push(WorkflowExecution::default())),
        "visibility query, executions, and target executions are mutually exclusive"
    );
    let of_type = |kind: ExecutionType| {
        refused(|request| {
            request.visibility_query.clear();
            request.target_executions.push(Execution { r#type: kind.into(), ..Default::default() });
        })
    };
    assert_eq!(
        of_type(ExecutionType::Activity),
        "target_executions[0] has type Activity, but operation \
         *workflowservice.StartBatchOperationRequest_TerminationOperation requires Workflow"
    );
    assert!(of_type(ExecutionType::Unspecified).contains("has type Unspecified"));
}

#[test]
fn operations_must_be_whole() {
    let update = batch::BatchOperationUpdateWorkflowExecutionOptions::default();
    let unpause = batch::BatchOperationUnpauseActivities::default();
    let reset_activities = batch::BatchOperationResetActivities::default();
    let activity_options = batch::BatchOperationUpdateActivityOptions::default();
    for (operation, message) in [
        (
            Operation::SignalOperation(batch::BatchOperationSignal::default()),
            "must provide signal name",
        ),
        (
            Operation::ResetOperation(batch::BatchOperationReset::default()),
            "unknown batch reset type Unspecified",
        ),
        (
            Operation::ResetOperation(batch::BatchOperationReset {
                options: Some(ResetOptions::default()),
                ..Default::default()
            }),
            "batch reset missing target",
        ),
        (Operation::UpdateWorkflowOptionsOperation(update), "must provide UpdateOptions"),
        (Operation::UnpauseActivitiesOperation(unpause), "activity filter must be set"),
        (
            Operation::ResetActivitiesOperation(reset_activities),
            "must provide ActivityType or MatchAll",
        ),
        (
            Operation::UpdateActivityOptionsOperation(activity_options),
            "Either activity type must be set, or restore original should be set to true",
        ),
    ] {
        let refused = validate(&request(operation)).unwrap_err();
        assert_eq!(refused.to_string(), message);
    }
}

#[test]
fn closed_targets_are_left_out_where_there_is_nothing_to_do() {
    assert_eq!(
        filter(&request(terminate())),
        "(WorkflowType = 'T') AND (ExecutionStatus = 'Running' OR ExecutionStatus = 'Paused')"
    );
    let deletion = Operation::DeletionOperation(batch::BatchOperationDeletion::default());
    assert_eq!(filter(&request(deletion)), "WorkflowType = 'T'");
}

#[test]
fn a_call_for_the_same_target_has_the_same_request_id() {
    let job = request(Operation::SignalOperation(batch::BatchOperationSignal {
        signal: "go".into(),
        ..Default::default()
    }));
    let operation = job.operation.clone().unwrap();
    let call = |id: &str, run_id: &str| {
        let target = Target { id: id.into(), run_id: run_id.into() };
        let call = Call::new(&job, &operation, &target, &CalledRun::exactly(run_id), 0);
        assert_eq!(call.method, "SignalWorkflowExecution");
        api::SignalWorkflowExecutionRequest::decode(call.request.as_slice()).unwrap()
    };
    let first = call("w", "r");
    assert_eq!(first.workflow_execution.as_ref().unwrap().workflow_id, "w");
    assert_eq!(first, call("w", "r"));
    assert_ne!(first.request_id, call("w", "s").request_id);
    // The id is the same if the workflow has continued in another run since it was listed.
    let later = Call::new(&job, &operation, &target("w", "r"), &CalledRun::exactly("s"), 0);
    let later = api::SignalWorkflowExecutionRequest::decode(later.request.as_slice()).unwrap();
    assert_eq!(later.workflow_execution.as_ref().unwrap().run_id, "s");
    assert_eq!(later.request_id, first.request_id);
    assert_ne!(call("ab", "c").request_id, call("a", "bc").request_id);
}

#[test]
fn every_operation_has_a_request_that_its_method_reads() {
    let reset = Operation::ResetOperation(batch::BatchOperationReset {
        options: Some(ResetOptions {
            target: Some(reset_options::Target::LastWorkflowTask(())),
            ..Default::default()
        }),
        identity: "me".into(),
        ..Default::default()
    });
    let target = Target { id: "w".into(), run_id: "r".into() };
    let call = Call::new(&request(reset.clone()), &reset, &target, &CalledRun::exactly("r"), 4);
    let sent = api::ResetWorkflowExecutionRequest::decode(call.request.as_slice()).unwrap();
    assert_eq!(sent.workflow_task_finish_event_id, 4);
    assert_eq!((sent.identity.as_str(), sent.reason.as_str()), ("me", "r"));
    let call = Call::new(&request(terminate()), &terminate(), &target, &CalledRun::exactly("r"), 0);
    let sent = api::TerminateWorkflowExecutionRequest::decode(call.request.as_slice()).unwrap();
    assert_eq!((sent.identity.as_str(), sent.reason.as_str()), ("me", "r"));
    assert_eq!(ResetPoint::of(&reset), Some(ResetPoint::LastWorkflowTask));
    assert_eq!(ResetPoint::of(&terminate()), None);
}

#[test]
fn resets_go_back_to_a_completed_task_or_to_the_one_that_never_was() {
    let history = |kinds: &[EventType]| -> Vec<HistoryEvent> {
        let numbered = (1..).zip(kinds);
        let events = numbered.map(|(event_id, kind)| HistoryEvent {
            event_id,
            event_type: (*kind).into(),
            ..Default::default()
        });
        events.collect()
    };
    use EventType::*;
    let two = history(&[
        WorkflowExecutionStarted,
        WorkflowTaskScheduled,
        WorkflowTaskStarted,
        WorkflowTaskCompleted,
        WorkflowTaskScheduled,
        WorkflowTaskStarted,
        WorkflowTaskCompleted,
    ]);
    assert_eq!(reset_point(two.iter(), false), Some(4));
    assert_eq!(reset_point(two.iter(), true), Some(7));
    let none = history(&[WorkflowExecutionStarted, WorkflowTaskScheduled]);
    assert_eq!(reset_point(none.iter(), true), Some(3));
    assert_eq!(reset_point(none[..1].iter(), true), None);
}

#[test]
fn progress_is_a_fold() {
    let job = Job { request: Some(request(terminate())), start_time: 5, ..Job::default() };
    let mut progress = Progress::default();
    let page = Page {
        completed: 2,
        failed: 1,
        passed_over: 1,
        cursor: "next".into(),
        listed: 3,
        failures: Vec::new(),
    };
    progress.apply(&ChangeKind::Counted(9), Timestamp(1));
    let listed = Listed { targets: vec![target("w", "r")], cursor: "next".into() };
    progress.apply(&ChangeKind::Listed(listed.clone()), Timestamp(2));
    let kept = Progress::decode(progress.encode_to_vec().as_slice()).unwrap();
    assert_eq!(kept.under_way, Some(listed));
    progress.apply(&ChangeKind::Page(page.clone()), Timestamp(3));
    assert_eq!(progress.under_way, None);
    let shown = job.describe(&progress, &page);
    assert_eq!(shown.state(), BatchOperationState::Running);
    assert_eq!(shown.total_operation_count, 7, "without those passed over");
    assert_eq!(shown.complete_operation_count, 4);
    assert_eq!(shown.failure_operation_count, 2);
    assert_eq!((shown.identity.as_str(), shown.close_time), ("me", None));
    progress.apply(&ChangeKind::Completed(true), Timestamp(9));
    let closed = progress.clone();
    progress.apply(&ChangeKind::Failed("late".into()), Timestamp(10));
    progress.apply(&ChangeKind::Page(page), Timestamp(11));
    assert_eq!(progress, closed);
    let shown = job.describe(&progress, &Page::default());
    assert_eq!(shown.state(), BatchOperationState::Completed);
    assert_eq!(shown.total_operation_count, 3);
    let kept = Progress::decode(progress.encode_to_vec().as_slice()).unwrap();
    assert_eq!(kept, progress);
}

fn target(id: &str, run_id: &str) -> Target {
    Target { id: id.into(), run_id: run_id.into() }
}

fn run_began(millis: u64) -> String {
    let id = uuid::Builder::from_unix_timestamp_millis(millis, &[7; 10]).into_uuid();
    id.to_string()
}

#[test]
fn a_reset_is_for_the_latest_run_that_is_named() {
    let (first, second) = (run_began(1000), run_began(2000));
    let named = [
        target("a", &first),
        target("a", &second.to_uppercase()),
        target("b", &first),
        target("c", &second),
        target("c", ""),
    ];
    let later: Vec<bool> = named.iter().map(|target| names_later_run(&named, target)).collect();
    assert_eq!(later, [true, false, false, true, false]);
}

#[test]
fn a_run_with_a_later_one_was_reset_by_the_job_or_is_passed_over() {
    let start = Timestamp(5_000_000_000);
    let before = Timestamp(4_000_000_000);
    for (reset_run_id, close_time, outcome) in [
        (String::new(), before, Some(Outcome::PassedOver)),
        (run_began(4999), before, Some(Outcome::PassedOver)),
        (run_began(5001), before, Some(Outcome::Done)),
        // The run was open when the job started.
        (String::new(), Timestamp(6_000_000_000), None),
        (run_began(6001), Timestamp(6_000_000_000), Some(Outcome::Done)),
    ] {
        assert_eq!(replaced(&reset_run_id, close_time, start), outcome);
    }
}

#[test]
fn statuses_are_judged() {
    for (code, expected) in [
        (0, Outcome::Done),
        (5, Outcome::Done),
        (14, Outcome::Again),
        (3, Outcome::Failed),
        (9, Outcome::Failed),
        (12, Outcome::Failed),
    ] {
        assert_eq!(outcome(code), expected, "{code}");
    }
}
