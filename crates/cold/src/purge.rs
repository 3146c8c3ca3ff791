//! `cold purge`: writes packs anew without the runs that the database no longer has (docs/internals/cold-store.md#purge).

use std::collections::BTreeSet;

use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use rpc::error::WireError;
use store::ExecutionKey;
use store::packs::{Pack, PackQuery, PackState};
use uuid::Uuid;

use crate::failure::Failure;
use crate::pack_index::{Note, PackIndex};
use crate::steps::{Position, Walk};
use crate::{Buckets, Cold, ColdError, Fault, FindingKind, Object, PackName, Step, Summary};

const PACKS: u32 = 1;
const OBJECTS: u32 = 2;
const VERSIONS: u32 = 3;

/// Which runs a purge drops, among those that the database no longer has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Purge {
    pub namespace: Option<Uuid>,
    /// Only the runs of this id, also in archives.
    pub workflow_id: Option<String>,
    /// Also in archives, whose runs are meant to outlive their retention.
    pub archives: bool,
    /// Also in the packs that the pack index does not name, which may have all that is left of the time after a backup.
    pub unnamed: bool,
    /// Only counts.
    pub is_dry_run: bool,
}

impl Purge {
    /// `None` if the pack does not concern this purge.
    fn among(&self, row: &Pack) -> Option<Among<'_>> {
        match &self.workflow_id {
            Some(id) => Summary::of(row).may_have_id(id).then_some(Among::Workflow(id)),
            None if self.archives || row.state != PackState::Archive => Some(Among::All),
            None => (!Note::of(row).excluded.is_empty()).then(|| Among::excluded_by(row)),
        }
    }
}

/// The runs of a pack that are dropped if the database no longer has them.
pub(crate) enum Among<'a> {
    All,
    Workflow(&'a str),
    Runs(BTreeSet<Uuid>),
}

impl Among<'_> {
    pub(crate) fn excluded_by(archive: &Pack) -> Self {
        Self::Runs(Note::of(archive).excluded())
    }

    fn has(&self, key: &ExecutionKey) -> bool {
        match self {
            Self::All => true,
            Self::Workflow(id) => *key.id == **id,
            Self::Runs(runs) => runs.contains(&key.run_id),
        }
    }
}

/// A pack, compared with the database.
pub(crate) struct Sifted {
    /// The newest generation that is intact.
    pub(crate) object: Object,
    /// In ascending order.
    pub(crate) generations: Vec<u32>,
    pub(crate) gone: BTreeSet<Uuid>,
    /// What dropping the runs that are gone does, without its bytes.
    pub(crate) dropped: Dropped,
}

/// What a purge has done to one pack.
#[derive(Default)]
pub(crate) struct Dropped {
    /// Also if only an old generation was left.
    pub(crate) is_changed: bool,
    runs: u64,
    pub(crate) bytes: u64,
    /// Runs of the wanted id that the database still has.
    kept: Vec<ExecutionKey>,
}

