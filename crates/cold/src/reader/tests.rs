use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, advance};

use super::source::READS_MAX;
use super::*;
use crate::samples::{buckets, hang, overwrite, pack, pointer, records};
use crate::{Object, Search};

const RUNS: [(u32, usize, usize); 3] = [(1, 2, 20), (2, 3, 30), (3, 9, 20_000)];

async fn stored(buckets: &Buckets, number: u32, runs: &[(u32, usize, usize)]) -> Object {
    let object = pack(number, runs).await;
    buckets.put(object.name(), object.bytes()).await.unwrap();
    object
}

async fn journal(reader: &Reader, object: &Object, at: usize) -> Result<Vec<Bytes>, ColdError> {
    let entry = &object.entries()[at];
    reader.journal(&entry.key, entry.last, &pointer(object, entry)).await
}

fn with_wrong_last_byte(object: &Object) -> Vec<u8> {
    let mut bytes = object.bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    bytes
}

#[tokio::test(start_paused = true)]
async fn runs_of_one_block_need_two_requests_until_the_cache_forgets() {
    let reader = Reader::new(Buckets::in_memory());
    let object = stored(reader.buckets(), 1, &RUNS).await;
    assert_eq!(journal(&reader, &object, 0).await, Ok(records(1, 2, 20)));
    assert_eq!(journal(&reader, &object, 1).await, Ok(records(2, 3, 30)));
    assert_eq!(reader.counts().reads, 2);
    reader.buckets().delete(object.name()).await.unwrap();
    advance(cache::AGE_MAX).await;
    let missing = journal(&reader, &object, 0).await.unwrap_err();
    assert_eq!(
        (missing.fault, &missing.url),
        (Fault::Missing, &format!("memory://cold/{}", object.name()))
    );
    assert_eq!(reader.counts().last_failure, Some(missing));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_page_of_a_history_of_50_megabytes_reads_only_its_blocks() {
    let reader = Reader::new(Buckets::in_memory());
    let object = stored(reader.buckets(), 1, &[(1, 1000, 50_000)]).await;
    let (entry, all) = (&object.entries()[0], records(1, 1000, 50_000));
    let (run, _) = reader.follow(&entry.key, 1000, &pointer(&object, entry)).unwrap();
    let range = RecordRange { from: 1, to: 900, count_max: 256, bytes_max: 120_000, reverse: true };
    let mut page = Page::new(range);
    reader.fill(&mut page, run).await.unwrap();
    assert!(page.records == [(900, all[899].clone()), (899, all[898].clone())]);
    assert_eq!(reader.counts().reads, 2);
    assert!(journal(&reader, &object, 0).await == Ok(all));
    let index = reader.index(object.name()).await.unwrap();
    let cached =
        (0..index.block_count()).filter(|at| reader.cached(Key::Block(index.name, *at)).is_some());
    assert!(cached.count() * 100_000 <= cache::BYTES_MAX);
}

#[tokio::test(start_paused = true)]
async fn the_next_bucket_stands_in_for_a_missing_or_damaged_copy() {
    let (buckets, [first, second]) = buckets();
    let object = stored(&buckets, 1, &RUNS).await;
    let (name, whole) = (object.name(), object.bytes());
    let other = pack(2, &RUNS).await.bytes();
    let wrong = [
        with_wrong_last_byte(&object).into(),
        whole.slice(..200),
        whole.slice(..9),
        Bytes::new(),
        other,
    ];
    for bytes in wrong.into_iter().map(Some).chain([None]) {
        let fault = if bytes.is_some() { Fault::Damaged } else { Fault::Missing };
        match bytes {
            Some(bytes) => overwrite(&first, name, bytes).await,
            None => buckets.each()[0].delete(name).await.unwrap(),
        }
        let reader = Reader::new(buckets.clone());
        assert_eq!(journal(&reader, &object, 2).await, Ok(records(3, 9, 20_000)));
        let loss = reader.counts().last_loss.unwrap();
        assert_eq!((loss.fault, loss.url), (fault, format!("memory://0/{name}")));
        assert_eq!(buckets.each()[0].get(name).await.unwrap_err().fault, fault);
        assert_eq!(buckets.get(name).await.unwrap().bytes(), whole);
    }
    overwrite(&second, name, with_wrong_last_byte(&object)).await;
    let lost = journal(&Reader::new(buckets.clone()), &object, 2).await.unwrap_err();
    assert_eq!(
        lost.to_string(),
        format!("the cold store's pack memory://1/{name} is damaged: a checksum is wrong")
    );
    // A bucket that is away may still have it.
    hang(&first);
    assert_eq!(journal(&Reader::new(buckets), &object, 2).await.unwrap_err().fault, Fault::Away);
}

#[tokio::test(start_paused = true)]
async fn only_the_first_read_waits_for_a_bucket_that_hangs() {
    let (buckets, [first, second]) = buckets();
    let (one, two) = (stored(&buckets, 1, &RUNS).await, stored(&buckets, 2, &RUNS).await);
    let (reader, began) = (Reader::new(buckets), Instant::now());
    hang(&first);
    journal(&reader, &one, 0).await.unwrap();
    advance(Duration::from_secs(10)).await;
    journal(&reader, &two, 0).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), 15);
    // With both away, a read waits for each once. The reads after it fail at once.
    hang(&second);
    let away = journal(&reader, &one, 2).await.unwrap_err();
    assert_eq!(away.to_string(), "the cold store memory://1 is unavailable: no answer within 5 s");
    assert_eq!(began.elapsed().as_secs(), 25);
}

