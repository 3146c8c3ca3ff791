//! Keeps the messages to each workflow in order: the next one is sent when the one before it is answered.
//!
//! None of this is stored. After a load, the outbox meets its rows in their order again.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher as _};

use crate::machine::{AddressedMessage, Message};

/// A receiver is the hash of its id, so a message that waits takes about 60 bytes. Two ids with one hash only share a line.
#[derive(Clone, Debug, Default)]
pub(super) struct Order {
    /// By the number of a message.
    receivers: BTreeMap<u64, u64>,
    /// Receivers, with the numbers of their unanswered messages.
    lines: BTreeSet<(u64, u64)>,
    /// The messages that have waited, and are now the first in their lines.
    pub(super) ready: BTreeSet<u64>,
}

impl Order {
    /// Puts a message into its line, if it needs one. Returns whether it may be sent.
    pub(super) fn admit(&mut self, addressed: &AddressedMessage) -> bool {
        let needs_line = matches!(
            addressed.message,
            Message::StartWorkflow(_)
                | Message::SignalWorkflow(_)
                | Message::SignalWithStartWorkflow(_)
        );
        if !needs_line {
            return true;
        }
        let mut hasher = DefaultHasher::new();
        hasher.write(addressed.id.as_bytes());
        let receiver = hasher.finish();
        self.receivers.insert(addressed.seq, receiver);
        self.lines.insert((receiver, addressed.seq));
        self.first(receiver) == Some(addressed.seq)
    }

    /// Whether a message is in a line, behind another one.
    pub(super) fn holds_back(&self, seq: u64) -> bool {
        self.receivers.get(&seq).is_some_and(|receiver| self.first(*receiver) != Some(seq))
    }

    pub(super) fn remove(&mut self, seq: u64) {
        let Some(receiver) = self.receivers.remove(&seq) else { return };
        let was_waiting = self.lines.remove(&(receiver, seq));
        assert!(was_waiting, "message {seq} is missing in the queue of its receiver");
        self.ready.remove(&seq);
        let next = self.first(receiver);
        self.ready.extend(next);
    }

    fn first(&self, receiver: u64) -> Option<u64> {
        self.lines.range((receiver, 0)..=(receiver, u64::MAX)).next().map(|(_, seq)| *seq)
    }
}
