//! The end of a purge: the objects to which the pack index does not lead, and the old versions that a bucket keeps.

use store::packs::{Pack, PackState};
use text::counted;
use uuid::Uuid;

use crate::bucket::Versioned;
use crate::failure::Failure;
use crate::pack_index::PackIndex;
use crate::purge::{Among, Sifted};
use crate::steps::{Position, Walk};
use crate::{Bucket, Cold, Fault, FindingKind, PackName, Purge};

impl Cold {
    /// Returns whether all objects are dealt with.
    pub(crate) async fn purge_objects(
        &self,
        pack_index: &PackIndex,
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let last = PackName::parse(&walk.position.key);
        let mut folders = self.buckets().folders(what.namespace).await?;
        folders.retain(|folder| last.is_none_or(|last| *folder >= last.folder()));
        for folder in folders {
            let mut names = Vec::from_iter(self.buckets().list(folder).await?.into_keys());
            names.retain(|name| Some(*name) > last);
            for generations in Vec::from_iter(names.chunk_by(|one, next| one.id == next.id)) {
                let purged = match pack_index.0.get(generations[0].id).await? {
                    Some(row) => self.purge_outdated(&row, generations, what, walk).await,
                    None => self.purge_unnamed(pack_index, generations[0], what, walk).await,
                };
                match purged {
                    // Somebody has deleted it since the listing.
                    Err(Failure::Bucket(error)) if error.fault == Fault::Missing => {}
                    Err(Failure::Bucket(error)) if error.fault == Fault::Damaged => {
                        walk.find(
                            FindingKind::Damaged,
                            format!("{error}; nothing is dropped from it"),
                        );
                    }
                    purged => purged?,
                }
                walk.position.key = PackName { generation: u32::MAX, ..generations[0] }.to_string();
                if walk.is_over() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// A bucket that was not among the flags during a purge still has the generations from before it.
    async fn purge_outdated(
        &self,
        row: &Pack,
        generations: &[PackName],
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        let present = PackName::of(row);
        for &name in &generations[..generations.partition_point(|name| *name < present)] {
            if self.read_copies(row).await?.intact.is_none() {
                walk.find(FindingKind::Unerased, format!("{name} has purged runs, and stays because no bucket has a sound later generation"));
                continue;
            }
            if !what.is_dry_run {
                self.buckets().delete(name).await?;
            }
            walk.step.packs += 1;
        }
        Ok(())
    }

    async fn purge_unnamed(
        &self,
        pack_index: &PackIndex,
        name: PackName,
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<(), Failure> {
        let among = what.workflow_id.as_deref().map_or(Among::All, Among::Workflow);
        let Sifted { object, generations, gone, mut dropped } =
            self.sift(pack_index, name, &among).await?;
        if !gone.is_empty()
            && let Some((kind, flags)) = self.spares_unnamed(name, what)
        {
            let runs = counted(gone.len(), "run");
            let text = format!(
                "{name} is not in the pack index, as after a restore, and has {runs} that the database does not have. \
                 `steadfast cold find` reads such runs, and {flags} erases them"
            );
            walk.find(kind, text);
            return Ok(());
        }
        if dropped.is_changed && !what.is_dry_run {
            let mut left = 0;
            if gone.len() < object.entries().len() {
                left = self.replace(&object, gone, &generations).await?.bytes().len();
            } else {
                for generation in generations {
                    self.buckets().delete(PackName { generation, ..name }).await?;
                }
            }
            dropped.bytes = object.bytes().len().saturating_sub(left) as u64;
        }
        self.count(dropped, walk);
        Ok(())
    }

    /// How a pack that this purge must not change is reported, and the flags that it needs. Without a row, only its namespace says
    /// whether it may be an archive.
    fn spares_unnamed(&self, name: PackName, what: &Purge) -> Option<(FindingKind, &'static str)> {
        const BOTH: &str = "--unnamed with --archives";
        let namespace = self.host.namespaces().into_iter().find(|it| it.id == name.namespace);
        match namespace.map(|it| it.is_archived) {
            _ if what.workflow_id.is_some() => None,
            Some(true) if !what.archives => Some((FindingKind::Kept, BOTH)),
            None if !what.archives => Some((FindingKind::Unerased, BOTH)),
            _ => (!what.unnamed).then_some((FindingKind::Unerased, "--unnamed")),
        }
    }

    /// Goes through one page of one bucket. Returns whether all buckets are dealt with.
    pub(crate) async fn purge_versions(
        &self,
        pack_index: &PackIndex,
        what: &Purge,
        walk: &mut Walk,
    ) -> Result<bool, Failure> {
        let index = walk.position.index;
        let Some(bucket) = self.buckets().each().get(index as usize) else { return Ok(true) };
        let page = match bucket.versions(what.namespace, &walk.position.key).await {
            Ok(page) => page,
            Err(error) => {
                if bucket.keeps_versions().await? {
                    walk.find(FindingKind::Unerased, format!(
                        "{} keeps old versions of its objects, which may still have the runs. They cannot be listed: {}. Allow \
                         s3:ListBucketVersions and s3:DeleteObjectVersion, and purge again",
                        bucket.url(), error.cause
                    ));
                }
                Default::default()
            }
        };
        for object in &page.objects {
            delete_versions(pack_index, bucket, object, what, walk).await?;
            walk.position.key.clone_from(&object.key);
            if walk.is_over() {
                return Ok(false);
            }
        }
        if !page.has_more {
            walk.position = Position::at(walk.position.phase, Uuid::nil(), index + 1);
        }
        Ok(false)
    }
}

/// Only of an object that the server has deleted on purpose. The versions of one that is still needed are the way to get it back.
async fn delete_versions(
    pack_index: &PackIndex,
    bucket: &Bucket,
    object: &Versioned,
    what: &Purge,
    walk: &mut Walk,
) -> Result<(), Failure> {
    // The trial pack of `steadfast doctor` has no namespace, and no run.
    let name = object.deleted_pack().filter(|name| !name.namespace.is_nil());
    let Some(name) = name else { return Ok(()) };
    let is_needed = |row: Pack| row.state != PackState::Retired && PackName::of(&row) <= name;
    if pack_index.0.get(name.id).await?.is_some_and(is_needed) {
        return Ok(());
    }
    for version in &object.versions {
        if !what.is_dry_run
            && let Err(error) = bucket.delete_version(&object.key, version).await
        {
            walk.find(FindingKind::Unerased, format!(
                "an old version of {} stays: {}. It may be under Object Lock, or the keys may lack s3:DeleteObjectVersion; \
                 purge again later",
                bucket.url_of(name), error.cause
            ));
        } else {
            walk.step.versions += 1;
        }
    }
    Ok(())
}
