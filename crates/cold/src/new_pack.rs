//! One move: closed runs are gathered into a pack, the pack is uploaded, and the runs are cut.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use base::sync::lock;
use bytes::Bytes;
use engine::values::time::Timestamp;
use store::packs::{ClosedRun, Cut, Pack, PackState, Pointer};
use store::{ExecutionKey, StoreError};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::failure::Failure;
use crate::pack_index::{Note, PackIndex, RUNS_PAGE, entering};
use crate::scan_plan::{Interval, Reason};
use crate::source::Source;
use crate::work::packing;
use crate::{Builder, Cold, Object, rules};

/// After this many pages, other scan plans get their turn.
const PAGES_MAX: usize = 32;
/// One query reads journals of about this size together.
const READ_BYTES: u64 = 1 << 20;
/// What a journal is assumed to have at least, and if its row does not say.
const JOURNAL_BYTES: (u64, u64) = (8 << 10, 32 << 10);

type Journal = Vec<(u64, Bytes)>;

pub(crate) struct NewPack<'a> {
    cold: &'a Cold,
    source: &'a Source<'a>,
    delay: Duration,
    builder: Builder,
    /// Each with the close time of its run.
    cuts: Vec<(Cut, Timestamp)>,
    /// Intervals may overlap.
    seen: BTreeSet<Uuid>,
    /// The close times of the runs that cannot move now.
    stayed: Vec<Timestamp>,
    pages: usize,
    is_admitted: bool,
}

impl<'a> NewPack<'a> {
    pub(crate) fn new(cold: &'a Cold, source: &'a Source<'a>, delay: Duration) -> Self {
        let builder = Builder::new(source.namespace.id, &source.namespace.name);
        let (cuts, seen, stayed) = Default::default();
        Self { cold, source, delay, builder, cuts, seen, stayed, pages: 0, is_admitted: false }
    }

    /// Adds the runs of an interval. Returns the rest of the interval if the turn is over first.
    pub(crate) async fn fill(
        &mut self,
        mut interval: Interval,
    ) -> Result<Option<Interval>, Failure> {
        let pack_index = self.cold.pack_index()?;
        while self.pages < PAGES_MAX {
            let began = Instant::now();
            let query = self.source.query(interval.after, interval.before.0, RUNS_PAGE);
            let mut page = pack_index.0.closed(query).await?;
            let Some(end) = page.last().map(ClosedRun::cursor) else { return Ok(None) };
            self.pages += 1;
            // A sweep seldom finds anything, so it is in no hurry.
            let counted = if interval.reason == Reason::Sweep { page.len() } else { 0 };
            sleep(rules::rest(began.elapsed(), counted)).await;
            page.retain(|run| !run.is_cold && self.seen.insert(run.key.run_id));
            let added = self.add_all(&pack_index, &page).await?;
            if added < page.len() {
                interval.after = page[..added].last().map_or(interval.after, ClosedRun::cursor);
                return Ok(Some(interval));
            }
            interval.after = end;
        }
        Ok(Some(interval))
    }

    /// Returns how many of the runs are dealt with. The pack has no room for the others.
    async fn add_all(
        &mut self,
        pack_index: &PackIndex,
        runs: &[ClosedRun],
    ) -> Result<usize, Failure> {
        if let Some(first) = runs.first().filter(|_| !self.is_admitted) {
            let due = close_time(first).after(self.delay).after(rules::gathering(self.delay));
            lock(&self.cold.health).overdue_since = Some(due);
            self.cold.nodes_may_write().await?;
            self.cold.trusts_buckets().await?;
            self.is_admitted = true;
        }
        let mut added = 0;
        while added < runs.len() {
            let (began, some) = (Instant::now(), one_read_of(&runs[added..]));
            for (run, journal) in some.iter().zip(journals(pack_index, some).await?) {
                if !self.add(run, journal).await {
                    return Ok(added);
                }
                added += 1;
            }
            sleep(rules::rest(began.elapsed(), some.len())).await;
        }
        Ok(added)
    }

