//! The entry of a call that may change something, until a write takes it.
//!
//! A shard or the registry decides what a call changes. The first write that follows from this takes the entry into its
//! transaction. If they decide to change nothing, as for a request that is sent twice, the entry is dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::sync::{Mutex, lock};
use clock::Clock;
use store::AuditEntry;
use uuid::Uuid;

use super::event::{CHANGE, Event};
use super::text::{Detail, harmless};

pub struct PendingEntry {
    /// Empty once a write has taken them.
    entries: Mutex<Entries>,
    /// Whether a shard or the registry has got the call, and so decides whether the entry is written.
    is_delivered: AtomicBool,
    clock: Arc<dyn Clock>,
}

/// Only a detail that is too long for one entry makes further ones.
#[derive(Default)]
struct Entries {
    first: Option<AuditEntry>,
    further: Vec<AuditEntry>,
}

impl Entries {
    fn iter_mut(&mut self) -> impl Iterator<Item = &mut AuditEntry> {
        self.first.iter_mut().chain(&mut self.further)
    }
}

impl PendingEntry {
    pub(super) fn new(event: Event, further: Vec<Detail>, clock: Arc<dyn Clock>) -> Self {
        let continued = |detail: Detail| Event { detail: detail.into(), ..event.clone() }.done();
        let further = further.into_iter().map(continued).collect();
        let entries = Entries { first: Some(event.done()), further };
        Self { entries: Mutex::new(entries), is_delivered: AtomicBool::new(false), clock }
    }

    /// Notes that a shard or the registry has got the call.
    pub fn deliver(&self) {
        self.is_delivered.store(true, Ordering::Relaxed);
    }

    /// Adds the entries to those of the write that makes the change. Only the first write gets them.
    pub fn move_to(&self, batch: &mut Vec<AuditEntry>) {
        let Entries { first: Some(first), further } = std::mem::take(&mut *lock(&self.entries))
        else {
            return;
        };
        let time = self.clock.now().0;
        batch.push(AuditEntry { time, ..first });
        batch.extend(further.into_iter().map(|entry| AuditEntry { time, ..entry }));
    }

    /// Says that a write to the registry has succeeded with a [`Self::copy`].
    pub fn written(&self) {
        *lock(&self.entries) = Entries::default();
    }

    /// The entries, for a write to the registry, which may have to be decided again. The writer calls [`Self::written`] when it has
    /// succeeded.
    pub fn copy(&self) -> Vec<AuditEntry> {
        let time = self.clock.now().0;
        lock(&self.entries).iter_mut().map(|entry| AuditEntry { time, ..entry.clone() }).collect()
    }

    /// Gives the entry to a namespace that had no id when the call was admitted.
    pub fn set_namespace(&self, id: Uuid) {
        lock(&self.entries).iter_mut().for_each(|entry| entry.namespace = id);
    }

    /// Replaces the subject by one that only the handler knows.
    pub fn set_subject(&self, subject: String) {
        let subject = harmless(subject, CHANGE.subject);
        lock(&self.entries).iter_mut().for_each(|entry| entry.subject.clone_from(&subject));
    }

    /// The entries of a call that has reached neither a shard nor the registry.
    pub(super) fn take_undelivered(&self) -> Vec<AuditEntry> {
        let mut entries = Vec::new();
        if !self.is_delivered.load(Ordering::Relaxed) {
            self.move_to(&mut entries);
        }
        entries
    }
}
