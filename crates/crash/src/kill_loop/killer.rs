//! A crash run: it starts the server, puts load on it, kills it and starts it again. At the end it checks all data.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use store::PostgresStore;
use tokio::task::JoinSet;
use tonic::Code;

use super::context::Context;
use super::{activity_worker, clients, scenarios, verify, workflow_worker, workloads};
use crate::check::file;
use crate::error::Error;
use crate::power::{Disk, Exposure, Syncs};
use crate::process::{Server, Start, beside, copy_database};
use crate::random::Random;
use crate::scenarios::{Scenarios, Subject};

/// How long the workflows may run after the last start of the server. Their own timeouts are a few seconds.
const PATIENCE: Duration = Duration::from_secs(180);

/// How long the final checks may go on after a finding.
const GRACE: Duration = Duration::from_secs(60);

/// How many hubs run at a time: workflows with long histories.
const HUBS: u64 = 2;

#[derive(Debug, Clone)]
pub struct Options {
    /// How often the server is killed.
    pub kills: u64,
    /// If this is set, the power fails each time that the server is killed or has stopped.
    pub power_failures: Option<Syncs>,
    /// All random choices depend on this seed.
    pub seed: u64,
    /// How many workflows run at a time.
    pub concurrency: u64,
    /// How many workers there are for workflow tasks. Every second one has a sticky queue.
    pub workers: u64,
    /// How long each client rests before its next workflow, job or event. This lowers the load.
    pub rest: Duration,
    /// The longest time between a start of the server and the next kill, in ms.
    pub life_max: u64,
    /// Whether every second server works until it has written to its redo log. Its `life_max` counts from then.
    pub awaits_redo_log: bool,
    /// The database file is checked each time after this many kills. 0 means never.
    pub check_every: u64,
    /// The folder of the database.
    pub folder: PathBuf,
    /// The URL of an empty PostgreSQL database, which the server uses instead of a file.
    pub postgres: Option<String>,
    /// After the last fault, the load goes on until [`Report::counts`] has at least these numbers, but for a minute at most.
    pub counts_min: &'static [(&'static str, u64)],
}

#[derive(Debug, Default)]
pub struct Report {
    /// Descriptions of the first errors of the server.
    pub findings: Vec<String>,
    /// The number of all errors.
    pub finding_count: u64,
    /// How often each kind of action happened.
    pub counts: BTreeMap<&'static str, u64>,
    /// What the power failures did to each file, by its name.
    pub exposures: BTreeMap<String, Exposure>,
}

pub async fn run(options: &Options) -> Result<Report, Error> {
    let database = options.folder.join("steadfast.db");
    let start =
        options.postgres.as_deref().map_or_else(|| Start::on(&database), Start::on_postgres);
    let start = start?.on_free_ports().with(scenarios::arguments());
    let disk = options.power_failures.map(|syncs| Disk::new(&database, syncs, options.seed));
    let mut disk = disk.transpose()?;
    let start = match &disk {
        Some(disk) => disk.record(start),
        None => start,
    };
    let context = Context::new(options.seed, options.rest);
    let load = start_load(&context, options).await?;
    let mut server = start.serve().await?;
    context.servers.send_replace(vec![server.client().await?]);
    let mut random = Random::new(options.seed);
    for life in 1..=options.kills {
        // More kills would only hide the cause.
        if context.ledger.facts().finding_count > 0 {
            break;
        }
        let uses_redo_log = options.awaits_redo_log && life % 2 == 0;
        if uses_redo_log {
            await_redo_log(&context, &database).await;
        }
        run_for_a_while(&context, &mut random, options.life_max).await;
        match random.below(100) {
            // The next two cases stop the server, which removes its redo log.
            0..15 if uses_redo_log => kill(&context, server).await?,
            0..10 if disk.is_some() => {
                kill_in_checkpoint(&context, server, &database, &mut random).await?
            }
            0..15 => stop(&context, server).await?,
            15..25 => {
                server.pause()?;
                // This is like a machine that sleeps. The seed determines how long.
                tokio::time::sleep(Duration::from_millis(random.below(600))).await;
                server.resume()?;
                kill(&context, server).await?;
            }
            _ => kill(&context, server).await?,
        }
        lose_power(&context, disk.as_mut())?;
        if options.postgres.is_none() && options.check_every > 0 && life % options.check_every == 0
        {
            check_copy(&context, &database, &options.folder.join("copy")).await?;
        }
        if random.percent(20) {
            let life = Duration::from_millis(random.below(150));
            note_panics(&context, &start.kill_after(life).await?);
            context.ledger.count("kills while starting");
            lose_power(&context, disk.as_mut())?;
        }
        server = start.serve().await?;
        context.servers.send_replace(vec![server.client().await?]);
    }
    tokio::select! {
        ended = end_load(&context, load, options) => ended?,
        () = give_up(&context, options) => return Ok(report(&context, 0)),
    }
    stop(&context, server).await?;
    lose_power(&context, disk.as_mut())?;
    let deleting = match &options.postgres {
        Some(url) => check_postgres(&context, url).await?,
        None => check_file(&context, &database).await?,
    };
    let exposures = disk.map(|disk| disk.exposures).unwrap_or_default();
    Ok(Report { exposures, ..report(&context, deleting) })
}

