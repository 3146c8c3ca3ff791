//! One seed, from the start of the cluster to the last check.

use std::sync::Arc;

use futures_util::future::join_all;
use tokio::task::JoinHandle;
use workloads::scenarios::{Scenarios, Subject};

use crate::app_database::AppDatabase;
use crate::bucket::ColdStore;
use crate::cluster::{Cluster, NODES};
use crate::database::Database;
use crate::faults::{self, STORM};
use crate::scheduler::{self, Millis, sleep, timeout};
use crate::shared::Shared;
use crate::sites::Sites;
use crate::trace::{self, Trace};
use crate::workload::{Accounts, Aging, Application, Probe, Scheduled, Workload};
use crate::{chance, os, scenarios};

/// How long the new site gets new work after a take-over.
const AFTERMATH: Millis = 8_000;
/// After the last fault, all calls and workflows must end within this time. It is shorter than a poll, so that a task which only
/// the next poll finds is a problem.
const RECOVERY_MAX: Millis = 45_000;
/// If a crash loses the end of a holder, a limit rule only frees the permit when it next asks its holders.
const RECOVERY_OF_LIMITS_MAX: Millis = 180_000;
/// Each such seed has no fault but a rolling restart, which must not even lose a task on its way to a worker.
const GENTLE_EVERY: u64 = 8;
/// The seeds have these scenarios in turn. All have workflows, and those without scenarios have many.
const SUBJECTS: [&[Subject]; 5] = [
    &[],
    &[Subject::Jobs, Subject::Payloads],
    &[Subject::Functions, Subject::Streams],
    &[Subject::Limits],
    &Subject::ALL,
];

/// The seeds of one site have these in turn.
const KEEPING: [Keeping; 3] = [Keeping::ForLong, Keeping::Cold, Keeping::Briefly];

/// What becomes of closed runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Keeping {
    ForLong,
    /// Some expire.
    Briefly,
    /// Some expire, and all move to a cold store.
    Cold,
}

/// Which databases and which work a seed has.
#[derive(Clone, Copy)]
pub(crate) enum Setup {
    OneSite(Backend),
    TwoSites,
    /// One site with an asynchronous standby.
    Failovers,
    /// One site whose only work comes from schedules.
    Schedules(Backend),
    /// One site whose only work comes from the outbox of an application.
    Outbox(Backend),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Backend {
    Postgres,
    Cassandra,
}

impl Setup {
    pub(crate) fn flags(self) -> &'static [&'static str] {
        match self {
            Self::OneSite(Backend::Postgres) => &[],
            Self::OneSite(Backend::Cassandra) => &["--cassandra"],
            Self::TwoSites => &["--sites"],
            Self::Failovers => &["--failovers"],
            Self::Schedules(Backend::Postgres) => &["--schedules"],
            Self::Schedules(Backend::Cassandra) => &["--schedules", "--cassandra"],
            Self::Outbox(Backend::Postgres) => &["--outbox"],
            Self::Outbox(Backend::Cassandra) => &["--outbox", "--cassandra"],
        }
    }
}

impl Backend {
    fn start(self) -> Arc<Database> {
        match self {
            Self::Postgres => Database::start(None),
            Self::Cassandra => Database::cassandra(),
        }
    }
}

/// Call this on a new thread, once in a process: tokio and `uuid` have counters for the whole process.
pub(crate) fn run(seed: u64, setup: Setup) -> Trace {
    os::seed(seed);
    chance::seed(seed);
    trace::begin();
    let subjects = SUBJECTS[(seed % SUBJECTS.len() as u64) as usize];
    let keeping = KEEPING[(seed % KEEPING.len() as u64) as usize];
    match setup {
        Setup::Failovers => scheduler::run(failovers()),
        Setup::Schedules(backend) => scheduler::run(schedules(backend)),
        Setup::Outbox(backend) => scheduler::run(outbox(backend)),
        Setup::TwoSites if seed.is_multiple_of(2) => scheduler::run(take_over(subjects)),
        Setup::TwoSites => scheduler::run(hand_over(subjects)),
        Setup::OneSite(backend) => {
            scheduler::run(one_site(backend, subjects, keeping, seed.is_multiple_of(GENTLE_EVERY)))
        }
    }
    trace::end()
}

