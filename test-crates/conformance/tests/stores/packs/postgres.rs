//! Packs in PostgreSQL: its format and permissions, lost answers, several nodes, sites, and the room that a cut frees.

use std::ops::ControlFlow;
use std::time::Duration;

use store::lost::{Found, compare};
use store::{
    AuditEntry, Membership, Migration, Part, PostgresAddress, PostgresStore, Sites, Tables,
};
use test_postgres::{Fault, Postgres, Relay};
use test_stores::BareWrapper;

use super::*;
use crate::postgres::{LONG_TIMEOUT, RUNTIME, SHARED, catch_up, new_schema, open};

/// A new schema, its URL and its address.
fn place() -> (String, String, PostgresAddress) {
    let schema = new_schema();
    let url = format!("{}?{LONG_TIMEOUT}&schema={schema}", SHARED.url());
    let address = url.parse().unwrap();
    (schema, url, address)
}

fn version(schema: &str) -> String {
    SHARED.sql(&format!("SELECT version FROM {schema}.steadfast"))
}

fn init_sites(address: &PostgresAddress) {
    let mut commands = Sites::new(address, None, Duration::from_secs(60));
    RUNTIME
        .block_on(commands.init(&"east".parse().unwrap(), |_| Ok(()), AuditEntry::default()))
        .unwrap();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn sites_and_packs_raise_the_format_in_any_order() {
    for sites_come_first in [true, false] {
        let (schema, url, address) = place();
        let store = open(&url);
        assert_eq!(
            (wait(store.packs().unwrap().totals()), version(&schema)),
            (Ok(vec![]), "2".into())
        );
        drop(store);
        if sites_come_first {
            init_sites(&address);
        }
        let migration = RUNTIME.block_on(PostgresStore::migrate_for_packs(&address));
        assert_eq!(migration, Ok(Migration { from: if sites_come_first { 3 } else { 2 }, to: 4 }));
        if !sites_come_first {
            assert!(open(&url).sites().is_none());
            init_sites(&address);
        }
        assert_eq!(
            RUNTIME.block_on(PostgresStore::migrate(&address)),
            Ok(Migration { from: 4, to: 4 })
        );
        let refusal = crate::postgres::try_open(&url).err().unwrap().to_string();
        assert!(refusal.contains("this cluster has sites"), "{refusal}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_format_of_streams_needs_neither_packs_nor_sites_and_takes_both() {
    let (schema, url, address) = place();
    let store = open(&url);
    assert_eq!([(); 2].map(|()| wait(store.raise_format())), [Ok(()), Ok(())]);
    assert_eq!(wait(store.packs().unwrap().totals()), Ok(vec![]));
    assert!(wait(store.check()).is_ok());
    drop(store);
    assert_eq!(RUNTIME.block_on(PostgresStore::pack_totals(&address)), Ok(vec![]));
    assert_eq!(RUNTIME.block_on(PostgresStore::clear(&address, "")), Ok(()));
    a_cut_and_a_recall_keep_the_later_records(&open(&url));
    init_sites(&address);
    let migration = RUNTIME.block_on(PostgresStore::migrate_for_packs(&address));
    assert_eq!((migration, version(&schema)), (Ok(Migration { from: 5, to: 5 }), "5".into()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_role_that_may_not_create_tables_needs_a_migration_only_for_packs() {
    let (name, _, address) = place();
    RUNTIME.block_on(PostgresStore::migrate(&address)).unwrap();
    SHARED.sql(&format!(
        "CREATE ROLE {name} LOGIN PASSWORD 'secret'; GRANT USAGE ON SCHEMA {name} TO {name}; \
         GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {name} TO {name}"
    ));
    let url =
        format!("postgres://{name}:secret@127.0.0.1:{}/postgres?schema={name}", SHARED.port());
    let store = open(&url);
    assert_eq!((wait(store.raise_format()), version(&name)), (Ok(()), "5".into()));
    let refusal = wait(store.packs().unwrap().prepare()).unwrap_err().to_string();
    assert!(refusal.contains("steadfast migrate --cold-store"), "{refusal}");
    RUNTIME.block_on(PostgresStore::migrate_for_packs(&address)).unwrap();
    a_cut_and_a_recall_keep_the_later_records(&store);
    drop(open(&url));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_wrapper_need_not_forward_the_raise() {
    let (schema, url, _) = place();
    let store = BareWrapper(Arc::new(open(&url)));
    assert_eq!((wait(store.raise_format()), version(&schema)), (Ok(()), "5".into()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn cuts_work_behind_a_pooler() {
    let pooled = || open(&format!("{}&pool_mode=transaction", place().1));
    a_refused_cut_harms_nothing(&pooled());
    a_cut_and_a_recall_keep_the_later_records(&pooled());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_answer_is_right_whenever_the_connection_is_lost() {
    let relay = Relay::to(SHARED.port());
    let store = open(&format!("{}?{LONG_TIMEOUT}&schema={}", relay.url(), new_schema()));
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    for (number, fault) in
        (1..).zip([Fault::LoseStatement, Fault::LoseAnswer, Fault::Panic, Fault::Delay])
    {
        let run = closed_run(&shard, number);
        let row = Pack { revision: number as u64, ..pack(1) };
        relay.fail(fault, &BODY);
        assert_eq!(
            wait(packs.cut(row.clone(), vec![cut(&run), cut(&key("gone", 9))])),
            Ok(Some(vec![true, false]))
        );
        assert!(relay.has_failed());
        if !matches!(fault, Fault::Delay) {
            relay.fail(fault, &row.body);
            assert_eq!(wait(packs.put(row)), Ok(false), "{fault:?}");
            relay.fail(fault, &record(1).bytes);
        }
        assert_eq!(wait(packs.recall(vec![recall(&run)])), Ok(vec![true]), "{fault:?}");
    }
    relay.deliver_late();
    assert_eq!(journal(&*packs, &key("run 4", 4)), records(1..=3));
    check(&store);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn only_the_owner_of_a_shard_cuts_its_runs() {
    let (schema, url, _) = place();
    let (one, other) = (open(&url), open(&url));
    let shard = Shard::open(&one);
    let (a, b) = (closed_run(&shard, 1), closed_run(&shard, 2));
    // The other node has prepared its statements before there is a pack index.
    let of_other = other.packs().unwrap();
    assert_eq!(
        (wait(of_other.get(pack(1).id)), journal(&*of_other, &a)),
        (Ok(None), records(1..=3))
    );
    let of_one = prepared(&one);
    assert_eq!(wait(of_other.cut(pack(2), vec![cut(&a)])), Ok(Some(vec![false])));

    let before = of_one.cut(pack(1), vec![cut(&a)]);
    let handed = one.hand_over(vec![1], other.id());
    let after = of_one.cut(pack(3), vec![cut(&b)]);
    assert_eq!(
        (wait(before), wait(handed), wait(after)),
        (Ok(Some(vec![true])), Ok(()), Ok(Some(vec![false])))
    );
    assert_eq!(wait(of_one.recall(vec![recall(&a)])), Ok(vec![false]));
    assert_eq!(
        (wait(of_other.get(pack(1).id)), journal(&*of_other, &a)),
        (Ok(Some(pack(1))), vec![(3, pointer().encode())])
    );
    let shard = Shard::open(&other);
    shard.commit(vec![append(&a, 4)]);

    // A node that was fenced still thinks that it has its shards.
    SHARED.sql(&format!("DELETE FROM {schema}.nodes WHERE id = '{}'", other.id()));
    assert!(wait(of_other.cut(pack(4), vec![cut(&b)])).is_err());
    assert_eq!(journal(&*of_one, &b), records(1..=3));
    check(&one);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_two_nodes_that_change_a_row_one_is_refused() {
    let url = place().1;
    let nodes = [open(&url), open(&url)];
    let packs = nodes.each_ref().map(|node| node.packs().unwrap());
    for prepared in packs.each_ref().map(|packs| RUNTIME.spawn(packs.prepare())) {
        assert_eq!(RUNTIME.block_on(prepared).unwrap(), Ok(()));
    }
    for revision in 1..=20 {
        let [one, other] = packs.each_ref().map(|packs| packs.put(Pack { revision, ..pack(1) }));
        assert_ne!(wait(one).unwrap(), wait(other).unwrap());
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_tools_know_pointers_and_the_pack_index() {
    let (schema, url, address) = place();
    assert_eq!(RUNTIME.block_on(PostgresStore::pack_totals(&address)), Ok(vec![]));
    let store = open(&url);
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    let [_, cold, _] = [1, 2, 3].map(|number| closed_run(&shard, number));
    wait(packs.cut(pack(1), vec![cut(&cold)])).unwrap();
    assert_eq!(
        RUNTIME.block_on(PostgresStore::pack_totals(&address)).ok(),
        wait(packs.totals()).ok()
    );
    assert_eq!(
        RUNTIME.block_on(PostgresStore::list_packs(&address, &all_packs())),
        Ok(vec![pack(1)])
    );
    wait(store.close()).unwrap();

    let mut dumped = Vec::new();
    let mut sink = |part| {
        if let Part::Record(record) = part {
            dumped.push((record.seq, record.bytes));
        }
        ControlFlow::Continue(())
    };
    RUNTIME.block_on(PostgresStore::dump(&address, &mut sink)).unwrap();
    assert_eq!(dumped, [records(1..=3), vec![(3, pointer().encode())], records(1..=3)].concat());

    let damage = || match RUNTIME.block_on(PostgresStore::examine(&address, "one")).unwrap().tables
    {
        Tables::Read(damage) => damage.unwrap(),
        other => panic!("{other:?}"),
    };
    assert!(damage().is_empty());
    SHARED.sql(&format!("UPDATE {schema}.packs SET id = namespace"));
    assert_eq!(damage(), ["1 executions without a part of their history"]);
    RUNTIME.block_on(PostgresStore::clear(&address, "")).unwrap();
    assert_eq!(SHARED.sql(&format!("SELECT count(*) FROM {schema}.pointers")), "0");
    assert_eq!(RUNTIME.block_on(PostgresStore::pack_totals(&address)), Ok(vec![]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_cut_or_a_recall_on_one_site_is_no_loss() {
    let old = Postgres::start();
    let new = old.standby();
    let [of_old, of_new] =
        [&old, &new].map(|postgres| format!("{}?{LONG_TIMEOUT}", postgres.url()));
    let store = open(&of_old);
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    let [cut_in_old, recalled, expired, cut_and_deleted] =
        [1, 2, 3, 4].map(|number| closed_run(&shard, number));
    wait(packs.cut(pack(1), vec![cut(&recalled)])).unwrap();
    wait(store.meta_put(vec![("clock".into(), Some("now".into()))])).unwrap();
    wait(store.close()).unwrap();
    catch_up(&old, &new);
    new.promote();

    let store = open(&of_old);
    let (shard, packs) = (Shard::open(&store), store.packs().unwrap());
    let only_in_old = closed_run(&shard, 5);
    wait(packs.cut(pack(2), [&cut_in_old, &expired, &only_in_old].map(cut).into())).unwrap();
    assert_eq!(wait(packs.recall(vec![recall(&recalled)])), Ok(vec![true]));
    shard.commit(vec![delete(&cut_and_deleted)]);
    let store = open(&of_new);
    Shard::open(&store).commit(vec![delete(&expired)]);
    assert_eq!(
        wait(store.packs().unwrap().cut(pack(3), vec![cut(&cut_and_deleted)])),
        Ok(Some(vec![true]))
    );

    let mut lost = Vec::new();
    let mut sink = |found| match found {
        Found::Execution(key) => lost.push(("written", key)),
        Found::Deleted(key, _) => lost.push(("deleted", key)),
        _ => {}
    };
    RUNTIME
        .block_on(compare(&of_new.parse().unwrap(), &of_old.parse().unwrap(), &mut sink))
        .unwrap();
    assert_eq!(lost, [("written", only_in_old), ("deleted", cut_and_deleted)]);
}

/// A snapshot of another test would keep the dead rows, so this one has its own server.
#[test]
#[ignore = "needs PostgreSQL"]
fn after_a_vacuum_new_runs_take_the_room_of_cut_ones() {
    let postgres = Postgres::start();
    // Autovacuum takes snapshots, too, and may truncate the table between two measurements.
    postgres.sql("ALTER SYSTEM SET autovacuum = off");
    postgres.sql("SELECT pg_reload_conf()");
    let store = open(&format!("{}?{LONG_TIMEOUT}", postgres.url()));
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    let size_after = |round: u128| {
        let cuts = write_interleaved(&shard, round * 300..(round + 1) * 300, 32);
        assert_eq!(wait(packs.cut(pack(round), cuts)), Ok(Some(vec![true; 300])));
        // The second one frees the pages of the index that the first has emptied.
        for _ in 0..2 {
            postgres.sql("VACUUM (TRUNCATE false) steadfast.journal");
            wait(store.look()).unwrap();
        }
        let size = "SELECT pg_total_relation_size('steadfast.journal') + pg_total_relation_size('steadfast.pointers')";
        postgres.sql(size).parse::<i64>().unwrap()
    };
    let [_, first, .., last] = [1, 2, 3, 4, 5].map(size_after);
    // A run had 10 kB of records, and 1 kB of entries in their index.
    let kept = (last - first) / 900;
    assert!(kept < 600, "{kept} bytes for the journal of a cold run");
}
