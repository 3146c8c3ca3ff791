//! Two sites on a primary and its standby: who may join, the guard, hand-overs and take-overs.

use std::time::Duration;

use store::site::{GUARD_MIN, GuardState, Phase, SiteName, Wait};
use store::{
    AuditEntry, BoxFuture, Joining, Membership, Migration, NotJoined, PostgresAddress,
    PostgresStore, SiteGate, Sites, Stopped, Store,
};
use test_postgres::{Postgres, Relay};

use crate::postgres::{
    LONG_TIMEOUT, RUNTIME, SHARED, catch_up, eventually, new_schema, open, try_open,
};
use crate::support::*;

const MINUTE: Duration = Duration::from_secs(60);

/// A site's database, and the way by which the other site reads it.
struct Side {
    name: SiteName,
    postgres: Postgres,
    relay: Relay,
}

impl Side {
    fn new(name: &str, postgres: Postgres) -> Self {
        Self { name: name.parse().unwrap(), relay: Relay::to(postgres.port()), postgres }
    }

    fn addresses(&self, other: &Self) -> [PostgresAddress; 2] {
        [self.postgres.url(), other.relay.url()]
            .map(|url| format!("{url}?{LONG_TIMEOUT}&connect_timeout=60").parse().unwrap())
    }

    fn gate(&self, other: &Self) -> SiteGate {
        let [own, other] = self.addresses(other);
        SiteGate::new(&own, self.name.clone(), Some(&other))
    }

    fn join(&self, other: &Self) -> Result<PostgresStore, NotJoined> {
        RUNTIME.block_on(self.gate(other).open(&joining()))
    }

    fn commands(&self, other: &Self, timeout: Duration) -> Sites {
        let [own, other] = self.addresses(other);
        Sites::new(&own, Some(&other), timeout)
    }

    fn take_over(&self, other: &Self, is_stopped: bool) -> Result<Duration, String> {
        let mut commands = self.commands(other, MINUTE);
        let plan = RUNTIME.block_on(commands.plan_take_over(&self.name, is_stopped))?.unwrap();
        let wait = plan.wait;
        RUNTIME.block_on(commands.take_over(plan, entry("TakeOver"))).map(|_| wait)
    }
}

fn joining() -> Joining {
    Joining { cluster: Some("one".to_owned()), ..Joining::default() }
}

fn entry(action: &str) -> AuditEntry {
    AuditEntry { action: action.into(), ..AuditEntry::default() }
}

fn two_sites() -> (Side, Side) {
    let primary = Postgres::start();
    let (west, east) = (Side::new("west", primary.standby()), Side::new("east", primary));
    RUNTIME
        .block_on(east.commands(&west, MINUTE).init(&east.name, |_| Ok(()), entry("Init")))
        .unwrap();
    catch_up(&east.postgres, &west.postgres);
    (east, west)
}

fn soon<T>(future: BoxFuture<T>) -> T {
    RUNTIME.block_on(async { tokio::time::timeout(MINUTE, future).await.unwrap() })
}

