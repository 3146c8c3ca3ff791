//! Which host a store uses: after a promotion, when an old primary returns, and when the primary falls silent.

use std::time::{Duration, Instant};

use store::{Ended, Lease, Membership, PostgresStore, Store};
use test_postgres::{Postgres, Relay};

use crate::postgres::{
    LONG_TIMEOUT, RUNTIME, SHARED, catch_up, ended, eventually, fresh_view, last_record,
    new_schema, open, try_open,
};
use crate::support::*;

/// A statement without an answer is given up after 20 seconds in any case.
const WITHOUT_TIMEOUT: Duration = Duration::from_secs(15);

/// A process remembers the primary of each address. So a node that stands for a new process needs another `user`.
fn url(user: &str, ports: &[u16]) -> String {
    let hosts = Vec::from_iter(ports.iter().map(|port| format!("127.0.0.1:{port}"))).join(",");
    format!("postgres://{user}:secret@{hosts}/postgres?{LONG_TIMEOUT}&connect_timeout=60")
}

/// The users have no rights but those on the schema.
fn new_primary() -> Postgres {
    let primary = Postgres::start();
    primary.sql("CREATE ROLE a LOGIN PASSWORD 'secret'; CREATE SCHEMA steadfast AUTHORIZATION a");
    for user in ["b", "c", "d"] {
        primary.sql(&format!("CREATE ROLE {user} LOGIN PASSWORD 'secret' IN ROLE a"));
    }
    primary
}

fn members(postgres: &Postgres, store: &PostgresStore) -> String {
    postgres.sql(&format!("SELECT count(*) FROM steadfast.nodes WHERE id = '{}'", store.id()))
}

