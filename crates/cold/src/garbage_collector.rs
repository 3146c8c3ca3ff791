//! The leader's loop that gives up uploads, makes archives, retires packs and deletes them
//! (docs/internals/cold-store.md#the-garbage-collector).
//!
//! Each change of a row is refused if the row has changed since it was read, so two garbage collectors do no harm.

use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use engine::Namespace;
use engine::values::time::Timestamp;
use store::packs::{Pack, PackQuery, PackState};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::failure::Failure;
use crate::keep::Keep;
use crate::pack_index::{Note, PackIndex, entering};
use crate::purge::Among;
use crate::status::Witness;
use crate::{Cold, PackName, rules};

const TICK: Duration = Duration::from_millis(500);
/// This many packs are checked in each round although their retention is not over: users may have deleted their runs.
const EARLY_CHECKS: usize = 32;

pub(crate) async fn run(cold: Arc<Cold>) {
    if cold.settings.is_read_only {
        return;
    }
    loop {
        if cold.host.is_leader() {
            lead(&cold).await;
            let mut health = lock(&cold.health);
            health.recover(Witness::GarbageCollector);
            health.hold_deletions(None, Timestamp::MIN);
        }
        sleep(TICK).await;
    }
}

/// Returns when this node no longer leads.
async fn lead(cold: &Cold) {
    let mut collector = GarbageCollector::default();
    let (mut terms, mut writes) = (None, 0);
    let [mut changed, mut active, mut round] = [Instant::now(); 3];
    let mut retry = Some(Duration::ZERO);
    while cold.host.is_leader() {
        let namespaces = cold.host.namespaces();
        let each = namespaces.iter().map(|it| (it.id, it.retention, it.is_archived));
        let new_terms = Some((Vec::from_iter(each), cold.host.is_recalling()));
        if new_terms != terms {
            (terms, changed) = (new_terms, Instant::now());
        }
        let new_writes = cold.writes() + collector.changes;
        if new_writes != writes {
            (writes, active) = (new_writes, Instant::now());
        }
        let pause =
            rules::collection_pause(cold.settings.keep, changed.elapsed(), active.elapsed());
        if round.elapsed() >= retry.unwrap_or(pause) {
            let result = collector.round(cold, &namespaces).await;
            let (now, mut health) = (cold.clock.now(), lock(&cold.health));
            retry =
                result.err().map(|failure| health.fail(Witness::GarbageCollector, &failure, now));
            retry = retry.map(rules::pause_after_failures);
            if retry.is_none() {
                health.recover(Witness::GarbageCollector);
            }
            round = Instant::now();
        }
        sleep(TICK).await;
    }
}

#[derive(Default)]
struct GarbageCollector {
    /// As it is stored.
    keep: Option<Keep>,
    /// How many rows it has changed.
    changes: u64,
    /// The last pack that has had an early check.
    last_checked: Option<Uuid>,
    /// No retired pack is due before this time.
    next_deletion: Timestamp,
}

impl GarbageCollector {
    async fn round(&mut self, cold: &Cold, namespaces: &[Arc<Namespace>]) -> Result<(), Failure> {
        let pack_index = cold.pack_index()?;
        let totals = pack_index.0.totals().await?;
        let keep = self.follow_keep(cold, !totals.is_empty()).await?;
        let having = |state| {
            Vec::from_iter(totals.iter().filter(|it| it.state == state).map(|it| it.namespace))
        };
        if !having(PackState::Uploading).is_empty() {
            self.give_up_uploads(cold, &pack_index).await?;
        }
        let used = having(PackState::Used);
        let mut archived = Vec::new();
        for &id in &used {
            let namespace = namespaces.iter().find(|it| it.id == id);
            if namespace.is_some_and(|it| it.is_archived) && !cold.host.is_recalling() {
                archived.push(id);
            } else {
                self.retire_expired(cold, &pack_index, id, namespace.map(|it| it.retention))
                    .await?;
            }
        }
        if !used.is_empty() {
            self.check_early(cold, &pack_index).await?;
        }
        // The rest needs the buckets.
        for id in archived {
            self.make_archives(cold, &pack_index, id).await?;
        }
        let may_be_due =
            !having(PackState::Retired).is_empty() || !having(PackState::Archive).is_empty();
        let mut held = None;
        if may_be_due && self.next_deletion <= cold.clock.now() {
            held = self.delete_due(cold, &pack_index, keep.in_force()).await?;
        }
        lock(&cold.health).hold_deletions(keep.announcement().or(held), cold.clock.now());
        Ok(())
    }

