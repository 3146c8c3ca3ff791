//! Commits: an admitted batch is applied at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use super::{Execution, Tables};
use crate::error::StoreError;
use crate::evaluation::Attributes;
use crate::model::{Batch, Check, ExecutionKey, Write};

impl Tables {
    pub(super) fn open_epoch(&mut self, number: u32, last: Option<u64>) -> Result<u64, StoreError> {
        let epoch = self.shards.open_epoch(number, last)?;
        self.shards.end_transaction(true);
        Ok(epoch)
    }

    pub(super) fn commit(&mut self, batch: Batch) -> Result<(), StoreError> {
        let admitted = self.shards.admit(&batch, |run_id| {
            let execution = self.executions.get(&run_id)?;
            Some((&execution.key, execution.last()))
        });
        if admitted.is_err() {
            self.stats.refused += 1;
            return admitted;
        }
        self.stats.transactions += 1;
        self.stats.batches += 1;
        self.audit.append(batch.audit);
        batch.writes.into_iter().for_each(|write| self.apply(write));
        Ok(())
    }

    fn apply(&mut self, mut write: Write) {
        let run_id = write.key.run_id;
        if write.delete {
            self.remove(run_id);
            return;
        }
        let attributes = write.row.as_mut().map(|row| std::mem::take(&mut row.attributes));
        let row = write.row.take();
        if let (Some(row), false) = (&row, self.executions.contains_key(&run_id)) {
            let execution = Execution {
                key: write.key.clone(),
                row: row.clone(),
                attributes: Attributes::default(),
                snapshot: None,
                cut: 0,
                records: Vec::new(),
                owned_rows: BTreeMap::new(),
                wake_at: None,
            };
            self.listing.insert(execution.listing());
            self.executions.insert(run_id, execution);
        }
        let becomes_current = row.as_ref().map(|row| row.current);
        let Some(execution) = self.executions.get_mut(&run_id) else {
            return;
        };
        if let Some(row) = row {
            self.listing.remove(&execution.listing());
            execution.row = row;
            execution.attributes = Attributes::new(attributes.unwrap_or_default());
            self.listing.insert(execution.listing());
        }
        if let Some(record) = write.record {
            execution.records.push(record.bytes);
            self.stats.records += 1;
        }
        if let Some(snapshot) = write.snapshot {
            execution.snapshot = Some(snapshot);
        }
        for (key, value) in write.owned_rows {
            match value {
                Some(value) => execution.owned_rows.insert(key, value),
                None => execution.owned_rows.remove(&key),
            };
        }
        if let Some(wake_at) = write.wake_at {
            execution.wake_at.map(|at| self.wakes.remove(&(at, run_id)));
            execution.wake_at = wake_at;
            self.wakes.extend(wake_at.map(|at| (at, run_id)));
        }
        if let Some(current) = becomes_current {
            self.mark_current(&write.key, current);
        }
    }

    fn mark_current(&mut self, key: &ExecutionKey, current: bool) {
        let workflow = workflow(key);
        let run_id = key.run_id;
        let before = self.current.get(&workflow).copied();
        if current {
            self.current.insert(workflow, run_id);
            if let Some(before) = before.filter(|before| *before != run_id)
                && let Some(execution) = self.executions.get_mut(&before)
            {
                execution.row.current = false;
            }
        } else if before == Some(run_id) {
            self.current.remove(&workflow);
        }
    }

    fn remove(&mut self, run_id: Uuid) {
        let Some(execution) = self.executions.remove(&run_id) else {
            return;
        };
        self.listing.remove(&execution.listing());
        execution.wake_at.map(|at| self.wakes.remove(&(at, run_id)));
        if execution.row.current {
            self.current.remove(&workflow(&execution.key));
        }
    }

    pub(super) fn check(&self) -> Check {
        let missing = |run_id: &&Uuid| !self.executions.contains_key(run_id);
        let orphans = self.current.values().filter(missing).count()
            + self.wakes.iter().map(|(_, run_id)| run_id).filter(missing).count()
            + self.listing.iter().map(|listing| &listing.run_id).filter(missing).count();
        let executions = self.executions.values();
        let gaps = executions.clone().filter(|execution| {
            let last = execution.last();
            let is_behind = execution.snapshot.as_ref().is_some_and(|snapshot| snapshot.seq > last);
            last == 0 || is_behind || self.lacks_pack(execution)
        });
        let doubles = executions.clone().filter(|execution| {
            let key = &execution.key;
            execution.row.current && self.current.get(&workflow(key)) != Some(&key.run_id)
        });
        Check {
            executions: self.executions.len() as u64,
            records: executions.clone().map(|execution| execution.records.len() as u64).sum(),
            orphans: orphans as u64,
            gaps: gaps.count() as u64,
            doubles: doubles.count() as u64,
        }
    }
}

/// The part of the key that all runs of a workflow id share.
fn workflow(key: &ExecutionKey) -> (u16, Uuid, u8, Arc<str>) {
    (key.slot, key.namespace, key.kind, key.id.clone())
}
