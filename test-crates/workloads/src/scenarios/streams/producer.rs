//! A producer. It repeats each append until it has the answer, so it knows what its stream must have.

use proto::steadfast::api::v1::stream_refusal::Reason;
use proto::steadfast::api::v1::{AppendStreamRequest, StreamMessage, StreamProducer};

use super::{Stream, reason_of};
use crate::world::{is_retryable, lock};

/// What a producer has added to its stream.
pub(super) struct Written {
    pub(super) producer: String,
    pub(super) entries: Vec<Expected>,
}

#[derive(Debug)]
pub(super) struct Expected {
    pub(super) attempt: u64,
    /// `None` for the mark of a retry.
    pub(super) text: Option<String>,
    /// False if the attempt has ended without the answer to its append.
    pub(super) is_certain: bool,
}

impl Stream {
    pub(super) async fn produce(&self, number: u64) -> Option<Written> {
        let caller = &self.caller;
        let mut written = Written { producer: format!("p{number}"), entries: Vec::new() };
        let (attempts, mut unsent) = (caller.one_of(&[1, 1, 2, 3]), None);
        for attempt in 0..attempts {
            if attempt > 0 {
                written.entries.push(Expected { attempt, text: None, is_certain: true });
                caller.count("retries of producers");
            }
            let count = 1 + caller.below(3);
            for sequence in 0..count {
                let request =
                    self.numbered(&written.producer, attempt, sequence, 1 + caller.below(2));
                self.acknowledge(&request).await?;
                written.expect(&request, true);
                caller.sleep(caller.one_of(&[1, 20, 400])).await;
            }
            if let Some(zombie) = unsent.take() {
                self.check_refused(&zombie, Reason::Fenced).await;
            }
            let mut next = count;
            if attempt + 1 < attempts && caller.percent(50) {
                let request = self.numbered(&written.producer, attempt, next, 1);
                let is_certain = match caller.attempt(&self.mark, &request).await {
                    Err(status) if !is_retryable(&status) => {
                        return caller.refused::<AppendStreamRequest, _>(&self.mark, &status);
                    }
                    answer => answer.is_ok(),
                };
                written.expect(&request, is_certain);
                next += 1;
            }
            unsent = Some(self.numbered(&written.producer, attempt, next, 1));
        }
        Some(written)
    }

    /// Called after a reader has got the end.
    pub(super) async fn check_closed(&self) {
        self.check_refused(&self.numbered("late", 0, 0, 1), Reason::Closed).await;
    }

    async fn check_refused(&self, request: &AppendStreamRequest, reason: Reason) {
        let answer = self.caller.call(&self.mark, request).await;
        let is_right = answer.as_ref().err().and_then(reason_of) == Some(reason);
        self.caller.check(
            is_right,
            &self.mark,
            format_args!("an append has {answer:?}, and not {reason:?}"),
        );
    }

    async fn acknowledge(&self, request: &AppendStreamRequest) -> Option<()> {
        let end = self.caller.must(&self.mark, request).await?.end_offset;
        self.caller.count("appends");
        {
            let mut highest = lock(&self.acknowledged);
            *highest = end.max(highest.clone());
        }
        if self.caller.percent(15) {
            let again = self.caller.must(&self.mark, request).await?;
            self.caller.check(again.repeated, &self.mark, "a repeated append counts as a new one");
            self.caller.count("repeated appends");
        }
        Some(())
    }

    /// An append of this many messages. No other append has their texts.
    fn numbered(&self, id: &str, attempt: u64, sequence: u64, count: u64) -> AppendStreamRequest {
        let message = |place| StreamMessage {
            data: format!("{id}.{attempt}.{sequence}.{place};").into(),
            ..Default::default()
        };
        let producer = StreamProducer {
            id: id.to_owned(),
            attempt,
            sequence: Some(sequence),
            ..Default::default()
        };
        AppendStreamRequest {
            messages: (0..count).map(message).collect(),
            producer: Some(producer),
            ..self.append()
        }
    }
}

impl Written {
    fn expect(&mut self, request: &AppendStreamRequest, is_certain: bool) {
        let attempt = request.producer.as_ref().map_or(0, |producer| producer.attempt);
        self.entries.extend(request.messages.iter().map(|message| Expected {
            attempt,
            text: Some(String::from_utf8_lossy(&message.data).into_owned()),
            is_certain,
        }));
    }
}