    async fn follow_keep(&mut self, cold: &Cold, has_packs: bool) -> Result<Keep, Failure> {
        if self.keep.is_none() {
            self.keep = Keep::read(&**cold.tiered()).await?;
        }
        let keep = self.keep.unwrap_or_default().following(
            cold.settings.keep,
            has_packs,
            &cold.clock.read(),
        );
        if self.keep != Some(keep) {
            keep.write(&**cold.tiered()).await?;
            (self.keep, self.next_deletion) = (Some(keep), Timestamp::MIN);
        }
        Ok(keep)
    }

    async fn give_up_uploads(
        &mut self,
        cold: &Cold,
        pack_index: &PackIndex,
    ) -> Result<(), Failure> {
        let mut rows = pack_index.rows(in_state(PackState::Uploading));
        while let Some(row) = rows.next().await? {
            let uploader = Uuid::from_slice(&Note::of(&row).uploader);
            let has_uploader = uploader.is_ok_and(|node| cold.host.has_member(node));
            if rules::is_abandoned(&row, has_uploader, cold.clock.now()) {
                self.changes += u64::from(pack_index.retire(&row, cold.clock.now()).await?);
            }
        }
        Ok(())
    }

    /// A deleted namespace has no retention.
    async fn retire_expired(
        &mut self,
        cold: &Cold,
        pack_index: &PackIndex,
        namespace: Uuid,
        retention: Option<Duration>,
    ) -> Result<(), Failure> {
        let expired = retention.map_or(i64::MAX, |retention| cold.clock.now().before(retention).0);
        let (namespace, closed) = (Some(namespace), Some(i64::MIN..expired));
        let mut rows =
            pack_index.rows(PackQuery { namespace, closed, ..in_state(PackState::Used) });
        while let Some(row) = rows.next().await? {
            if row.closed.1 < expired {
                self.retire_if_unnamed(cold, pack_index, &row).await?;
            }
        }
        Ok(())
    }

    async fn check_early(&mut self, cold: &Cold, pack_index: &PackIndex) -> Result<(), Failure> {
        let query = PackQuery {
            after: self.last_checked,
            limit: EARLY_CHECKS,
            ..in_state(PackState::Used)
        };
        let rows = pack_index.0.list(query).await?;
        self.last_checked = rows.get(EARLY_CHECKS - 1).map(|last| last.id);
        for row in rows {
            self.retire_if_unnamed(cold, pack_index, &row).await?;
        }
        Ok(())
    }

    /// Returns whether no pointer names the pack.
    async fn retire_if_unnamed(
        &mut self,
        cold: &Cold,
        pack_index: &PackIndex,
        row: &Pack,
    ) -> Result<bool, Failure> {
        let began = Instant::now();
        let is_unnamed = pack_index.naming(row, 1).await?.is_empty();
        if is_unnamed {
            self.changes += u64::from(pack_index.retire(row, cold.clock.now()).await?);
        }
        sleep(rules::rest(began.elapsed(), 0)).await;
        Ok(is_unnamed)
    }