impl Cold {
    /// One step of a purge.
    ///
    /// # Errors
    /// The store or a bucket does not answer, the token is invalid, or this server may not write.
    pub fn purge<'a>(
        &'a self,
        what: &'a Purge,
        token: &'a [u8],
    ) -> BoxFuture<'a, Result<Step, WireError>> {
        Box::pin(async move {
            let objection = match token.is_empty() {
                true => self.why_not_purge().await,
                false => self.may_write().await.map(|()| None),
            };
            let (mut walk, pack_index) = (Walk::begin(token)?, self.pack_index()?);
            match objection {
                Ok(None) => {}
                Ok(Some(why)) => {
                    return Err(Failure::Refused(format!("no run is erased now: {why}")).into());
                }
                Err(Failure::Doubt(doubt)) if doubt.cause.is_of_bucket() => {
                    walk.find(FindingKind::Missing, doubt);
                    return Ok(walk.end(true));
                }
                Err(failure) => return Err(failure.into()),
            }
            while walk.position.phase <= VERSIONS && !walk.is_over() {
                let is_done = match walk.position.phase {
                    PACKS => self.purge_packs(&pack_index, what, &mut walk).await?,
                    OBJECTS => self.purge_objects(&pack_index, what, &mut walk).await?,
                    _ => self.purge_versions(&pack_index, what, &mut walk).await?,
                };
                if is_done {
                    walk.position = Position::at(walk.position.phase + 1, Uuid::nil(), 0);
                }
            }
            let is_done = walk.position.phase > VERSIONS;
            Ok(walk.end(is_done))
        })
    }

    async fn purge_packs(
        &self,
        pack_index: &PackIndex,
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let (namespace, after) = (what.namespace, walk.position.pack());
        let mut rows = pack_index.rows(PackQuery { namespace, after, ..PackQuery::default() });
        while let Some(row) = rows.next().await? {
            walk.position.pass_pack(row.id);
            if what.among(&row).is_some() {
                self.purge_pack(pack_index, row, what, walk).await?;
            }
            if walk.is_over() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn purge_pack(
        &self,
        pack_index: &PackIndex,
        mut row: Pack,
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        // Its object may still be on the way, with runs that are deleted by now. The mover deletes one that it may not cut.
        while row.state == PackState::Uploading && !what.is_dry_run {
            pack_index.retire(&row, self.clock.now()).await?;
            let Some(present) = pack_index.0.get(row.id).await? else { return Ok(()) };
            row = present;
        }
        let Some(among) = what.among(&row) else { return Ok(()) };
        let dropped = match self.drop_gone_runs(pack_index, &row, &among, what.is_dry_run).await {
            Err(Failure::Bucket(error)) if error.fault == Fault::Missing => {
                return self.purge_missing(pack_index, &row, what, &error, walk).await;
            }
            Err(Failure::Bucket(error)) if error.fault == Fault::Damaged => {
                self.purge_damaged(pack_index, &row, what, &error, walk).await?
            }
            dropped => dropped?,
        };
        self.count(dropped, walk);
        Ok(())
    }

    pub(crate) fn count(&self, dropped: Dropped, walk: &mut Walk) {
        walk.step.packs += u64::from(dropped.is_changed);
        walk.step.runs += dropped.runs;
        walk.step.bytes += dropped.bytes;
        for key in dropped.kept {
            walk.find(
                FindingKind::Kept,
                format!("{} still exists; delete it first", self.name_of(&key)),
            );
        }
    }

    /// A pack that should exist may be on a disk that is not mounted, so its runs do not count as erased.
    async fn purge_missing(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        what: &Purge,
        error: &ColdError,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        // Another purge may have replaced or deleted it meanwhile.
        if !self.buckets().generations(row.namespace, row.id).await?.is_empty() {
            return Ok(());
        }
        if pack_index.0.get(row.id).await?.is_some_and(|it| it.state.takes_pointers()) {
            walk.find(FindingKind::Missing, format!("{error}; nothing is dropped from it"));
        } else if row.state == PackState::Retired && !what.is_dry_run {
            // A killed upload may have left a part of it.
            self.buckets().delete(PackName::of(row)).await?;
        }
        Ok(())
    }

    /// A pack that cannot be written anew can still go as a whole.
    async fn purge_damaged(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        what: &Purge,
        error: &ColdError,
        walk: &mut Walk,
    ) -> Result<Dropped, Failure> {
        if !matches!(what.among(row), Some(Among::All))
            || !pack_index.naming(row, 1).await?.is_empty()
        {
            walk.find(FindingKind::Damaged, format!("{error}; nothing is dropped from it"));
            return Ok(Dropped::default());
        }
        if !what.is_dry_run {
            self.retire_and_delete(pack_index, row).await?;
        }
        Ok(Dropped { is_changed: true, runs: row.runs, bytes: row.bytes, kept: Vec::new() })
    }

    pub(crate) async fn sift(
        &self,
        pack_index: &PackIndex,
        name: PackName,
        among: &Among<'_>,
    ) -> Result<Sifted, Failure> {
        let generations = self.buckets().generations(name.namespace, name.id).await?;
        let object = self.newest_intact(name, &generations).await?;
        let mut keys = Vec::from_iter(object.entries().iter().map(|entry| entry.key.clone()));
        keys.retain(|key| among.has(key));
        let gone = BTreeSet::from_iter(pack_index.gone_among(&keys).await?);
        keys.retain(|key| matches!(among, Among::Workflow(_)) && !gone.contains(&key.run_id));
        let is_changed = !gone.is_empty() || generations.len() > 1;
        let dropped = Dropped { is_changed, runs: gone.len() as u64, bytes: 0, kept: keys };
        Ok(Sifted { object, generations, gone, dropped })
    }

    /// Replaces a pack by a generation without the runs that the database no longer has.
    pub(crate) async fn drop_gone_runs(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        among: &Among<'_>,
        is_dry_run: bool,
    ) -> Result<Dropped, Failure> {
        let name = PackName::of(row);
        let Sifted { object, generations, gone, mut dropped } =
            self.sift(pack_index, name, among).await?;
        if is_dry_run {
            return Ok(dropped);
        }
        // Runs expire as soon as their pack is an archive. If that is news, those that are gone may be meant to stay in it.
        let is_archive = |row: &Pack| row.state == PackState::Archive;
        if !is_archive(row) && pack_index.0.get(row.id).await?.as_ref().is_some_and(is_archive) {
            return Err(has_changed(row));
        }
        let before = object.bytes().len() as u64;
        if gone.len() == object.entries().len() {
            self.retire_and_delete(pack_index, row).await?;
            dropped.bytes = before;
        } else if dropped.is_changed {
            let next = self.replace(&object, gone, &generations).await?;
            self.describe(pack_index, &next).await?;
            dropped.bytes = before.saturating_sub(next.bytes().len() as u64);
        } else if object.name() > name {
            self.describe(pack_index, &object).await?;
        }
        Ok(dropped)
    }

    async fn newest_intact(
        &self,
        name: PackName,
        generations: &[u32],
    ) -> Result<Object, ColdError> {
        let (oldest, newer) = generations.split_first().unwrap_or((&name.generation, &[]));
        for &generation in newer.iter().rev() {
            match self.buckets().get(PackName { generation, ..name }).await {
                Err(error) if error.fault.is_loss() => {}
                object => return object,
            }
        }
        self.buckets().get(PackName { generation: *oldest, ..name }).await
    }

    /// The old generations go before the row changes. So if this breaks off, the row still leads the same purge to them.
    pub(crate) async fn replace(
        &self,
        object: &Object,
        gone: BTreeSet<Uuid>,
        old: &[u32],
    ) -> Result<Object, Failure> {
        // Of two purges that begin with the same list, only one can write the next generation.
        let newest = old.last().copied().unwrap_or(object.name().generation);
        let next = object.without(gone, newest + 1).await?;
        match self.buckets().put(next.name(), next.bytes()).await {
            Err(error) if error.fault.is_loss() => {
                // A sound object is that of another purge, and may be the only generation by now.
                for bucket in self.buckets().each() {
                    if bucket.get(next.name()).await.is_err_and(|it| it.fault == Fault::Damaged) {
                        bucket.delete(next.name()).await?;
                    }
                }
                return Err(Failure::Refused(format!(
                    "{error}; another purge may be running, so try again"
                )));
            }
            put => put?,
        }
        for &generation in old {
            self.buckets().delete(PackName { generation, ..next.name() }).await?;
        }
        Ok(next)
    }

    /// Makes a pack's row describe a newer generation.
    async fn describe(&self, pack_index: &PackIndex, object: &Object) -> Result<(), Failure> {
        let name = object.name();
        while let Some(row) = pack_index.0.get(name.id).await? {
            let next = Pack { revision: row.revision + 1, ..object.row(row.state, row.since) };
            let runs = BTreeSet::from_iter(object.entries().iter().map(|entry| entry.key.run_id));
            let note = Note::of(&row).excluding(&Note::of(&row).excluded() & &runs);
            if PackName::of(&row).generation >= name.generation
                || pack_index.0.put(note.written_to(next)).await?
            {
                return Ok(());
            }
        }
        // The garbage collector has deleted the pack meanwhile.
        Ok(self.buckets().delete(name).await?)
    }

    async fn retire_and_delete(&self, pack_index: &PackIndex, row: &Pack) -> Result<(), Failure> {
        if may_still_arrive(self.buckets(), row).await? {
            // The row stays, and leads the garbage collector or the next purge to the late object.
            return self.delete_generations(row).await;
        }
        match retired(pack_index, row, self.clock.now()).await? {
            Some(row) => self.delete_pack(pack_index, &row).await,
            None => Ok(()),
        }
    }
}

/// Whether this may be an upload that was given up, and is still on its way to a bucket. A later generation is the work of a
/// purge, so it does not show that the first has arrived.
async fn may_still_arrive(buckets: &Buckets, row: &Pack) -> Result<bool, ColdError> {
    let name = PackName::of(row);
    Ok(row.state == PackState::Retired && (name.generation > 1 || buckets.lacking(name).await? > 0))
}

/// Retires a pack, unless the garbage collector has been first. Returns its row, if it still has one.
async fn retired(
    pack_index: &PackIndex,
    row: &Pack,
    now: Timestamp,
) -> Result<Option<Pack>, Failure> {
    pack_index.retire(row, now).await?;
    match pack_index.0.get(row.id).await? {
        Some(present) if present.state != PackState::Retired => Err(has_changed(row)),
        present => Ok(present),
    }
}

fn has_changed(row: &Pack) -> Failure {
    Failure::Refused(format!("the pack {} has changed during the purge; try again", row.id))
}

#[cfg(test)]
mod tests {
    use store::{MemoryStore, Store as _};

    use super::*;
    use crate::pack_index::entering;
    use crate::samples;

    const NOW: Timestamp = Timestamp(7);

    /// A pack index, and the row that a purge has read before the garbage collector gave it this state.
    async fn changed_to(state: PackState) -> (PackIndex, Pack) {
        let pack_index = PackIndex(MemoryStore::new().packs().unwrap());
        pack_index.0.prepare().await.unwrap();
        let row = samples::pack(1, &[(1, 1, 10)]).await.row(PackState::Used, 0);
        assert!(pack_index.0.put(row.clone()).await.unwrap());
        assert!(pack_index.0.put(entering(&row, state, NOW)).await.unwrap());
        (pack_index, row)
    }

    #[tokio::test]
    async fn a_purge_goes_on_if_the_garbage_collector_has_retired_or_deleted_its_pack() {
        let (pack_index, row) = changed_to(PackState::Retired).await;
        let present = retired(&pack_index, &row, NOW).await.unwrap().unwrap();
        assert!(pack_index.0.remove(present.id, present.revision).await.unwrap());
        assert_eq!(retired(&pack_index, &row, NOW).await.unwrap(), None);
    }

    #[tokio::test]
    async fn a_retired_upload_may_still_arrive_until_each_bucket_has_it() {
        let (buckets, _) = samples::buckets::<2>();
        let object = samples::pack(1, &[(1, 1, 10), (2, 1, 10)]).await;
        let row = object.row(PackState::Retired, 0);
        for bucket in buckets.each() {
            assert!(may_still_arrive(&buckets, &row).await.unwrap());
            assert!(!may_still_arrive(&buckets, &object.row(PackState::Used, 0)).await.unwrap());
            bucket.put(object.name(), object.bytes()).await.unwrap();
        }
        assert!(!may_still_arrive(&buckets, &row).await.unwrap());

        let next = object.without(BTreeSet::from([Uuid::from_u128(1)]), 2).await.unwrap();
        buckets.put(next.name(), next.bytes()).await.unwrap();
        buckets.delete(object.name()).await.unwrap();
        assert!(may_still_arrive(&buckets, &next.row(PackState::Retired, 0)).await.unwrap());
    }

    #[tokio::test]
    async fn a_purge_spares_a_pack_that_has_become_an_archive() {
        let (pack_index, row) = changed_to(PackState::Archive).await;
        let error = retired(&pack_index, &row, NOW).await.unwrap_err();
        assert!(error.to_string().contains("has changed during the purge"), "{error}");
        assert_eq!(pack_index.0.get(row.id).await.unwrap().unwrap().state, PackState::Archive);
    }
}
