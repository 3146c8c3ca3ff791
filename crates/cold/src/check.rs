//! `cold check`: reads each pack from each bucket, follows each pointer, and lists the objects that the pack index does not name.

use std::collections::BTreeMap;

use base::sync::lock;
use engine::execution::COLD_KINDS;
use futures_util::future::BoxFuture;
use rpc::error::WireError;
use store::packs::{ClosedQuery, Pack, PackQuery, PackState};
use uuid::Uuid;

use crate::failure::Failure;
use crate::pack_index::{ALL_SLOTS, ColdRun, PackIndex, RUNS_PAGE, may_be_named};
use crate::steps::{LOST_MAX, Position, Walk};
use crate::{Bucket, Cold, ColdError, Fault, FindingKind, Object, PackName, Step};

const PACKS: u32 = 1;
const POINTERS: u32 = 2;
const OBJECTS: u32 = 3;

/// The newest generation of a pack in all buckets.
pub(crate) struct Copies<'a> {
    pub(crate) intact: Option<Object>,
    pub(crate) losses: Vec<(&'a Bucket, ColdError)>,
}

impl Cold {
    /// One step of a check. With `repair`, a bucket that lacks an intact copy of a pack gets it from another one.
    ///
    /// # Errors
    /// The store or a bucket does not answer, the token is invalid, or this server may not write.
    pub fn check<'a>(
        &'a self,
        repair: bool,
        token: &'a [u8],
    ) -> BoxFuture<'a, Result<Step, WireError>> {
        Box::pin(async move {
            if token.is_empty() {
                self.buckets().probe().await?;
            }
            if repair {
                self.may_repair().await?;
            }
            let (mut walk, pack_index) = (Walk::begin(token)?, self.pack_index()?);
            while walk.position.phase <= OBJECTS && !walk.is_over() {
                let is_done = match walk.position.phase {
                    PACKS => self.check_packs(&pack_index, repair, &mut walk).await?,
                    POINTERS => self.check_pointers(&pack_index, &mut walk).await?,
                    _ => self.check_objects(&pack_index, &mut walk).await?,
                };
                if is_done {
                    walk.position = Position::at(walk.position.phase + 1, Uuid::nil(), 0);
                }
            }
            let is_done = walk.position.phase > OBJECTS;
            Ok(walk.end(is_done))
        })
    }

    /// Notes whether a pack is still needed, and is missing or damaged.
    pub(crate) async fn examine(&self, pack: Uuid) -> Result<(), Failure> {
        match self.pack_index()?.0.get(pack).await?.filter(|row| row.state.takes_pointers()) {
            Some(row) => drop(self.copies(&row).await?),
            None => lock(&self.health).forget_damage(pack),
        }
        Ok(())
    }

    /// Reads a pack from each bucket.
    pub(crate) async fn read_copies(&self, row: &Pack) -> Result<Copies<'_>, Failure> {
        let mut name = PackName::of(row);
        loop {
            let mut copies = Copies { intact: None, losses: Vec::new() };
            for bucket in self.buckets().each() {
                match bucket.get(name).await {
                    Err(error) if error.fault.is_loss() => copies.losses.push((bucket, error)),
                    object => copies.intact = Some(object?),
                }
            }
            if copies.losses.is_empty() {
                return Ok(copies);
            }
            // A purge changes the row last, and a restored database has an old one.
            match self.buckets().generations(row.namespace, row.id).await?.pop() {
                Some(newest) if newest > name.generation => name.generation = newest,
                _ => return Ok(copies),
            }
        }
    }

    /// As [`Self::read_copies`], and notes the result for [`Cold::status`].
    async fn copies(&self, row: &Pack) -> Result<Copies<'_>, Failure> {
        let copies = self.read_copies(row).await?;
        match copies.losses.first() {
            Some((_, error)) => lock(&self.health).damage(row.id, error, self.clock.now()),
            None => lock(&self.health).forget_damage(row.id),
        }
        Ok(copies)
    }

    async fn check_packs(
        &self,
        pack_index: &PackIndex,
        repair: bool,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let mut rows =
            pack_index.rows(PackQuery { after: walk.position.pack(), ..PackQuery::default() });
        while !walk.is_over() {
            let Some(row) = rows.next().await? else { return Ok(true) };
            if row.state.takes_pointers() {
                self.check_pack(pack_index, &row, repair, walk).await?;
                walk.step.packs += 1;
                walk.step.bytes += row.bytes;
            } else if repair && row.state == PackState::Retired {
                self.repair_retired(pack_index, &row, walk).await?;
            }
            walk.position.pass_pack(row.id);
        }
        Ok(false)
    }

    async fn check_pack(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        repair: bool,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        let Copies { intact, losses } = self.copies(row).await?;
        // It may have been retired and deleted meanwhile.
        if losses.is_empty()
            || !pack_index.0.get(row.id).await?.is_some_and(|it| it.state.takes_pointers())
        {
            lock(&self.health).forget_damage(row.id);
            return Ok(());
        }
        for (bucket, error) in losses {
            let kind = kind_of(&error);
            match &intact {
                Some(object) if repair => {
                    repair_copy(pack_index, bucket, object, &error, walk).await?
                }
                Some(_) => {
                    walk.find(kind, format!("{error}; --repair copies it from another bucket"))
                }
                None => walk.find(kind, error),
            }
        }
        match intact {
            Some(_) if repair => lock(&self.health).forget_damage(row.id),
            Some(_) => {}
            None => {
                let lost = self.try_runs(pack_index, row, LOST_MAX).await?.lost;
                lost.into_iter().for_each(|text| walk.find(FindingKind::Lost, text));
            }
        }
        Ok(())
    }

    /// Only a backup may need it, and it may never have had an object. So its loss is no fault.
    async fn repair_retired(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        let Copies { intact, losses } = self.read_copies(row).await?;
        let Some(object) = intact else { return Ok(()) };
        for (bucket, error) in losses {
            repair_copy(pack_index, bucket, &object, &error, walk).await?;
        }
        Ok(())
    }

    /// Follows one page of pointers.
    async fn check_pointers(
        &self,
        pack_index: &PackIndex,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let (from, index) = (walk.position.namespace(), walk.position.index);
        let ids = self.host.namespaces().into_iter().map(|it| it.id);
        let Some(namespace) = ids.filter(|id| *id >= from).min() else { return Ok(true) };
        let Some(kind) = COLD_KINDS.get(index as usize).filter(|_| namespace == from) else {
            let next = if namespace == from {
                from.as_u128().checked_add(1)
            } else {
                Some(namespace.as_u128())
            };
            let Some(next) = next else { return Ok(true) };
            walk.position = Position::at(POINTERS, Uuid::from_u128(next), 0);
            return Ok(false);
        };
        let query = ClosedQuery {
            namespace,
            division: kind.division().map(str::to_owned),
            slots: vec![ALL_SLOTS],
            closed_before: i64::MAX,
            after: walk.position.run(),
            limit: RUNS_PAGE,
        };
        let page = pack_index.0.closed(query).await?;
        let mut by_pack = BTreeMap::<Uuid, Vec<ColdRun>>::new();
        for run in pack_index.cold_among(&page).await? {
            walk.step.runs += 1;
            by_pack.entry(run.pointer.pack).or_default().push(run);
        }
        for (pack, runs) in by_pack {
            self.follow(pack_index, pack, runs, walk).await?;
        }
        match page.last() {
            Some(last) => walk.position.pass_run(last.cursor()),
            None => walk.position = Position::at(POINTERS, namespace, index + 1),
        }
        Ok(false)
    }

    /// Reports those of the runs that are not in the pack which their pointers name.
    async fn follow(
        &self,
        pack_index: &PackIndex,
        pack: Uuid,
        mut runs: Vec<ColdRun>,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        let cause = match pack_index.0.get(pack).await?.filter(may_be_named) {
            None => format!("the pack index does not keep its pack {pack}"),
            Some(row) => {
                let directory = match self.reader().directory(PackName::of(&row)).await {
                    // The first phase has reported that.
                    Err(error) if error.fault.is_loss() => return Ok(()),
                    directory => directory?,
                };
                let lasts = BTreeMap::from_iter(
                    directory.entries.iter().map(|it| (it.key.run_id, it.last)),
                );
                runs.retain(|run| lasts.get(&run.key.run_id) != Some(&run.last));
                format!(
                    "it is not in {}; a purge may have dropped it after this database was backed up",
                    directory.name
                )
            }
        };
        if runs.is_empty() {
            return Ok(());
        }
        // They may have been deleted or recalled meanwhile.
        let pointers =
            pack_index.0.pointers(runs.iter().map(|run| run.key.clone()).collect()).await?;
        for (run, pointer) in runs.iter().zip(pointers) {
            if pointer.is_some_and(|(_, pointer)| pointer.pack == pack) {
                walk.find(FindingKind::Lost, self.lost(&run.key, &cause));
            }
        }
        Ok(())
    }

    async fn check_objects(
        &self,
        pack_index: &PackIndex,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let index = walk.position.index;
        let Some(bucket) = self.buckets().each().get(index as usize) else { return Ok(true) };
        let namespace = walk.position.namespace();
        let last = walk.position.pack().map(|id| PackName { namespace, id, generation: u32::MAX });
        let folders = bucket.folders(None).await?;
        for folder in folders.into_iter().filter(|it| last.is_none_or(|last| *it >= last.folder()))
        {
            let mut names = Vec::from_iter(bucket.list(folder).await?.into_iter().map(|it| it.0));
            names.retain(|name| last.is_none_or(|last| *name > last));
            for generations in names.chunk_by(|one, next| one.id == next.id) {
                check_generations(pack_index, bucket, generations, walk).await?;
                if walk.is_over() {
                    return Ok(false);
                }
            }
        }
        walk.position = Position::at(OBJECTS, Uuid::nil(), index + 1);
        Ok(false)
    }
}

