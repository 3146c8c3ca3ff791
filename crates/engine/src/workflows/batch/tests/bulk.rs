//! Bulk actions: their requests, their snapshots, and their stops.

use std::time::Duration;

use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkAction, BulkTarget, FunctionRunStatus, WorkFilter};
use proto::steadfast::jobs::v1::JobState;
use proto::temporal::api::enums::v1::BatchOperationState;
use proto::temporal::api::workflowservice::v1::StartBatchOperationRequest;

use super::target;
use crate::tests::world::World;
use crate::values::limits::Limits;
use crate::values::time::Timestamp;
use crate::workflows::batch::bulk::normalized;
use crate::workflows::batch::{
    Bulk, ChangeKind, Input, Job, Listed, Page, Preview, Progress, Snapshot, State, start,
};

/// 2026-03-17T12:00:00Z
const NOON: Timestamp = Timestamp(1_773_748_800_000_000_000);

fn on_jobs(verb: Verb, states: &[JobState]) -> BulkAction {
    let job_states = states.iter().map(|state| *state as i32).collect();
    BulkAction { verb: verb.into(), job_queue: "mail".into(), job_states, ..BulkAction::default() }
}

fn on_runs(verb: Verb, status: FunctionRunStatus) -> BulkAction {
    BulkAction { verb: verb.into(), run_status: status.into(), ..BulkAction::default() }
}

fn replay(after: &str, before: &str) -> BulkAction {
    let filter = WorkFilter { after: after.into(), before: before.into(), ..WorkFilter::default() };
    BulkAction { filter: Some(filter), ..on_runs(Verb::Replay, FunctionRunStatus::Failed) }
}

fn run(id: &str, seconds_before_noon: u64) -> BulkTarget {
    let time = Some(NOON.before(Duration::from_secs(seconds_before_noon)).to_proto());
    BulkTarget { id: id.to_owned(), time, ..BulkTarget::default() }
}

fn preview_of(count: u64) -> Preview {
    let mut preview = Preview::default();
    (1..=count).for_each(|age| preview.add(run(&format!("run-{age}"), age), true));
    preview.snapshot.total = Some(preview.count);
    preview
}

#[test]
fn an_action_gets_its_defaults() {
    let normal = |action| normalized(Some(action), &Limits::default()).unwrap();
    assert_eq!(normal(on_jobs(Verb::Retry, &[])), on_jobs(Verb::Retry, &[JobState::Failed]));
    assert_eq!(normal(on_jobs(Verb::Promote, &[])), on_jobs(Verb::Promote, &[JobState::Delayed]));
    let cancel = normal(on_runs(Verb::Cancel, FunctionRunStatus::Unspecified));
    assert_eq!(cancel.run_status(), FunctionRunStatus::Running);
    let ids = ["b", "a", "b"].map(String::from).into();
    let named = normal(BulkAction { ids, ..on_jobs(Verb::Remove, &[]) });
    assert_eq!((named.ids.join(" "), named.job_states.len()), ("b a".to_owned(), 6));
}

#[test]
fn an_action_that_cannot_apply_is_refused() {
    let with_step = |action| BulkAction { from_step: "charge".into(), ..action };
    for (action, refusal) in [
        (BulkAction::default(), "the action needs a verb"),
        (on_jobs(Verb::Promote, &[JobState::Failed]), "cannot promote failed jobs, only delayed"),
        (on_jobs(Verb::Retry, &[JobState::Waiting]), "only failed or completed ones"),
        (on_jobs(Verb::Remove, &[JobState::Active]), "cannot remove active jobs"),
        (on_jobs(Verb::Remove, &[]), "remove needs the states of the jobs"),
        (on_jobs(Verb::Cancel, &[]), "cancel is for function runs"),
        (on_runs(Verb::Retry, FunctionRunStatus::Failed), "retry is for jobs"),
        (on_runs(Verb::Replay, FunctionRunStatus::Running), "cannot replay running runs"),
        (with_step(on_runs(Verb::Cancel, FunctionRunStatus::Running)), "only a replay can begin"),
        (BulkAction { ids: vec![String::new(); 1001], ..replay("", "") }, "at most 1000 ids"),
    ] {
        let message = normalized(Some(action), &Limits::default()).unwrap_err().to_string();
        assert!(message.contains(refusal), "{message}");
    }
}