    /// Runs that were deleted before the archival was switched on must not appear in the archive.
    async fn make_archives(
        &mut self,
        cold: &Cold,
        pack_index: &PackIndex,
        namespace: Uuid,
    ) -> Result<(), Failure> {
        cold.may_write().await?;
        let query = PackQuery { namespace: Some(namespace), ..in_state(PackState::Used) };
        let mut rows = pack_index.rows(query);
        while let Some(row) = rows.next().await? {
            if self.retire_if_unnamed(cold, pack_index, &row).await? {
                continue;
            }
            let sifted = cold.sift(pack_index, PackName::of(&row), &Among::All).await;
            // The runs of a lost pack must not expire, because no archive would have them.
            let Some(sifted) = unless_lost(cold, &row, sifted)? else { continue };
            if !sifted.gone.is_empty() && cold.host.has_older_member() {
                continue;
            }
            let archive = entering(&row, PackState::Archive, cold.clock.now());
            let archive = Note::of(&row).excluding(sifted.gone).written_to(archive);
            self.changes += u64::from(pack_index.0.put(archive).await?);
        }
        Ok(())
    }

    /// Returns why something that is due must stay.
    async fn delete_due(
        &mut self,
        cold: &Cold,
        pack_index: &PackIndex,
        keep: Duration,
    ) -> Result<Option<String>, Failure> {
        let began = cold.clock.now();
        let (mut next, mut is_allowed) = (began.after(keep), false);
        for state in [PackState::Retired, PackState::Archive] {
            let mut rows = pack_index.rows(in_state(state));
            while let Some(row) = rows.next().await? {
                if state == PackState::Archive && Note::of(&row).excluded.is_empty() {
                    continue;
                }
                let time = cold.clock.read();
                let due = rules::deletable_at(&row, keep, &time);
                if due > time.time() {
                    next = next.min(due);
                    continue;
                }
                if !is_allowed && let Some(why) = cold.why_not_erase().await? {
                    return Ok(Some(why));
                }
                is_allowed = true;
                delete(cold, pack_index, &row).await?;
                self.changes += 1;
            }
        }
        // All these rows are read for this, so it is not done for each pack that becomes due.
        self.next_deletion = next.max(began.after(keep / 32));
        Ok(None)
    }
}

impl Cold {
    pub(crate) async fn delete_generations(&self, row: &Pack) -> Result<(), Failure> {
        let mut generations = self.buckets().generations(row.namespace, row.id).await?;
        if generations.is_empty() {
            // A killed upload may have left a part, which no list shows.
            generations.push(PackName::of(row).generation);
        }
        for generation in generations {
            self.buckets().delete(PackName { generation, ..PackName::of(row) }).await?;
        }
        Ok(())
    }

    /// Deletes all generations of a retired pack, and then its row.
    pub(crate) async fn delete_pack(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
    ) -> Result<(), Failure> {
        self.delete_generations(row).await?;
        let is_removed = pack_index.0.remove(row.id, row.revision).await?;
        let mut health = lock(&self.health);
        health.deleted_packs += u64::from(is_removed);
        health.forget_damage(row.id);
        Ok(())
    }
}

fn in_state(state: PackState) -> PackQuery {
    PackQuery { state: Some(state), ..PackQuery::default() }
}

/// Deletes what only backups have needed: a retired pack, or the runs that an archive excludes.
async fn delete(cold: &Cold, pack_index: &PackIndex, row: &Pack) -> Result<(), Failure> {
    // Another database may adopt the buckets during a long round.
    cold.may_write().await?;
    if row.state == PackState::Retired {
        return cold.delete_pack(pack_index, row).await;
    }
    let dropped = cold.drop_gone_runs(pack_index, row, &Among::excluded_by(row), false).await;
    unless_lost(cold, row, dropped).map(drop)
}

/// A lost pack is reported, and holds up no other.
fn unless_lost<T>(
    cold: &Cold,
    row: &Pack,
    result: Result<T, Failure>,
) -> Result<Option<T>, Failure> {
    match result {
        Err(Failure::Bucket(error)) if error.fault.is_loss() => {
            lock(&cold.health).damage(row.id, &error, cold.clock.now());
            Ok(None)
        }
        result => result.map(Some),
    }
}
