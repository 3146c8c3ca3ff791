//! An operator, who pauses, resumes, cancels and replays. The other scenarios expect the same fates as without a pause.

use proto::steadfast::api::v1::{self as api, FunctionRun, WorkState};
use tonic::Code;

use super::events::{self, Fate};
use super::plan::*;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis};

pub(super) async fn pause(caller: &Caller, name: &str) -> Option<()> {
    let request = api::PauseFunctionRequest {
        namespace: NAMESPACE.to_owned(),
        function_id: function_id(name),
        ..Default::default()
    };
    caller.count("pauses of functions");
    caller.must(name, &request).await.map(drop)
}

/// Resumes all functions from time to time. The attempt of a pause can arrive after its resume, so this never ends.
pub(super) async fn resume(caller: &Caller) -> Option<()> {
    let namespace = NAMESPACE.to_owned();
    let list = api::ListFunctionsRequest { namespace: namespace.clone(), includes_counts: false };
    loop {
        caller.sleep(caller.one_of(&[500, 2_000, 4_000])).await;
        for api::Function { id: function_id, is_paused, .. } in
            caller.must(APP, &list).await?.functions
        {
            if is_paused {
                let request =
                    api::ResumeFunctionRequest { namespace: namespace.clone(), function_id };
                caller.must(APP, &request).await?;
            }
        }
    }
}

fn replay(caller: &Caller, run_id: &str) -> api::RerunFunctionRequest {
    api::RerunFunctionRequest {
        namespace: NAMESPACE.to_owned(),
        function_run_id: run_id.to_owned(),
        request_id: caller.mark("replay"),
        only_if_latest: true,
        ..Default::default()
    }
}

/// Waits until all runs of one event say that its work has this state.
pub(super) async fn await_work(
    caller: &Caller,
    mark: &str,
    runs: &[String],
    state: WorkState,
) -> Option<()> {
    let mut backoff = caller.backoff();
    for id in runs {
        let request = api::DescribeFunctionRunRequest {
            namespace: NAMESPACE.to_owned(),
            function_run_id: id.clone(),
            includes_work_state: true,
        };
        while caller.must(mark, &request).await?.work_state() != state {
            backoff.wait().await;
        }
    }
    Some(())
}

pub(super) async fn check_no_replay(caller: &Caller, mark: &str, run_id: &str) -> Option<()> {
    match caller.call(mark, &replay(caller, run_id)).await {
        Err(refusal) if refusal.code() == Code::AlreadyExists => Some(()),
        answer => caller.fail(mark, format_args!("a needless replay has got {answer:?}")),
    }
}

/// Two people each replay one of the canceled runs of an event, at once. Returns the id of the only new run.
pub(super) async fn replay_any(caller: &Caller, mark: &str, runs: &[String]) -> Option<String> {
    await_work(caller, mark, runs, WorkState::Undone).await?;
    let [one, other] =
        [(); 2].map(|()| replay(caller, &runs[caller.below(runs.len() as u64) as usize]));
    caller.count("replays");
    match tokio::join!(caller.call(mark, &one), caller.call(mark, &other)) {
        (Ok(new), Err(refusal)) | (Err(refusal), Ok(new))
            if refusal.code() == Code::AlreadyExists =>
        {
            Some(new.function_run_id)
        }
        answers => caller.fail(mark, format_args!("two replays have got {answers:?}")),
    }
}

/// The second of two events of [`BRIEFLY_LIMITED`] is dropped if it has arrived within the period of the first.
pub(super) async fn check_period(
    caller: &Caller,
    mark: &str,
    ids: &[String],
    second: Fate,
) -> Option<()> {
    let gap = arrival(caller, &ids[1]).await? - arrival(caller, &ids[0]).await?;
    let is_right = gap == BRIEF_PERIOD || (second == Fate::Dropped) == (gap < BRIEF_PERIOD);
    caller.check(is_right, mark, format_args!("it has {second:?}, {gap} ms after the first event"));
    Some(())
}

/// If two events of a singleton have both waited, the second may only be skipped for a run that takes as long as their gap.
pub(super) async fn check_skip(caller: &Caller, mark: &str, ids: &[String]) -> Option<()> {
    let (first, second) = (arrival(caller, &ids[0]).await?, arrival(caller, &ids[1]).await?);
    let request = api::DescribeFunctionRunRequest {
        namespace: NAMESPACE.to_owned(),
        function_run_id: events::await_outcome(caller, mark, &ids[0]).await?.run_id,
        includes_work_state: false,
    };
    let FunctionRun { create_time, close_time, .. } = caller.must(mark, &request).await?.run?;
    let (took, gap) = (millis(close_time).saturating_sub(millis(create_time)), second - first);
    let is_right = took + caller.clock_error() + ROUNDING >= gap;
    caller.check(
        is_right,
        mark,
        format_args!("a run of {took} ms has skipped an event after {gap} ms"),
    );
    Some(())
}

/// Whether an event has not started its run yet because of a pause.
pub(super) async fn is_held(caller: &Caller, id: &str) -> Option<bool> {
    let outcomes = describe(caller, id).await?.outcomes;
    Some(outcomes.iter().any(|outcome| outcome.kind() == api::event_outcome::Kind::Held))
}

/// Each of two spans is cut to whole milliseconds.
const ROUNDING: Millis = 2;

async fn describe(caller: &Caller, id: &str) -> Option<api::Event> {
    let request = api::DescribeEventRequest { namespace: NAMESPACE.to_owned(), id: id.to_owned() };
    caller.must(id, &request).await?.event
}

async fn arrival(caller: &Caller, id: &str) -> Option<Millis> {
    Some(millis(describe(caller, id).await?.receive_time))
}

fn millis(time: Option<proto::Timestamp>) -> Millis {
    time.map_or(0, |time| (time.seconds * 1000 + i64::from(time.nanos) / 1_000_000).unsigned_abs())
}
