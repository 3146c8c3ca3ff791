//! The keys of the rows that a set owns, and the message in each (`proto/jobs.proto`). Keys are stored, so they never change.
//!
//! A *line* is a range of keys that has things in the order of their turns.

use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use prost::Message as _;
use proto::steadfast::jobs::v1::{ChildState, JobState, Scheduler};
use ring::digest::{SHA256, digest};

use super::refusal::Refusal;
pub(super) use crate::owned_rows::key::{
    Key, after, everything, just, number_at, signed_at, with_prefix,
};
use crate::values::formats::queue_set::{Cursor, EventId};

/// A `SetHead`.
pub(super) fn set_head() -> Bytes {
    Bytes::from_static(&[0])
}

/// By name: a `QueueHead`.
pub(super) fn queues() -> Key {
    Key::new(1)
}

/// By id: a `Session`.
pub(super) fn sessions() -> Key {
    Key::new(2)
}

/// By time and the key of a row that may have expired then. If the value is not empty, all rows with this prefix have.
pub(super) fn expiries() -> Key {
    Key::new(3)
}

// The rows of the outbox begin with 5.

/// The `Channel` to a set.
pub(super) fn channel(to: &str) -> Bytes {
    Key::new(6).text(to).done()
}

/// By number: a `Note` that waits for its channel. No id of a set begins with another one.
pub(super) fn notes(to: &str) -> Key {
    Key::new(7).text(to)
}

/// A `JobNumber` with the number of the last note from a set.
pub(super) fn last_note(from: &str) -> Bytes {
    Key::new(8).text(from).done()
}

/// By id: a `StoredFlow`.
pub(super) fn flows() -> Key {
    Key::new(9)
}

/// By number: a `Step` of the flow with this number.
pub(super) fn steps(flow: u64) -> Key {
    Key::new(10).number(flow)
}

/// The keys of the queue with this number.
#[derive(Clone, Copy)]
pub(super) struct Keys(pub(super) u32);

impl Keys {
    pub(super) fn all(self) -> Key {
        Key::new(4).bytes(&self.0.to_be_bytes())
    }

    fn of(self, tag: u8) -> Key {
        self.all().bytes(&[tag])
    }

    /// Each job is in the line of its state, with a `LineEntry`. The key of an active job ends with its number, and all others
    /// end with a position. Before that, they have the priority or the time by which they are sorted.
    pub(super) fn line(self, state: JobState) -> Key {
        self.lines().bytes(&[state as u8])
    }

    pub(super) fn lines(self) -> Key {
        self.of(0)
    }

    /// The first part of the line of waiting jobs.
    pub(super) fn ungrouped(self) -> Key {
        self.line(JobState::Waiting).bytes(&[0])
    }

    /// One of its other parts, by priority.
    pub(super) fn of_group(self, id: &str) -> Key {
        // No text has this byte.
        self.line(JobState::Waiting).bytes(&[1]).text(id).bytes(&[0xFF])
    }

    pub(super) fn lock(self, job: u64) -> Bytes {
        self.line(JobState::Active).number(job).done()
    }

    /// By number: a `StoredJob`.
    pub(super) fn jobs(self) -> Key {
        self.of(1)
    }

    pub(super) fn job(self, number: u64) -> Bytes {
        self.jobs().number(number).done()
    }

    /// A `JobNumber`, for ids that callers have chosen.
    pub(super) fn id(self, id: &str) -> Bytes {
        with_id(self.of(2), id)
    }

    /// By number: the text of a line.
    pub(super) fn log(self, job: u64) -> Key {
        self.of(3).number(job)
    }

    /// By number from 0: a `JobStep`.
    pub(super) fn job_steps(self, job: u64) -> Key {
        self.of(23).number(job)
    }

    /// By state, and the numbers of the child's queue and of the child: a `Child`. For a child in another set, 0 and the id
    /// of that set come before the numbers.
    pub(super) fn children(self, job: u64) -> Key {
        self.all_children().number(job)
    }

    pub(super) fn all_children(self) -> Key {
        self.of(4)
    }

    pub(super) fn children_in(self, job: u64, state: ChildState) -> Key {
        self.children(job).bytes(&[state as u8])
    }

    /// By state, and a digest of the child's queue and id: the key of the row of a child that has ended.
    pub(super) fn ended_children(self, job: u64) -> Key {
        self.of(16).number(job)
    }

    /// The `Holder` of a deduplication id.
    pub(super) fn holder(self, id: &str) -> Bytes {
        with_id(self.of(5), id)
    }

    /// By id: a `StoredGroup`.
    pub(super) fn groups(self) -> Key {
        self.of(6)
    }

    /// By position: the id of a group that may have a job for a worker.
    pub(super) fn turns(self) -> Key {
        self.of(7)
    }

    /// By time and position: the id of a group whose rate limit ends then.
    pub(super) fn limited(self) -> Key {
        self.of(8)
    }

    /// By id: a `Scheduler`.
    pub(super) fn schedulers(self) -> Key {
        self.of(9)
    }

    pub(super) fn scheduler(self, id: &str) -> Bytes {
        self.schedulers().text(id).done()
    }

    /// By its next time and its id: the id of a scheduler.
    pub(super) fn scheduler_times(self) -> Key {
        self.of(10)
    }

