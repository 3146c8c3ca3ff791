//! Sessions: a change that is sent again takes effect only once, and gets the same outcome (docs/reference/job-protocol.md#sessions).
//!
//! The session's row has the outcomes that the caller has not confirmed. It is written with the changes.

use bytes::Bytes;
use prost::Message as _;
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Ended, Operation, Outcome, outcome};
use ring::digest::{SHA256, digest};

use super::class::Class;
use super::keys;
use super::refusal::Refusal;
use super::transaction::{Decided, Transaction, decode};
use crate::values::formats::queue_set::{Receipt, Session};

/// How long a session lasts after its last change.
const LIFETIME_MS: i64 = 60 * 60 * 1000;
/// Beyond this many bytes, the oldest outcomes count as confirmed. A caller with 1,000 open calls needs far fewer.
const RECEIPTS_BYTES: usize = 4 << 20;

/// Whether an operation needs a receipt. The lock of a job says who has taken it, and a lock may be extended or checked twice.
/// The row of a step is its own receipt.
pub(super) fn needs_receipt(kind: &Kind) -> bool {
    matches!(Class::of(kind), Class::Change | Class::Process)
        && !matches!(
            kind,
            Kind::Take(_)
                | Kind::Extend(_)
                | Kind::EndWait(_)
                | Kind::RecoverStalled(_)
                | Kind::BeginStep(_)
                | Kind::SaveStep(_)
        )
}

/// Tells an operation from one with other arguments. Empty unless its batch asks for that.
fn fingerprint(batch: &Batch, operation: &Operation) -> Bytes {
    let Some(kind) = operation.kind.as_ref().filter(|_| batch.compares_repeats) else {
        return Bytes::new();
    };
    let mut encoded = Vec::<u8>::new();
    kind.encode(&mut encoded);
    Bytes::copy_from_slice(&digest(&SHA256, &encoded).as_ref()[..16])
}

impl Session {
    /// Keeps an outcome, unless it has it. Returns whether it is new. The jobs that a change has taken are found by their locks.
    ///
    /// An operation that has changed nothing needs this, too. Its repeat could otherwise undo a later one.
    pub(super) fn remember(&mut self, batch: &Batch, asked: &Operation, outcome: &Outcome) -> bool {
        let operation = asked.number;
        if operation <= self.confirmed
            || self.receipts.iter().any(|receipt| receipt.operation == operation)
        {
            return false;
        }
        let outcome = match outcome.kind {
            Some(outcome::Kind::Ended(Ended { state, at, .. })) => {
                Outcome { kind: Some(outcome::Kind::Ended(Ended { state, at, next: None })) }
                    .encode_to_vec()
            }
            _ => outcome.encode_to_vec(),
        };
        let fingerprint = fingerprint(batch, asked);
        self.receipts.push(Receipt { operation, outcome: outcome.into(), fingerprint });
        true
    }
}

impl Transaction<'_> {
    pub(super) fn open_session(&mut self) -> Decided<Session> {
        let batch = self.batch;
        // The end of the session needs it, and must not find it missing.
        self.set_head()?;
        let mut session: Session =
            self.get(&keys::sessions().text(&batch.session).done())?.unwrap_or_default();
        session.confirmed = session.confirmed.max(batch.confirmed);
        session.receipts.retain(|receipt| receipt.operation > session.confirmed);
        Ok(session)
    }

    /// The outcome of the operation, if the session has had it before.
    pub(super) fn recall(&mut self, session: &Session) -> Decided<Option<outcome::Kind>> {
        let number = self.operation.number;
        if number <= session.confirmed {
            return Err(Refusal::Confirmed.into());
        }
        let Some(receipt) = session.receipts.iter().find(|receipt| receipt.operation == number)
        else {
            return Ok(None);
        };
        let given = fingerprint(self.batch, self.operation);
        // An older node asks for none, and stores none.
        if !given.is_empty() && !receipt.fingerprint.is_empty() && given != receipt.fingerprint {
            return Err(Refusal::KeyReused.into());
        }
        if self.is_answer_full {
            return Err(Refusal::AnswerFull.into());
        }
        let mut outcome = decode::<Outcome>(receipt.outcome.clone())?.kind;
        if let Some(outcome::Kind::Ended(ended)) = &mut outcome {
            let next = match &self.operation.kind {
                Some(Kind::Complete(complete)) => complete.next.as_ref(),
                Some(Kind::Fail(fail)) => fail.next.as_ref(),
                _ => None,
            };
            ended.next = next.map(|take| self.take(take)).transpose()?;
        }
        Ok(outcome)
    }

    /// Gives a repeat of the operation another outcome, unless the caller has confirmed it.
    pub(super) fn replace_receipt(
        &mut self,
        session: &str,
        operation: u64,
        outcome: &Outcome,
    ) -> Decided<()> {
        let key = keys::sessions().text(session).done();
        let mut session: Session = self.get(&key)?.unwrap_or_default();
        if let Some(receipt) = session.receipts.iter_mut().find(|it| it.operation == operation) {
            receipt.outcome = outcome.encode_to_vec().into();
            self.put(key, &session);
        }
        Ok(())
    }

    pub(super) fn save_session(&mut self, mut session: Session) -> Decided<()> {
        let (key, expires_at) =
            (keys::sessions().text(&self.batch.session).done(), self.time.now + LIFETIME_MS);
        // The row of an outbox may come again after an outage of any length.
        if !self.batch.is_of_outbox && session.expires_at.replace(expires_at).is_none() {
            self.expire(&key, expires_at)?;
        }
        while session.encoded_len() > RECEIPTS_BYTES && session.receipts.len() > 1 {
            let dropped = session.receipts.drain(..session.receipts.len() / 2);
            session.confirmed =
                dropped.map(|receipt| receipt.operation).fold(session.confirmed, u64::max);
        }
        self.put(key, &session);
        Ok(())
    }
}
