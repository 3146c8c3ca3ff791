//! AppendStream. The order of its checks is that of the protocol Durable Streams.

use proto::steadfast::api::v1::{AppendStreamRequest, AppendStreamResponse, StreamProducer};

use super::Reason;
use super::offset::Position;
use super::producer::{Verdict, request_of};
use super::record::ChangeKind;
use super::state::State;
use super::validate::size_of;
use crate::machine::{Effect, Observation, Step};
use crate::values::formats::streams::Appended;
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;

pub(super) fn append(
    step: &mut Step<'_, State>,
    request: AppendStreamRequest,
) -> Result<AppendStreamResponse, Rejection> {
    let (state, producer) = (&*step.state, request.producer.as_ref());
    if let Some(known) = producer.and_then(|asked| state.remembered(asked)) {
        let repeat = state.answer(producer, true);
        return Ok(state.with_offsets(repeat, known.seq, known.is_retry, known.messages as usize));
    }
    if state.outline.is_closed() {
        return state.append_to_closed(&request);
    }
    state.check_content_type(&request)?;
    let mut appended = Appended {
        sequence: producer.and_then(|asked| asked.sequence),
        request: producer.and_then(request_of),
        closes: request.close,
        ..Appended::default()
    };
    match producer.map(|asked| state.judge(asked)).transpose()? {
        None => {}
        Some(Verdict::Repeat) => return Ok(state.answer(producer, true)),
        Some(Verdict::Next(attempt)) => appended.attempt = attempt,
        Some(Verdict::First { attempt, is_retry }) => {
            // Their number has a limit.
            appended.attempt = state.outline.attempts.len() as u32 + 1;
            (appended.producer, appended.is_retry) = (Some(attempt), is_retry);
        }
    }
    if let Some((new, last)) = request.writer_sequence.as_ref().zip(state.writer_sequence.as_ref())
        && new <= last
    {
        let predicate = format!("has the sequence {last:?}, and {new:?} does not sort behind it");
        return Err(state.outline.refusal(Reason::OutOfOrder, &predicate));
    }
    (appended.messages, appended.writer_sequence) = (request.messages, request.writer_sequence);
    let (seq, is_retry, count) =
        (state.outline.seq() + 1, appended.is_retry, appended.messages.len());
    record(step, appended)?;
    Ok(step.state.with_offsets(step.state.answer(producer, false), seq, is_retry, count))
}

/// Records an append, unless the stream has no room for it.
pub(super) fn record(step: &mut Step<'_, State>, appended: Appended) -> Result<(), Rejection> {
    // A full stream can be closed.
    if !appended.messages.is_empty() {
        step.state.check_room(&appended, step.env.limits)?;
        let bytes = appended.messages.iter().map(|message| message.data.len() as u64).sum();
        step.effect(Effect::Observe(Observation::StreamAppended { bytes }));
    }
    step.change(ChangeKind::Appended(appended));
    Ok(())
}

impl State {
    fn append_to_closed(
        &self,
        request: &AppendStreamRequest,
    ) -> Result<AppendStreamResponse, Rejection> {
        let (producer, only_closes) = (request.producer.as_ref(), request.messages.is_empty());
        let is_repeat =
            match (producer.filter(|it| it.sequence.is_some()), self.outline.head.closed_by) {
                (None, _) => only_closes,
                (Some(asked), Some(_)) => self.is_closed_by(asked),
                // The owner has ended. A producer whose answer was lost must still learn that its append is stored.
                (Some(asked), None) => {
                    only_closes || matches!(self.judge(asked), Ok(Verdict::Repeat))
                }
            };
        if is_repeat { Ok(self.answer(producer, true)) } else { Err(self.outline.closed()) }
    }

    fn check_content_type(&self, request: &AppendStreamRequest) -> Result<(), Rejection> {
        let (own, given) = (self.outline.content_type(), &request.content_type);
        if request.messages.is_empty() || self.outline.has_type(given) {
            return Ok(());
        }
        let predicate = format!("has the content type {own}, not {given}");
        Err(self.outline.refusal(Reason::OtherContentType, &predicate))
    }

    fn check_room(&self, appended: &Appended, limits: &Limits) -> Result<(), Rejection> {
        let head = &self.outline.head;
        let (max, unit, setting) = if head.appends >= limits.stream_appends_max as u64 {
            (limits.stream_appends_max, "appends", "maxAppends")
        } else if head.size + size_of(&appended.messages) as u64 > limits.stream_size_max as u64 {
            (limits.stream_size_max, "bytes", "maxSize")
        } else if appended.producer.is_some()
            && self.outline.attempts.len() >= limits.stream_producers_max
        {
            (limits.stream_producers_max, "attempts of producers", "maxProducers")
        } else {
            return Ok(());
        };
        let predicate =
            format!("is full: its limit is {max} {unit} (streams.{setting}); use another stream");
        Err(self.outline.refusal(Reason::Full, &predicate))
    }

    fn answer(&self, producer: Option<&StreamProducer>, repeated: bool) -> AppendStreamResponse {
        let known = producer.and_then(|asked| self.producers.get(&asked.id));
        AppendStreamResponse {
            end_offset: self.outline.end_offset(),
            closed: self.outline.is_closed(),
            repeated,
            sequence: known.and_then(|known| known.sequence).unwrap_or_default(),
            ..AppendStreamResponse::default()
        }
    }

    /// Adds the offsets of the messages in record `seq`.
    fn with_offsets(
        &self,
        mut answer: AppendStreamResponse,
        seq: u64,
        is_retry: bool,
        messages: usize,
    ) -> AppendStreamResponse {
        if messages > 0 {
            let (first, run_id) = (usize::from(is_retry), self.outline.run_id);
            answer.first_offset = Position::behind(seq, first, first + messages).offset(run_id);
            answer.last_offset = Position::before(seq + 1).offset(run_id);
        }
        answer
    }
}
