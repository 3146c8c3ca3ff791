//! Format 1 keeps opening. The fixture has all tables after a kill: pages, a blob, a base, and a log with a checkpoint.

use std::time::Duration;

use bytes::Bytes;
use store::{
    AuditEntry, AuditQuery, Column, Filter, Membership as _, SearchAttributeType, Store as _, Value,
};
use tokio::time::sleep;

use super::cluster::{Cluster, NAMESPACE, key, step};
use crate::codec::{decode, encode};
use crate::tables::{Cell, Mutation, Partition, Selection, Table, Tables as _};
use crate::tree::prefixed;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/format-1.bin");
const TABLES: [Table; 4] = [Table::Heads, Table::Log, Table::Pages, Table::Notes];

/// The state, and each cell with its table, partition, key, value and timestamp.
type Saved = (Bytes, Vec<(usize, Bytes, Bytes, Bytes, i64)>);

async fn make_fixture() -> Saved {
    let cluster = Cluster::new(1);
    let [one, other] = [cluster.join().await, cluster.join().await];
    let entry = vec![("key".to_owned(), Some(Bytes::from("value")))];
    one.store.meta_put(entry.clone()).await.unwrap();
    one.store
        .registry_write(
            "",
            0,
            entry,
            vec![AuditEntry { subject: "subject".into(), ..AuditEntry::default() }],
        )
        .await
        .unwrap();
    for seq in 1..=6 {
        sleep(Duration::from_secs(10)).await;
        for shard in [0, 1] {
            one.store.commit(step(shard, one.open(shard).await, seq)).await.unwrap();
        }
    }
    one.store.hand_over(vec![1], other.store.id()).await.unwrap();
    let mut cells = Vec::new();
    for (number, table) in TABLES.into_iter().enumerate() {
        for partition in cluster.tables.partitions(table) {
            let found = cluster
                .tables
                .read(partition.clone(), Selection::Range(prefixed(&[])))
                .await
                .unwrap();
            cells.extend(
                found
                    .into_iter()
                    .map(|it| (number, partition.name.clone(), it.key, it.value, it.timestamp)),
            );
        }
    }
    (cluster.tables.state().await.unwrap().unwrap().1, cells)
}

#[tokio::test(start_paused = true)]
async fn the_first_format_opens() {
    if let Some(new_file) = std::env::var_os("WRITE_CASSANDRA_FIXTURE") {
        std::fs::write(new_file, encode(&make_fixture().await)).unwrap();
    }
    let (state, cells): Saved = decode(&std::fs::read(FIXTURE).unwrap()).unwrap();
    let cluster = Cluster::new(2);
    cluster.tables.replace_state(0, state).await.unwrap();
    for (table, name, key, value, timestamp) in cells {
        let mutation = Mutation::Put(vec![Cell { key, value, timestamp }]);
        cluster.tables.write(Partition { table: TABLES[table], name }, mutation).await.unwrap();
    }
    let (_, view) = cluster.keyspace().cluster().await.unwrap();
    let member = cluster.join().await;
    for dead in view.members {
        member.fence(dead.id).await;
    }
    assert_eq!((member.steps(0).await, member.steps(1).await, member.open(0).await), (6, 6, 7));
    member.assert_sound().await;
    let store = &member.store;
    let at_last_step = Filter::In {
        column: Column::Attribute("step".into(), SearchAttributeType::Int),
        values: vec![Value::Int(6)],
    };
    assert_eq!(store.count(NAMESPACE, &at_last_step, &[]).await.unwrap(), [(vec![], 2)]);
    assert_eq!(store.wakes(0..256, 10, None, 10).await.unwrap()[3].key, key(0, 0));
    assert_eq!(store.meta_get("key").await.unwrap().unwrap(), "value");
    assert_eq!(
        store.registry_read("", 0).await.unwrap().entries,
        [("key".to_owned(), Some("value".into()))]
    );
    assert_eq!(
        store.audit_list(AuditQuery::default()).await.unwrap().entries[0].subject,
        "subject"
    );
}