fn lose_power(context: &Context, disk: Option<&mut Disk>) -> Result<(), Error> {
    let Some(disk) = disk else { return Ok(()) };
    disk.lose_power()?;
    context.ledger.count("power failures");
    // The first failure hits a server that has acknowledged requests, or at least created its database.
    if disk.exposures.is_empty() { Err(Error::NotRecorded) } else { Ok(()) }
}

/// Ends if the run has failed and is not worth more waiting. The clients of lost workflows would wait for minutes.
async fn give_up(context: &Context, options: &Options) {
    let (text, grace) = match options.power_failures {
        // One loss is all that this run must show.
        Some(Syncs::Ignored) => (Code::NotFound.description(), Duration::ZERO),
        _ => ("", GRACE),
    };
    while !context.ledger.facts().findings.iter().any(|finding| finding.contains(text)) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    tokio::time::sleep(grace).await;
}

/// `deleting` is the number of executions that are still marked for deletion.
pub(super) fn report(context: &Context, deleting: u64) -> Report {
    if deleting > 0 {
        let text = format!("{deleting} executions marked for deletion still exist");
        context.ledger.finding(text);
    }
    let facts = context.ledger.facts();
    Report {
        findings: facts.findings.clone(),
        finding_count: facts.finding_count,
        counts: facts.counts.clone(),
        exposures: BTreeMap::new(),
    }
}

/// The workers and the clients. They end when this is dropped.
pub(super) struct Load {
    workers: JoinSet<()>,
    clients: JoinSet<()>,
    scenarios: Arc<Scenarios>,
    began: Instant,
}

pub(super) async fn start_load(context: &Arc<Context>, options: &Options) -> Result<Load, Error> {
    let (mut workers, mut clients) = (JoinSet::new(), JoinSet::new());
    for number in 0..options.workers {
        let name = format!("worker-{number}");
        workflow_worker::start(context, &name, number % 2 == 1, &mut workers);
        activity_worker::start(context, &name, 4, &mut workers);
    }
    for number in 0..options.concurrency {
        clients.spawn(clients::run(Arc::clone(context), format!("w{number}")));
    }
    for number in 0..HUBS {
        clients.spawn(clients::run_hubs(Arc::clone(context), format!("hub{number}")));
    }
    workloads::start(context, &mut clients, &mut workers);
    // A run that ignores syncs must lose a workflow, and the first finding ends its kills.
    let subjects =
        if options.power_failures == Some(Syncs::Ignored) { &[][..] } else { &Subject::ALL };
    let scenarios = scenarios::start(context, subjects, &mut clients, &mut workers).await?;
    Ok(Load { workers, clients, scenarios, began: Instant::now() })
}

/// Waits until all workflows have ended, and compares them with what was acknowledged.
pub(super) async fn end_load(
    context: &Arc<Context>,
    load: Load,
    options: &Options,
) -> Result<(), Error> {
    let is_reached =
        |(what, least): &(&str, u64)| context.ledger.facts().counts.get(what) >= Some(least);
    let mut acknowledged = context.ledger.acknowledged.subscribe();
    let enough = acknowledged.wait_for(|_| options.counts_min.iter().all(is_reached));
    // The report shows what is missing.
    drop(tokio::time::timeout(Duration::from_secs(60), enough).await);
    context.stopping.send_replace(true);
    await_ends(context, load.clients).await;
    if tokio::time::timeout(PATIENCE, load.scenarios.finish()).await.is_err() {
        context.ledger.finding(String::from("a permit has leaked, or some work does not end"));
    }
    for mark in load.scenarios.unfinished() {
        context.ledger.finding(format!("the scenario {mark} does not end"));
    }
    drop(load.workers);
    // A longer run has more data to read.
    let timeout = PATIENCE.max(load.began.elapsed());
    if tokio::time::timeout(timeout, load.scenarios.verify()).await.is_err() {
        context.ledger.finding(String::from("the data of the scenarios cannot be read in time"));
    }
    verify::histories(context).await?;
    workloads::verify(context).await
}

/// Waits for a random time, and until the server has acknowledged some requests.
pub(super) async fn run_for_a_while(context: &Context, random: &mut Random, life_max: u64) {
    let goal = *context.ledger.acknowledged.borrow() + random.below(20);
    // The seed determines this moment. There is no condition to wait for.
    tokio::time::sleep(Duration::from_millis(random.below(life_max))).await;
    await_acknowledged(context, goal).await;
}

