//! Short crash runs. CONTRIBUTING.md has the commands for long ones.
//! Their seed is fixed, so that it does not fail an unrelated change. `STEADFAST_KILL_SEED` sets another one.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

use std::time::Duration;

use steadfast_crash::Error;
use steadfast_crash::kill_loop::{self, Options, Report, chaos};
use tokio::sync::RwLock;

/// The run with two sites has four nodes and two databases. It runs alone, because the others would starve beside it on two cores.
static MACHINE: RwLock<()> = RwLock::const_new(());

/// A run proves something only if the server did enough work.
const COUNTS_MIN: &[(&str, u64)] = &[
    ("starts", 15),
    ("signals", 15),
    ("activities completed", 15),
    ("heartbeats", 15),
    ("workflows ended", 15),
    ("updates", 2),
    ("resets", 2),
    ("standalone activities completed", 2),
    ("batch operations ended", 1),
    ("Nexus operations ended", 1),
    ("jobs", 10),
    ("events that have led to a run", 10),
    ("workflows under limit rules", 5),
    ("appends", 10),
    ("workflows with large payloads", 1),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_acknowledged_work_is_lost_in_fifteen_kills() {
    run(15, 800, None, kill_loop::run).await;
}

#[cfg(target_os = "linux")]
mod power {
    use steadfast_crash::power::Syncs;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "slow"]
    async fn no_acknowledged_work_is_lost_in_power_failures() {
        let fail = async |options: &Options| {
            let power_failures = Some(Syncs::Honoured);
            let report = kill_loop::run(&Options {
                power_failures,
                awaits_redo_log: true,
                ..options.clone()
            })
            .await?;
            assert!(
                report.exposures.keys().any(|file| file.ends_with("-redo")),
                "no redo log was used: {:?}",
                report.findings
            );
            Ok(report)
        };
        run(3, 300, None, fail).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "slow"]
    async fn work_is_lost_if_syncs_cover_nothing() {
        let folder = Evidence(tempfile::tempdir().unwrap());
        // The second server works until it uses its redo log, so it has open workflows when the power fails.
        let options = Options {
            power_failures: Some(Syncs::Ignored),
            awaits_redo_log: true,
            ..options(2, 100, &folder)
        };
        let findings = kill_loop::run(&options).await.unwrap().findings;
        let is_loss = |text: &String| text.contains("was not found");
        assert!(findings.iter().any(is_loss), "{findings:?}");
    }
}

/// Each start waits for the lease of the killed server, so there are fewer kills.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn no_acknowledged_work_is_lost_on_postgres() {
    let postgres = test_postgres::Postgres::start();
    run(8, 1800, Some(postgres.url()), kill_loop::run).await;
}

/// Each kind of fault happens once. `steadfast-crash --chaos 3600` goes on for an hour.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn no_acknowledged_work_is_lost_in_a_cluster() {
    let disturb = async |options: &Options| {
        let plan = chaos::Plan { duration: Duration::ZERO, faults: Vec::new(), is_idle: false };
        let (report, pauses) = chaos::run(options, &plan).await?;
        println!("{pauses}");
        // Without these, the check for stale answers would prove nothing.
        assert!(report.counts.get("reads of witnesses") >= Some(&8), "{:?}", report.counts);
        Ok(report)
    };
    run(0, 800, None, disturb).await;
}

mod nightly {
    use super::*;

    /// `steadfast-crash --hand-overs 20` does this more often, and prints the gaps.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "slow, and needs PostgreSQL"]
    async fn no_acknowledged_work_is_lost_in_a_hand_over_there_and_back() {
        let hand_over = async |options: &Options| {
            let options =
                Options { concurrency: 4, rest: Duration::from_millis(200), ..options.clone() };
            let report = chaos::hand_overs::run(&options, 1, |gap| println!("{gap}")).await?;
            assert_eq!(report.counts.get("hand-overs"), Some(&2));
            Ok(report)
        };
        let _alone = MACHINE.write().await;
        run_now(0, 800, None, hand_over).await;
    }
}

fn options(kills: u64, life_max: u64, folder: &Evidence) -> Options {
    let seed = std::env::var("STEADFAST_KILL_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("seed {seed}");
    Options {
        kills,
        power_failures: None,
        seed,
        concurrency: 16,
        workers: 4,
        rest: Duration::ZERO,
        life_max,
        awaits_redo_log: false,
        check_every: 5,
        folder: folder.0.path().to_owned(),
        postgres: None,
        counts_min: COUNTS_MIN,
    }
}

async fn run(
    kills: u64,
    life_max: u64,
    postgres: Option<String>,
    disturb: impl AsyncFnOnce(&Options) -> Result<Report, Error>,
) {
    let _shared = MACHINE.read().await;
    run_now(kills, life_max, postgres, disturb).await;
}

async fn run_now(
    kills: u64,
    life_max: u64,
    postgres: Option<String>,
    disturb: impl AsyncFnOnce(&Options) -> Result<Report, Error>,
) {
    let folder = Evidence(tempfile::tempdir().unwrap());
    let options = Options { postgres, ..options(kills, life_max, &folder) };
    let seed = options.seed;
    let report = disturb(&options).await.unwrap();
    assert!(
        report.findings.is_empty(),
        "seed {seed}: {} findings, such as:\n{}",
        report.finding_count,
        report.findings.join("\n")
    );
    // The actions of schedules are only counted at the end, so the run cannot wait for them.
    for (what, least) in COUNTS_MIN.iter().chain(&[("actions of schedules", 2)]) {
        assert!(
            report.counts.get(what).is_some_and(|count| count >= least),
            "{what}: {:?}",
            report.counts
        );
    }
}

/// The folder of a run. A seed does not repeat the timing, so a test that fails keeps it, and prints the ends of its logs.
struct Evidence(tempfile::TempDir);

impl Drop for Evidence {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        self.0.disable_cleanup(true);
        println!("the files are in {}", self.0.path().display());
        let paths = self.0.path().read_dir().into_iter().flatten().flatten().map(|it| it.path());
        for path in paths.filter(|path| path.extension().is_some_and(|it| it == "log")) {
            let log = std::fs::read_to_string(&path).unwrap_or_default();
            let lines = Vec::from_iter(log.lines());
            let end = lines[lines.len().saturating_sub(30)..].join("\n");
            println!("{} ends with:\n{end}", path.display());
        }
    }
}
