//! Adds up the bytes of all values.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::{Execution, Tables};
use crate::usage::{Content, Share, Usage};

impl Tables {
    pub(super) fn usage(&self) -> Usage {
        let mut sums = BTreeMap::<(Uuid, Content), [u64; 2]>::new();
        let mut add = |namespace, content, size: usize| {
            let [count, bytes] = sums.entry((namespace, content)).or_default();
            (*count, *bytes) = (*count + 1, *bytes + size as u64);
        };
        for execution @ Execution { key, row, .. } in self.executions.values() {
            let division = row.division.as_deref().map(str::to_owned);
            let runs = Content::Runs { division, is_open: row.close_time.is_none() };
            add(key.namespace, runs, bytes_of(execution));
            for (name, value) in &execution.owned_rows {
                let tag = name.first().copied().unwrap_or_default();
                add(
                    key.namespace,
                    Content::OwnedRows { kind: key.kind, tag },
                    name.len() + value.len(),
                );
            }
        }
        for entry in self.audit.entries.values() {
            let bytes = size_of_val(entry) + entry.subject.len() + entry.rest.len();
            add(entry.namespace, Content::Audit, bytes);
        }
        let share = |((namespace, content), [count, bytes]): ((Uuid, Content), [u64; 2])| {
            Share::exact(namespace, content, count, bytes)
        };
        Usage { shares: sums.into_iter().map(share).collect() }
    }
}

fn bytes_of(execution: &Execution) -> usize {
    let Execution { key, row, snapshot, records, .. } = execution;
    size_of::<Execution>()
        + key.id.len()
        + row.memo.len()
        + row.search_attributes.len()
        + snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes.len())
        + records.iter().map(|record| record.len()).sum::<usize>()
}
