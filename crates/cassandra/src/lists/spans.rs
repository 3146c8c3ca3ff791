//! The ranges of a tree that have all runs for which one condition holds. Pure.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use bytes::Bytes;
use filter::{Column, Comparison, Filter, Kind, Value, words};
use uuid::Uuid;

use crate::layout::index::{self, TEXT_BYTES_MAX, text_prefix, value_bytes};
use crate::layout::keys::{self, ordered};
use crate::layout::{Group, Position};
use crate::tree::{KeyRange, prefixed};

/// A range of the index, or the row of one run.
pub(super) struct Span<'a> {
    pub range: KeyRange,
    pub sorted: Option<Sorted>,
    /// A condition that holds for all its runs.
    pub proves: Option<&'a Filter>,
}

impl Span<'_> {
    pub(super) fn is_sorted_by(&self, time: Time) -> bool {
        self.sorted.as_ref().is_some_and(|it| it.by == time)
    }
}

/// All keys of a span have this prefix, and then this time.
pub(super) struct Sorted {
    pub prefix: Bytes,
    pub by: Time,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Time {
    Start,
    /// It begins a [`Position`], so the span is in the default order.
    Close,
}

/// Where the matches of a filter can be.
pub(super) struct Scope<'g> {
    namespace: Uuid,
    divisions: BTreeSet<Option<&'g str>>,
    start_times: RangeInclusive<i64>,
    close_times: RangeInclusive<i64>,
}

/// The values of a field that a condition allows.
enum Values {
    Each(Vec<Value>),
    /// From the first key that begins with the one, to the last that begins with the other.
    Between(Vec<u8>, Vec<u8>),
}

impl<'g> Scope<'g> {
    pub(super) fn new(namespace: Uuid, filter: &Filter, groups: &[&'g Group]) -> Self {
        let low = if groups.iter().all(|group| group.is_open) { Position::OPEN } else { i64::MIN };
        let high = Position::OPEN - i64::from(!groups.iter().any(|group| group.is_open));
        let divisions = groups.iter().map(|group| group.division.as_deref()).collect();
        Self {
            namespace,
            divisions,
            start_times: narrowed(i64::MIN..=i64::MAX, &Column::StartTime, filter),
            close_times: narrowed(low..=high, &Column::CloseTime, filter),
        }
    }

    pub(super) fn sorted<'a>(
        &self,
        prefix: Bytes,
        by: Time,
        proves: Option<&'a Filter>,
    ) -> Span<'a> {
        let times = if by == Time::Start { &self.start_times } else { &self.close_times };
        let range = between(&prefix, &ordered(*times.start()), &ordered(*times.end()));
        Span { range, sorted: Some(Sorted { prefix, by }), proves }
    }

    /// All runs within the bounds that the filter sets for a time.
    pub(super) fn all<'a>(&self, by: Time) -> Vec<Span<'a>> {
        let column = (by == Time::Start).then_some(&Column::StartTime);
        let fields = self.divisions.iter().map(|it| index::field(self.namespace, *it, column));
        fields.map(|field| self.sorted(field, by, None)).collect()
    }

    pub(super) fn has_bounded_start(&self) -> bool {
        self.start_times != (i64::MIN..=i64::MAX)
    }

    /// `None` if the index does not help.
    pub(super) fn of_condition<'a>(&self, condition: &'a Filter) -> Option<Vec<Span<'a>>> {
        let column = condition.column()?;
        let (values, is_exact) = values_of(condition, column.kind())?;
        let mut spans = self.of_values(column, &values, is_exact.then_some(condition))?;
        match column {
            Column::RootWorkflowId => {
                spans.extend(self.of_values(&Column::WorkflowId, &values, None)?)
            }
            Column::RootRunId => spans.extend(self.of_values(&Column::RunId, &values, None)?),
            _ => {}
        }
        Some(spans)
    }

    fn of_values<'a>(
        &self,
        column: &Column,
        values: &Values,
        proves: Option<&'a Filter>,
    ) -> Option<Vec<Span<'a>>> {
        if let (Column::RunId, Values::Each(ids)) = (column, values) {
            let key = |id| keys::Tag::Run.key(&[&value_bytes(id)]);
            return Some(
                ids.iter()
                    .map(|id| Span { range: prefixed(&key(id)), sorted: None, proves })
                    .collect(),
            );
        }
        if !index::has(column) {
            return None;
        }
        let mut spans = Vec::new();
        for division in &self.divisions {
            let field = index::field(self.namespace, *division, Some(column));
            match values {
                Values::Each(values) => {
                    let prefixes =
                        values.iter().map(|value| [&field[..], &value_bytes(value)].concat());
                    spans.extend(
                        prefixes.map(|prefix| self.sorted(prefix.into(), Time::Close, proves)),
                    );
                }
                Values::Between(low, high) => {
                    let range = between(&field, low, high);
                    let sorted = (*column == Column::StartTime)
                        .then_some(Sorted { prefix: field, by: Time::Start });
                    spans.push(Span { range, sorted, proves });
                }
            }
        }
        Some(spans)
    }
}