async fn one_site(
    backend: Backend,
    subjects: &'static [Subject],
    keeping: Keeping,
    is_gentle: bool,
) {
    // A store on Cassandra has no cold runs.
    let has_cold_store = keeping == Keeping::Cold && backend == Backend::Postgres;
    let cluster = Cluster::on(backend.start(), has_cold_store.then(ColdStore::start));
    (0..NODES).for_each(|node| cluster.start(node));
    let storm = async {
        match is_gentle {
            true => faults::restart_in_turn(Arc::clone(&cluster), STORM).await,
            false => {
                let faults = faults::cause(Arc::clone(&cluster), STORM);
                tokio::join!(faults, faults::kill_at_steps(&cluster, STORM));
            }
        }
    };
    let storm = async {
        tokio::join!(storm, join_all(cluster.cold_store.iter().map(|it| it.disturb(STORM))));
        &cluster
    };
    let aging = (keeping != Keeping::ForLong).then(|| Aging::new(&cluster));
    simulate(&cluster, subjects, is_gentle, aging, storm).await;
}

/// Beside the faults, an operator promotes standbys that lack the last commits, and resets workflows.
async fn failovers() {
    let cluster = Cluster::on(Database::with_standby(), None);
    (0..NODES).for_each(|node| cluster.start(node));
    let accounts = Accounts::new(&cluster);
    let promote = async {
        while scheduler::now() < STORM {
            sleep(chance::within(3_000..8_000)).await;
            // The clocks must be able to tell the runs that have started before it.
            let after = scheduler::clock_error() + chance::within(0..1_000);
            cluster.database.fail_over(chance::one_of(&[0, 100, 1_000, 2_500]), after).await;
        }
    };
    let reset = async {
        while scheduler::now() < STORM {
            sleep(chance::within(0..8_000)).await;
            accounts.reset_any().await;
        }
    };
    let all = async {
        tokio::join!(
            promote,
            reset,
            accounts.pay(2 * STORM),
            faults::cause(Arc::clone(&cluster), STORM)
        );
        accounts.close().await;
    };
    if timeout(2 * STORM + RECOVERY_MAX, all).await.is_none() {
        trace::problem("the faults are over, but the workflows do not end");
    }
    check_store(&cluster).await;
}

async fn schedules(backend: Backend) {
    let cluster = Cluster::on(backend.start(), None);
    (0..NODES).for_each(|node| cluster.start(node));
    let all = Scheduled::draw(&cluster, STORM);
    let played = join_all(all.iter().map(Scheduled::play));
    let storm = async { tokio::join!(played, faults::cause(Arc::clone(&cluster), STORM)) };
    if timeout(2 * STORM + RECOVERY_MAX, storm).await.is_none() {
        return trace::problem("the faults are over, but the runs of a schedule do not end");
    }
    trace::outline("all nodes are killed, and one starts for the checks");
    cluster.start_alone(0);
    cluster.call_only(0);
    if timeout(RECOVERY_MAX, join_all(all.iter().map(Scheduled::verify))).await.is_none() {
        trace::problem("the data cannot be read");
    }
    check_store(&cluster).await;
}

async fn outbox(backend: Backend) {
    let (cluster, database) = (Cluster::on(backend.start(), None), Arc::<AppDatabase>::default());
    let namespace = Application::NAMESPACE.to_owned();
    *cluster.outbox.lock() = Some(api::outbox::Settings { outbox: database.clone(), namespace });
    (0..NODES).for_each(|node| cluster.start(node));
    let application = Application::new(&cluster, database);
    let storm =
        async { tokio::join!(application.play(STORM), faults::cause(Arc::clone(&cluster), STORM)) };
    let Some((marks, _)) = timeout(STORM + RECOVERY_MAX, storm).await else {
        return trace::problem("the faults are over, but the outbox is not drained");
    };
    trace::outline("all nodes are killed, and one starts for the checks");
    cluster.start_alone(0);
    cluster.call_only(0);
    if timeout(RECOVERY_MAX, application.verify(&marks)).await.flatten().is_none() {
        trace::problem("the data cannot be read");
    }
    check_store(&cluster).await;
}

/// All checks hold as with one site, so a hand-over loses and doubles nothing.
async fn hand_over(subjects: &'static [Subject]) {
    let sites = Sites::start(chance::percent(50).then_some(store::site::GUARD_MIN));
    let [first, second] = &sites.clusters;
    first.share_clients_with(second);
    simulate(first, subjects, false, None, sites.hand_over_under_faults()).await;
}

