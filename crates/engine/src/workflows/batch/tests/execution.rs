//! Jobs in random worlds: progress, stops and crashes at any time.

use proto::temporal::api::enums::v1::BatchOperationState;

use super::{request, target, terminate};
use crate::machine::{Effect, ExecutionState};
use crate::tests::random::Random;
use crate::tests::world::{Outcome, Tested, World};
use crate::values::rejection::Rejection;
use crate::workflows::batch::{ChangeKind, Input, Job, Listed, Page, Progress, State, start};

impl Tested for State {
    fn deadline() -> Input {
        Input::Deadline
    }

    fn check(&self, world: &World<Self>, _: &Self) {
        // The start tells the server to run the job, and each restart does so while the job is open.
        let drivers = world.effects.len();
        assert!(drivers == 1 || (drivers == 0 && !self.is_open()), "{:?}", world.effects);
    }
}

fn job() -> (Job, Progress) {
    (Job { request: Some(request(terminate())), ..Job::default() }, Progress::default())
}

fn world() -> World<State> {
    let mut world = World::default();
    let (started, outcome) = world.start(start, job());
    assert!(started.is_some_and(|run| run.started));
    assert!(matches!(outcome.effects[..], [Effect::RunBatchOperation]));
    world
}

fn draw(random: &mut Random) -> Input {
    let page = Page { completed: 2, failed: 1, listed: 3, ..Page::default() };
    match random.below(12) {
        0 => Input::Report(vec![ChangeKind::Counted(9)]),
        1..=3 => Input::Report(vec![ChangeKind::Listed(Listed {
            targets: vec![target("w", "r")],
            cursor: "next".into(),
        })]),
        4..=6 => Input::Report(vec![ChangeKind::Page(page)]),
        7 | 8 => Input::Live(page),
        9 => Input::Report(vec![ChangeKind::Page(page), ChangeKind::Completed(true)]),
        10 => Input::Stop("enough".to_owned()),
        _ => Input::Deadline,
    }
}

#[test]
fn random_worlds_keep_the_invariants() {
    for seed in 0..200 {
        let mut random = Random(seed);
        let mut world = world();
        for _ in 0..20 {
            if random.percent(20) {
                world.crash();
            } else {
                world.step(draw(&mut random));
            }
        }
    }
}

#[test]
fn a_stopped_job_stays_so_and_keeps_its_id() {
    let mut world = world();
    world.step(Input::Live(Page { completed: 4, ..Page::default() }));
    world.step(Input::Stop("enough".to_owned()));
    let refused = |outcome: Outcome<State>| outcome.reply.and_then(Result::err);
    let late = world.step(Input::Report(vec![ChangeKind::Completed(true)]));
    assert_eq!(refused(late), Some(Rejection::AlreadyCompleted));
    assert!(world.crash().effects.is_empty(), "nobody drives it any more");
    let shown = world.state.as_ref().expect("a job").describe();
    assert_eq!((shown.state(), shown.complete_operation_count), (BatchOperationState::Failed, 4));
    let (started, again) = world.start(start, job());
    assert!(started.is_none());
    assert!(matches!(refused(again), Some(Rejection::AlreadyStarted { .. })));
}