fn kind_of(loss: &ColdError) -> FindingKind {
    if loss.fault == Fault::Missing { FindingKind::Missing } else { FindingKind::Damaged }
}

impl PackIndex {
    /// Gives a bucket a sound copy in the place of a lost one.
    pub(crate) async fn write_anew(
        &self,
        bucket: &Bucket,
        object: &Object,
        loss: &ColdError,
    ) -> Result<(), Failure> {
        let name = object.name();
        if loss.fault == Fault::Damaged {
            bucket.delete(name).await?;
        }
        bucket.put(name, object.bytes()).await?;
        // The garbage collector or a purge may have deleted it meanwhile.
        if self.0.get(name.id).await?.is_none_or(|row| PackName::of(&row) > name) {
            bucket.delete(name).await?;
        }
        Ok(())
    }
}

async fn repair_copy(
    pack_index: &PackIndex,
    bucket: &Bucket,
    object: &Object,
    loss: &ColdError,
    walk: &mut Walk,
) -> Result<(), Failure> {
    pack_index.write_anew(bucket, object, loss).await?;
    let (url, was) = (bucket.url_of(object.name()), kind_of(loss).name());
    walk.find(FindingKind::Repaired, format!("{url} was {was}, and is written anew"));
    Ok(())
}

async fn check_generations(
    pack_index: &PackIndex,
    bucket: &Bucket,
    generations: &[PackName],
    walk: &mut Walk,
) -> Result<(), Failure> {
    let Some((newest, older)) = generations.split_last() else { return Ok(()) };
    let (unnamed, why) = match pack_index.0.get(newest.id).await? {
        Some(_) => (older, "is left from a purge that broke off; run `steadfast cold purge` again"),
        None => (
            generations,
            "is not in the pack index, so only a purge erases its runs; a newer database may have written it",
        ),
    };
    for name in unnamed {
        // The garbage collector may have deleted it since the listing.
        if bucket.size(*name).await.is_ok() {
            walk.find(FindingKind::Unnamed, format!("{} {why}", bucket.url_of(*name)));
        }
    }
    walk.position = Position::at(OBJECTS, newest.namespace, walk.position.index);
    walk.position.pass_pack(newest.id);
    Ok(())
}