/// A seed with a guarded take-over. The clients, workers and app of each site stay with it.
async fn take_over(subjects: &'static [Subject]) {
    let guard = store::site::GUARD_MIN;
    let sites = Sites::start(Some(guard));
    let [old, new] = &sites.clusters;
    let [old_work, new_work] = [old, new].map(|cluster| Workload::new(Arc::clone(cluster), false));
    let (old_probes, new_probes) =
        (Shared::<Vec<Probe>>::default(), Shared::<Vec<Probe>>::default());
    // These never end, because their site stops. They are there to keep it busy with work of all kinds.
    let scenarios = scenarios::new(old, subjects, false);
    tokio::spawn(Arc::clone(&scenarios).work());
    tokio::spawn(scenarios::play(scenarios, subjects, 2 * STORM));
    tokio::spawn(Arc::clone(&old_work).probe("east", old_probes.clone()));
    tokio::spawn(faults::cause(Arc::clone(old), chance::one_of(&[0, STORM, 2 * STORM])));
    tokio::join!(sites.disturb(STORM / 2), sites.lose_the_first());

    timeout(AFTERMATH, Arc::clone(&new_work).probe("west", new_probes.clone())).await;
    let (old_probes, new_probes) = (old_probes.lock().clone(), new_probes.lock().clone());
    let finish = async {
        tokio::join!(new_work.finish_probes(old_probes), new_work.finish_probes(new_probes.clone()))
    };
    let Some((lost, lost_of_new)) = timeout(RECOVERY_MAX, finish).await else {
        return trace::problem("the workflows do not end on the new site");
    };
    if new_probes.is_empty() || !lost_of_new.is_empty() {
        trace::problem("the new site takes no work, or loses it");
    }
    check_losses(&lost, guard.as_millis() as Millis);
    if old_work.shares_attempts_with(&new_work) {
        trace::count("take-overs that repeat an attempt");
    }
    check_store(new).await;
}

fn check_losses(lost: &[Probe], guard: Millis) {
    let first = lost.iter().min_by_key(|probe| probe.acknowledged);
    let Some((first, last)) = first.zip(lost.iter().max_by_key(|probe| probe.sent)) else { return };
    trace::count("take-overs that lose work");
    if last.sent > first.acknowledged + guard {
        trace::problem(format_args!(
            "{} and {} are lost, and are more than a guard apart",
            first.id, last.id
        ));
    }
}

/// The clients call `cluster`. `storm` causes the faults, and returns the cluster that works after them.
async fn simulate<'c>(
    cluster: &'c Arc<Cluster>,
    subjects: &'static [Subject],
    is_gentle: bool,
    aging: Option<Arc<Aging>>,
    storm: impl Future<Output = &'c Arc<Cluster>>,
) {
    let workload = Workload::new(Arc::clone(cluster), is_gentle);
    let clients = tokio::spawn(Arc::clone(&workload).run(STORM, subjects.is_empty()));
    let scenarios = scenarios::new(cluster, subjects, is_gentle);
    let workers = tokio::spawn(Arc::clone(&scenarios).work());
    let played = tokio::spawn(scenarios::play(Arc::clone(&scenarios), subjects, STORM));
    let aged = aging.clone().map(|aging| tokio::spawn(aging.run(STORM)));
    let active = storm.await;
    let (ended, have_ended) =
        tokio::join!(timeout(RECOVERY_MAX, clients), finish(&scenarios, subjects, played));
    if ended.is_none() || !have_ended {
        let unfinished = [workload.unfinished(), scenarios.unfinished()].concat();
        return trace::problem(format_args!(
            "the faults are over, but these do not end: {unfinished:?}"
        ));
    }

    workload.stop_workers();
    workers.abort();
    if let Some((aging, aged)) = aging.as_ref().zip(aged) {
        if timeout(RECOVERY_MAX, aged).await.is_none() {
            return trace::problem(
                "the faults are over, but a call, a recall or a purge does not end",
            );
        }
        aging.settle().await;
    }

    // The checks must only see what is durable.
    trace::outline("all nodes are killed, and one starts for the checks");
    active.start_alone(0);
    cluster.call_only(0);
    if let Some(aging) = aging {
        aging.verify().await;
    }
    let verify = async { tokio::join!(workload.verify(), scenarios.verify()) };
    if timeout(RECOVERY_MAX, verify).await.is_none() {
        trace::problem("the data cannot be read");
    }
    check_store(active).await;
}

async fn check_store(cluster: &Cluster) {
    match cluster.check_store().await {
        Ok(store::Check { orphans: 0, gaps: 0, doubles: 0, .. }) => {}
        other => trace::problem(format_args!("the store's check: {other:?}")),
    }
}

/// Returns whether all scenarios have ended in time.
async fn finish(scenarios: &Scenarios, subjects: &[Subject], played: JoinHandle<()>) -> bool {
    let time =
        if subjects.contains(&Subject::Limits) { RECOVERY_OF_LIMITS_MAX } else { RECOVERY_MAX };
    timeout(time, played).await.is_some() && timeout(time, scenarios.finish()).await.is_some()
}
