//! `cold recall`. While that mode lasts, each node brings the cold runs of its shards back. The command follows them, and frees the packs.

use std::time::Duration;

use base::sync::lock;
use bytes::Bytes;
use engine::execution::COLD_KINDS;
use futures_util::future::BoxFuture;
use rpc::error::WireError;
use store::Store;
use store::packs::{Pack, PackQuery, PackState, Recall};
use text::{counted, size};
use tokio::time::{Instant, sleep};

use crate::failure::Failure;
use crate::mover::TICK;
use crate::pack_index::{ColdRun, Note, PackIndex, RUNS_PAGE, before_all_at, may_be_named};
use crate::source::{OwnShards, Source};
use crate::status::Witness;
use crate::steps::{LOST_MAX, Walk};
use crate::{Cold, FindingKind, Step, rules};

/// The records that are held in memory for one write.
const WRITE_BYTES: usize = 4 << 20;

impl Cold {
    /// The mover's part. Returns when the mode ends.
    pub(crate) async fn recall_own_runs(&self) {
        let (mut emptied, mut due) = (OwnShards::default(), Instant::now());
        let mut incomplete_since = None;
        lock(&self.health).recover(Witness::Mover);
        while self.host.is_recalling() {
            let shards = OwnShards(self.host.shards());
            if emptied.has_all_of(&shards) {
                // Another node may cut runs of a shard while it is away.
                emptied = shards;
            } else if due <= Instant::now() {
                let began = Instant::now();
                let pause = match self.recall_from(&shards).await {
                    Ok(true) => {
                        (emptied, incomplete_since) = (shards, None);
                        Duration::ZERO
                    }
                    Ok(false) => {
                        let since = *incomplete_since.get_or_insert(began);
                        rules::pause_after_failures(since.elapsed()).max(began.elapsed())
                    }
                    Err(failure) => self.mover_fails(&failure),
                };
                due = Instant::now() + pause;
            }
            sleep(TICK).await;
        }
    }

    /// Returns whether the shards have no cold run now.
    async fn recall_from(&self, shards: &OwnShards) -> Result<bool, Failure> {
        let pack_index = self.pack_index()?;
        // After this, a cut whose answer was lost has either been made or never will be.
        self.tiered().meta_put(Vec::new()).await?;
        let mut is_complete = true;
        for namespace in self.host.namespaces() {
            for division in COLD_KINDS.iter().map(|kind| kind.division()) {
                let source = Source { namespace: &namespace, division, shards };
                let mut after = before_all_at(i64::MIN);
                loop {
                    if !self.host.is_recalling() {
                        return Ok(false);
                    }
                    let began = Instant::now();
                    let page =
                        pack_index.0.closed(source.query(after, i64::MAX, RUNS_PAGE)).await?;
                    let Some(last) = page.last() else { break };
                    after = last.cursor();
                    let runs = pack_index.cold_among(&page).await?;
                    let count = runs.len();
                    is_complete &= self.recall_runs(&pack_index, shards, runs).await? == count;
                    sleep(rules::rest(began.elapsed(), count)).await;
                }
            }
        }
        lock(&self.health).recover(Witness::Mover);
        Ok(is_complete)
    }

    /// Returns how many are back.
    async fn recall_runs(
        &self,
        pack_index: &PackIndex,
        shards: &OwnShards,
        mut runs: Vec<ColdRun>,
    ) -> Result<usize, Failure> {
        // So each block is read once.
        runs.sort_by_key(|run| run.pointer.pack);
        let (mut runs, mut recalled) = (runs.into_iter(), 0);
        while !runs.as_slice().is_empty() {
            let (mut recalls, mut bytes) = (Vec::new(), 0);
            while let Some(ColdRun { key, last, pointer }) =
                (bytes < WRITE_BYTES).then(|| runs.next()).flatten()
            {
                let records = match self.reader().journal(&key, last, &pointer).await {
                    Err(error) if error.fault.is_loss() => continue,
                    records => records?,
                };
                bytes += records.iter().map(Bytes::len).sum::<usize>();
                let shard = shards.with(key.slot);
                recalls.extend(shard.map(|shard| Recall {
                    shard,
                    key,
                    pack: pointer.pack,
                    records,
                }));
            }
            let made = pack_index.0.recall(recalls).await?.into_iter().filter(|it| *it).count();
            lock(&self.health).recalled_runs += made as u64;
            recalled += made;
        }
        Ok(recalled)
    }