#[track_caller]
fn assert_refused(url: &str, words: &str) {
    let migrated = RUNTIME.block_on(PostgresStore::migrate(&url.parse().unwrap()));
    for error in [try_open(url).err(), migrated.err()] {
        let error = error.expect("it was not refused").to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_old_primary_that_returns_is_never_used() {
    let old = new_primary();
    let (new, follower) = (old.standby(), old.standby());
    let both = [old.port(), new.port()];
    wait(open(&url("a", &both)).close()).unwrap();
    follower.crash();
    catch_up(&old, &new);
    old.crash();
    new.promote();
    follower.start_again();
    follower.sql(&format!("ALTER SYSTEM SET primary_conninfo = '{}'", new.url()));
    follower.sql("SELECT pg_reload_conf()");
    catch_up(&new, &follower);
    old.start_again();
    let store = open(&url("b", &both));
    assert_eq!([members(&old, &store), members(&new, &store)], ["0", "1"]);
    wait(store.close()).unwrap();

    new.sql("CREATE TABLE later AS SELECT generate_series(1, 20000)");
    new.sql("ALTER SYSTEM SET default_transaction_read_only = on");
    new.sql("SELECT pg_reload_conf()");
    eventually(|| new.sql("SHOW default_transaction_read_only") == "on");
    assert_refused(&url("c", &both), "is behind");

    // The standby's last checkpoint is still on the old timeline.
    catch_up(&new, &follower);
    new.crash();
    assert_refused(&url("d", &[old.port(), new.port(), follower.port()]), "is behind");
    assert_refused(&url("b", &both), "has used a newer one");
    assert_refused(&url("d", &both), &format!("127.0.0.1:{} does not answer", new.port()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_two_primaries_on_one_timeline_none_is_used_until_one_stops() {
    let old = new_primary();
    wait(open(&url("a", &[old.port()])).close()).unwrap();
    let (first, second) = (old.standby(), old.standby());
    old.crash();
    first.promote();
    // Two ways to one server are not two primaries.
    let ports = [second.port(), first.port(), Relay::to(first.port()).port()];
    let store = open(&url("a", &ports).replace(LONG_TIMEOUT, "patience=0"));
    second.promote();
    eventually(|| {
        wait(store.heartbeat()).is_err_and(|error| error.to_string().contains("neither is newer"))
    });
    assert!(!store.holds_lease() && wait(store.meta_get("k")).is_err());
    assert_refused(&url("b", &ports), "neither is newer");
    second.crash();
    eventually(|| wait(store.heartbeat()).is_ok());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_node_follows_its_address_to_a_promoted_host() {
    let old = new_primary();
    let (new, relay) = (old.standby(), Relay::to(old.port()));
    let store = open(&url("a", &[relay.port()]));
    catch_up(&old, &new);
    new.promote();
    relay.point_to(new.port());
    eventually(|| {
        wait(store.meta_put(vec![("n".into(), Some("1".into()))])).is_err()
            || new.sql("SELECT count(*) FROM steadfast.meta WHERE key = 'n'") == "1"
    });
    let last_commit = "SELECT max(at) FROM steadfast.nodes";
    let before = old.sql(last_commit);
    if wait(store.heartbeat()).is_err() {
        assert!(matches!(ended(&store), Some(Ended::LostCommits(1..))));
    }
    assert_eq!(old.sql(last_commit), before);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_new_process_needs_neither_a_stopped_standby_nor_a_dead_old_primary() {
    let old = new_primary();
    let new = old.standby();
    let both = [old.port(), new.port()];
    let store = open(&url("a", &both));
    new.crash();
    let successors = "SELECT split_part(convert_from(value, 'UTF8'), ' ', 3) FROM steadfast.meta WHERE key = 'postgres/sighting'";
    eventually(|| wait(store.heartbeat()).is_ok() && old.sql(successors) == "0");
    wait(open(&url("b", &both)).close()).unwrap();
    new.start_again();
    eventually(|| wait(store.heartbeat()).is_ok() && old.sql(successors) == "1");
    assert_eq!(store.commits_lost_at(), None);
    wait(store.close()).unwrap();

    catch_up(&old, &new);
    old.crash();
    new.promote();
    let lost_at = ["c", "d"].map(|user| {
        let store = open(&url(user, &both));
        wait(store.close()).unwrap();
        store.commits_lost_at().unwrap()
    });
    assert_eq!(lost_at[0], lost_at[1]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_standby_that_was_promoted_long_ago_does_not_replace_the_primary() {
    let old = new_primary();
    let store = open(&url("a", &[old.port()]));
    let stale = old.standby();
    stale.promote();
    stale.sql("UPDATE steadfast.nodes SET at = at - interval '1 hour'");
    wait(store.meta_put(vec![("clock".into(), Some("later".into()))])).unwrap();
    assert_refused(
        &url("b", &[old.port(), stale.port()]),
        "stop the one whose commits you give up",
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn commits_and_reads_that_hang_go_on_after_the_promotion() {
    for is_one_address in [false, true] {
        let old = new_primary();
        let (new, relay) = (old.standby(), Relay::to(old.port()));
        let ports =
            if is_one_address { vec![relay.port()] } else { vec![relay.port(), new.port()] };
        let store = open(&url("a", &ports));
        let (a, shard) = (key("a", 1), Shard::open(&store));
        shard.begin(&a, row(&a));
        assert_eq!(last_record(&store, &a), 1);
        relay.silence();
        let (commit, read) =
            (store.commit(shard.batch(vec![append(&a, 2)])), RUNTIME.spawn(store.load(&a)));
        old.shut_down();
        new.promote();
        if is_one_address {
            relay.point_to(new.port());
        }
        let began = Instant::now();
        wait(commit).unwrap();
        assert!(RUNTIME.block_on(read).unwrap().unwrap().is_some());
        assert!(began.elapsed() < WITHOUT_TIMEOUT, "{:?}", began.elapsed());
        assert_eq!(last_record(&store, &a), 2);
        assert_eq!(store.commits_lost_at(), None);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn connections_that_a_proxy_has_forgotten_are_given_up() {
    let postgres = new_primary();
    let relay = Relay::to(postgres.port());
    let store = open(&url("a", &[relay.port()]));
    relay.silence();
    relay.point_to(postgres.port());
    let began = Instant::now();
    wait(store.meta_put(vec![("k".into(), Some("v".into()))])).unwrap();
    assert!(began.elapsed() < WITHOUT_TIMEOUT, "{:?}", began.elapsed());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_stall_of_the_database_costs_few_connections_and_no_long_lease() {
    const STALL: u64 = 6;
    let (relay, schema) = (Relay::to(SHARED.port()), new_schema());
    let slow = open(&format!("{}?{LONG_TIMEOUT}&schema={schema}", relay.url()));
    let other = open(&format!("{}?{LONG_TIMEOUT}&schema={schema}", SHARED.url()));
    let (before, began) = (relay.connections(), Instant::now());
    std::thread::scope(|scope| {
        let stall = scope.spawn(|| {
            SHARED.sql(&format!("BEGIN; LOCK {schema}.nodes; SELECT pg_sleep({STALL}); COMMIT"))
        });
        while !stall.is_finished() {
            wait(slow.heartbeat()).unwrap();
            let longest = SHARED.sql(&format!("SELECT max(promise_ms) FROM {schema}.nodes"));
            assert!(Duration::from_millis(longest.parse().unwrap()) <= Lease::MAX);
        }
    });
    let (opened, took) = (relay.connections() - before, began.elapsed());
    assert!(opened as u64 <= took.as_secs(), "{opened} connections in {took:?}");
    wait(slow.heartbeat()).unwrap();
    let end = fresh_view(&other).member(slow.id()).unwrap().promise_end;
    assert!(end <= tokio::time::Instant::now() + Lease::MAX);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_function_that_fails_is_not_taken_for_a_withheld_one() {
    let primary = new_primary();
    let store = open(&url("a", &[primary.port()]));
    let origin = || wait(store.packs().unwrap().identity()).map(|it| it.origin);
    primary.sql(
        "ALTER FUNCTION pg_control_system RENAME TO real_system; \
         ALTER FUNCTION pg_last_wal_receive_lsn RENAME TO real_lsn",
    );
    // Each new connection asks for the system, too, among other columns.
    let fail_with = |code: &str| {
        let raise = format!("RAISE 'out of order' USING ERRCODE = '{code}'");
        primary.sql(&format!(
            "CREATE OR REPLACE FUNCTION pg_catalog.pg_control_system(OUT system_identifier bigint, OUT other int) LANGUAGE plpgsql AS $$ BEGIN \
             IF current_query() LIKE '%system_identifier' THEN {raise}; END IF; system_identifier := (real_system()).system_identifier; END $$; \
             CREATE OR REPLACE FUNCTION pg_catalog.pg_last_wal_receive_lsn() RETURNS pg_lsn LANGUAGE plpgsql AS $$ BEGIN {raise}; END $$"
        ));
    };
    let away = Relay::to(primary.port());
    away.cut(true);
    let both = [primary.port(), away.port()];
    fail_with("query_canceled");
    assert!(origin().unwrap_err().to_string().contains("out of order"));
    assert_refused(&url("b", &both), "out of order");
    fail_with("feature_not_supported");
    assert_eq!(origin(), Ok(None));
    assert!(!try_open(&url("c", &both)).is_err_and(|it| it.to_string().contains("out of order")));
}
