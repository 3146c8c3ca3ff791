//! A reader, and the comparison of its entries with the appends.

use client::parts;
use proto::steadfast::api::v1::{ReadStreamRequest, StreamEntry};

use super::Stream;
use super::producer::{Expected, Written};
use crate::scenarios::NAMESPACE;
use crate::world::{Millis, lock};

/// Well within the deadline of a call.
const WAIT: Millis = 3_000;

/// The attempt of an entry, and its text unless it is a mark.
type Seen = (u64, Option<String>);

impl Stream {
    /// Reads until the end. It resumes from the offset of a page, or from that of its last entry.
    pub(super) async fn follow(&self) -> Option<Vec<StreamEntry>> {
        let (caller, mark) = (&self.caller, &*self.mark);
        let (mut entries, mut offset) = (Vec::<StreamEntry>::new(), String::new());
        loop {
            let request = ReadStreamRequest {
                namespace: NAMESPACE.to_owned(),
                stream: Some(self.address.clone()),
                offset,
                wait: parts::millis_of(WAIT),
                entries_max: caller.one_of(&[0, 0, 3]),
                ..Default::default()
            };
            let acknowledged = lock(&self.acknowledged).clone();
            let mut page = caller.must(mark, &request).await?;
            if page.up_to_date && page.next_offset < acknowledged {
                let end = &page.next_offset;
                return caller.fail(mark, format_args!("it ends at {end}, before {acknowledged}"));
            }
            // As if the connection broke in the middle of the page.
            let is_cut = page.entries.len() > 1 && caller.percent(25);
            if is_cut {
                page.entries.truncate(1);
                page.next_offset.clone_from(&page.entries.first()?.offset);
                caller.count("readers that resume within a page");
            }
            entries.append(&mut page.entries);
            if page.closed && page.up_to_date && !is_cut {
                return Some(entries);
            }
            offset = page.next_offset;
            // Some fall behind.
            caller.sleep(caller.one_of(&[1, 1, 300])).await;
        }
    }
}

pub(super) fn compare(stream: &Stream, entries: &[StreamEntry], all: &[Written]) {
    let Stream { caller, mark, .. } = stream;
    let ascends = entries.is_sorted_by(|one, next| one.offset < next.offset);
    caller.check(ascends, mark, "its offsets do not ascend");
    let mut matched = 0;
    for Written { producer, entries: expected } in all {
        let seen = Vec::from_iter(entries.iter().filter_map(|entry| seen_of(entry, producer)));
        caller.check(
            fits(&seen, expected),
            mark,
            format_args!("{producer} has written {expected:?}, and a reader has {seen:?}"),
        );
        matched += seen.len();
    }
    caller.check(matched == entries.len(), mark, "it has entries of no producer");
}

fn seen_of(entry: &StreamEntry, id: &str) -> Option<Seen> {
    let producer = entry.producer.as_ref().filter(|producer| producer.id == id)?;
    let text = entry.message.as_ref().map(|it| String::from_utf8_lossy(&it.data).into_owned());
    Some((producer.attempt, text))
}

/// Whether a reader has each certain entry once, in order, and besides only uncertain ones in their places.
fn fits(seen: &[Seen], expected: &[Expected]) -> bool {
    let mut seen = seen.iter().peekable();
    let has_all = expected.iter().all(|Expected { attempt, text, is_certain }| {
        seen.next_if(|next| next.0 == *attempt && next.1 == *text).is_some() || !is_certain
    });
    has_all && seen.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_append_without_an_answer_may_be_missing() {
        let entry =
            |letter| (u64::from(letter > 'b'), (letter != 'm').then(|| String::from(letter)));
        let expected = ['a', 'b', 'm', 'c'].map(|letter| {
            let (attempt, text) = entry(letter);
            Expected { attempt, text, is_certain: letter != 'b' }
        });
        let fit = |read: &str| fits(&Vec::from_iter(read.chars().map(entry)), &expected);
        assert!(fit("abmc") && fit("amc"));
        for wrong in ["bmc", "abc", "abm", "aabmc", "ambc", "abmcc", "bamc"] {
            assert!(!fit(wrong), "{wrong}");
        }
    }
}