    /// One step of the command. It waits for the nodes, and passes a pack when no pointer names it or only lost runs are left.
    ///
    /// # Errors
    /// The store or a bucket does not answer, the token is invalid, or the mode is off.
    pub fn recall<'a>(&'a self, token: &'a [u8]) -> BoxFuture<'a, Result<Step, WireError>> {
        Box::pin(async move {
            let (mut walk, pack_index) = (Walk::begin(token)?, self.pack_index()?);
            let mut rows =
                pack_index.rows(PackQuery { after: walk.position.pack(), ..PackQuery::default() });
            while let Some(row) = rows.next().await? {
                let (id, mut row) = (row.id, Some(row));
                while let Some(present) = &row
                    && !self.free(&pack_index, present, &mut walk).await?
                {
                    if walk.is_over() {
                        return Ok(walk.end(false));
                    }
                    sleep(TICK).await;
                    row = pack_index.0.get(id).await?;
                }
                walk.position.pass_pack(id);
                if walk.is_over() {
                    return Ok(walk.end(false));
                }
            }
            self.tell_what_stays(&mut walk).await?;
            Ok(walk.end(true))
        })
    }

    /// Returns whether there is nothing more to wait for.
    async fn free(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        if !self.host.is_recalling() {
            return Err(Failure::Refused("the recall has been stopped".to_owned()));
        }
        if row.state == PackState::Uploading {
            return Ok(pack_index.retire(row, self.clock.now()).await?);
        }
        if !may_be_named(row) {
            return Ok(true);
        }
        let mut naming = self.try_runs(pack_index, row, 1).await?;
        if !naming.lost.is_empty() {
            naming = self.try_runs(pack_index, row, LOST_MAX).await?;
        }
        if naming.count > naming.lost.len() {
            return Ok(false);
        }
        if naming.count > 0 {
            for text in naming.lost {
                walk.find(
                    FindingKind::Lost,
                    format!("{text}; put the pack back, or delete the run"),
                );
            }
            return Ok(true);
        }
        let is_freed = match row.state {
            PackState::Archive => {
                let next = Pack { revision: row.revision + 1, ..row.clone() };
                pack_index
                    .0
                    .put(Note { is_recalled: true, ..Note::of(row) }.written_to(next))
                    .await?
            }
            _ => pack_index.retire(row, self.clock.now()).await?,
        };
        if is_freed {
            walk.step.packs += 1;
            walk.step.runs += row.runs;
            walk.step.bytes += row.bytes;
        }
        Ok(is_freed)
    }

    async fn tell_what_stays(&self, walk: &mut Walk) -> Result<(), Failure> {
        let totals = self.totals().await?;
        let archives = "of archives. Runs whose retention is over are only there, and need --cold-store to be read. Without it, \
                        nothing more is archived";
        let retired =
            "for older backups. Only a server with --cold-store deletes them, after --cold-keep";
        for (state, why) in [(PackState::Archive, archives), (PackState::Retired, retired)] {
            let own = totals.iter().filter(|total| total.state == state);
            let (packs, bytes) = own.fold((0, 0), |sum, it| (sum.0 + it.packs, sum.1 + it.bytes));
            if packs > 0 {
                let (packs, bytes) = (counted(packs, "pack"), size(bytes));
                walk.find(FindingKind::Kept, format!("the bucket keeps {packs} ({bytes}) {why}"));
            }
        }
        Ok(())
    }
}
