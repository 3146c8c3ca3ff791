//! Lists by times have the pages of the store in memory, and read only a part of the index for them.

use std::sync::atomic::Ordering::Relaxed;

use filter::Column::{CloseTime, StartTime};
use filter::{Column, Comparison, Filter, OrderBy, Value};
use store::{AttributeValue, Batch, MemoryStore, Store, Write};

use super::cluster::{Cluster, NAMESPACE, append, eventually, key};

/// A list that reads fewer pages has not passed over a field of the index, which has about 280 leaves for 4,000 runs.
const FEW_PAGES: u64 = 60;

/// Three runs begin at a time, the first ones before 1970. Most close soon, some much later, and some stay open.
fn run(number: i64, open_every: i64) -> Write {
    let mut write = append(key(0, (number * 7919 % 10_007) as u64), 1);
    let row = write.row.as_mut().unwrap();
    let duration = if number % 41 == 0 { 50 } else { number % 5 };
    row.attributes = vec![("part".into(), AttributeValue::Int(number % 7))];
    row.start_time = number / 3 - 10;
    row.close_time = (number % open_every != 0).then_some(row.start_time + duration);
    write
}

async fn fill(store: &dyn Store, runs: i64, open_every: i64) {
    let epoch = store.open_epoch(0, None).await.unwrap();
    let writes = (0..runs).map(|number| run(number, open_every)).collect();
    store.commit(Batch { shard: 0, epoch, writes, audit: Vec::new() }).await.unwrap();
}

/// Both have the same runs.
struct Stores {
    /// It has no member, and all its runs are in pages.
    cluster: Cluster,
    memory: MemoryStore,
}

impl Stores {
    async fn filled(runs: i64, open_every: i64) -> Self {
        let (mut cluster, memory) = (Cluster::new(0), MemoryStore::new());
        cluster.tuning.log_row_bytes = 128 << 10;
        let member = cluster.join().await;
        fill(&*member.store, runs, open_every).await;
        fill(&memory, runs, open_every).await;
        let root = || member.store.node.shard(0).unwrap().tree.root;
        let filled = || root().filter(|it| it.size.rows > runs as u64);
        eventually(async || filled().ok_or("no checkpoint has written the runs")).await;
        member.store.close().await.unwrap();
        Self { cluster, memory }
    }

    /// A new member lists the two runs behind the `skipped` ones.
    async fn assert_few_reads(&self, filter: &Filter, order: &[OrderBy], skipped: usize) {
        let earlier = self.memory.list(NAMESPACE, filter, order, None, skipped).await.unwrap();
        let after = (skipped > 0).then(|| earlier.next.unwrap());
        let page = |store: &dyn Store| store.list(NAMESPACE, filter, order, after.as_deref(), 2);
        let wanted = page(&self.memory).await.unwrap();
        assert_eq!(wanted.rows.len(), 2);
        let member = self.cluster.join().await;
        let case = format!("{filter:?} {order:?} after {skipped} runs");
        assert_eq!(page(&*member.store).await.unwrap(), wanted, "{case}");
        let reads = member.store.node.database.pages.reads.load(Relaxed);
        assert!(reads < FEW_PAGES, "{reads} pages for {case}");
        member.store.close().await.unwrap();
    }
}

fn compare(column: Column, op: Comparison, number: i64) -> Filter {
    Filter::Compare { column, op, value: Value::Int(number) }
}

fn orders() -> Vec<Vec<OrderBy>> {
    let mut orders = vec![Vec::new()];
    for [first, second] in [[StartTime, CloseTime], [CloseTime, StartTime]] {
        for descending in [true, false] {
            let first = OrderBy { column: first.clone(), descending };
            let second = |descending| OrderBy { column: second.clone(), descending };
            orders.extend([true, false].map(|descending| vec![first.clone(), second(descending)]));
            orders.push(vec![first]);
        }
    }
    orders
}

#[tokio::test(start_paused = true)]
async fn each_page_is_that_of_the_store_in_memory() {
    let Stores { cluster, memory } = Stores::filled(300, 6).await;
    let member = cluster.join().await;
    let part = Column::Attribute("part".into(), AttributeValue::Int(0).attribute_type());
    let mut filters = vec![Filter::True, compare(part, Comparison::Eq, 3)];
    for column in [StartTime, CloseTime] {
        filters.push(compare(column.clone(), Comparison::Gt, 70));
        filters.push(compare(column, Comparison::Le, 10));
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
    let stores = Stores::filled(4000, 97).await;
    let recent = (compare(StartTime, Comparison::Gt, 990), Vec::new());
    let old = (compare(StartTime, Comparison::Lt, 10), Vec::new());
    for (filter, order) in std::iter::repeat(Filter::True).zip(orders()).chain([recent, old]) {
        stores.assert_few_reads(&filter, &order, 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_page_skips_the_closed_runs_before_it() {
    let stores = Stores::filled(4000, 97).await;
    for order in orders() {
        stores.assert_few_reads(&Filter::True, &order, 3000).await;
        // In an order by the close time, this page is among the 42 open runs. They tie, so it reads them all.
        stores.assert_few_reads(&Filter::True, &order, 3990).await;
    }
}

#[tokio::test(start_paused = true)]
async fn many_open_runs_do_not_slow_a_first_page() {
    let stores = Stores::filled(4000, 2).await;
    for order in orders() {
        stores.assert_few_reads(&Filter::True, &order, 0).await;
    }
}