#[test]
fn a_snapshot_pins_relative_times_and_fits_one_action() {
    let action = replay("1h", "");
    let text = Snapshot::at(&action, NOON).unwrap().text();
    let snapshot = Snapshot::read(&text, &action).unwrap();
    assert_eq!(snapshot.pinned(&action), replay("2026-03-17T11:00:00Z", ""));
    assert_eq!(snapshot.latest(), "2026-03-17T12:00:00Z");
    assert!(Snapshot::read(&text, &BulkAction { from_step: "charge".into(), ..action }).is_ok());
    assert!(Snapshot::read(&text, &replay("2h", "")).is_err());
    assert!(Snapshot::read("no snapshot", &replay("1h", "")).is_err());
    let refusal = |action| Snapshot::at(&action, NOON).unwrap_err().to_string();
    assert!(refusal(replay("", "soon")).starts_with("filter.before: "));
    assert!(refusal(replay("1h", "2h")).starts_with("no time is after"));
}

#[test]
fn a_snapshot_leaves_out_what_the_preview_has_not_seen() {
    let few = preview_of(3).snapshot;
    assert!(few.admits(&run("run-3", 3)));
    assert!(!few.admits(&run("other", 500)));
    let many = preview_of(300);
    assert_eq!((many.count, many.sample.len()), (300, 10));
    assert!((1..=300).all(|age| many.snapshot.admits(&run(&format!("run-{age}"), age))));
    assert!(!many.snapshot.admits(&run("committed late", 2)));
}

/// An action whose driver has begun a page.
fn within_a_page() -> World<State> {
    let request = StartBatchOperationRequest { job_id: "j".into(), ..Default::default() };
    let bulk = Bulk { action: on_jobs(Verb::Retry, &[JobState::Failed]), ..Bulk::default() };
    let job = Job { request: Some(request), bulk: Some(Box::new(bulk)), ..Job::default() };
    let mut world = World::default();
    world.start(start, (job, Progress::default()));
    let page = Listed { targets: vec![target("1", ""), target("2", "")], cursor: "next".into() };
    world.step(Input::Report(vec![ChangeKind::Counted(9), ChangeKind::Listed(page)]));
    world
}

#[test]
fn a_stop_waits_for_the_results_of_the_page_also_after_a_crash() {
    let mut world = within_a_page();
    world.step(Input::Stop("enough".to_owned()));
    assert_eq!(world.crash().effects.len(), 1, "a driver must end the page");
    let failures = vec![run("2", 0); 30];
    let page = Page { completed: 1, failed: 1, failures, ..Page::default() };
    world.step(Input::Report(vec![ChangeKind::Page(page)]));
    let state = world.state.as_ref().expect("an action");
    let (shown, more) = (state.describe(), state.describe_bulk().expect("a bulk action"));
    assert_eq!((shown.state(), shown.complete_operation_count), (BatchOperationState::Failed, 1));
    assert_eq!(shown.query, "retry the failed jobs of the queue \"mail\"");
    assert_eq!((&*more.stop_reason, more.failures.len()), ("enough", 20));
}

#[test]
fn a_second_stop_does_not_wait() {
    let mut world = within_a_page();
    world.step(Input::Stop("enough".to_owned()));
    world.step(Input::Stop("really".to_owned()));
    assert!(world.state.as_ref().expect("an action").progress.is_closed());
}

#[test]
fn a_stop_within_the_last_page_holds() {
    let mut world = within_a_page();
    world.step(Input::Stop("enough".to_owned()));
    let page = ChangeKind::Page(Page { completed: 2, ..Page::default() });
    world.step(Input::Report(vec![page, ChangeKind::Completed(true)]));
    let shown = world.state.as_ref().expect("an action").describe();
    assert_eq!((shown.state(), shown.complete_operation_count), (BatchOperationState::Failed, 2));
}
