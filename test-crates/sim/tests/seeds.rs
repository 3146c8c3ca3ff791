//! Runs the simulation as a program.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

use std::process::Command;

fn simulate(arguments: &[&str]) -> String {
    let output =
        Command::new(env!("CARGO_BIN_EXE_steadfast-sim")).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    text
}

/// Runs `count` seeds, and further ones until all of `wanted` has happened, so that no test needs a lucky seed. Each seed must pass.
fn assert_seeds_reach(count: u32, arguments: &[&str], wanted: &[&str]) {
    const FURTHER: u32 = 10;
    let mut missing = wanted.to_vec();
    let further = (count..10 * count).step_by(FURTHER as usize).map(|first| (first, FURTHER));
    for (first, count) in std::iter::once((0, count)).chain(further) {
        let seeds = [format!("--first={first}"), format!("--seeds={count}")];
        let summary = simulate(&[&[&*seeds[0], &*seeds[1]], arguments].concat());
        missing.retain(|what| !summary.contains(what));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no seed has {missing:?}");
}

#[test]
fn the_first_seeds_keep_the_guarantees() {
    let summary = simulate(&["--seeds", "2"]);
    assert!(summary.contains("\n2 seeds in "), "{summary}");
    assert!(summary.contains("answers checked for linearizability"), "{summary}");
}

/// A seed takes seconds of CPU without optimisation, so each change runs only a few of each mode.
mod fixed_seeds {
    use super::*;

    #[test]
    #[ignore = "slow"]
    fn each_mode_keeps_its_guarantees() {
        for mode in ["--sites", "--failovers", "--outbox", "--schedules", "--cassandra"] {
            let summary = simulate(&[mode, "--seeds", "4"]);
            assert!(summary.contains("\n4 seeds in "), "{mode}: {summary}");
        }
    }

    #[test]
    #[ignore = "slow"]
    fn a_seed_repeats_exactly() {
        // The first has all scenarios and a cold store, and the second has many workflows and the store for Cassandra.
        let traces = ["--seed 4", "--seed 5 --cassandra"].map(|seed| {
            let [first, second] = [(); 2].map(|()| simulate(&Vec::from_iter(seed.split(' '))));
            let difference = first.lines().zip(second.lines()).find(|(one, other)| one != other);
            assert_eq!(difference, None, "seed {seed}");
            assert_eq!(first.len(), second.len(), "seed {seed}");
            first
        });
        assert!(traces[0] != traces[1]);
    }
}

/// Together, these run at least 220 seeds, so their suite uses the optimised build.
mod many_seeds {
    use super::*;

    /// With these, each choice of scenarios has a gentle seed.
    const SEEDS: u32 = 40;

    #[test]
    #[ignore = "slow"]
    fn the_cluster_keeps_its_guarantees_under_faults() {
        // Without these, the seeds would prove little.
        let wanted = [
            "members fenced",
            "zombies that found that they are fenced",
            "hand-overs",
            "rolling restarts",
            "lost answers",
            "commits that got through without an answer",
            "answers checked for linearizability",
            "children",
            "heartbeats",
            "terminations",
            "updates",
            "batch operations ended",
            "Nexus operations ended",
            "standalone activities ended",
            "namespaces",
            "entities",
            "pauses of workflows",
            "jobs that have stalled",
            "deduplicated jobs",
            "steps of jobs that an earlier attempt had stored",
            "flows across tags",
            "retries of steps",
            "checkpoints",
            "runs that have deferred a function",
            "repeated events",
            "events that steps have sent",
            "events that flow control has dropped",
            "canceled runs",
            "singletons",
            "pauses of functions",
            "pauses that outlast the retention",
            "throttles",
            "workflows that rules have started",
            "workflows under limit rules",
            "standalone activities under limit rules",
            "rates of limit rules",
            "streams of workflows",
            "streams of activities",
            "streams of jobs",
            "streams of function runs",
            "streams without an owner",
            "repeated appends",
            "retries of producers",
            "deleted streams",
            "resets of writing activities",
            "resets of writing workflows",
            "executions that a stream shows alone",
            "streams of runs that expire",
            "resets of runs with large payloads",
            "envelopes",
            "cold runs with chunks",
            "runs that have expired",
            "archived runs that have expired",
            "cold histories compared",
            "recalled runs",
            "purged runs",
            "packs deleted",
            "kills after a pack's row",
            "kills after an upload",
            "kills after a pack was read back",
            "kills after a cut",
            "starts while the buckets are cut off",
        ];
        assert_seeds_reach(2 * SEEDS, &[], &wanted);
    }

    #[test]
    #[ignore = "slow"]
    fn two_sites_never_work_together_and_a_hand_over_loses_nothing() {
        // With these, each choice of scenarios has both kinds of switch.
        let wanted = [
            "take-overs that lose work",
            "take-overs that repeat an attempt",
            "nodes that their guard has stopped",
            "nodes that have read of a take-over",
            "hand-overs between sites",
            "nodes that drain for a hand-over",
        ];
        assert_seeds_reach(10, &["--sites"], &wanted);
    }

    #[test]
    #[ignore = "slow"]
    fn results_follow_from_their_histories_after_failovers() {
        let wanted = [
            "failovers that lose commits",
            "failovers that lose nothing",
            "resets by the operator",
            "completions refused after a loss",
        ];
        assert_seeds_reach(SEEDS, &["--failovers"], &wanted);
    }

    #[test]
    #[ignore = "slow"]
    fn the_work_of_each_committed_transaction_is_accepted_once() {
        let wanted = [
            "transactions of an application",
            "rows of the outbox that were delivered again",
            "late deliveries of deleted rows",
        ];
        assert_seeds_reach(20, &["--outbox"], &wanted);
    }

    #[test]
    #[ignore = "slow"]
    fn schedules_keep_their_guarantees_under_faults() {
        let wanted = [
            "due times checked",
            "runs by hand",
            "refused runs",
            "pauses of schedules",
            "skipped due times",
            "canceled runs of schedules",
            "canceled actions that have continued as new",
            "schedules that end as failing",
        ];
        assert_seeds_reach(SEEDS, &["--schedules"], &wanted);
    }

    #[test]
    #[ignore = "slow"]
    fn the_store_for_cassandra_meets_all_faults_and_operators() {
        let wanted = [
            "fault: unreliable replicas",
            "fault: full disk",
            "zombies that found that they are fenced",
            "Cassandra: reads of pages",
            "Cassandra: deletions of pages",
            "Cassandra: deletions in logs",
            "pauses of functions",
            "resets of runs with large payloads",
        ];
        assert_seeds_reach(SEEDS / 2, &["--cassandra"], &wanted);
        assert_seeds_reach(10, &["--cassandra", "--schedules"], &["pauses of schedules"]);
    }
}

/// These show that the checks can fail.
mod nightly {
    use super::*;

    fn finds(seed: u32, arguments: &[&str], problem: &str) -> bool {
        let mut command = Command::new(env!("CARGO_BIN_EXE_steadfast-sim"));
        command.args(["--outline", "--seed", &seed.to_string()]).args(arguments);
        let output = command.output().unwrap();
        !output.status.success() && String::from_utf8_lossy(&output.stdout).contains(problem)
    }

    #[test]
    #[ignore = "slow"]
    fn a_loss_that_goes_unnoticed_falsifies_a_result() {
        let plant = ["--failovers", "--plant", "unnoticed-loss"];
        assert!((0..100).any(|seed| finds(seed, &plant, "but its history gives")));
    }

    #[test]
    #[ignore = "slow"]
    fn the_checks_of_cold_runs_find_planted_mistakes() {
        for (plant, problem) in [
            ("no-read-back", "cannot be read from"),
            ("blind-collector", "is retired, and a pointer names it"),
        ] {
            assert!(
                (1..300).step_by(3).any(|seed| finds(seed, &["--plant", plant], problem)),
                "{plant}"
            );
        }
    }
}
