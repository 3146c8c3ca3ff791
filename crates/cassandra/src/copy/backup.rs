//! A backup is a manifest, and Cassandra's snapshots of the table `pages`. These may be taken at any time during its hold.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::continuity::RESTORED;
use uuid::Uuid;

use super::hold::Holder;
use super::moment::Moment;
use crate::codec::{Digest, decode, digest_of, encode};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::database::Database;
use crate::error::{CassandraError, Result, cause_of};
use crate::layout::keys::Tag;
use crate::notes::NoteWrites;
use crate::shard::Shard;
use crate::state::{Assignment, FORMAT, Registry, State};
use crate::tree::{Entry, Link, Snapshot, prefixed};

/// The format, a digest and the [`Manifest`] follow it.
const FIRST_LINE: &[u8] = b"steadfast manifest for Cassandra\n";

/// All that the pages do not have.
#[derive(Serialize, Deserialize)]
struct Manifest {
    name: Option<String>,
    registry: Registry,
    shards: Vec<SavedShard>,
    notes: Vec<(String, Bytes)>,
}

#[derive(Serialize, Deserialize)]
struct SavedShard {
    number: u32,
    tenure: u32,
    root: Option<Link>,
    overlay: Vec<Entry>,
}

impl Manifest {
    fn of(Moment { state, shards, notes }: Moment) -> Self {
        let saved = |it: &Shard| SavedShard {
            number: it.number,
            tenure: it.tenure,
            root: it.tree.root,
            overlay: it.next_overlay(),
        };
        Self {
            name: state.name,
            registry: state.registry,
            shards: shards.iter().map(saved).collect(),
            notes,
        }
    }

    fn to_file(&self) -> Vec<u8> {
        let body = encode(self);
        [FIRST_LINE, &encode(&(FORMAT, digest_of(&body), &body))].concat()
    }

    fn from_file(file: &[u8]) -> Result<Self, CassandraError> {
        match file.strip_prefix(FIRST_LINE).map(decode::<(u32, Digest, Bytes)>) {
            Some(Ok((FORMAT, digest, body))) if digest == digest_of(&body) => Ok(decode(&body)?),
            Some(Ok((format, ..))) if format > FORMAT => Err(CassandraError::Newer(format)),
            _ => Err(CassandraError::NoManifest),
        }
    }
}

/// A backup in progress.
pub struct Backup {
    holder: Holder,
    manifest: Vec<u8>,
}

impl Backup {
    pub(crate) async fn begin(database: &Arc<Database>) -> Result<Self> {
        let holder = Holder::begin(database).await?;
        match Moment::take(&holder).await {
            Ok(moment) => Ok(Self { holder, manifest: Manifest::of(moment).to_file() }),
            Err(error) => holder.end().await.and(Err(error)),
        }
    }

    /// Called when all hosts have taken their snapshots. Returns the manifest.
    ///
    /// # Errors
    /// The snapshots may lack pages.
    pub async fn finish(self) -> Result<Vec<u8>, CassandraError> {
        self.holder.end().await?;
        Ok(self.manifest)
    }
}

/// Reads every page that the manifest needs, and only then gives the keyspace a state. Returns the number of runs.
pub(crate) async fn restore(database: &Database, file: &[u8]) -> Result<u64, CassandraError> {
    let Manifest { name, registry, shards, notes } = Manifest::from_file(file)?;
    if database.state().await? != State::default() {
        return Err(CassandraError::HasData);
    }
    let shards =
        Vec::from_iter(shards.into_iter().map(|SavedShard { number, tenure, root, overlay }| {
            Shard {
                number,
                tenure,
                tree: Snapshot::new(&database.pages, root, overlay),
                base_overlay: None,
            }
        }));
    let trees = Vec::from_iter(
        shards.iter().map(|shard| shard.tree.clone()).chain([database.registry(&registry)]),
    );
    let runs = concurrently(STATEMENTS, trees.iter().map(read_all)).await;
    let runs = runs.map_err(|error| CassandraError::Incomplete(cause_of(&error)))?;
    restore_notes(database, notes).await?;
    let mut restored = State { name, registry, ..State::default() };
    for shard in shards {
        let base = shard.write_base(database, database.tables.new_id()).await?;
        restored.shards.insert(
            shard.number,
            Assignment { owner: Uuid::nil(), tenure: shard.tenure + 1, base },
        );
    }
    let set = |state: &mut State| {
        if *state == State::default() {
            state.clone_from(&restored);
        }
        Ok(())
    };
    let is_restored = database.in_time(database.change_state(set)).await? == restored;
    is_restored.then(|| runs.into_iter().sum()).ok_or(CassandraError::HasData)
}

async fn restore_notes(database: &Database, notes: Vec<(String, Bytes)>) -> Result<()> {
    let mut values = BTreeMap::from_iter(notes.into_iter().map(|(key, value)| (key, Some(value))));
    values.insert(RESTORED.to_owned(), Some(Bytes::new()));
    NoteWrites::new(&*database.tables, values, database.now()).await?.write(&*database.tables).await
}

/// Returns the number of runs.
async fn read_all(tree: &Snapshot) -> Result<u64> {
    let (mut rows, mut runs) = (tree.scan(prefixed(&[])), 0);
    while let Some(row) = rows.next().await? {
        tree.value(&row).await?;
        runs += u64::from(row.key[0] == Tag::Run as u8);
    }
    Ok(runs)
}
