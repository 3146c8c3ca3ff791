//! The orders of lists that follow from the positions in the index. Pure.

use filter::{Column, Order, Value, ties_descend};
use store::backend::Cursor;

use super::spans::{Sorted, Span, Time};
use crate::layout::Position;
use crate::layout::keys::ordered;
use crate::tree::{KeyRange, prefixed};

/// The least comes first.
pub(super) type Rank = ([i128; 2], u128);

/// An order by the start time, the close time, or both.
#[derive(Clone, Copy)]
pub(super) struct Ranking<'a>(pub &'a Order);

impl<'a> Ranking<'a> {
    pub(super) fn of(order: &'a Order) -> Option<Self> {
        let is_by_times =
            order.by.iter().all(|by| matches!(by.column, Column::StartTime | Column::CloseTime));
        (is_by_times && order.by.len() <= 2).then_some(Self(order))
    }

    pub(super) fn rank(self, position: Position) -> Rank {
        let mut times = [0; 2];
        for (rank, by) in times.iter_mut().zip(&self.0.by) {
            let sign = if by.descending { -1 } else { 1 };
            *rank = match by.column {
                Column::StartTime => sign * i128::from(position.start_time),
                _ if position.close_time == Position::OPEN && !self.0.is_default => i128::MAX,
                _ => sign * i128::from(position.close_time),
            };
        }
        let run = position.run_id.as_u128();
        (times, if ties_descend(&self.0.by) { !run } else { run })
    }

    /// A position with the rank of a cursor.
    pub(super) fn position(self, cursor: &Cursor) -> Position {
        let mut position =
            Position { close_time: Position::OPEN, start_time: 0, run_id: cursor.run_id };
        for (by, value) in self.0.by.iter().zip(&cursor.values) {
            match (&by.column, value) {
                (Column::StartTime, Value::Int(time)) => position.start_time = *time,
                (_, Value::Int(time)) => position.close_time = *time,
                _ => {}
            }
        }
        position
    }

    /// The time that decides first.
    pub(super) fn time(self) -> Time {
        match self.0.by.first() {
            Some(by) if by.column == Column::StartTime => Time::Start,
            _ => Time::Close,
        }
    }

    pub(super) fn is_descending(self) -> bool {
        self.0.by.first().is_none_or(|by| by.descending)
    }

    /// Whether [`Self::rest`] may keep much of what was read: all open runs tie in an explicit order by the close time.
    pub(super) fn rereads(self) -> bool {
        !self.0.is_default && self.time() == Time::Close
    }

    /// Whether a span that is sorted by [`Self::time`] has no rank below `last` after a run with `rank`.
    pub(super) fn has_passed(self, rank: Rank, last: Rank) -> bool {
        let (([time, _], _), ([last_time, _], _)) = (rank, last);
        self.0.is_default || time > last_time
    }

    /// Two parts of a span that have all its runs behind `after`, in the order in which to read them. The second is empty
    /// unless the order is by descending close time.
    pub(super) fn rest(self, span: &Span<'_>, after: Option<Position>) -> [KeyRange; 2] {
        let KeyRange { start, end } = span.range.clone();
        let only = |range| [range, KeyRange::default()];
        let sorted = span.sorted.as_ref().filter(|it| it.by == self.time());
        let Some(Sorted { prefix, by }) = sorted else { return only(start..end) };
        if self.0.is_default {
            return only(match after {
                Some(after) => start..end.min(after.key(prefix)),
                None => start..end,
            });
        }
        let ties = |time| prefixed(&[&prefix[..], &ordered(time)].concat());
        let between =
            |low, high| start.clone().max(ties(low).start)..end.clone().min(ties(high).end);
        let time = after.map(|it| if *by == Time::Start { it.start_time } else { it.close_time });
        match (by, self.is_descending()) {
            (_, false) => only(between(time.unwrap_or(i64::MIN), i64::MAX)),
            (Time::Start, true) => only(between(i64::MIN, time.unwrap_or(i64::MAX))),
            // Open runs are the last of this list, although their keys are the greatest.
            (Time::Close, true) => {
                let open = between(Position::OPEN, Position::OPEN);
                match time {
                    Some(Position::OPEN) => only(open),
                    Some(time) => [between(i64::MIN, time), open],
                    None => [between(i64::MIN, Position::OPEN - 1), open],
                }
            }
        }
    }
}
