//! The leader's loop that gives up uploads, makes archives, retires packs and deletes them (docs/internals/cold-store.md#the-keeper).
//!
//! Each change of a row is refused if the row has changed since it was read, so two keepers do no harm.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use engine::Namespace;
use engine::values::time::Timestamp;
use store::packs::{Pack, PackQuery, PackState};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::catalogue::{Catalogue, Note, entering};
use crate::failure::Failure;
use crate::status::Witness;
use crate::{Cold, Fault, PackName, rules};

const TICK: Duration = Duration::from_millis(500);
/// So many packs get a look in each round although their retention is not over: users may have deleted their runs.
const EARLY_LOOKS: usize = 32;
/// A pack that the catalogue does not name shows for this long that another database uses the bucket.
const STRANGERS_COUNT_FOR: Duration = Duration::from_secs(24 * 3600);
/// The newest packs of a namespace, among which the keeper looks for such a one.
const NEWEST: usize = 64;

pub(crate) async fn run(cold: Arc<Cold>) {
    if cold.settings.is_read_only {
        return;
    }
    loop {
        if cold.host.is_leader() {
            lead(&cold).await;
            let mut health = lock(&cold.health);
            health.recover(Witness::Keeper);
            health.hold_deletions(None, Timestamp::MIN);
        }
        sleep(TICK).await;
    }
}

/// Returns when this node no longer leads.
async fn lead(cold: &Cold) {
    let mut keeper = Keeper::default();
    let (mut terms, mut writes) = (None, 0);
    let [mut changed, mut active, mut round] = [Instant::now(); 3];
    let mut retry = None;
    while cold.host.is_leader() {
        let namespaces = cold.host.namespaces();
        let each = namespaces.iter().map(|it| (it.id, it.retention, it.is_archived));
        let new_terms = Some((Vec::from_iter(each), cold.host.is_recalling()));
        if new_terms != terms {
            (terms, changed) = (new_terms, Instant::now());
        }
        let new_writes = cold.writes() + keeper.changes;
        if new_writes != writes {
            (writes, active) = (new_writes, Instant::now());
        }
        let pause = rules::keepers_pause(cold.settings.keep, changed.elapsed(), active.elapsed());
        if round.elapsed() >= retry.unwrap_or(pause) {
            let result = keeper.round(cold, &namespaces).await;
            let (now, mut health) = (cold.clock.now(), lock(&cold.health));
            retry = result.err().map(|failure| health.fail(Witness::Keeper, &failure, now));
            retry = retry.map(rules::pause_after_failures);
            if retry.is_none() {
                health.recover(Witness::Keeper);
            }
            round = Instant::now();
        }
        sleep(TICK).await;
    }
}

#[derive(Default)]
struct Keeper {
    /// How many rows it has changed.
    changes: u64,
    /// The last pack that has had an early look.
    looked_at: Option<Uuid>,
    /// No retired pack is due before this time.
    next_deletion: Timestamp,
}

impl Keeper {
    async fn round(&mut self, cold: &Cold, namespaces: &[Arc<Namespace>]) -> Result<(), Failure> {
        let catalogue = cold.catalogue()?;
        let totals = catalogue.0.totals().await?;
        let having = |state| {
            Vec::from_iter(totals.iter().filter(|it| it.state == state).map(|it| it.namespace))
        };
        if !having(PackState::Uploading).is_empty() {
            self.give_up_uploads(cold, &catalogue).await?;
        }
        let (used, retired) = (having(PackState::Used), having(PackState::Retired));
        let mut archived = Vec::new();
        for &id in &used {
            let namespace = namespaces.iter().find(|it| it.id == id);
            if namespace.is_some_and(|it| it.is_archived) && !cold.host.is_recalling() {
                archived.push(id);
            } else {
                self.retire_expired(cold, &catalogue, id, namespace.map(|it| it.retention)).await?;
            }
        }
        if !used.is_empty() {
            self.look_early(cold, &catalogue).await?;
        }
        // The rest needs the buckets.
        for id in archived {
            self.make_archives(cold, &catalogue, id).await?;
        }
        if retired.is_empty() {
            lock(&cold.health).hold_deletions(None, Timestamp::MIN);
        } else if self.next_deletion <= cold.clock.now() {
            let known = namespaces.iter().map(|it| it.id).chain(retired).collect();
            self.delete_retired(cold, &catalogue, &known).await?;
        }
        Ok(())
    }

