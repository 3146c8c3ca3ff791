//! Lists by times have the pages of the store in memory, and read only a part of the index for them.

use std::sync::atomic::Ordering::Relaxed;

use filter::Column::{CloseTime, StartTime};
use filter::{Column, Comparison, Filter, OrderBy, Value};
use store::{AttributeValue, Batch, MemoryStore, Store, Write};

use super::cluster::{Cluster, NAMESPACE, append, eventually, key};

/// Three runs begin at a time. Most close soon, some much later, and some stay open.
fn run(number: i64) -> Write {
    let mut write = append(key(0, (number * 7919 % 10_007) as u64), 1);
    let row = write.row.as_mut().unwrap();
    let duration = if number % 41 == 0 { 50 } else { number % 5 };
    row.attributes = vec![("part".into(), AttributeValue::Int(number % 7))];
    row.start_time = number / 3;
    row.close_time = (number % 97 != 0).then_some(row.start_time + duration);
    write
}

async fn fill(store: &dyn Store, runs: i64) {
    let epoch = store.open_epoch(0, None).await.unwrap();
    let writes = (0..runs).map(run).collect();
    store.commit(Batch { shard: 0, epoch, writes, audit: Vec::new() }).await.unwrap();
}

/// It has no member, and all its runs are in pages.
async fn filled_cluster(runs: i64) -> Cluster {
    let mut cluster = Cluster::new(0);
    cluster.tuning.log_row_bytes = 128 << 10;
    let member = cluster.join().await;
    fill(&*member.store, runs).await;
    let root = || member.store.node.shard(0).unwrap().tree.root;
    let filled = || root().filter(|it| it.size.rows > runs as u64);
    eventually(async || filled().ok_or("no checkpoint has written the runs")).await;
    member.store.close().await.unwrap();
    cluster
}

fn compare(column: Column, op: Comparison, number: i64) -> Filter {
    Filter::Compare { column, op, value: Value::Int(number) }
}

fn orders() -> Vec<Vec<OrderBy>> {
    let mut orders = vec![Vec::new()];
    for [first, second] in [[StartTime, CloseTime], [CloseTime, StartTime]] {
        for descending in [true, false] {
            let first = OrderBy { column: first.clone(), descending };
            let second = OrderBy { column: second.clone(), descending: !descending };
            orders.extend([vec![first.clone()], vec![first, second]]);
        }
    }
    orders
}

#[tokio::test(start_paused = true)]
async fn each_page_is_that_of_the_store_in_memory() {
    let (cluster, memory) = (filled_cluster(300).await, MemoryStore::new());
    fill(&memory, 300).await;
    let member = cluster.join().await;
    let part = Column::Attribute("part".into(), AttributeValue::Int(0).attribute_type());
    let mut filters = vec![Filter::True, compare(part, Comparison::Eq, 3)];
    for column in [StartTime, CloseTime] {
        filters.push(compare(column.clone(), Comparison::Gt, 80));
        filters.push(compare(column, Comparison::Le, 20));
    }
    for (filter, order) in filters.iter().flat_map(|it| std::iter::repeat(it).zip(orders())) {
        let mut after: Option<Vec<u8>> = None;
        loop {
            let page =
                |store: &dyn Store| store.list(NAMESPACE, filter, &order, after.as_deref(), 23);
            let wanted = page(&memory).await.unwrap();
            assert_eq!(page(&*member.store).await.unwrap(), wanted, "{filter:?} {order:?}");
            let Some(next) = wanted.next else { break };
            after = Some(next);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_page_reads_few_pages_of_the_tree() {
    const RUNS: i64 = 4000;
    let cluster = filled_cluster(RUNS).await;
    let recent = (compare(StartTime, Comparison::Gt, RUNS / 4), Vec::new());
    let old = (compare(StartTime, Comparison::Lt, 20), Vec::new());
    for (filter, order) in std::iter::repeat(Filter::True).zip(orders()).chain([recent, old]) {
        let member = cluster.join().await;
        let page = member.store.list(NAMESPACE, &filter, &order, None, 2).await.unwrap();
        let reads = member.store.node.database.pages.reads.load(Relaxed);
        // One field of the index has about 280 leaves.
        assert!(page.rows.len() == 2 && reads < 60, "{reads} pages for {filter:?} {order:?}");
        member.store.close().await.unwrap();
    }
}
