//! Finds packs that another database has written. They betray what an owner record cannot: an older program, and a copy with the same identity.

use std::cmp::Reverse;
use std::time::Duration;

use uuid::Uuid;

use crate::failure::Failure;
use crate::keep::Keep;
use crate::pack_index::first_id_at;
use crate::{Bucket, Cold, ColdError, Fault, Folder, PackName};

/// A pack that the pack index does not name shows for this long that another database uses the bucket.
const COUNT_FOR: Duration = Duration::from_secs(24 * 3600);
/// This many of the newest packs in each folder are looked up.
const NEWEST: usize = 64;

/// A sentence about a new pack, from this id on, that the pack index does not name.
pub(crate) async fn of_another_writer(cold: &Cold, from: Uuid) -> Result<Option<String>, Failure> {
    let (stored, time) = (Keep::read(&**cold.tiered()).await?, cold.clock.read());
    // The garbage collector may not have seen the flag yet.
    let keep = stored.unwrap_or_default().following(cold.settings.keep, true, &time);
    let since = time.wall().before(keep.in_force().min(COUNT_FOR));
    let (pack_index, from) = (cold.pack_index()?, from.max(first_id_at(since)));
    let first_day = PackName { namespace: Uuid::nil(), id: from, generation: 1 }.folder().day;
    for bucket in cold.buckets().each() {
        for folder in latest_first(bucket).await?.into_iter().filter(|it| it.day >= first_day) {
            for (name, _) in bucket.list(folder).await?.into_iter().rev().take(NEWEST) {
                // A purge may have deleted it since the listing.
                if name.id >= from
                    && pack_index.0.get(name.id).await?.is_none()
                    && !bucket.size(name).await.is_err_and(|it| it.fault == Fault::Missing)
                {
                    return Ok(Some(another_copy(&bucket.url_of(name))));
                }
            }
        }
    }
    Ok(None)
}

fn another_copy(url: &str) -> String {
    format!(
        "{url} is new, and this database does not know it. Another copy of the database may use the bucket; start that one with \
         --cold-read-only. If there is none, this ends within a day, or with `steadfast cold adopt`"
    )
}

pub(crate) async fn newest_pack(bucket: &Bucket) -> Result<Option<PackName>, ColdError> {
    let mut newest: Option<PackName> = None;
    for folder in latest_first(bucket).await? {
        if newest.is_some_and(|name| name.folder().day > folder.day) {
            break;
        }
        let last = bucket.list(folder).await?.pop().map(|(name, _)| name);
        newest = newest.into_iter().chain(last).max_by_key(|name| name.id);
    }
    Ok(newest)
}

async fn latest_first(bucket: &Bucket) -> Result<Vec<Folder>, ColdError> {
    let mut folders = bucket.folders(None).await?;
    // `steadfast doctor` writes its trial pack there.
    folders.retain(|folder| !folder.namespace.is_nil());
    folders.sort_by_key(|folder| Reverse(folder.day));
    Ok(folders)
}
