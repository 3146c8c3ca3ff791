//! Members that reach each other, and a workload whose whole state follows from one number.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bytes::Bytes;
use store::distributed::Distributed as _;
use store::{
    AttributeValue, Batch, ExecutionKey, Joining, Membership as _, NewRecord, Row, RowQuery,
    Store as _, Write,
};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::error::{Result, unavailable};
use crate::simulated::SimulatedTables;
use crate::sync::lock;
use crate::{CassandraStore, Keyspace, Tuning};

pub(super) const NAMESPACE: Uuid = Uuid::from_u128(1);

/// `STEADFAST_FUZZ_FROM` and `STEADFAST_FUZZ_SEEDS` choose others.
pub(super) fn seeds(count: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("STEADFAST_FUZZ_FROM").unwrap_or(0);
    first..first + number("STEADFAST_FUZZ_SEEDS").unwrap_or(count)
}

pub(super) fn simulate<T>(scenario: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(scenario)
}

/// Repeats a call that simulated faults may fail.
pub(super) async fn eventually<T, E: std::fmt::Debug>(
    attempt: impl AsyncFn() -> Result<T, E>,
) -> T {
    let began = Instant::now();
    loop {
        match attempt().await {
            Ok(answer) => return answer,
            Err(error) => assert!(began.elapsed() < Duration::from_secs(300), "{error:?}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

pub(super) struct Cluster {
    pub tables: SimulatedTables,
    pub tuning: Tuning,
    began: Instant,
    stores: Arc<Mutex<BTreeMap<Uuid, Weak<CassandraStore>>>>,
}

pub(super) struct Member {
    pub store: Arc<CassandraStore>,
    pub connection: SimulatedTables,
}

impl Cluster {
    pub(super) fn new(seed: u64) -> Self {
        let tuning = Tuning {
            checkpoint_interval: Duration::from_secs(5),
            garbage_delay: Duration::from_secs(2),
            log_row_bytes: 128,
            opened_at: 1_000_000_000,
            ..Tuning::tiny()
        };
        Self {
            tables: SimulatedTables::new(seed),
            tuning,
            began: Instant::now(),
            stores: Arc::default(),
        }
    }

    pub(super) fn keyspace(&self) -> Keyspace {
        Keyspace::on(Arc::new(self.tables.clone()), self.tuning)
    }

    /// The clock of each member is a minute behind that of the one before.
    pub(super) async fn join(&self) -> Member {
        let connection = self.tables.connect_again();
        let offset =
            self.began.elapsed().as_micros() as i64 - 60_000_000 * lock(&self.stores).len() as i64;
        let tuning = Tuning { opened_at: self.tuning.opened_at + offset, ..self.tuning };
        let keyspace = Keyspace::on(Arc::new(connection.clone()), tuning);
        let store = Arc::new(eventually(async || keyspace.join(&Joining::default()).await).await);
        lock(&self.stores).insert(store.id(), Arc::downgrade(&store));
        let stores = Arc::clone(&self.stores);
        store.reach_peers_by(Box::new(move |member, request| {
            let answer = lock(&stores)
                .get(&member.id)
                .and_then(Weak::upgrade)
                .map(|peer| peer.answer(request));
            Box::pin(async { Ok(answer.ok_or_else(|| unavailable("the peer is dead"))?.await) })
        }));
        Member { store, connection }
    }
}

impl Member {
    /// Returns when the other member is gone.
    pub(super) async fn fence(&self, other: Uuid) {
        eventually(async || {
            self.store.heartbeat().await?;
            let Some(member) = self.store.views().borrow().member(other).cloned() else {
                return Ok(());
            };
            tokio::time::sleep_until(member.promise_end).await;
            self.store.fence(other, member.commits).await?;
            Err(unavailable("it is still a member"))
        })
        .await;
    }

    pub(super) async fn open(&self, shard: u32) -> u64 {
        eventually(async || self.store.open_epoch(shard, None).await).await
    }

    /// How many steps a shard has. It checks that each is whole.
    pub(super) async fn steps(&self, shard: u32) -> u64 {
        let key = key(shard, 0);
        let Some(loaded) = eventually(async || self.store.load(&key).await).await else { return 0 };
        let steps = loaded.records.len() as u64;
        assert_eq!(loaded.records, Vec::from_iter((1..=steps).map(|seq| (seq, content(seq)))));
        let ranges = vec![Bytes::new()..Bytes::from("z")];
        let query =
            RowQuery { ranges, reverse: false, skip: 0, count_max: 100, bytes_max: usize::MAX };
        let rows = eventually(async || self.store.owned_rows(&key, query.clone()).await).await;
        assert_eq!(
            rows[0],
            Vec::from_iter((steps.max(3) - 2..=steps).map(|seq| (row_key(seq), content(seq))))
        );
        steps
    }

    pub(super) async fn assert_sound(&self) {
        let check = eventually(async || self.store.check().await).await;
        assert_eq!((check.orphans, check.gaps, check.doubles), (0, 0, 0));
        assert_eq!(self.store.commits_lost_at(), None);
    }
}

pub(super) fn key(shard: u32, number: u64) -> ExecutionKey {
    let run_id = Uuid::from_u64_pair(shard.into(), number);
    ExecutionKey {
        slot: shard as u16 * 256,
        namespace: NAMESPACE,
        kind: 0,
        id: format!("run-{number}").into(),
        run_id,
    }
}

fn content(seq: u64) -> Bytes {
    vec![seq as u8; if seq.is_multiple_of(4) { 300 } else { 30 }].into()
}

fn row_key(seq: u64) -> Bytes {
    format!("{seq:06}").into()
}

pub(super) fn append(key: ExecutionKey, seq: u64) -> Write {
    let row = Row {
        current: true,
        status: 1,
        workflow_type: "type".into(),
        task_queue: "queue".into(),
        start_time: 0,
        execution_time: 0,
        close_time: None,
        history_length: seq as i64,
        history_size: 0,
        state_transition_count: 0,
        parent: None,
        root: (key.id.clone(), key.run_id),
        memo: Bytes::new(),
        search_attributes: Bytes::new(),
        attributes: vec![("step".into(), AttributeValue::Int(seq as i64))],
        division: None,
    };
    let record = Some(NewRecord { seq, bytes: content(seq) });
    Write { record, row: Some(row), wake_at: Some(Some(seq as i64)), ..Write::new(key) }
}

/// Appends a record, moves a queue of three rows on, begins a run, and deletes an older one.
pub(super) fn step(shard: u32, epoch: u64, seq: u64) -> Batch {
    let owned_rows =
        vec![(row_key(seq), Some(content(seq))), (row_key(seq.saturating_sub(3)), None)];
    let writes = vec![
        Write { owned_rows, ..append(key(shard, 0), seq) },
        append(key(shard, seq + 3), 1),
        Write { delete: true, ..Write::new(key(shard, seq)) },
    ];
    Batch { shard, epoch, writes, audit: Vec::new() }
}
