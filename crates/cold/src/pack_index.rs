//! Questions to the pack index and changes of its rows, which the mover, the garbage collector and the commands share.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use engine::execution::COLD_KINDS;
use engine::values::time::Timestamp;
use prost::Message;
use store::packs::{
    COPY_NOTE, ClosedCursor, ClosedQuery, ClosedRun, Pack, PackQuery, PackState, Packs, Pointer,
};
use store::{ExecutionKey, Store, StoreError};
use uuid::Uuid;

use crate::Summary;
pub(crate) use crate::schemas::pack::Note;

/// The runs of one query.
pub(crate) const RUNS_PAGE: usize = 512;
/// The rows of one query. Each may have several kB.
const PACKS_PAGE: usize = 64;
/// The runs whose journals one query reads to learn whether they exist. Most of them do not.
const JOURNALS_PAGE: usize = 16;
pub(crate) const ALL_SLOTS: Range<u16> = 0..u16::MAX;

impl Note {
    pub(crate) fn of(row: &Pack) -> Self {
        Self::decode(Summary::of(row).note).unwrap_or_default()
    }

    pub(crate) fn excluded(&self) -> BTreeSet<Uuid> {
        self.excluded.iter().filter_map(|id| Uuid::from_slice(id).ok()).collect()
    }

    pub(crate) fn excluding(self, runs: impl IntoIterator<Item = Uuid>) -> Self {
        Self { excluded: runs.into_iter().map(Vec::from).collect(), ..self }
    }

    pub(crate) fn written_to(&self, row: Pack) -> Pack {
        let mut summary = Summary::of(&row);
        summary.note = self.encode_to_vec().into();
        Pack { body: summary.encode(), ..row }
    }
}

/// Whether a pointer may name the pack.
#[must_use]
pub fn may_be_named(row: &Pack) -> bool {
    row.state.takes_pointers() && !Note::of(row).is_recalled
}

/// How many packs pointers may name. If there are any, a server needs their buckets.
///
/// # Errors
/// The store cannot be read.
pub async fn packs_in_use(store: &dyn Store) -> Result<u64, StoreError> {
    let Some(pack_index) = store.packs().map(PackIndex) else { return Ok(0) };
    let mut count = 0;
    for state in [PackState::Used, PackState::Archive] {
        let mut rows = pack_index.rows(PackQuery { state: Some(state), ..PackQuery::default() });
        while let Some(row) = rows.next().await? {
            count += u64::from(may_be_named(&row));
        }
    }
    Ok(count)
}

/// Whether a mover or a garbage collector has left a note in this store. That needs no pack index.
///
/// # Errors
/// The store cannot be read.
pub async fn has_had_buckets(store: &dyn Store) -> Result<bool, StoreError> {
    Ok(store.meta_scan("cold/").await?.iter().any(|(key, _)| key != COPY_NOTE))
}

/// The next revision of a row, in another state.
pub(crate) fn entering(row: &Pack, state: PackState, now: Timestamp) -> Pack {
    Pack { revision: row.revision + 1, state, since: now.0, ..row.clone() }
}

/// No pack from this time on has a smaller id, because an id begins with its time in milliseconds.
pub(crate) fn first_id_at(time: Timestamp) -> Uuid {
    Uuid::from_u128(u128::from(time.millis().unsigned_abs()) << 80)
}

/// The position before all runs that closed at this time.
pub(crate) fn before_all_at(close_time: i64) -> ClosedCursor {
    ClosedCursor { close_time, start_time: i64::MIN, run_id: Uuid::nil() }
}

/// A run whose journal begins with a pointer.
pub(crate) struct ColdRun {
    pub(crate) key: ExecutionKey,
    /// The sequence number of the pointer.
    pub(crate) last: u64,
    pub(crate) pointer: Pointer,
}

#[derive(Clone)]
pub(crate) struct PackIndex(pub(crate) Arc<dyn Packs>);

impl PackIndex {
    /// All rows that match, read page by page.
    pub(crate) fn rows(&self, query: PackQuery) -> Rows {
        let query = PackQuery { limit: PACKS_PAGE, ..query };
        Rows { packs: Arc::clone(&self.0), query: Some(query), page: Vec::new().into_iter() }
    }

