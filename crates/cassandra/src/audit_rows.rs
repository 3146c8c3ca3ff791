//! Gives audit entries their times and keys.

use std::collections::BTreeSet;

use store::AuditEntry;
use store::backend::next_audit_time;

use crate::codec::encode;
use crate::error::Result;
use crate::layout::keys;
use crate::node::Node;
use crate::sync::lock;
use crate::tree::{Entry, Snapshot};

/// The rows that add these entries to a tree.
pub(crate) async fn audit_rows(
    node: &Node,
    tree: &Snapshot,
    entries: Vec<AuditEntry>,
) -> Result<Vec<Entry>> {
    let (mut rows, mut times) = (Vec::new(), BTreeSet::new());
    for mut entry in entries {
        loop {
            let is_greatest = advance(node, &mut entry);
            let key = keys::audit(entry.time, node.id);
            // A clock that was corrected comes back to times that have entries.
            if times.insert(entry.time) && (is_greatest || tree.get(&key).await?.is_none()) {
                rows.push(Entry::put(key, encode(&entry)));
                break;
            }
        }
    }
    Ok(rows)
}

/// Gives an entry the node's next time. Returns whether no entry has had a greater one.
fn advance(node: &Node, entry: &mut AuditEntry) -> bool {
    let (last, greatest) = &mut *lock(&node.audit_times);
    entry.time = next_audit_time(*last, entry.time);
    *last = entry.time;
    std::mem::replace(greatest, entry.time.max(*greatest)) < entry.time
}
