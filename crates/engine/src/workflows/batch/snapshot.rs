//! The snapshot of a preview. With it, a bulk action applies to what the preview has shown, and to nothing that has come to match since.
//!
//! A job queue numbers each change of a state, so its own snapshot tells old targets from new ones. Function runs only have times, and a
//! run may have ended before the preview although the store did not have that yet. So a snapshot also knows the newest targets by their ids.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::tz::TimeZone;
use prost::Message as _;
use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkAction, BulkTarget};
use ring::digest::{SHA256, digest};

use super::bulk::is_about_jobs;
pub use crate::values::formats::batch::{Position, Preview, Snapshot};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// A snapshot knows this many targets by their ids.
const KNOWN_MAX: usize = 100;
const SAMPLE_MAX: usize = 10;
const LEFT_OUT_MAX: usize = 3;
/// The page token has the sample, and must fit into an address.
const SAMPLE_BYTES: usize = 2500;

impl Snapshot {
    /// Pins the times of an action.
    ///
    /// # Errors
    /// INVALID_ARGUMENT if they cannot be read, or are in the wrong order.
    pub fn at(action: &BulkAction, now: Timestamp) -> Result<Self, Rejection> {
        let filter = action.filter.clone().unwrap_or_default();
        let after = moment("filter.after", &filter.after, now)?;
        let before = moment("filter.before", &filter.before, now)?;
        if let (Some(after), Some(before)) = (after, before)
            && after > before
        {
            let (after, before) = (rfc3339(after), rfc3339(before));
            return Err(Rejection::invalid(format!(
                "no time is after {after} and before {before}"
            )));
        }
        Ok(Self { action: hash_of_action(action), time: now.0, after, before, ..Self::default() })
    }

    /// # Errors
    /// INVALID_ARGUMENT if the text is not the snapshot of a preview of this action.
    pub fn read(text: &str, action: &BulkAction) -> Result<Self, Rejection> {
        let decoded = URL_SAFE_NO_PAD.decode(text.trim()).ok();
        match decoded.and_then(|bytes| Self::decode(&*bytes).ok()) {
            Some(snapshot) if snapshot.is_of(action) => Ok(snapshot),
            _ => Err(Rejection::invalid("the snapshot is not from a preview of this action")),
        }
    }

    pub fn text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.encode_to_vec())
    }

    pub fn is_of(&self, action: &BulkAction) -> bool {
        self.action == hash_of_action(action)
            && self.of_queue.is_some() == is_about_jobs(action)
            && self.total.is_none_or(|total| total >= 0)
    }

    /// The action with the times that its filter stood for.
    pub fn pinned(&self, action: &BulkAction) -> BulkAction {
        let mut action = action.clone();
        if let Some(filter) = &mut action.filter {
            filter.after = self.after.map(rfc3339).unwrap_or_default();
            filter.before = self.before.map(rfc3339).unwrap_or_default();
        }
        action
    }

    /// No function run among the targets is newer than this, as a filter takes it.
    pub fn latest(&self) -> String {
        rfc3339(self.time.min(self.before.unwrap_or(i64::MAX)))
    }

    /// Whether a run that has ended at this time is within the times of the action.
    pub fn covers(&self, time: Timestamp) -> bool {
        (self.after.unwrap_or(i64::MIN)..=self.time.min(self.before.unwrap_or(i64::MAX)))
            .contains(&time.0)
    }

    /// Whether it knows each target by its id.
    pub fn knows_all(&self) -> bool {
        self.total.is_some_and(|total| total <= self.first.len() as i64)
    }

    /// Whether the preview may have counted something that matches now.
    pub fn admits(&self, target: &BulkTarget) -> bool {
        let is_recent = self.known_after.is_some_and(|after| time_of(target) > after);
        !(self.knows_all() || is_recent) || self.first.contains(&hash_of_id(&target.id))
    }
}

impl Preview {
    /// Counts a run that only `force` takes.
    pub fn leave_out(&mut self, run: BulkTarget) {
        self.left_out = self.left_out.saturating_add(1);
        if self.left_out_sample.len() < LEFT_OUT_MAX {
            self.left_out_sample.push(BulkTarget { error: text::cut(&run.error, 300), ..run });
        }
    }

    /// Counts a target. `is_newest_first` says whether the targets come in the order of their times.
    pub fn add(&mut self, target: BulkTarget, is_newest_first: bool) {
        self.count = self.count.saturating_add(1);
        let snapshot = &mut self.snapshot;
        if snapshot.first.len() < KNOWN_MAX {
            snapshot.first.push(hash_of_id(&target.id));
            let is_full = snapshot.first.len() == KNOWN_MAX;
            snapshot.known_after = (is_full && is_newest_first).then(|| time_of(&target));
        }
        if self.sample.len() < SAMPLE_MAX
            && self.sample.iter().map(BulkTarget::encoded_len).sum::<usize>() < SAMPLE_BYTES
        {
            let (name, error) = (text::cut(&target.name, 60), text::cut(&target.error, 160));
            self.sample.push(BulkTarget { name, error, ..target });
        }
    }
}

fn time_of(target: &BulkTarget) -> i64 {
    target.time.as_ref().map_or(0, |time| Timestamp::from_proto(time).0)
}

fn instant(nanos: i64) -> jiff::Timestamp {
    jiff::Timestamp::from_nanosecond(nanos.into()).unwrap_or_default()
}

fn rfc3339(nanos: i64) -> String {
    instant(nanos).to_string()
}

fn moment(field: &str, text: &str, now: Timestamp) -> Result<Option<i64>, Rejection> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let time = text::typed::moment(text, instant(now.0), &TimeZone::UTC)
        .map_err(|mistake| Rejection::invalid(format!("{field}: {mistake}")))?;
    Ok(Some(i64::try_from(time.as_nanosecond().max(0)).unwrap_or(i64::MAX)))
}

fn hash<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let digest = digest(&SHA256, bytes);
    std::array::from_fn(|index| digest.as_ref()[index])
}

fn hash_of_id(id: &str) -> u32 {
    u32::from_be_bytes(hash(id.as_bytes()))
}

/// The step of a replay selects nothing, so people may choose it after the preview.
fn hash_of_action(action: &BulkAction) -> u64 {
    let mut selection = action.clone();
    if action.verb() == Verb::Replay {
        selection.from_step.clear();
    }
    u64::from_be_bytes(hash(&selection.encode_to_vec()))
}
