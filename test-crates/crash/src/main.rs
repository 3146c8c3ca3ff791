//! The command line of the kill loop.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use steadfast_crash::Error;
use steadfast_crash::kill_loop::chaos::{self, Fault, hand_overs, on_cassandra};
use steadfast_crash::kill_loop::{self, Options, Report};
use steadfast_crash::power::{Exposure, Syncs};

/// Kills the server many times under load, and checks that it loses no acknowledged work.
///
/// The server is the program in the same folder as this one, or the program in STEADFAST_BINARY. Exit code 0: there were
/// no errors. 1: the run failed. 2: the server did something wrong.
#[derive(Debug, Parser)]
#[command(name = "steadfast-crash", version)]
struct Arguments {
    /// How often the server is killed.
    #[arg(long, default_value_t = 20)]
    kills: u64,
    /// Make each kill a power failure: take back all or some of the writes that no sync has covered. This needs Linux,
    /// rustc, and a dynamically linked server.
    #[arg(long, conflicts_with_all = ["store", "chaos", "hand_overs"])]
    power_failures: bool,
    /// Test this program: syncs cover nothing, so it must find lost work.
    #[arg(long, requires = "power_failures")]
    ignore_syncs: bool,
    /// All random choices depend on this seed. The default is a random seed, which the program prints.
    #[arg(long)]
    seed: Option<u64>,
    /// How many workflows run at a time.
    #[arg(long, default_value_t = 24)]
    concurrency: u64,
    /// Number of pairs of workers.
    #[arg(long, default_value_t = 4)]
    workers: u64,
    /// Each client rests this long before its next workflow, job or event. With 2000, the load needs little CPU.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=10_000))]
    rest: u64,
    /// The longest time from a start to the next kill, in milliseconds.
    #[arg(long, default_value_t = 1_500)]
    life_max: u64,
    /// Check the database file each time after this many kills. 0 means only at the end.
    #[arg(long, default_value_t = 5)]
    check_every: u64,
    /// Folder of the database. The program does not delete it. The default is a temporary folder, which the program
    /// deletes unless something was wrong.
    #[arg(long)]
    folder: Option<PathBuf>,
    /// The URL of an empty PostgreSQL database, which the server uses instead of a file.
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    /// Start PostgreSQL and three nodes instead, and disturb them for this long. Each kind of fault happens at least once.
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["store", "kills", "check_every"])]
    chaos: Option<u64>,
    /// Use the replicas of `tests/run --cassandra` in place of PostgreSQL. This program and the server need the feature
    /// `steadfast/cassandra`.
    #[arg(long, requires = "chaos")]
    cassandra: bool,
    /// The kinds of faults in the cluster. The default is all that exist with its database.
    #[arg(long, requires = "chaos", value_delimiter = ',')]
    faults: Vec<Fault>,
    /// Put no load on the cluster. An idle node has a longer lease, so others replace it later.
    #[arg(long, requires = "chaos")]
    idle: bool,
    /// Start two sites with two nodes each instead, and hand the work over and back this many times. It prints each gap.
    #[arg(long, value_name = "N", conflicts_with_all = ["store", "kills", "check_every", "chaos"])]
    hand_overs: Option<u64>,
    /// Only check this database file, which no server may have open.
    #[arg(long, conflicts_with = "folder")]
    check_file: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
enum RunError {
    #[error(transparent)]
    Runtime(std::io::Error),
    #[error("no temporary folder: {0}")]
    NoTemporaryFolder(std::io::Error),
    #[error("{}: {source}", path.display())]
    Folder { path: PathBuf, source: std::io::Error },
    #[error("{source}; see {}", kept.display())]
    Run { source: Error, kept: PathBuf },
    #[error(transparent)]
    Check(#[from] Error),
}

fn main() -> ExitCode {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let outcome = match runtime {
        Ok(runtime) => runtime.block_on(run(Arguments::parse())),
        Err(error) => Err(RunError::Runtime(error)),
    };
    outcome.unwrap_or_else(|message| {
        // If this fails, there is no way to report it.
        let _ = writeln!(std::io::stderr(), "steadfast-crash: {message}");
        ExitCode::FAILURE
    })
}

async fn check_file(path: &Path) -> Result<ExitCode, RunError> {
    let found = steadfast_crash::stored_data::check(path).await?;
    say(&format!("{} runs, {} of them open", found.runs, found.open));
    for problem in &found.problems {
        say(problem);
    }
    Ok(if found.problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(2) })
}

async fn run(arguments: Arguments) -> Result<ExitCode, RunError> {
    if let Some(path) = &arguments.check_file {
        return check_file(path).await;
    }
    let temporary = tempfile::tempdir().map_err(RunError::NoTemporaryFolder)?;
    let folder = arguments.folder.clone().unwrap_or_else(|| temporary.path().to_owned());
    std::fs::create_dir_all(&folder)
        .map_err(|source| RunError::Folder { path: folder.clone(), source })?;
    let seed = arguments.seed.unwrap_or_else(|| uuid::Uuid::new_v4().as_u64_pair().0 >> 16);
    say(&format!("seed {seed}"));
    let syncs = if arguments.ignore_syncs { Syncs::Ignored } else { Syncs::Honoured };
    let options = Options {
        counts_min: &[],
        kills: arguments.kills,
        power_failures: arguments.power_failures.then_some(syncs),
        seed,
        concurrency: arguments.concurrency,
        workers: arguments.workers,
        rest: Duration::from_millis(arguments.rest),
        life_max: arguments.life_max,
        awaits_redo_log: arguments.store.is_none(),
        check_every: arguments.check_every,
        folder,
        postgres: arguments.store.clone(),
    };
    let report = match disturb(&arguments, &options).await {
        Ok(report) => report,
        Err(source) => return Err(RunError::Run { source, kept: temporary.keep() }),
    };
    for (what, count) in &report.counts {
        say(&format!("{count:>9} {what}"));
    }
    for (file, Exposure { changed, uncovered }) in &report.exposures {
        say(&format!(
            "{changed:>9} power failures after writes to {file}, {uncovered} before their sync"
        ));
    }
    if report.finding_count == 0 {
        say("no errors found");
        return Ok(ExitCode::SUCCESS);
    }
    for finding in &report.findings {
        say(finding);
    }
    let kept = temporary.keep();
    let folder = arguments.folder.unwrap_or(kept);
    say(&format!("{} findings; see {}", report.finding_count, folder.display()));
    Ok(ExitCode::from(2))
}

async fn disturb(arguments: &Arguments, options: &Options) -> Result<Report, Error> {
    if let Some(rounds) = arguments.hand_overs {
        return hand_overs::run(options, rounds, |gap| say(&gap.to_string())).await;
    }
    let Some(duration) = arguments.chaos.map(Duration::from_secs) else {
        return kill_loop::run(options).await;
    };
    let plan = chaos::Plan { duration, faults: arguments.faults.clone(), is_idle: arguments.idle };
    let (report, pauses) = if arguments.cassandra {
        on_cassandra::run(options, &plan, say).await?
    } else {
        chaos::run(options, &plan).await?
    };
    say(&pauses.to_string());
    Ok(report)
}

fn say(line: &str) {
    // If the reader has closed the pipe, the run has not failed.
    let _ = writeln!(std::io::stdout(), "{line}");
}
