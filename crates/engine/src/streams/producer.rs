//! The rules for producers: which append is a repeat, which one begins an attempt, and which one is fenced.

use std::cmp::Ordering;

use proto::steadfast::api::v1::{StreamProducer, StreamRefusal};
use ring::digest::{Context, SHA256};

use super::Reason;
use super::state::State;
use crate::values::formats::streams::{Appended, Producer, Remembered};
use crate::values::rejection::Rejection;

/// How many request ids of a producer are remembered.
const REMEMBERED_MAX: usize = 16;

/// What an append of a producer is.
pub(super) enum Verdict {
    /// The stream has it already.
    Repeat,
    /// The next one of the attempt with this number.
    Next(u32),
    /// The first one of this attempt.
    First { attempt: Box<StreamProducer>, is_retry: bool },
}

impl Producer {
    /// Folds its append, which is in record `seq`.
    pub(super) fn apply(&mut self, appended: &Appended, seq: u64) {
        if self.attempt != appended.attempt {
            (self.attempt, self.sequence) = (appended.attempt, None);
        }
        self.sequence = appended.sequence.or(self.sequence);
        if let Some(request) = appended.request {
            if self.requests.len() == REMEMBERED_MAX {
                self.requests.remove(0);
            }
            // An append has a few thousand messages at most.
            let messages = appended.messages.len() as u32;
            self.requests.push(Remembered { request, seq, is_retry: appended.is_retry, messages });
        }
    }
}

/// What a record has in place of a request id, which is much longer than a token.
pub(super) fn hash_of(parts: &[&[u8]]) -> u64 {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(&(part.len() as u64).to_be_bytes());
        context.update(part);
    }
    let digest = context.finish();
    u64::from_be_bytes(std::array::from_fn(|index| digest.as_ref()[index]))
}

/// A later attempt may use a request id again, so the hash covers the attempt.
pub(super) fn request_of(producer: &StreamProducer) -> Option<u64> {
    let (id, number) = (producer.request_id.as_bytes(), producer.attempt.to_be_bytes());
    (!id.is_empty()).then(|| hash_of(&[id, &number[..], &producer.attempt_order[..]]))
}

impl State {
    /// The append that had this request id, if the stream still remembers it.
    pub(super) fn remembered(&self, asked: &StreamProducer) -> Option<&Remembered> {
        let request = request_of(asked)?;
        self.producers.get(&asked.id)?.requests.iter().find(|known| known.request == request)
    }

    /// Whether this very append has closed the stream.
    pub(super) fn is_closed_by(&self, asked: &StreamProducer) -> bool {
        self.producers.get(&asked.id).is_some_and(|known| {
            self.outline.head.closed_by == Some(known.attempt)
                && known.sequence == asked.sequence
                && matches!(self.judge(asked), Ok(Verdict::Repeat))
        })
    }

    /// # Errors
    /// A later attempt has written, or an append of this attempt is missing.
    pub(super) fn judge(&self, asked: &StreamProducer) -> Result<Verdict, Rejection> {
        let known = self.producers.get(&asked.id);
        let Some((known, latest)) =
            known.zip(known.and_then(|it| self.outline.attempt(it.attempt)))
        else {
            return match asked.sequence {
                None | Some(0) => Ok(first(asked, None)),
                Some(_) => Err(self.gap(asked, 0)),
            };
        };
        let order = if asked.attempt_order.is_empty() && latest.attempt_order.is_empty() {
            asked.attempt.cmp(&latest.attempt)
        } else {
            asked.attempt_order.cmp(&latest.attempt_order)
        };
        let expected = known.sequence.map_or(0, |last| last + 1);
        match (order, asked.sequence) {
            (Ordering::Less, _) => Err(self.fenced(latest, expected)),
            (Ordering::Greater, None | Some(0)) => Ok(first(asked, Some(latest))),
            (Ordering::Greater, Some(_)) => Err(Rejection::invalid(
                "A new attempt of a producer must begin with the sequence number 0.",
            )),
            (Ordering::Equal, Some(sequence)) if sequence < expected => Ok(Verdict::Repeat),
            (Ordering::Equal, Some(sequence)) if sequence > expected => {
                Err(self.gap(asked, expected))
            }
            (Ordering::Equal, _) => Ok(Verdict::Next(known.attempt)),
        }
    }

    fn fenced(&self, latest: &StreamProducer, expected_sequence: u64) -> Rejection {
        let (id, attempt) = (&latest.id, latest.attempt);
        self.outline.refusal_with(
            detail(Reason::Fenced, attempt, expected_sequence),
            &format!("has the later attempt {attempt} of the producer {id:?}"),
        )
    }

    fn gap(&self, asked: &StreamProducer, expected_sequence: u64) -> Rejection {
        let (id, sequence) = (&asked.id, asked.sequence.unwrap_or_default());
        self.outline.refusal_with(
            detail(Reason::SequenceGap, asked.attempt, expected_sequence),
            &format!("needs append {expected_sequence} of the producer {id:?} before {sequence}"),
        )
    }
}

fn detail(reason: Reason, attempt: u64, expected_sequence: u64) -> StreamRefusal {
    StreamRefusal { reason: reason.into(), attempt, expected_sequence, ..StreamRefusal::default() }
}

/// Attempts that come with an order get their numbers here, from 1.
fn first(asked: &StreamProducer, latest: Option<&StreamProducer>) -> Verdict {
    let counted = latest.map_or(1, |latest| latest.attempt.saturating_add(1));
    let attempt = Box::new(StreamProducer {
        attempt: if asked.attempt_order.is_empty() { asked.attempt } else { counted },
        sequence: None,
        request_id: String::new(),
        ..asked.clone()
    });
    Verdict::First { attempt, is_retry: latest.is_some() }
}