fn between(prefix: &[u8], low: &[u8], high: &[u8]) -> KeyRange {
    [prefix, low].concat().into()..prefixed(&[prefix, high].concat()).end
}

/// The least and the greatest value that a condition may allow.
fn bounds(condition: &Filter) -> Option<[Option<&Value>; 2]> {
    match condition {
        Filter::Between { low, high, .. } => Some([Some(low), Some(high)]),
        Filter::Compare { op: Comparison::Eq, value, .. } => Some([Some(value); 2]),
        Filter::Compare { op: Comparison::Gt | Comparison::Ge, value, .. } => {
            Some([Some(value), None])
        }
        Filter::Compare { op: Comparison::Lt | Comparison::Le, value, .. } => {
            Some([None, Some(value)])
        }
        _ => None,
    }
}

fn narrowed(times: RangeInclusive<i64>, column: &Column, filter: &Filter) -> RangeInclusive<i64> {
    if let Filter::And(parts) = filter {
        return parts.iter().fold(times, |times, part| narrowed(times, column, part));
    }
    let (mut start, mut end) = times.into_inner();
    let [low, high] =
        bounds(filter).filter(|_| filter.column() == Some(column)).unwrap_or_default();
    if let Some(Value::Int(low)) = low {
        start = start.max(*low);
    }
    if let Some(Value::Int(high)) = high {
        end = end.min(*high);
    }
    start..=end
}

/// Also returns whether the condition holds for all these values.
fn values_of(condition: &Filter, kind: Kind) -> Option<(Values, bool)> {
    let each = |values: &[Value]| {
        Values::Each(values.iter().filter_map(|value| as_stored(value, kind)).collect())
    };
    Some(match condition {
        Filter::Compare { op: Comparison::Eq, value, .. } => {
            (each(std::slice::from_ref(value)), true)
        }
        Filter::In { values, .. } => (each(values), true),
        Filter::Contains { values, .. } => {
            (Values::Each(values.iter().cloned().map(Value::Text).collect()), true)
        }
        Filter::AnyToken { tokens, .. } => {
            let longest = tokens.iter().filter_map(|token| words(token).max_by_key(String::len));
            (
                Values::Each(longest.map(Value::Text).collect()),
                tokens.iter().all(|token| words(token).count() <= 1),
            )
        }
        _ if kind == Kind::Uuid => return None,
        Filter::StartsWith { prefix, .. } => (
            Values::Between(text_prefix(prefix), text_prefix(prefix)),
            prefix.len() <= TEXT_BYTES_MAX,
        ),
        _ => {
            let [low, high] = bounds(condition)?.map(|bound| {
                match bound.and_then(|value| as_stored(value, kind)) {
                    Some(Value::Text(text)) => text_prefix(&text),
                    Some(value) => value_bytes(&value),
                    None => Vec::new(),
                }
            });
            let is_strict =
                matches!(condition, Filter::Compare { op: Comparison::Lt | Comparison::Gt, .. });
            (Values::Between(low, high), kind != Kind::Text && !is_strict)
        }
    })
}

/// A value with the type of its column. `None` if no stored value can equal it.
fn as_stored(value: &Value, kind: Kind) -> Option<Value> {
    match (value, kind) {
        (Value::Int(number), Kind::Double) => Some(Value::Double(*number as f64)),
        (Value::Text(text), Kind::Uuid) => {
            Uuid::parse_str(text).ok().filter(|id| id.to_string() == *text).map(Value::Uuid)
        }
        _ => Some(value.clone()),
    }
}
