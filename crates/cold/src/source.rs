//! Which closed runs a node reads.

use std::ops::Range;

use engine::Namespace;
use store::packs::{ClosedCursor, ClosedQuery};

/// The shards of this node, each with its slots.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct OwnShards(pub(crate) Vec<(u32, Range<u16>)>);

impl OwnShards {
    pub(crate) fn with(&self, slot: u16) -> Option<u32> {
        self.0.iter().find(|(_, slots)| slots.contains(&slot)).map(|(shard, _)| *shard)
    }

    pub(crate) fn slots(&self) -> Vec<Range<u16>> {
        let neighbours = self.0.chunk_by(|(_, one), (_, next)| one.end == next.start);
        neighbours.filter_map(|it| Some(it.first()?.1.start..it.last()?.1.end)).collect()
    }

    pub(crate) fn has_all_of(&self, other: &Self) -> bool {
        other.0.iter().all(|shard| self.0.contains(shard))
    }
}

/// The closed runs that one scan plan follows.
pub(crate) struct Source<'a> {
    pub(crate) namespace: &'a Namespace,
    pub(crate) division: Option<&'static str>,
    pub(crate) shards: &'a OwnShards,
}

impl Source<'_> {
    pub(crate) fn query(&self, after: ClosedCursor, before: i64, limit: usize) -> ClosedQuery {
        ClosedQuery {
            namespace: self.namespace.id,
            division: self.division.map(str::to_owned),
            slots: self.shards.slots(),
            closed_before: before,
            after: Some(after),
            limit,
        }
    }
}
