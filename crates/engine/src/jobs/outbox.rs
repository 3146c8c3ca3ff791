//! The messages of a set on their way. Each is a row until it is answered, so only those under way take memory.
//!
//! One that its receiver cannot take gives its place up, and has another turn after all others. So a workflow that cannot be read
//! holds back no message to another one.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::keys;
use super::rows::{Missing, Rows};
use super::transaction::decode;
use crate::formats::queue_set::OutboxEntry;
use crate::machine::{Envelope, Kind, MessageAnswer};

/// No further message is sent while so many are under way, or so many bytes.
const UNDER_WAY_MAX: (usize, usize) = if cfg!(test) { (4, 4 << 20) } else { (256, 4 << 20) };
const AGAIN_AFTER_MS: i64 = 1000;

#[derive(Clone, Debug)]
pub(super) struct Outbox {
    /// The messages from this number on have not had their turn.
    next: u64,
    /// Whether there may be such messages.
    pub(super) has_more: bool,
    /// The size of each.
    under_way: BTreeMap<u64, usize>,
    /// Those whose rows must be removed.
    pub(super) answers: Vec<(u64, MessageAnswer)>,
    /// When the messages that have failed get their next turn, in milliseconds since the epoch.
    again_at: Option<i64>,
    /// It goes on when so many reads have ended.
    pub(super) needs_reads: u64,
}

impl Outbox {
    /// The store may have messages from before.
    pub(super) fn new() -> Self {
        let (under_way, answers) = Default::default();
        Self { next: 0, has_more: true, under_way, answers, again_at: None, needs_reads: 0 }
    }

    /// Whether it knows that all messages are answered.
    pub(super) fn is_empty(&self) -> bool {
        !self.has_more && self.under_way.is_empty() && self.again_at.is_none()
    }

    /// Whether it waits for nothing but the store.
    pub(super) fn has_work(&self) -> bool {
        !self.answers.is_empty() || self.has_more && self.has_room()
    }

    fn has_room(&self) -> bool {
        self.under_way.len() < UNDER_WAY_MAX.0
            && self.under_way.values().sum::<usize>() < UNDER_WAY_MAX.1
    }

    /// When [`Self::wake`] has something to do.
    pub(super) fn next_wake(&self) -> Option<i64> {
        self.again_at.filter(|_| !self.has_more)
    }

    pub(super) fn wake(&mut self, now: i64) {
        if self.next_wake().is_some_and(|at| at <= now) {
            (self.next, self.has_more, self.again_at) = (0, true, None);
        }
    }

    /// The receiver could not take a message.
    pub(super) fn failed(&mut self, seq: u64, now: i64) {
        self.under_way.remove(&seq);
        self.again_at.get_or_insert(now + AGAIN_AFTER_MS);
    }

    /// The row of a message is removed.
    pub(super) fn done(&mut self, seq: u64) {
        self.under_way.remove(&seq);
    }

    /// The next messages, as far as there is room. The caller sends them when all its writes are durable.
    pub(super) fn send(
        &mut self,
        rows: &mut Rows,
        namespace_id: Uuid,
    ) -> Result<Vec<Envelope>, Missing> {
        if !self.has_more || !self.has_room() {
            return Ok(Vec::new());
        }
        let all = keys::outbox().range();
        let count = UNDER_WAY_MAX.0 - self.under_way.len();
        let found = rows.scan(keys::outbox().number(self.next).done()..all.end, count)?;
        self.has_more = !found.is_empty();
        let mut envelopes = Vec::new();
        for (key, value) in found {
            let seq = keys::number_at(&key, all.start.len());
            self.next = seq + 1;
            let size = value.len();
            // A row that cannot be read stays for a newer version.
            if !self.under_way.contains_key(&seq)
                && let Ok(OutboxEntry { to, message, .. }) = decode(value)
                && let Some(message) = message.kind
            {
                let kind = if to.schedule_id.is_some() { Kind::Schedule } else { Kind::Workflow };
                let run_id = Uuid::parse_str(&to.run_id).ok();
                envelopes.push(Envelope {
                    seq,
                    namespace_id,
                    kind,
                    id: to.workflow_id,
                    run_id,
                    message,
                });
                self.under_way.insert(seq, size);
            }
        }
        Ok(envelopes)
    }
}