/// A server bypasses its redo log at first, and the file may be that of the last server.
async fn await_redo_log(context: &Context, database: &Path) {
    let changed = || beside(database, "-redo").metadata().and_then(|found| found.modified()).ok();
    let (before, end) = (changed(), Instant::now() + GRACE);
    while changed() == before {
        if Instant::now() > end {
            return context.ledger.finding(String::from("a server has not used its redo log"));
        }
        let goal = *context.ledger.acknowledged.borrow() + 10;
        await_acknowledged(context, goal).await;
    }
}

async fn await_acknowledged(context: &Context, goal: u64) {
    let mut acknowledged = context.ledger.acknowledged.subscribe();
    while *acknowledged.borrow_and_update() < goal {
        if tokio::time::timeout(Duration::from_secs(30), acknowledged.changed()).await.is_err() {
            return context.ledger.finding(String::from("a server acknowledged nothing for 30 s"));
        }
    }
}

async fn await_ends(context: &Context, mut clients: JoinSet<()>) {
    let all = async { while clients.join_next().await.is_some() {} };
    if tokio::time::timeout(PATIENCE, all).await.is_err() {
        let text =
            format!("clients are still waiting {} s after the last kill", PATIENCE.as_secs());
        context.ledger.finding(text);
        let open: Vec<String> =
            context.ledger.facts().open().into_iter().map(str::to_owned).collect();
        for id in open {
            context.ledger.finding(format!("{id}: it does not end"));
        }
    }
}

async fn kill(context: &Context, mut server: Server) -> Result<(), Error> {
    context.servers.send_replace(Vec::new());
    server.kill().await?;
    note_panics(context, &server.stderr());
    context.ledger.count("kills");
    Ok(())
}

/// Asks a server to stop, and kills it soon after it has begun to copy its log into the file. A random moment would rarely hit
/// a checkpoint.
async fn kill_in_checkpoint(
    context: &Context,
    mut server: Server,
    database: &Path,
    random: &mut Random,
) -> Result<(), Error> {
    let modified = || {
        database.metadata().and_then(|it| it.modified()).map_err(Error::io("look at the database"))
    };
    let (before, until) = (modified()?, Instant::now() + PATIENCE);
    server.terminate()?;
    while server.is_running() && modified()? == before && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    tokio::time::sleep(Duration::from_millis(random.below(10))).await;
    if server.is_running() {
        kill(context, server).await
    } else {
        await_stop(context, server).await
    }
}

/// Asks a server to stop. It must end without an error under any load.
async fn stop(context: &Context, server: Server) -> Result<(), Error> {
    server.terminate()?;
    await_stop(context, server).await
}

async fn await_stop(context: &Context, mut server: Server) -> Result<(), Error> {
    let (status, stderr) = server.ended().await?;
    context.servers.send_replace(Vec::new());
    context.ledger.count("stops");
    note_panics(context, &stderr);
    if status.code() != Some(0) {
        context.ledger.finding(format!("after a request to stop, the server ended with {status}"));
    }
    Ok(())
}

pub(super) fn note_panics(context: &Context, stderr: &str) {
    for line in stderr.lines().filter(|line| line.contains("panicked") || line.contains("ERROR")) {
        context.ledger.finding(format!("the server logged: {line}"));
    }
}

async fn check_copy(context: &Context, database: &Path, folder: &Path) -> Result<(), Error> {
    std::fs::create_dir_all(folder).map_err(Error::io("make a folder"))?;
    let copy = folder.join("steadfast.db");
    copy_database(database, &copy)?;
    check_file(context, &copy).await?;
    context.ledger.count("database files checked as a crash left them");
    std::fs::remove_dir_all(folder).map_err(Error::io("remove a folder"))
}

/// Checks a file. Returns how many executions in it are marked for deletion.
async fn check_file(context: &Context, database: &Path) -> Result<u64, Error> {
    let path = database.to_owned();
    let found = tokio::spawn(async move { file::check(&path).await }).await;
    let found = found.map_err(|error| Error::Late(format!("the check of the file: {error}")))??;
    Ok(note_problems(context, found))
}

/// As [`check_file`].
pub(super) async fn check_postgres(context: &Context, url: &str) -> Result<u64, Error> {
    let address = url.parse().map_err(Error::Postgres)?;
    let store = PostgresStore::open(&address, &store::Joining::default()).await;
    let store = store.map_err(|error| Error::Postgres(error.to_string()))?;
    Ok(note_problems(context, file::check_store(&store).await?))
}

fn note_problems(context: &Context, found: file::Found) -> u64 {
    for problem in found.problems {
        context.ledger.finding(format!("stored data: {problem}"));
    }
    found.deleting
}
