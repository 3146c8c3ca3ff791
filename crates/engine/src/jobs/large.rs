//! The large values of a job: its data, options, progress and result. Each has a row of its own. So the end of a child or a line
//! of the log neither reads nor writes megabytes.
//!
//! In the job's own row, an empty text stands for such a value. That is no JSON, so no caller can set it.

use bytes::Bytes;
use proto::steadfast::jobs::v1::{Job, Json};

use super::job::OpenJob;
use super::keys::Keys;
use super::transaction::{Decided, Transaction};
use crate::values::formats::queue_set::StoredJob;

/// A value with more bytes is large.
const SMALL_MAX: usize = if cfg!(test) { 200 } else { 8 << 10 };

const VALUES: u8 = 4;

/// Keys have the indexes, so the order never changes.
fn values(job: &mut Job) -> [&mut Option<Json>; VALUES as usize] {
    [&mut job.data, &mut job.options, &mut job.progress, &mut job.result]
}

fn is_elsewhere(value: &Option<Json>) -> bool {
    value.as_ref().is_some_and(|json| json.text.is_empty())
}

/// The keys of all large values that the job with this number may have.
pub(super) fn possible_large_keys(keys: Keys, number: u64) -> impl Iterator<Item = Bytes> {
    (0..VALUES).map(move |index| keys.large(number, index))
}

impl StoredJob {
    /// The bytes of its large values.
    pub(super) fn large_size(&self) -> usize {
        self.large_sizes.iter().map(|size| *size as usize).sum()
    }

    pub(super) fn has_large_data(&self) -> bool {
        is_elsewhere(&self.job.data)
    }

    /// The keys of the rows with its large values. `number` is that of the job.
    pub(super) fn large_keys(&self, keys: Keys, number: u64) -> impl Iterator<Item = Bytes> {
        let large = (0..).zip(&self.large_sizes).filter(|(_, size)| **size > 0);
        large.map(move |(index, _)| keys.large(number, index))
    }

    /// Puts its large values into the job. `get` reads a row.
    pub(super) fn fill_in<E>(
        &mut self,
        (keys, number): (Keys, u64),
        mut get: impl FnMut(Bytes) -> Result<Option<Bytes>, E>,
    ) -> Result<(), E> {
        for (index, value) in
            (0..).zip(values(&mut self.job)).filter(|(_, value)| is_elsewhere(value))
        {
            *value = get(keys.large(number, index))?
                .map(|text| Json { text: String::from_utf8_lossy(&text).into_owned() });
        }
        Ok(())
    }
}

impl Transaction<'_> {
    /// Gives a job its large values.
    pub(super) fn fill_in(&mut self, job: &mut OpenJob) -> Decided<()> {
        let keys = self.keys(job.queue);
        Ok(job.stored.fill_in((keys, job.number), |key| self.rows.get(&key))?)
    }

    /// Writes a job's row, and the large values that the job has in memory. Also its entry, if the job is no longer simple.
    pub(super) fn save(&mut self, job: &mut OpenJob) {
        let (keys, StoredJob { job: fields, large_sizes, .. }) =
            (self.keys(job.queue), &mut job.stored);
        let mut taken = [const { None }; VALUES as usize];
        for (index, value) in (0..).zip(values(fields)).filter(|(_, value)| !is_elsewhere(value)) {
            let at = usize::from(index);
            if let Some(json) = value.as_mut().filter(|json| json.text.len() > SMALL_MAX) {
                self.put_text(keys.large(job.number, index), &json.text);
                large_sizes.resize(taken.len(), 0);
                large_sizes[at] = json.text.len() as u64;
                taken[at] = Some(std::mem::take(json));
            } else if large_sizes.get_mut(at).is_some_and(|size| std::mem::take(size) > 0) {
                self.remove(keys.large(job.number, index));
            }
        }
        let of_lock = (job.locked_until.take(), job.disconnected_at.take());
        self.put(keys.job(job.number), &job.stored);
        (job.locked_until, job.disconnected_at) = of_lock;
        for (value, json) in values(job).into_iter().zip(taken).filter(|(_, json)| json.is_some()) {
            *value = json;
        }
        if job.has_simple_entry && !job.is_simple() {
            job.has_simple_entry = false;
            self.put(job.stored.place.clone(), &job.entry());
        }
    }
}
