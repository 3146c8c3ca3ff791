//! A second copy of each journal, as it was committed, and the check of each deletion and of the format.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use engine::execution::{COLD_KINDS, Kind};
use futures_util::FutureExt as _;
use store::packs::{PackState, Pointer};
use store::{ExecutionKey, Store, Write};
use uuid::Uuid;

use crate::scheduler::{self, Millis};
use crate::trace;

/// The namespaces whose runs expire. The ids of these runs begin with the same words.
pub(crate) const BRIEF: &str = "brief";
pub(crate) const ARCHIVED: &str = "archived";
pub(crate) const RETENTION: Millis = 5_000;

#[derive(Clone, Default)]
pub(crate) struct ClosedRuns {
    /// Of the runs that exist or are archived, if their kinds can become cold.
    pub(crate) journals: BTreeMap<ExecutionKey, Vec<Bytes>>,
    /// The last pointers of the runs that are only in an archive now.
    pub(crate) archived: BTreeMap<ExecutionKey, (u64, Pointer)>,
    /// The pointers to archives that a recall may have replaced. Expiry may have read one just before, and the archive stays.
    recalled: BTreeMap<ExecutionKey, (u64, Pointer)>,
    /// The namespaces whose runs expire, and the streams that are in them.
    expiring: BTreeSet<Uuid>,
    pub(crate) streams: BTreeSet<ExecutionKey>,
}

impl ClosedRuns {
    pub(super) fn before_recall(&mut self, data: &dyn Store) {
        let keys = self.journals.keys().filter(|key| key.id.starts_with(ARCHIVED));
        let pointers = keys.filter_map(|key| Some((key.clone(), pointer_to_archive(key, data)?)));
        self.recalled.extend(pointers);
    }

    /// Called before the data changes.
    pub(super) fn see(&mut self, write: &Write, data: &dyn Store) {
        let key = &write.key;
        check_format(write, data);
        if key.kind == Kind::Stream.number() {
            if write.delete {
                self.streams.remove(key);
            } else if self.expiring.contains(&key.namespace) {
                self.streams.insert(key.clone());
            }
            return;
        }
        let expires = key.id.starts_with(BRIEF) || key.id.starts_with(ARCHIVED);
        self.expiring.extend(expires.then_some(key.namespace));
        if let Some(record) = &write.record
            && COLD_KINDS.iter().any(|kind| kind.number() == key.kind)
        {
            self.journals.entry(key.clone()).or_default().push(record.bytes.clone());
        }
        if !write.delete {
            return;
        }
        if expires {
            check_expiry(key, data);
        }
        if !key.id.starts_with(ARCHIVED) {
            self.journals.remove(key);
        } else if let Some(pointer) = pointer_to_archive(key, data).or(self.recalled.remove(key)) {
            trace::count("archived runs that have expired");
            self.archived.insert(key.clone(), pointer);
        } else if !self.archived.contains_key(key) {
            trace::problem(format_args!("{} expires, and no archive has it", key.id));
        }
    }
}

/// No stream and no chunk may come before the raise of the format.
fn check_format(write: &Write, data: &dyn Store) {
    let is_envelope = write.record.as_ref().is_some_and(|it| chunks::is_envelope(&it.bytes));
    if is_envelope {
        trace::count("envelopes");
    } else if write.key.kind != Kind::Stream.number() {
        return;
    }
    let entries = data.registry_read("format/", 0).now_or_never().and_then(Result::ok);
    if entries.is_none_or(|found| found.entries.is_empty()) {
        trace::problem(format_args!("{} is written before the format has risen", write.key.id));
    }
}

fn check_expiry(key: &ExecutionKey, data: &dyn Store) {
    let Some(Ok(Some(loaded))) = data.load(key).now_or_never() else { return };
    let closed = loaded.row.close_time.map_or(Millis::MAX, |time| time.unsigned_abs() / 1_000_000);
    trace::count("runs that have expired");
    if closed.saturating_add(RETENTION) > scheduler::wall_time() + scheduler::clock_error() {
        trace::problem(format_args!("{} is deleted before its retention is over", key.id));
    }
}

fn pointer_to_archive(key: &ExecutionKey, data: &dyn Store) -> Option<(u64, Pointer)> {
    let packs = data.packs()?;
    let (last, pointer) = packs.pointers(vec![key.clone()]).now_or_never()?.ok()?.pop()??;
    let pack = packs.get(pointer.pack).now_or_never()?.ok()??;
    (pack.state == PackState::Archive).then_some((last, pointer))
}