    async fn give_up_uploads(&mut self, cold: &Cold, catalogue: &Catalogue) -> Result<(), Failure> {
        let mut rows = catalogue.rows(in_state(PackState::Uploading));
        while let Some(row) = rows.next().await? {
            let uploader = Uuid::from_slice(&Note::of(&row).uploader);
            let has_uploader = uploader.is_ok_and(|node| cold.host.has_member(node));
            if rules::is_abandoned(&row, has_uploader, cold.clock.now()) {
                self.changes += u64::from(catalogue.retire(&row, cold.clock.now()).await?);
            }
        }
        Ok(())
    }

    /// A deleted namespace has no retention.
    async fn retire_expired(
        &mut self,
        cold: &Cold,
        catalogue: &Catalogue,
        namespace: Uuid,
        retention: Option<Duration>,
    ) -> Result<(), Failure> {
        let expired = retention.map_or(i64::MAX, |retention| cold.clock.now().before(retention).0);
        let (namespace, closed) = (Some(namespace), Some(i64::MIN..expired));
        let mut rows = catalogue.rows(PackQuery { namespace, closed, ..in_state(PackState::Used) });
        while let Some(row) = rows.next().await? {
            if row.closed.1 < expired {
                self.retire_if_unnamed(cold, catalogue, &row).await?;
            }
        }
        Ok(())
    }

    async fn look_early(&mut self, cold: &Cold, catalogue: &Catalogue) -> Result<(), Failure> {
        let query =
            PackQuery { after: self.looked_at, limit: EARLY_LOOKS, ..in_state(PackState::Used) };
        let rows = catalogue.0.list(query).await?;
        self.looked_at = rows.get(EARLY_LOOKS - 1).map(|last| last.id);
        for row in rows {
            self.retire_if_unnamed(cold, catalogue, &row).await?;
        }
        Ok(())
    }

    /// Returns whether no pointer names the pack.
    async fn retire_if_unnamed(
        &mut self,
        cold: &Cold,
        catalogue: &Catalogue,
        row: &Pack,
    ) -> Result<bool, Failure> {
        let began = Instant::now();
        let is_unnamed = catalogue.naming(row, 1).await?.is_empty();
        if is_unnamed {
            self.changes += u64::from(catalogue.retire(row, cold.clock.now()).await?);
        }
        sleep(rules::rest(began.elapsed(), 0)).await;
        Ok(is_unnamed)
    }

    /// Runs that were deleted before the archival was switched on must not appear in the archive.
    async fn make_archives(
        &mut self,
        cold: &Cold,
        catalogue: &Catalogue,
        namespace: Uuid,
    ) -> Result<(), Failure> {
        cold.may_write().await?;
        may_erase(cold, catalogue, &BTreeSet::from([namespace])).await?;
        let query = PackQuery { namespace: Some(namespace), ..in_state(PackState::Used) };
        let mut rows = catalogue.rows(query);
        while let Some(row) = rows.next().await? {
            if self.retire_if_unnamed(cold, catalogue, &row).await? {
                continue;
            }
            match cold.drop_gone_runs(catalogue, &row, None, false).await {
                // Its runs must not expire, because no archive would have them.
                Err(Failure::Bucket(error)) if error.fault.is_loss() => {
                    lock(&cold.health).damage(row.id, &error, cold.clock.now());
                    continue;
                }
                dropped => drop(dropped?),
            }
            if let Some(row) = catalogue.0.get(row.id).await?.filter(|it| it.state == row.state) {
                let archive = entering(&row, PackState::Archive, cold.clock.now());
                self.changes += u64::from(catalogue.0.put(archive).await?);
            }
        }
        Ok(())
    }