/// A command only sees a node that has polled its gate in the last ten seconds, so this polls as a node does.
fn while_waiting<T>(gate: &mut SiteGate, command: impl Future<Output = T>) -> T {
    let poll = async {
        while gate.check().await.is_err() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    RUNTIME.block_on(async {
        tokio::select! {
            result = command => result,
            () = poll => panic!("the node waits no longer"),
        }
    })
}

fn note(store: &PostgresStore, value: &'static str) -> bool {
    wait(store.meta_put(vec![("k".into(), Some(value.into()))])).is_ok()
}

#[track_caller]
fn assert_says<T>(result: Result<T, impl ToString>, words: &str) {
    let error = result.err().expect("it has succeeded").to_string();
    assert!(error.contains(words), "{error}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn init_tells_running_nodes_and_keeps_nodes_without_a_site_out() {
    let name = new_schema();
    SHARED.sql(&format!("CREATE ROLE {name} LOGIN PASSWORD 'secret'"));
    let owner = format!("{}?schema={name}", SHARED.url());
    let address: PostgresAddress = owner.parse().unwrap();
    RUNTIME.block_on(PostgresStore::migrate(&address)).unwrap();
    SHARED.sql(&format!(
        "GRANT USAGE ON SCHEMA {name} TO {name}; GRANT ALL ON ALL TABLES IN SCHEMA {name} TO {name}"
    ));
    let url =
        format!("postgres://{name}:secret@127.0.0.1:{}/postgres?schema={name}", SHARED.port());
    let (running, mut commands) = (open(&url), Sites::new(&address, None, MINUTE));
    let [east, west]: [SiteName; 2] = ["east", "west"].map(|name| name.parse().unwrap());

    eventually(|| {
        wait(running.heartbeat()).unwrap();
        let refuse = |members: &[_]| Err(format!("{} too old", members.len()));
        RUNTIME.block_on(commands.init(&east, refuse, entry("Init"))) == Err("1 too old".to_owned())
    });
    assert_eq!(
        RUNTIME.block_on(PostgresStore::migrate(&address)),
        Ok(Migration { from: 2, to: 2 })
    );
    for _ in 0..2 {
        RUNTIME.block_on(commands.init(&east, |_| Ok(()), entry("Init"))).unwrap();
    }
    assert_says(
        RUNTIME.block_on(commands.init(&west, |_| Ok(()), entry("Init"))),
        "has sites already",
    );
    assert_eq!(
        RUNTIME.block_on(PostgresStore::migrate(&address)),
        Ok(Migration { from: 3, to: 3 })
    );

    wait(running.heartbeat()).unwrap();
    assert!(note(&running, "1") && running.sites().unwrap().site.active == east);
    assert_says(try_open(&url), "--site");
    let tool = RUNTIME.block_on(PostgresStore::open(&address, &Joining::default())).unwrap();
    assert!(note(&tool, "2"));
    let join = |name: &SiteName| {
        RUNTIME.block_on(SiteGate::new(&url.parse().unwrap(), name.clone(), None).open(&joining()))
    };
    assert_eq!(join(&west).err(), Some(NotJoined::Wait(Wait::OtherSite(east.clone()))));
    assert!(note(&join(&east).unwrap(), "3"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_hand_over_loses_nothing_and_can_be_taken_back_until_the_promotion() {
    let (east, west) = two_sites();
    let (store, mut commands) = (east.join(&west).unwrap(), east.commands(&west, MINUTE));
    RUNTIME.block_on(commands.guard(MINUTE, entry("Guard"))).unwrap();
    let mut waiting = west.gate(&east);
    assert_eq!(RUNTIME.block_on(waiting.check()), Err(Wait::OtherSite(east.name.clone())));
    let mistyped = "wset".parse().unwrap();
    let refusal = while_waiting(&mut waiting, commands.hand_over(&mistyped, entry("HandOver")));
    assert_says(refusal, "is called \"west\"");
    let mut hand_over = |to: &SiteName| RUNTIME.block_on(commands.hand_over(to, entry("HandOver")));
    west.relay.cut(true);
    assert_says(hand_over(&west.name), "nothing was changed");
    west.relay.cut(false);

    assert_eq!(hand_over(&west.name).unwrap().phase, Phase::HandingOver);
    assert_eq!(soon(store.handed_over()), Wait::OtherSite(west.name.clone()));
    wait(store.close()).unwrap();
    assert_says(east.join(&west), "\"west\" is active");
    assert_eq!(hand_over(&east.name).unwrap().phase, Phase::Working);

    let (store, straggler) = (east.join(&west).unwrap(), east.join(&west).unwrap());
    hand_over(&west.name).unwrap();
    soon(store.handed_over());
    assert!(note(&store, "the last one"));
    wait(store.close()).unwrap();
    assert_says(
        RUNTIME.block_on(east.commands(&west, Duration::ZERO).finish_hand_over()),
        "have not left",
    );
    wait(straggler.close()).unwrap();
    east.postgres.sql(
        "INSERT INTO steadfast.nodes VALUES (gen_random_uuid(), 9, 'dead', '', 0, 0, 1000, now())",
    );
    RUNTIME.block_on(commands.finish_hand_over()).unwrap();
    assert_says(west.join(&east), "not promoted");
    west.postgres.promote();
    let store = west.join(&east).unwrap();
    assert_eq!(wait(store.meta_get("k")), Ok(Some("the last one".into())));
    assert_says(
        RUNTIME.block_on(commands.hand_over(&east.name, entry("HandOver"))),
        "cannot be taken back",
    );
    assert_says(east.take_over(&west, true), "lacks its work");

    assert_eq!(store.sites().unwrap().site.guard_state, GuardState::Paused);
    east.postgres.rewind(&west.postgres);
    eventually(|| store.sites().unwrap().site.guard_in_force() == Some(MINUTE));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_guard_has_stopped_the_first_site_when_the_second_takes_over() {
    let (east, west) = two_sites();
    let (store, mut commands) = (east.join(&west).unwrap(), east.commands(&west, MINUTE));
    assert_says(RUNTIME.block_on(commands.guard(GUARD_MIN / 2, entry("Guard"))), "at least");
    RUNTIME.block_on(commands.guard(GUARD_MIN, entry("Guard"))).unwrap();
    assert_says(west.take_over(&east, false), "still a standby");

    east.relay.cut(true);
    west.relay.cut(true);
    west.postgres.promote();
    assert_says(RUNTIME.block_on(commands.guard_off(false, entry("Guard"))), "--force");
    std::thread::scope(|scope| {
        let take_over = scope.spawn(|| west.take_over(&east, false));
        eventually(|| {
            let is_over = take_over.is_finished();
            assert!(!(is_over && (store.holds_lease() || note(&store, "late"))));
            note(&store, "early");
            is_over
        });
        assert_eq!(take_over.join().unwrap(), Ok(GUARD_MIN));
    });
    assert!(matches!(soon(store.stopped()), Stopped::Site(Wait::Unconfirmed(_))));
    assert_says(east.join(&west), "the guard stops this site");
    let store = west.join(&east).unwrap();
    assert!(note(&store, "new") && store.sites().unwrap().site.taken_over_at.is_some());
    assert_eq!(store.views().borrow().members.len(), 1);
    assert_eq!(
        west.postgres.sql("SELECT action FROM steadfast.audit ORDER BY seat DESC"),
        "Init\nGuard\nTakeOver"
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn without_a_guard_the_first_site_stops_when_it_reads_the_second_and_remembers_that() {
    let (east, west) = two_sites();
    let (store, mut commands) = (east.join(&west).unwrap(), east.commands(&west, MINUTE));
    RUNTIME.block_on(commands.guard(MINUTE, entry("Guard"))).unwrap();
    RUNTIME.block_on(commands.guard_off(false, entry("Guard"))).unwrap();
    wait(store.heartbeat()).unwrap();
    assert_says(
        RUNTIME.block_on(commands.plan_take_over(&west.name, true)),
        "nodes commit to this database",
    );

    west.relay.cut(true);
    eventually(|| note(&store, "1") && store.sites().unwrap().lag > Some(Duration::from_secs(1)));
    west.postgres.promote();
    assert_says(west.join(&east), "\"east\" is active");
    assert_says(west.take_over(&east, false), "--other-site-is-stopped");
    assert_eq!(west.take_over(&east, true), Ok(Duration::ZERO));
    assert!(note(&store, "2"));

    west.relay.cut(false);
    let superseded = Wait::Superseded(west.name.clone());
    assert_eq!(soon(store.stopped()), Stopped::Site(superseded.clone()));
    eventually(|| {
        east.join(&west).is_err()
            && east.postgres.sql("SELECT phase FROM steadfast.site") == "superseded"
    });
    west.relay.cut(true);
    assert_eq!(east.join(&west).err(), Some(NotJoined::Wait(superseded)));
}
