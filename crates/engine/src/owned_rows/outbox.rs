//! The messages of a row owner on their way. Each is a row until it is answered, so only the content of those under way takes memory.
//!
//! One that its receiver cannot take gives its place up. Later, a pass over the old rows sends it again, in turn with new
//! messages. So a workflow that cannot be read holds back no message to another one.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use super::cache::{Missing, Rows};
use super::key::{Key, number_at};
use super::order::Order;
use crate::machine::{AddressedMessage, MessageAnswer};

/// No further message is sent while this many are under way, or this many bytes. After a crash, all of them may come again, and a
/// workflow that has continued as new twice may only recognise its last 256.
const UNDER_WAY_MAX: (usize, usize) = if cfg!(test) { (4, 4 << 20) } else { (64, 4 << 20) };
const AGAIN_AFTER_MS: i64 = 1000;
/// The pause after a pass is also this many times as long as the pass.
const PAUSE_FACTOR: i64 = 4;

#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    /// The messages from this number on have not had their first turn.
    next: u64,
    /// Whether there may be such messages.
    pub(crate) has_more: bool,
    resend: Resend,
    /// Whether the last messages were new ones.
    has_sent_new: bool,
    /// The size of each.
    under_way: BTreeMap<u64, usize>,
    /// Whether the messages to each workflow keep their order.
    pub(crate) keeps_order: bool,
    order: Order,
    /// Whether the last messages came from its lines. They take turns with the others.
    has_sent_ready: bool,
    /// Those whose rows must be removed.
    pub(crate) answers: Vec<(u64, MessageAnswer)>,
    /// The rows that the last [`Self::send`] could not read. They may be damaged, or of a newer version.
    pub(crate) unreadable: Vec<u64>,
    /// It goes on when this many reads have ended.
    pub(crate) needs_reads: u64,
}

/// For the messages that have failed. Times are in milliseconds since the epoch.
#[derive(Clone, Debug, PartialEq)]
enum Resend {
    None,
    At(i64),
    Pass { rest: Range<u64>, began: i64, has_failed: bool },
}

impl Outbox {
    /// The key of the message with this number. It is stored, so it never changes.
    pub(crate) fn key(seq: u64) -> Bytes {
        Key::new(5).number(seq).done()
    }

    /// The store may have messages from before.
    pub(crate) fn new() -> Self {
        let (under_way, answers) = Default::default();
        Self {
            next: 0,
            has_more: true,
            resend: Resend::None,
            has_sent_new: false,
            under_way,
            keeps_order: false,
            order: Order::default(),
            has_sent_ready: false,
            answers,
            unreadable: Vec::new(),
            needs_reads: 0,
        }
    }

    /// Whether it knows that all messages are answered.
    pub(crate) fn is_empty(&self) -> bool {
        !self.can_send() && self.under_way.is_empty() && self.resend == Resend::None
    }

    /// Whether it waits for nothing but the store.
    pub(crate) fn has_work(&self) -> bool {
        !self.answers.is_empty() || self.can_send()
    }

    fn has_rows_to_scan(&self) -> bool {
        self.has_more || matches!(self.resend, Resend::Pass { .. })
    }

    fn can_send(&self) -> bool {
        (self.has_rows_to_scan() || !self.order.ready.is_empty())
            && self.under_way.len() < UNDER_WAY_MAX.0
            && self.under_way.values().sum::<usize>() < UNDER_WAY_MAX.1
    }

    /// When [`Self::wake`] has something to do.
    pub(crate) fn next_wake(&self) -> Option<i64> {
        if let Resend::At(at) = self.resend { Some(at) } else { None }
    }

    pub(crate) fn wake(&mut self, now: i64) {
        if self.next_wake().is_some_and(|at| at <= now) {
            self.resend = Resend::Pass { rest: 0..self.next, began: now, has_failed: false };
        }
    }