    pub(super) fn scheduler_time(self, scheduler: &Scheduler) -> Bytes {
        self.scheduler_times().signed(scheduler.next_at()).text(&scheduler.id).done()
    }

    /// A `SchedulerHealth`.
    pub(super) fn health(self, scheduler: &str) -> Bytes {
        self.of(17).text(scheduler).done()
    }

    /// By number: a `RecurringRun` that has ended.
    pub(super) fn runs(self, scheduler: &str) -> Key {
        self.of(18).text(scheduler).bytes(&[0xFF])
    }

    /// A `ScheduleJobs`.
    pub(super) fn schedule(self, id: &str) -> Bytes {
        self.of(19).text(id).done()
    }

    /// By number: a `JobNumber` for each job of a schedule that has not ended.
    pub(super) fn open_jobs(self, schedule: &str) -> Key {
        self.of(20).text(schedule).bytes(&[0xFF])
    }

    /// A `JobTimer`.
    pub(super) fn timer(self, job: u64) -> Bytes {
        self.of(21).number(job).done()
    }

    /// By the id of its last event: an `EventBatch`.
    pub(super) fn events(self) -> Key {
        self.of(11)
    }

    pub(super) fn events_to(self, last: EventId) -> Bytes {
        self.events().signed(last.time).number(last.number).done()
    }

    /// The reverse of [`Self::events_to`].
    pub(super) fn last_event_of(self, key: &[u8]) -> EventId {
        let time_at = self.events().done().len();
        EventId { time: signed_at(key, time_at), number: number_at(key, time_at + 8) }
    }

    /// No row has this key. Its expiry removes old events, and a release that does not know it does nothing.
    pub(super) fn trim_timer(self, queue: &str) -> Bytes {
        self.of(22).text(queue).done()
    }

    /// The JSON of a large value of a job.
    pub(super) fn large(self, job: u64, index: u8) -> Bytes {
        self.of(13).number(job).bytes(&[index]).done()
    }

    /// By number: a `JobNumber` for each job that has failed an attempt, and has not ended.
    pub(super) fn retrying(self) -> Key {
        self.of(14)
    }

    /// `Errors` with nothing but `removed`, the latest first.
    pub(super) fn removed_failures(self) -> Bytes {
        self.of(15).done()
    }

    /// `Metrics` with nothing but the minutes.
    pub(super) fn minutes(self, state: JobState) -> Bytes {
        self.of(12).bytes(&[state as u8]).done()
    }
}

/// Whether a row of a set is a job.
pub fn is_job_row(key: &[u8]) -> bool {
    matches!(key, [4, _, _, _, _, 1, ..])
}

pub(super) fn is_schedule_row(key: &[u8]) -> bool {
    matches!(key, [4, _, _, _, _, 19, ..])
}

pub(super) fn is_timer_row(key: &[u8]) -> bool {
    matches!(key, [4, _, _, _, _, 21, ..])
}

pub(super) fn queue_of_trim_timer(key: &[u8]) -> Option<&str> {
    let [4, _, _, _, _, 22, name @ ..] = key else { return None };
    str::from_utf8(name).ok()
}

/// Whether a row of a set is the head of a queue.
pub fn is_queue_row(key: &[u8]) -> bool {
    key.first() == Some(&1)
}

/// The bytes of a name or id that a key can contain. Keys may have 2,000 bytes.
pub(super) const NAME_MAX: usize = 1000;

/// A digest stands for an id that is too long. No text has the byte before it.
fn with_id(key: Key, id: &str) -> Bytes {
    match id.len() <= NAME_MAX {
        true => key.text(id).done(),
        false => key.bytes(&[0xFF]).bytes(digest(&SHA256, id.as_bytes()).as_ref()).done(),
    }
}

/// Whether a job has a row at [`Keys::id`]. It needs none if its id is its number.
pub(super) fn has_id_row(id: &str, number: u64) -> bool {
    number_in(id) != Some(number)
}

/// The number of the job with this id, unless the id has a row. Longer numbers are ids like any other: JavaScript cannot count so far, so BullMQ
/// lets callers choose them.
pub(super) fn number_in(id: &str) -> Option<u64> {
    let is_plain = id.starts_with(|first| matches!(first, '1'..='9'));
    id.parse().ok().filter(|number| is_plain && *number < 1 << 53)
}

impl Cursor {
    pub(super) fn read(text: Option<&str>) -> Result<Option<Self>, Refusal> {
        let read = |text| Self::decode(&*URL_SAFE_NO_PAD.decode(text).ok()?).ok();
        text.map(|text| read(text).ok_or_else(|| Refusal::invalid("the cursor is not valid")))
            .transpose()
    }

    pub(super) fn at(key: Bytes) -> Self {
        Self { key, ..Self::default() }
    }

    pub(super) fn text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.encode_to_vec())
    }

    /// What is left of a range after its key. A forged cursor leads nowhere outside the range.
    pub(super) fn rest(cursor: Option<&Self>, range: Range<Bytes>, reverse: bool) -> Range<Bytes> {
        match cursor {
            None => range,
            Some(cursor) if reverse => range.start..range.end.min(cursor.key.clone()),
            Some(cursor) => range.start.max(after(&cursor.key))..range.end,
        }
    }
}