    async fn delete_retired(
        &mut self,
        cold: &Cold,
        catalogue: &Catalogue,
        namespaces: &BTreeSet<Uuid>,
    ) -> Result<(), Failure> {
        let (keep, began) = (cold.settings.keep, cold.clock.now());
        let (mut next, mut is_allowed) = (began.after(keep), false);
        let mut rows = catalogue.rows(in_state(PackState::Retired));
        while let Some(row) = rows.next().await? {
            let time = cold.clock.read();
            let due = rules::deletable_at(&row, keep, &time);
            if due > time.time() {
                next = next.min(due);
                continue;
            }
            is_allowed = is_allowed || may_delete(cold, catalogue, namespaces).await?;
            if !is_allowed {
                return Ok(());
            }
            cold.delete_pack(catalogue, &row).await?;
            self.changes += 1;
        }
        // All retired rows are read for this, so it is not done for each pack that becomes due.
        self.next_deletion = next.max(began.after(keep / 32));
        Ok(())
    }
}

impl Cold {
    /// Deletes all generations of a retired pack, and then its row.
    pub(crate) async fn delete_pack(
        &self,
        catalogue: &Catalogue,
        row: &Pack,
    ) -> Result<(), Failure> {
        let mut generations = self.buckets().generations(row.namespace, row.id).await?;
        if generations.is_empty() {
            // A killed upload may have left a part, which no list shows.
            generations.push(PackName::of(row).generation);
        }
        for generation in generations {
            self.buckets().delete(PackName { generation, ..PackName::of(row) }).await?;
        }
        let is_removed = catalogue.0.remove(row.id, row.revision).await?;
        let mut health = lock(&self.health);
        health.deleted_packs += u64::from(is_removed);
        health.forget_damage(row.id);
        Ok(())
    }
}

fn in_state(state: PackState) -> PackQuery {
    PackQuery { state: Some(state), ..PackQuery::default() }
}

/// A copy of the database has the same catalogue as its original, and cannot know which packs that one still needs.
async fn may_delete(
    cold: &Cold,
    catalogue: &Catalogue,
    namespaces: &BTreeSet<Uuid>,
) -> Result<bool, Failure> {
    cold.may_write().await?;
    let why = stranger(cold, catalogue, namespaces).await?.as_deref().map(another_copy);
    let is_allowed = why.is_none();
    lock(&cold.health).hold_deletions(why, cold.clock.now());
    Ok(is_allowed)
}

/// Asked before runs are dropped from packs: a run that is gone here may live on in the original of this database.
pub(crate) async fn may_erase(
    cold: &Cold,
    catalogue: &Catalogue,
    namespaces: &BTreeSet<Uuid>,
) -> Result<(), Failure> {
    match stranger(cold, catalogue, namespaces).await? {
        Some(url) => Err(Failure::Refused(format!("no run is erased now: {}", another_copy(&url)))),
        None => Ok(()),
    }
}

fn another_copy(url: &str) -> String {
    format!(
        "{url} is new, and this database does not know it. Another copy of the database may use the bucket; start \
         one of them with --cold-read-only. After a restore, this ends by itself within a day"
    )
}

/// The URL of a new pack of these namespaces that the catalogue does not name.
async fn stranger(
    cold: &Cold,
    catalogue: &Catalogue,
    namespaces: &BTreeSet<Uuid>,
) -> Result<Option<String>, Failure> {
    let since = cold.clock.read().wall().before(cold.settings.keep.min(STRANGERS_COUNT_FOR));
    // An id begins with its time in milliseconds.
    let oldest = Uuid::from_u128(u128::from(since.millis().unsigned_abs()) << 80);
    for bucket in cold.buckets().each() {
        for &namespace in namespaces {
            let first = PackName { namespace, id: oldest, generation: 1 }.folder();
            let mut names = Vec::new();
            for folder in
                bucket.folders(Some(namespace)).await?.into_iter().filter(|it| *it >= first)
            {
                names.extend(bucket.list(folder).await?.into_iter().map(|(name, _)| name));
            }
            for name in names.into_iter().rev().take(NEWEST).filter(|name| name.id >= oldest) {
                // A purge may have deleted it since the listing.
                if catalogue.0.get(name.id).await?.is_none()
                    && !bucket.size(name).await.is_err_and(|it| it.fault == Fault::Missing)
                {
                    return Ok(Some(bucket.url_of(name)));
                }
            }
        }
    }
    Ok(None)
}