#[tokio::test(start_paused = true)]
async fn reads_wait_for_their_turn_and_fail_at_once_behind_one_that_has_hung() {
    let (buckets, [only]) = buckets();
    let object = stored(&buckets, 1, &RUNS).await;
    let (reader, began) = (Reader::new(buckets), Instant::now());
    only.config_mut(|config| config.wait_get_per_call = Duration::from_secs(1));
    let reads =
        join_all((0..=READS_MAX).map(|_| reader.source.read(object.name(), &slow_read))).await;
    assert!(reads.iter().all(Result::is_ok));
    assert_eq!(began.elapsed().as_secs(), 2);
    hang(&only);
    for _ in 0..10 {
        assert_eq!(journal(&reader, &object, 0).await.unwrap_err().fault, Fault::Away);
    }
    assert_eq!(began.elapsed().as_secs(), 7);
    only.config_mut(|config| config.wait_get_per_call = Duration::ZERO);
    advance(Duration::from_secs(3)).await;
    journal(&reader, &object, 0).await.unwrap();
    assert_eq!(reader.counts().last_failure, None);
}

fn slow_read(bucket: &Bucket) -> futures_util::future::BoxFuture<'_, Result<u64, ColdError>> {
    let name = PackName {
        namespace: crate::samples::NAMESPACE,
        id: crate::samples::pack_id(1),
        generation: 1,
    };
    bucket.size(name).boxed()
}

#[tokio::test(start_paused = true)]
async fn a_reader_follows_a_purge_also_in_the_middle_of_a_pack() {
    let reader = Reader::new(Buckets::in_memory());
    let (buckets, first) = (reader.buckets(), stored(reader.buckets(), 1, &RUNS).await);
    journal(&reader, &first, 0).await.unwrap();
    let next = first.without(BTreeSet::from([Uuid::from_u128(1)]), 4).await.unwrap();
    buckets.put(next.name(), next.bytes()).await.unwrap();
    assert_eq!(buckets.generations(first.name().namespace, first.name().id).await, Ok(vec![1, 4]));
    buckets.delete(first.name()).await.unwrap();
    for generation in [2, 10] {
        buckets.put(PackName { generation, ..first.name() }, "damaged".into()).await.unwrap();
    }
    assert_eq!(journal(&reader, &first, 2).await, Ok(records(3, 9, 20_000)));
    assert_eq!(reader.directory(first.name()).await.unwrap().entries, next.entries());
    assert_eq!(reader.counts().last_loss, None);
    advance(cache::AGE_MAX).await;
    let purged = journal(&reader, &first, 0).await.unwrap_err();
    assert!(purged.fault.is_loss() && purged.cause.contains("purge"), "{purged}");
    let later = PackName { generation: 11, ..first.name() };
    assert_eq!(reader.directory(later).await.unwrap_err().fault, Fault::Missing);
}

#[tokio::test]
async fn find_shows_each_run_once_and_names_what_it_cannot_read() {
    let (buckets, [first, second]) = buckets();
    let old = stored(&buckets, 1, &[(1, 1, 9), (2, 1, 9), (5, 1, 9)]).await;
    let purged = old.without(BTreeSet::from([Uuid::from_u128(1)]), 2).await.unwrap();
    buckets.each()[1].put(purged.name(), purged.bytes()).await.unwrap();
    let new = stored(&buckets, 2, &[(2, 2, 9), (3, 1, 9)]).await;
    let broken = stored(&buckets, 3, &[(4, 1, 9)]).await.name();
    overwrite(&first, broken, "nonsense").await;
    overwrite(&second, broken, "nonsense").await;
    let reader = Reader::new(buckets);
    let find = async |search| {
        let found = reader.find(&search).await.unwrap();
        assert_eq!(
            found.unreadable.iter().map(|it| it.fault).collect::<Vec<_>>(),
            [Fault::Damaged]
        );
        (
            found.runs.iter().map(|run| run.entry.key.run_id.as_u128()).collect::<Vec<_>>(),
            found.more,
        )
    };
    let all = Search::default;
    assert_eq!(find(all()).await, (vec![5, 3, 2], false));
    assert_eq!(find(Search { limit: 2, ..all() }).await, (vec![5, 3], true));
    assert_eq!(find(Search { closed: Some(3..5), ..all() }).await.0, [3]);
    assert_eq!(find(Search { run_id: Some(Uuid::from_u128(5)), ..all() }).await.0, [5]);
    for (namespace, count) in
        [("shop".to_owned(), 3), (broken.namespace.to_string(), 3), ("other".to_owned(), 0)]
    {
        assert_eq!(find(Search { namespace: Some(namespace), ..all() }).await.0.len(), count);
    }
    let twice =
        reader.find(&Search { workflow_id: Some("order-2".into()), ..all() }).await.unwrap();
    assert_eq!(twice.runs.iter().map(|run| run.pack).collect::<Vec<_>>(), [new.name()]);
}
