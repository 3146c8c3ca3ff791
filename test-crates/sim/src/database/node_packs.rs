//! One node's way to the pack index. As in the store, its writes are part of the node's group commits.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryFutureExt as _;
use store::packs::{
    ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackState, PackTotal, Packs, Pointer, Recall,
};
use store::{ExecutionKey, Store, StoreFuture};
use uuid::Uuid;

use super::NodeStore;
use super::node::unavailable;
use super::tables::Tables;
use super::writer::{Item, Request, Statement};
use crate::ambush::{self, Step};
use crate::plant::Plant;
use crate::shared::Shared;
use crate::trace;

/// No store has this shard, so it refuses the cut or the recall.
const NO_SHARD: u32 = u32::MAX;

pub(super) struct NodePacks(pub(super) NodeStore);

fn with_packs<T: Send + 'static>(
    data: &dyn Store,
    call: impl FnOnce(Arc<dyn Packs>) -> StoreFuture<T>,
) -> StoreFuture<T> {
    match data.packs() {
        Some(packs) => call(packs),
        None => Box::pin(async { Err(unavailable("the store has no pack index")) }),
    }
}

impl NodePacks {
    fn read<T: Send + 'static>(
        &self,
        call: impl FnOnce(Arc<dyn Packs>) -> StoreFuture<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.0.read(|data| with_packs(data, call))
    }

    /// `call` also gets the shards in which the node may write.
    fn write<T: Send + 'static>(
        &self,
        step: Option<Step>,
        call: impl Fn(Arc<dyn Packs>, &BTreeSet<u32>) -> StoreFuture<T> + Send + 'static,
    ) -> StoreFuture<T> {
        let (id, host, answer) = (self.0.status.id, self.0.status.endpoint.host, Shared::new(None));
        let kept = answer.clone();
        let statement = move |shards: BTreeSet<u32>| -> Statement {
            Box::new(move |tables: &mut Tables| {
                step.into_iter().for_each(|step| ambush::reach(step, host));
                tables.check_owner(id, &shards);
                if matches!(step, Some(Step::Recall)) {
                    tables.before_recall();
                }
                let changed = tables.change(Box::new(move |data| {
                    let (result, kept) =
                        (with_packs(data, |packs| call(packs, &shards)), kept.clone());
                    Box::pin(
                        result.map_ok(move |result| *kept.lock() = Some(result)).map_ok(|()| 0),
                    )
                }));
                if tables.data(|data| data.check()).is_ok_and(|check| check.gaps > 0) {
                    trace::problem("a pack is retired, and a pointer names it");
                }
                changed
            })
        };
        let written = self.0.ask(Request::Write(Item::InShards(Box::new(statement))));
        Box::pin(async move {
            written.await?;
            answer.lock().take().ok_or_else(|| unavailable("the statement has not run"))
        })
    }
}

impl Packs for NodePacks {
    fn prepare(&self) -> StoreFuture<()> {
        self.write(None, |packs, _| packs.prepare())
    }

    fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>> {
        self.read(move |packs| packs.get(id))
    }

    fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>> {
        self.read(|packs| packs.list(query))
    }

    fn totals(&self) -> StoreFuture<Vec<PackTotal>> {
        self.read(|packs| packs.totals())
    }

    fn put(&self, pack: Pack) -> StoreFuture<bool> {
        self.write((pack.state == PackState::Uploading).then_some(Step::Row), move |packs, _| {
            trace::detail(format_args!(
                "{} is {:?} in revision {}",
                pack.id, pack.state, pack.revision
            ));
            packs.put(pack.clone())
        })
    }

    fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool> {
        self.write(None, move |packs, _| {
            trace::count("packs deleted");
            packs.remove(id, revision)
        })
    }

    fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>> {
        self.read(|packs| packs.closed(query))
    }

    fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>> {
        self.read(|packs| packs.journals(keys))
    }

    fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>> {
        if Plant::BlindCollector.is_set() {
            return Box::pin(async move { Ok(vec![None; keys.len()]) });
        }
        self.read(|packs| packs.pointers(keys))
    }

    fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>> {
        self.write(Some(Step::Cut), move |packs, shards| {
            let ids = Vec::from_iter(cuts.iter().map(|cut| &cut.key.id));
            trace::detail(format_args!("{ids:?} are cut for {}", pack.id));
            let admit = |cut: &Cut| Cut { shard: admitted(cut.shard, shards), ..cut.clone() };
            packs.cut(pack.clone(), cuts.iter().map(admit).collect())
        })
    }

    fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>> {
        self.write(Some(Step::Recall), move |packs, shards| {
            recalls.iter().for_each(|_| trace::count("recalled runs"));
            let admit = |it: &Recall| Recall { shard: admitted(it.shard, shards), ..it.clone() };
            packs.recall(recalls.iter().map(admit).collect())
        })
    }
}

fn admitted(shard: u32, shards: &BTreeSet<u32>) -> u32 {
    if shards.contains(&shard) { shard } else { NO_SHARD }
}
