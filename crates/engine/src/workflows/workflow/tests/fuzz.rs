//! Random worlds: a few workflow ids, and any input at any time, twice, late, stale or never. Every input is a line of
//! a story, so that a failure prints a story that can be kept.
//!
//! `STEADFAST_FUZZ_SEEDS=100000` tries that many seeds, from `STEADFAST_FUZZ_FROM` on;
//! `STEADFAST_FUZZ_SEED=7` only this one.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use proto::temporal::api::history::v1::history_event::Attributes;

use super::script::{Fault, Script};
use crate::tests::random::Random;
use crate::workflows::workflow::state::{FirstTask, State};

/// How many seeds every test run tries. They take a few seconds.
const SEEDS: u64 = 60;
/// Inputs of one world.
const STEPS: usize = 150;

#[test]
fn random_worlds_keep_the_invariants() {
    if let Ok(seed) = std::env::var("STEADFAST_FUZZ_SEED") {
        return world(seed.parse().expect("a number"));
    }
    for seed in crate::tests::random::seeds(SEEDS) {
        world(seed);
    }
}

/// Plays one world. Panics with a shortened story when an invariant breaks.
fn world(seed: u64) {
    let mut random = Random(seed);
    let mut script = quiet();
    let mut story = Story::default();
    let mut fault = None;
    if random.percent(40) {
        fault = play(&mut script, &mut story, random.limits());
    }
    if random.percent(15) {
        for kind in ["workflow", "activity"] {
            for version in ["d:b1", "d:b2"] {
                let line = format!("deployment registers version={version} kind={kind}");
                fault = fault.or_else(|| play(&mut script, &mut story, line));
            }
        }
    }
    while fault.is_none() && story.applied < STEPS {
        let line = random.line(&script);
        fault = play(&mut script, &mut story, line);
    }
    if let Some(fault) = fault.or_else(|| settle(&mut script)) {
        let (story, fault) = shortened(story.lines, fault);
        let blocks: Vec<String> = story.iter().map(|line| format!("{line}\n----\n")).collect();
        panic!("seed {seed}: {fault}\n\n{}", blocks.join("\n"));
    }
}

fn quiet() -> Script {
    let mut script = Script::new();
    script.quiet = true;
    script
}

#[derive(Default)]
struct Story {
    /// Also those that did not apply: such a line may have changed the world, with the poll that it begins with.
    lines: Vec<String>,
    applied: usize,
}

/// Plays one line and returns what broke.
fn play(script: &mut Script, story: &mut Story, line: String) -> Option<String> {
    let played = catch_unwind(AssertUnwindSafe(|| script.play(&line)));
    story.lines.push(line);
    match played {
        Ok(Ok(_)) => {
            story.applied += 1;
            None
        }
        Ok(Err(Fault::Line(_))) => None,
        Ok(Err(Fault::Broken(fault))) => Some(fault),
        Err(_) => Some("a panic".to_owned()),
    }
}

/// Delivers everything, and lets children ask that wait for nothing. Returns what is wrong then.
fn settle(script: &mut Script) -> Option<String> {
    let mut ignored = Story::default();
    for _ in 0..8 {
        for line in ["resend", "deliver all", "clock +10s"] {
            let fault = play(script, &mut ignored, line.to_owned());
            if fault.is_some() {
                return fault;
            }
        }
    }
    settled(script).err()
}

/// Removes all lines from a story that are not needed to break the invariant.
fn shortened(mut story: Vec<String>, mut fault: String) -> (Vec<String>, String) {
    let mut chunk = story.len() / 2;
    while chunk > 0 {
        let mut at = 0;
        let before = story.len();
        while at < story.len() {
            let mut shorter = story.clone();
            shorter.drain(at..(at + chunk).min(story.len()));
            let mut script = quiet();
            let mut played = Story::default();
            let broken = shorter
                .into_iter()
                .find_map(|line| play(&mut script, &mut played, line))
                .or_else(|| settle(&mut script));
            match broken {
                Some(broken) => (story, fault) = (played.lines, broken),
                None => at += chunk,
            }
        }
        if chunk > 1 || story.len() == before {
            chunk /= 2;
        }
    }
    (story, fault)
}

/// When all messages have arrived, no run waits for one.
fn settled(script: &Script) -> Result<(), String> {
    let runs = &script.world.runs;
    for run in runs {
        let state = &run.state;
        if !state.outbox.is_empty() {
            return Err(format!("{}: not answered: {:?}", run.label, state.outbox));
        }
        if !state.is_open() {
            continue;
        }
        if state.core.first_task == FirstTask::AwaitsParent {
            return Err(format!("{} still waits for its parent", run.label));
        }
        if !state.external_signals.is_empty() || !state.external_cancels.is_empty() {
            let all_buffered = !state.buffered.is_empty();
            if !all_buffered {
                return Err(format!("{}: a signal or cancel is without answer", run.label));
            }
        }
        for (id, child) in state.children.iter().filter(|(_, c)| !c.closing) {
            // A child that was asked for before a reset knows the run that asked.
            let parent = state.origin_of(*id);
            let of_ours = |other: &&super::world::Run| {
                let start = &other.state.core.start.attributes;
                start.parent_initiated_event_id == *id
                    && start.parent_workflow_execution.as_ref().is_some_and(|p| p.run_id == parent)
            };
            let last = runs.iter().rfind(of_ours);
            let alive = last.is_some_and(|run| run.state.is_open());
            if child.started.is_none() || !alive {
                return Err(format!("{}: nothing more is heard of child {id}", run.label));
            }
        }
    }
    script.world.check_jobs()?;
    taken_once(script)?;
    started_once(script)
}

/// A start that is sent again never begins another chain right after its own, unless the retention of that has passed.
fn started_once(script: &Script) -> Result<(), String> {
    let mut last = BTreeMap::new();
    for (index, run) in script.world.runs.iter().enumerate() {
        let state = &run.state;
        let before = last
            .insert(&state.workflow_id, run)
            .filter(|before| before.gone_at.is_none_or(|count| count > index))
            .map(|before| &before.state);
        let Some(before) = before.filter(|_| state.core.start.reset.is_none()) else {
            continue;
        };
        let (request_id, chain) = (&state.core.start.request_id, state.first_execution_run_id());
        // The same id on a signal-with-start is a different request, if only a start had it before.
        let signaled = |state: &State| {
            let seen = state.request_ids.get(request_id);
            seen.is_some_and(|seen| seen.signaled)
        };
        if chain != before.first_execution_run_id()
            && before.core.start.request_id == *request_id
            && signaled(state) == signaled(before)
        {
            return Err(format!("{request_id} began {} twice", state.workflow_id));
        }
    }
    Ok(())
}

/// A signal between workflows is accepted once, even if the run that accepted it has closed; a client's signal once per
/// chain.
fn taken_once(script: &Script) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    // A run that was opened by a reset has events of another one.
    let runs = script.world.runs.iter();
    for run in runs.filter(|run| run.state.core.start.reset.is_none()) {
        for event in &run.audit.history {
            let Some(Attributes::WorkflowExecutionSignaledEventAttributes(a)) = &event.attributes
            else {
                continue;
            };
            let of_client = a.external_workflow_execution.is_none();
            let chain = of_client.then(|| run.state.first_execution_run_id());
            if !a.request_id.is_empty() && !seen.insert((chain, &a.request_id)) {
                return Err(format!("{}: signal {} was taken before", run.label, a.request_id));
            }
        }
    }
    Ok(())
}