    /// The oldest and the newest of the used packs and of the archives, among those after an id.
    pub(crate) async fn sample(&self, after: Uuid) -> Result<Vec<Pack>, StoreError> {
        let mut rows = Vec::new();
        for state in [PackState::Used, PackState::Archive] {
            let one = PackQuery { state: Some(state), limit: 1, ..PackQuery::default() };
            let oldest = self.0.list(PackQuery { after: Some(after), ..one.clone() }).await?;
            if !oldest.is_empty() {
                rows.extend(oldest);
                rows.extend(self.0.list(PackQuery { newest_first: true, ..one }).await?);
            }
        }
        rows.dedup_by_key(|row| row.id);
        Ok(rows)
    }

    /// False if the row has changed since it was read. Each cut changes it, so what was true of the pointers still is.
    pub(crate) async fn retire(&self, row: &Pack, now: Timestamp) -> Result<bool, StoreError> {
        self.0.put(entering(row, PackState::Retired, now)).await
    }

    /// Those of the runs that are cold.
    pub(crate) async fn cold_among(&self, runs: &[ClosedRun]) -> Result<Vec<ColdRun>, StoreError> {
        let keys = Vec::from_iter(runs.iter().filter(|run| run.is_cold).map(|run| run.key.clone()));
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let pointers = self.0.pointers(keys.clone()).await?;
        let cold = keys.into_iter().zip(pointers).filter_map(|(key, pointer)| {
            pointer.map(|(last, pointer)| ColdRun { key, last, pointer })
        });
        Ok(cold.collect())
    }

    /// The first runs whose pointers name a pack. They are found by their close times, so the pack may be lost.
    pub(crate) async fn naming(&self, row: &Pack, most: usize) -> Result<Vec<ColdRun>, StoreError> {
        let mut found = Vec::new();
        for kind in COLD_KINDS {
            let mut query = ClosedQuery {
                namespace: row.namespace,
                division: kind.division().map(str::to_owned),
                slots: vec![ALL_SLOTS],
                closed_before: row.closed.1.saturating_add(1),
                after: Some(before_all_at(row.closed.0)),
                // Usually one of the first runs is in the pack.
                limit: 16,
            };
            while found.len() < most {
                let page = self.0.closed(query.clone()).await?;
                let Some(last) = page.last() else { break };
                (query.after, query.limit) = (Some(last.cursor()), RUNS_PAGE);
                let cold = self.cold_among(&page).await?;
                found.extend(cold.into_iter().filter(|run| run.pointer.pack == row.id));
            }
        }
        found.truncate(most);
        Ok(found)
    }

    /// Those of the runs that the database no longer has. Such a run never returns, so no cut of it can come.
    pub(crate) async fn gone_among(&self, keys: &[ExecutionKey]) -> Result<Vec<Uuid>, StoreError> {
        let mut gone = Vec::new();
        for keys in keys.chunks(RUNS_PAGE) {
            let pointers = self.0.pointers(keys.to_vec()).await?;
            let others = keys.iter().zip(pointers).filter(|(_, pointer)| pointer.is_none());
            let others = Vec::from_iter(others.map(|(key, _)| key.clone()));
            for keys in others.chunks(JOURNALS_PAGE) {
                let journals = self.0.journals(keys.to_vec()).await?;
                let empty = keys.iter().zip(journals).filter(|(_, journal)| journal.is_empty());
                gone.extend(empty.map(|(key, _)| key.run_id));
            }
        }
        Ok(gone)
    }
}

pub(crate) struct Rows {
    packs: Arc<dyn Packs>,
    /// `None` after the last page.
    query: Option<PackQuery>,
    page: std::vec::IntoIter<Pack>,
}

impl Rows {
    pub(crate) async fn next(&mut self) -> Result<Option<Pack>, StoreError> {
        if self.page.as_slice().is_empty()
            && let Some(query) = self.query.take()
        {
            let page = self.packs.list(query.clone()).await?;
            self.query = page.last().map(|last| PackQuery { after: Some(last.id), ..query });
            self.page = page.into_iter();
        }
        Ok(self.page.next())
    }
}
