//! All data as the parts of an export.

use std::sync::Arc;

use store::{Dumped, NewRecord, Part, Sink, StoreError};

use super::hold::Holder;
use super::moment::Moment;
use crate::database::Database;
use crate::error::Result;
use crate::layout::Run;
use crate::layout::keys::{self, Body, Tag};
use crate::reads::runs::snapshot_of;
use crate::registry;
use crate::tree::{Merged, Snapshot, prefixed};

/// Why a dump ends early: an error, or else the sink has enough.
type Stop = Option<StoreError>;

fn give(sink: Sink<'_>, part: Part) -> Result<(), Stop> {
    sink(part).continue_value().ok_or(None)
}

pub(crate) async fn dump(database: &Arc<Database>, sink: Sink<'_>) -> Result<()> {
    let holder = Holder::begin(database).await?;
    let dumped = dump_held(&holder, sink).await;
    holder.end().await?;
    dumped.err().flatten().map_or(Ok(()), Err)
}

async fn dump_held(holder: &Holder, sink: Sink<'_>) -> Result<(), Stop> {
    let Moment { state, shards, notes } = Moment::take(holder).await?;
    notes.into_iter().try_for_each(|(key, value)| give(sink, Part::Note(key, value)))?;
    for shard in &shards {
        if let Some(epoch) = shard.tree.get_decoded(Tag::Epoch.key(&[])).await? {
            give(sink, Part::Epoch(shard.number, epoch))?;
        }
    }
    for (key, value) in registry::read(&holder.database, &state.registry, "", 0).await?.entries {
        value.map_or(Ok(()), |value| give(sink, Part::Entry(key, value)))?;
    }
    let registry = holder.database.registry(&state.registry);
    let trees = shards.iter().map(|shard| &shard.tree).chain([&registry]);
    let mut audit =
        Merged::new(trees.clone().map(|tree| tree.scan(Tag::Audit.all())).collect(), 0).await?;
    while let Some((_, tree, row)) = audit.next().await? {
        give(sink, Part::Audit(tree.decoded(&row).await?))?;
    }
    let mut runs = Merged::new(trees.map(|tree| tree.scan(Tag::Run.all())).collect(), 0).await?;
    while let Some((_, tree, row)) = runs.next().await? {
        dump_run(tree, tree.decoded(&row).await?, sink).await?;
    }
    Ok(())
}

async fn dump_run(tree: &Snapshot, run: Run, sink: Sink<'_>) -> Result<(), Stop> {
    let (snapshot, row) = (snapshot_of(tree, &run).await?, run.row_without_attributes());
    give(
        sink,
        Part::Execution(Box::new(Dumped { key: run.key, row, wake_at: run.wake_at, snapshot })),
    )?;
    let mut records = tree.scan(run.body.record(1)..run.body.record(run.last + 1));
    while let Some(row) = records.next().await? {
        let seq = u64::from_be_bytes(keys::suffix(&row.key));
        give(sink, Part::Record(NewRecord { seq, bytes: tree.value(&row).await? }))?;
    }
    let mut owned = tree.scan(prefixed(&run.body.owned_row(&[])));
    while let Some(row) = owned.next().await? {
        give(sink, Part::OwnedRow(row.key.slice(Body::PREFIX_LEN..), tree.value(&row).await?))?;
    }
    Ok(())
}
