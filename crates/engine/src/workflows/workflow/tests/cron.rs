//! A cron workflow as recurring work. In a story, `cron run`, `pause`, `resume` and `grace` change it.

use prost::Message as _;
use proto::steadfast::api::v1::RecurringState::{self, Failing, Overdue, Paused};
use proto::steadfast::api::v1::{ChangeRecurringWorkRequest, RecurringAction, RecurringWork};
use proto::temporal::api::common::v1::Memo;

use super::script::Script;
use crate::search::search_attributes::{CRON, Value};
use crate::tests::words::Words;
use crate::values::recurring::{Detail, RUNS_MAX};
use crate::workflows::workflow::{CronListing, Input, State, row};

const OK: RecurringState = RecurringState::Ok;
const SUCCEED: &str = "worker completes commands=(Complete)";
const FAIL: &str = "worker completes commands=(Fail message=boom)";

pub(super) fn input(words: &mut Words) -> Result<Input, String> {
    let action = match words.verb()?.as_str() {
        "run" => RecurringAction::Run,
        "pause" => RecurringAction::Pause,
        "resume" => RecurringAction::Resume,
        "grace" => RecurringAction::SetGracePeriod,
        other => return Err(format!("no action {other}")),
    };
    Ok(Input::ChangeCron(Box::new(ChangeRecurringWorkRequest {
        action: action.into(),
        request_id: words.text_or("request", "r"),
        grace_period: words.wire_span("period"),
        ..ChangeRecurringWorkRequest::default()
    })))
}

struct Chain(Script);