    /// The receiver could not take a message.
    pub(crate) fn failed(&mut self, seq: u64, now: i64) {
        self.under_way.remove(&seq);
        match &mut self.resend {
            Resend::None => self.resend = Resend::At(now + AGAIN_AFTER_MS),
            Resend::At(_) => {}
            Resend::Pass { has_failed, .. } => *has_failed = true,
        }
    }

    /// Ends the pause before the next pass.
    pub(crate) fn hurry(&mut self, now: i64) {
        if let Resend::At(at) = &mut self.resend {
            *at = now.min(*at);
        }
    }

    /// The row of a message is removed.
    pub(crate) fn done(&mut self, seq: u64) {
        self.under_way.remove(&seq);
        self.order.remove(seq);
    }

    /// The next messages, as far as there is room. The caller sends them when all its writes are durable. `addressed` reads a
    /// row.
    pub(crate) fn send(
        &mut self,
        rows: &mut Rows,
        now: i64,
        addressed: impl Fn(u64, Bytes) -> Option<AddressedMessage>,
    ) -> Result<Vec<AddressedMessage>, Missing> {
        if !self.can_send() {
            return Ok(Vec::new());
        }
        let room = UNDER_WAY_MAX.0 - self.under_way.len();
        let scans = self.order.ready.is_empty() || self.has_sent_ready && self.has_rows_to_scan();
        let found =
            if scans { self.next_rows(rows, room, now)? } else { self.ready_rows(rows, room)? };
        self.has_sent_ready = !scans;
        let mut messages = Vec::new();
        self.unreadable.clear();
        for (seq, value) in found {
            if self.under_way.contains_key(&seq) || self.order.holds_back(seq) {
                continue;
            }
            let size = value.len();
            let Some(addressed) = addressed(seq, value) else {
                self.unreadable.push(seq);
                self.order.remove(seq);
                continue;
            };
            if !self.keeps_order || self.order.admit(&addressed) {
                messages.push(addressed);
                self.under_way.insert(seq, size);
            }
        }
        assert!(self.under_way.len() <= UNDER_WAY_MAX.0, "too many messages are under way");
        Ok(messages)
    }

    /// The rows of messages whose turn has come. It does not wait for all of them, because they may be more than the cache holds.
    fn ready_rows(&mut self, rows: &mut Rows, room: usize) -> Result<Vec<(u64, Bytes)>, Missing> {
        let (mut found, mut has_missed) = (Vec::new(), false);
        for seq in Vec::from_iter(self.order.ready.iter().copied().take(room)) {
            match rows.get(&Self::key(seq)) {
                Ok(Some(value)) => {
                    self.order.ready.remove(&seq);
                    found.push((seq, value));
                }
                Ok(None) => self.order.remove(seq),
                Err(Missing) => has_missed = true,
            }
        }
        if has_missed && found.is_empty() { Err(Missing) } else { Ok(found) }
    }

    /// The rows of new messages, in turn with those of a pass.
    fn next_rows(
        &mut self,
        rows: &mut Rows,
        room: usize,
        now: i64,
    ) -> Result<Vec<(u64, Bytes)>, Missing> {
        let mut scan = |numbers: Range<u64>| {
            let found =
                rows.scan(Self::key(numbers.start)..Self::key(numbers.end), room)?.into_iter();
            Ok(Vec::from_iter(found.map(|(key, value)| (number_at(&key, 1), value))))
        };
        let found = match &mut self.resend {
            Resend::Pass { rest, began, has_failed } if self.has_sent_new || !self.has_more => {
                let found = scan(rest.clone())?;
                match found.last() {
                    Some((last, _)) => rest.start = last + 1,
                    None if *has_failed => {
                        self.resend =
                            Resend::At(now + AGAIN_AFTER_MS + PAUSE_FACTOR * (now - *began))
                    }
                    None => self.resend = Resend::None,
                }
                self.has_sent_new = false;
                found
            }
            _ => {
                let found = scan(self.next..u64::MAX)?;
                self.next = found.last().map_or(self.next, |(last, _)| last + 1);
                (self.has_more, self.has_sent_new) = (!found.is_empty(), true);
                found
            }
        };
        Ok(found)
    }
}