    /// False if the pack has no room for the run.
    async fn add(&mut self, run: &ClosedRun, journal: Result<Journal, Unreadable>) -> bool {
        let is_gone_or_cold =
            |journal: &Journal| journal.first().is_none_or(|(_, it)| Pointer::decode(it).is_some());
        if journal.as_ref().is_ok_and(is_gone_or_cold) {
            return true;
        }
        let key = &run.key;
        let folded = match journal.and_then(records_of) {
            Ok(records) if !self.builder.has_room(&run.row, &records) => return false,
            Ok(records) => stub(key, &records).await.map(|stub| stub.map(|stub| (stub, records))),
            Err(cause) => Err(cause),
        };
        let folded = folded.unwrap_or_else(|cause| {
            self.cold.report_unreadable(key, &cause.to_string());
            None
        });
        let cut =
            folded.zip(self.source.shards.with(key.slot)).and_then(|((stub, records), shard)| {
                let place = self.builder.add(key.clone(), run.row.clone(), &records)?;
                let (last, body) = (records.len() as u64, place.pointer_body(&stub));
                Some(Cut { shard, key: key.clone(), last, body })
            });
        match cut {
            Some(cut) => self.cuts.push((cut, close_time(run))),
            None => self.stayed.push(close_time(run)),
        }
        true
    }

    /// Uploads the pack, and cuts its runs. Returns the close times of the runs that have not moved.
    pub(crate) async fn ship(self) -> Result<Vec<Timestamp>, Failure> {
        let Self { cold, source, builder, cuts, mut stayed, .. } = self;
        if cuts.is_empty() || cold.host.is_recalling() {
            return Ok(stayed);
        }
        let pack_index = cold.pack_index()?;
        pack_index.0.prepare().await?;
        let object = builder.finish(Uuid::now_v7()).await;
        let uploader = Bytes::copy_from_slice(cold.host.node().as_bytes());
        let row = object.row(PackState::Uploading, cold.clock.now().0);
        let row = Note { uploader, ..Note::default() }.written_to(row);
        let (cuts, closed): (Vec<Cut>, Vec<Timestamp>) = cuts.into_iter().unzip();
        let mut upload = Upload { cold, pack_index, object, row };
        let made = upload.put_and_cut(source.namespace.id, cuts).await;
        if !matches!(made, Ok(Some(_))) {
            // If this fails too, the garbage collector gives the upload up.
            drop(upload.give_up(made.is_ok()).await);
        }
        let made = made?.unwrap_or_else(|| vec![false; closed.len()]);
        stayed.extend(closed.into_iter().zip(made).filter(|(_, is_made)| !is_made).map(|it| it.0));
        Ok(stayed)
    }
}

struct Upload<'a> {
    cold: &'a Cold,
    pack_index: PackIndex,
    object: Object,
    /// As it was last written.
    row: Pack,
}

impl Upload<'_> {
    /// Says which cuts were made. `None` if none was tried, or somebody has given the upload up.
    async fn put_and_cut(
        &mut self,
        namespace: Uuid,
        cuts: Vec<Cut>,
    ) -> Result<Option<Vec<bool>>, Failure> {
        if !self.put().await? {
            return Ok(None);
        }
        // A node that joins without the buckets gives up the uploads that it sees. One that came before the row shows now.
        self.cold.may_write().await?;
        if self.cold.host.is_recalling() {
            return Ok(None);
        }
        let namespaces = self.cold.host.namespaces();
        let is_archive = namespaces.iter().any(|it| it.id == namespace && it.is_archived);
        let state = if is_archive { PackState::Archive } else { PackState::Used };
        let row = entering(&self.row, state, self.cold.clock.now());
        let made = self.pack_index.0.cut(row, cuts).await?;
        if let Some(made) = &made {
            let mut health = lock(&self.cold.health);
            health.moved_runs += made.iter().filter(|is_made| **is_made).count() as u64;
            health.moved_bytes += self.row.bytes;
        }
        Ok(made)
    }

    /// Writes the row, and then the object. While a bucket fails, it repeats both, so the pack index gets no further rows.
    async fn put(&mut self) -> Result<bool, Failure> {
        while !self.cold.host.is_recalling() && self.pack_index.0.put(self.row.clone()).await? {
            let put = self.cold.buckets().put(self.object.name(), self.object.bytes()).await;
            let Err(error) = put else { return Ok(true) };
            // The name has other bytes for good, or the bucket loses what it takes.
            if error.fault.is_loss() {
                drop(self.cold.buckets().delete(self.object.name()).await);
            }
            sleep(self.cold.mover_fails(&error.into())).await;
            self.row = entering(&self.row, PackState::Uploading, self.cold.clock.now());
        }
        Ok(false)
    }

    /// Leaves the object to the garbage collector. If it is certain that nothing was cut, it deletes the object at once:
    /// it may have arrived after a purge of its runs.
    async fn give_up(&self, is_uncut: bool) -> Result<(), Failure> {
        let now = self.cold.clock.now();
        let is_retired = match self.pack_index.0.get(self.row.id).await? {
            Some(row) if row.state == PackState::Uploading => {
                self.pack_index.retire(&row, now).await?
            }
            Some(row) => row.state == PackState::Retired,
            None => self.pack_index.retire(&Pack { revision: 0, ..self.row.clone() }, now).await?,
        };
        if is_retired && is_uncut {
            self.cold.buckets().delete(self.object.name()).await?;
        }
        Ok(())
    }
}