impl Chain {
    fn every_minute(options: &str) -> Self {
        let mut chain = Self(Script::new());
        chain.play(&[&format!(r#"start cron="* * * * *" {options}"#)]);
        chain
    }

    #[track_caller]
    fn play(&mut self, lines: &[&str]) -> &mut Self {
        for line in lines {
            let answer = self.0.play(line).unwrap();
            assert!(!answer.contains("rejected"), "{line}: {answer}");
        }
        self
    }

    fn current(&self) -> &State {
        &self.0.world.runs.last().unwrap().state
    }

    fn work_of(&self, state: &State) -> RecurringWork {
        let listing = CronListing::of(state, Detail::Whole).unwrap();
        listing.work("w", state.run_id, self.0.world.now, Detail::Whole)
    }

    /// Compares the state, also that of the index row, and the runs with the seconds of their due times.
    #[track_caller]
    fn is(&self, state: RecurringState, runs: &str) {
        let (world, work) = (&self.0.world, self.work_of(self.current()));
        let begin = world.runs[0].state.core.start.time.to_proto().seconds;
        let shown = work.runs.iter().rev().map(|run| {
            let count = if run.count > 1 { format!(" x{}", run.count) } else { String::new() };
            let how = if run.is_manual { " by hand" } else { "" };
            format!("{} {:?}{count}{how}", run.due_time.unwrap().seconds - begin, run.outcome())
        });
        assert_eq!((work.state(), Vec::from_iter(shown).join(", ")), (state, runs.to_owned()));
        let memo = row(self.current(), &world.namespace).memo;
        let listing = CronListing::of_memo(&memo).unwrap();
        let listed = listing.work("w", self.current().run_id, world.now, Detail::Listed);
        assert_eq!(listed.state(), state);
        assert_eq!(Memo::decode(memo).unwrap(), Memo::default());
    }
}

#[test]
fn retries_and_continue_as_new_belong_to_their_due_time_and_only_a_success_ends_a_failure() {
    let mut chain = Chain::every_minute("retry=(attempts=2 initial=1s)");
    chain.play(&["clock +1m", FAIL]).is(OK, "60 Open");
    chain.play(&["clock +5s", FAIL, "crash"]).is(Failing, "60 Failed");
    let failure = chain.work_of(chain.current()).runs.remove(0);
    assert_eq!((failure.attempts, failure.start_time), (2, failure.due_time));
    assert!(failure.error.contains("boom"));
    chain.play(&["clock +55s", "worker completes commands=(ContinueAsNew)"]);
    chain.is(Failing, "60 Failed, 120 Open");
    chain.play(&["clock +5s", SUCCEED]).is(OK, "60 Failed, 120 Succeeded");
    let world = &chain.0.world;
    let attributes = row(&world.runs[1].state, &world.namespace).attributes;
    assert!(attributes.contains(&(CRON.to_owned(), Value::Bool(false))));
}

#[test]
fn retries_without_a_limit_do_not_hide_a_failure() {
    let mut chain = Chain::every_minute("retry=(initial=1s)");
    chain.play(&["cron grace period=600m"]);
    for _ in 0..5 {
        assert_eq!(chain.work_of(chain.current()).state(), OK);
        chain.play(&["clock +1m", FAIL]);
    }
    assert_eq!(chain.work_of(chain.current()).state(), Failing);
}

#[test]
fn a_run_without_a_worker_is_overdue_after_the_grace_period() {
    let mut chain = Chain::every_minute("");
    chain.play(&["clock +119s"]).is(OK, "60 Open");
    chain.play(&["clock +131s"]).is(Overdue, "60 Open, 120 Skipped x3");
    chain.play(&[SUCCEED, "cron grace period=10s"]).is(OK, "60 Succeeded, 120 Skipped x3");
    chain.play(&["clock +1m"]).is(Overdue, "60 Succeeded, 120 Skipped x3, 300 Open");
}

#[test]
fn a_manual_run_has_its_own_timeout_and_keeps_the_next_due_time() {
    let mut chain = Chain::every_minute("run-timeout=20s");
    chain.play(&["clock +5s", "cron run"]);
    assert!(chain.0.play("cron run request=other").unwrap().contains("is still open"));
    chain.play(&["clock +45s", "cron run"]).is(Failing, "5 TimedOut by hand");
    chain.play(&["cron run request=other", "clock +15s", SUCCEED, SUCCEED]);
    chain.is(OK, "5 TimedOut by hand, 50 Succeeded by hand, 60 Succeeded");
}

#[test]
fn a_pause_outlasts_the_open_run_and_the_run_timeout_and_a_resume_runs_once() {
    for resume in ["cron resume", "unpause"] {
        let mut chain = Chain::every_minute("run-timeout=20s");
        chain.play(&["clock +1m", "cron pause", SUCCEED, "crash", "clock +599s"]);
        chain.is(Paused, "60 Succeeded");
        assert!(chain.0.play("cron run").unwrap().contains("Resume it first"));
        chain.play(&[resume, "clock +10s"]).is(OK, "60 Succeeded, 659 Open, 660 Skipped");
        chain.play(&["clock +10s"]).is(Failing, "60 Succeeded, 659 TimedOut, 660 Skipped");
    }
}

#[test]
fn the_pause_of_a_run_ends_a_problem() {
    let mut chain = Chain::every_minute("");
    chain.play(&["clock +1m", FAIL, "pause"]).is(Paused, "60 Failed");
    chain.play(&["unpause"]).is(OK, "60 Failed");
}

#[test]
fn a_new_start_keeps_a_failure_and_a_reset_that_succeeds_ends_it() {
    let mut chain = Chain::every_minute("");
    let deploy = r#"start cron="0 * * * *" conflict=TerminateExisting request=deploy"#;
    chain.play(&["clock +1m", FAIL, "clock +5s", deploy]).is(Failing, "60 Failed");
    chain.play(&["reset wf=order-1/1 event=4"]).is(Failing, "60 Failed, 65 Open by hand");
    chain.play(&[SUCCEED]).is(OK, "60 Failed, 65 Succeeded by hand");
}

#[test]
fn deploys_that_keep_putting_it_off_make_it_overdue() {
    let mut chain = Chain(Script::new());
    for number in 0..3 {
        let deploy =
            format!(r#"start cron="@every 1m" conflict=TerminateExisting request=r{number}"#);
        chain.play(&[&deploy, "clock +50s"]);
    }
    chain.is(Overdue, "");
}

#[test]
fn an_execution_timeout_is_pointed_out() {
    let chain = Chain::every_minute("execution-timeout=1h");
    assert!(chain.work_of(chain.current()).warnings[0].contains("at 2024-01-01T01:01:00Z"));
}

#[test]
fn a_chain_that_the_server_ends_is_failing_and_one_that_a_person_ends_is_gone() {
    let mut chain = Chain::every_minute("");
    chain.play(&["limits history-count=2", "clock +1m"]).0.play("signal").unwrap();
    chain.is(Failing, "60 Failed");
    chain.play(&[r#"start cron="* * * * *" request=again"#]).is(Failing, "60 Failed");
    let mut chain = Chain::every_minute("");
    assert!(CronListing::of(chain.play(&["terminate"]).current(), Detail::Whole).is_none());
}

#[test]
fn a_run_of_an_earlier_version_knows_the_outcome_of_the_last_one() {
    for (end, state, later) in [(FAIL, Failing, Failing), (SUCCEED, OK, Overdue)] {
        let mut chain = Chain::every_minute("");
        let mut old = chain.play(&["clock +1m", end]).current().clone();
        old.core.cron = None;
        assert_eq!(chain.play(&["clock +119s"]).work_of(&old).state(), state);
        assert_eq!(chain.play(&["clock +1s"]).work_of(&old).state(), later);
    }
}

#[test]
fn the_last_runs_take_little_room() {
    let mut chain = Chain::every_minute("");
    chain.0.quiet = true;
    for _ in 0..RUNS_MAX + 2 {
        chain.play(&["clock +1m", FAIL]);
    }
    assert_eq!(chain.work_of(chain.current()).runs.len(), RUNS_MAX);
    assert!(chain.current().core.cron.as_ref().unwrap().encoded_len() < 4000);
}
