use store::{Column, Comparison, MemoryStore, Store as _, Value};

use super::*;
use crate::samples::{Memory, NAMESPACE, buckets, hang, overwrite, pack, run};

async fn archive_of(packs: impl IntoIterator<Item = Vec<u32>>) -> (Archive, Memory) {
    let (buckets, [memory]) = buckets();
    let archive = Archive {
        packs: MemoryStore::new().packs().unwrap(),
        reader: Reader::new(buckets),
        namespace: NAMESPACE,
    };
    archive.packs.prepare().await.unwrap();
    for (number, runs) in (0..).zip(packs) {
        add(&archive, number, &runs, PackState::Archive).await;
    }
    (archive, memory)
}

async fn add(archive: &Archive, number: u32, runs: &[u32], state: PackState) -> PackName {
    let object = pack(number, &runs.iter().map(|number| (*number, 1, 9)).collect::<Vec<_>>()).await;
    archive.reader.buckets().put(object.name(), object.bytes()).await.unwrap();
    assert!(archive.packs.put(object.row(state, 0)).await.unwrap());
    object.name()
}

/// The numbers of the runs on each page.
async fn pages(
    archive: &Archive,
    filter: &Filter,
    limit: usize,
) -> Result<Vec<Vec<u32>>, StoreError> {
    let matches = |run: &Entry| store::is_listed(filter, &run.key, &run.row, Vec::new());
    let (mut pages, mut after) = (Vec::new(), None);
    loop {
        let (runs, next) =
            archive.list(Listing { filter, matches: &matches, after, limit }).await?;
        pages.push(runs.iter().map(|run| run.entry.key.run_id.as_u128() as u32).collect());
        assert!(pages.len() < 1000 && runs.len() <= limit);
        after = next;
        if after.is_none() {
            return Ok(pages);
        }
    }
}

fn closed(op: Comparison, time: i64) -> Filter {
    Filter::Compare { column: Column::CloseTime, op, value: Value::Int(time) }
}

fn has(column: Column, text: &str) -> Filter {
    Filter::Compare { column, op: Comparison::Eq, value: Value::Text(text.to_owned()) }
}

#[tokio::test(start_paused = true)]
async fn pages_have_each_run_once_and_in_order_however_the_packs_overlap() {
    let ascending: Vec<_> = (0..300).map(|at| vec![at * 2, at * 2 + 1]).collect();
    let descending = ascending.iter().rev().cloned().collect();
    let nested = (0..300).map(|at| vec![at, 599 - at]).collect();
    let repeated = (0..100).map(|at| (at * 6..(at * 6 + 20).min(600)).collect()).collect();
    let layouts: [Vec<Vec<u32>>; 4] = [ascending, descending, nested, repeated];
    for packs in layouts {
        let (archive, _) = archive_of(packs).await;
        add(&archive, 1000, &[700], PackState::Used).await;
        for limit in [37, 1000] {
            let all = pages(&archive, &Filter::True, limit).await.unwrap();
            assert_eq!(all.concat(), (0..600).rev().collect::<Vec<_>>());
            assert!(all.len() < 30);
        }
        let some = Filter::And(vec![closed(Comparison::Gt, 100), closed(Comparison::Le, 104)]);
        assert_eq!(pages(&archive, &some, 2).await.unwrap().concat(), [104, 103, 102, 101]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_page_reads_few_packs_even_if_nothing_matches() {
    let (archive, _) = archive_of((0..400).map(|at| vec![at])).await;
    let listing = Listing { filter: &Filter::True, matches: &|_| false, after: None, limit: 10 };
    let (runs, next) = archive.list(listing).await.unwrap();
    assert!(runs.is_empty() && next.is_some());
    assert_eq!(archive.reader.counts().reads, 2 * DIRECTORIES_MAX as u64);
    // The pack index rules out the other packs.
    let one = pages(&archive, &has(Column::WorkflowId, "order-3"), 10).await.unwrap();
    assert_eq!(one.concat(), [3]);
    assert_eq!(archive.reader.counts().reads, 2 * DIRECTORIES_MAX as u64 + 2);
}

#[tokio::test(start_paused = true)]
async fn only_a_run_that_may_be_archived_waits_for_the_bucket() {
    let (archive, bucket) = archive_of((0..200).map(|at| vec![at * 3, at * 3 + 2])).await;
    let find = async |id: &str, number| archive.run(id, Uuid::from_u128(number)).await;
    assert_eq!(find("order-599", 599).await.unwrap().unwrap().entry.row, run(599).1);
    assert_eq!(find("order-597", 599).await, Ok(None));
    hang(&bucket);
    for (id, number) in [("order-1", 1), ("order-0", 1), ("other", 0), ("order-900", 900)] {
        assert_eq!(find(id, number).await, Ok(None));
    }
    assert_eq!(pages(&archive, &has(Column::WorkflowId, "other"), 9).await, Ok(vec![vec![]]));
    assert!(matches!(find("order-0", 0).await, Err(StoreError::Unavailable { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_damaged_pack_fails_only_what_needs_it() {
    let (archive, bucket) = archive_of([]).await;
    let damaged = add(&archive, 1, &[1, 2], PackState::Archive).await;
    add(&archive, 2, &[2, 3], PackState::Archive).await;
    overwrite(&bucket, damaged, "nonsense").await;
    assert!(archive.run("order-2", Uuid::from_u128(2)).await.unwrap().is_some());
    assert!(matches!(
        archive.run("order-1", Uuid::from_u128(1)).await,
        Err(StoreError::Corrupt { .. })
    ));
    assert!(matches!(pages(&archive, &Filter::True, 9).await, Err(StoreError::Corrupt { .. })));
    assert_eq!(pages(&archive, &closed(Comparison::Ge, 3), 9).await, Ok(vec![vec![3]]));
}