impl Cold {
    fn report_unreadable(&self, key: &ExecutionKey, cause: &str) {
        if lock(&self.health).is_new_unreadable(key.run_id) {
            let (id, run_id) = (&*key.id, key.run_id);
            tracing::warn!(id, %run_id, cause, "a closed run is damaged, and stays in the database");
        }
    }
}

fn close_time(run: &ClosedRun) -> Timestamp {
    Timestamp(run.row.close_time.unwrap_or_default())
}

/// The first runs, and at least one. A journal with chunks is smaller than its history, so it is at worst read alone.
fn one_read_of(runs: &[ClosedRun]) -> &[ClosedRun] {
    let mut bytes = 0;
    let count = runs.iter().take_while(|run| {
        let size = u64::try_from(run.row.history_size).ok().filter(|size| *size > 0);
        bytes += size.map_or(JOURNAL_BYTES.1, |size| size.max(JOURNAL_BYTES.0));
        bytes <= READ_BYTES
    });
    &runs[..count.count().max(1)]
}

/// Why a closed run cannot move.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error(transparent)]
    Corrupt(StoreError),
    #[error("record {0} is missing")]
    MissingRecord(u64),
    #[error(transparent)]
    Fold(chunks::Error),
    #[error("it causes a panic")]
    Panic,
}

/// A damaged journal does not keep the others from being read.
async fn journals(
    pack_index: &PackIndex,
    runs: &[ClosedRun],
) -> Result<Vec<Result<Journal, Unreadable>>, StoreError> {
    match pack_index.0.journals(runs.iter().map(|run| run.key.clone()).collect()).await {
        Err(StoreError::Corrupt { .. }) => {}
        read => return Ok(read?.into_iter().map(Ok).collect()),
    }
    let mut journals = Vec::new();
    for run in runs {
        journals.push(match pack_index.0.journals(vec![run.key.clone()]).await {
            Err(error @ StoreError::Corrupt { .. }) => Err(Unreadable::Corrupt(error)),
            read => Ok(read?.pop().unwrap_or_default()),
        });
    }
    Ok(journals)
}

fn records_of(journal: Journal) -> Result<Vec<Bytes>, Unreadable> {
    let record = |((seq, record), wanted): ((u64, Bytes), u64)| {
        (seq == wanted).then_some(record).ok_or(Unreadable::MissingRecord(wanted))
    };
    journal.into_iter().zip(1..).map(record).collect()
}

/// `None` if the run must stay for now.
async fn stub(key: &ExecutionKey, records: &[Bytes]) -> Result<Option<Bytes>, Unreadable> {
    let (key, journal) = (key.clone(), Journal::from_iter((1..).zip(records.iter().cloned())));
    // An envelope of a few bytes may take long to fold.
    let bytes = records.iter().map(|record| chunks::size_of(record, chunks::View::Lean)).sum();
    // A journal that makes the engine panic must not stop the runs behind it.
    let fold = move || {
        let fold = || chunks::fold(&key, None, &journal).map(|state| state.stub());
        let stub = catch_unwind(AssertUnwindSafe(fold)).map_err(|_| Unreadable::Panic)?;
        stub.map_err(Unreadable::Fold)
    };
    tokio::task::consume_budget().await;
    packing(bytes, fold).await
}
