//! `search`. Without a state, it reads the rows of the jobs from the newest. With one, it reads the line of that state, and only the
//! rows of those jobs that their entries do not rule out.
//!
//! Each job gets a new position when it enters a line. So the last position of the queue is a snapshot of all its lines.

use std::ops::Range;

use bytes::Bytes;
use proto::steadfast::jobs::v1::{Counts, Job, JobState, Jobs, Search};
use text::search::Needle;

use super::{COUNTED, LIMIT, PAGE_BYTES, Paging, Read, Reader, brief, limit};
use crate::jobs::failures::form_of;
use crate::jobs::job::{may_be_active, position_of};
use crate::jobs::keys::{self, Keys};
use crate::jobs::transaction::decode;
use crate::values::formats::queue_set::{Cursor, LineEntry, QueueHead, StoredJob};

/// How many rows of jobs one call reads in their order, and how many it reads one by one.
const SCANNED: usize = if cfg!(test) { 20 } else { 5000 };
const LOOKED_UP: usize = if cfg!(test) { 10 } else { 1000 };

/// A search, prepared for many jobs.
struct Wanted<'s> {
    search: &'s Search,
    text: Needle,
    error: Needle,
    id_part: Needle,
    name: String,
    /// The text that may be a whole id.
    exact: &'s String,
    /// Jobs with later positions are left out.
    position: i64,
    limit: usize,
}

impl<'s> Wanted<'s> {
    fn new(search: &'s Search, position: i64) -> Self {
        Self {
            search,
            text: Needle::new(&search.text),
            error: Needle::new(&search.error),
            id_part: Needle::new(&search.id_part),
            name: search.name.to_lowercase(),
            exact: if search.text.is_empty() { &search.id_part } else { &search.text },
            position,
            limit: if search.only_counts { usize::MAX } else { limit(search.limit, LIMIT.1) },
        }
    }

    fn is_of_finished(&self) -> bool {
        matches!(self.search.state(), JobState::Completed | JobState::Failed)
    }

    fn has_times(&self) -> bool {
        self.search.after.is_some() || self.search.before.is_some()
    }

    /// Whether an entry in the range of [`Self::line`] does not say if its job matches.
    fn needs_rows(&self) -> bool {
        !(self.text.is_empty() && self.error.is_empty() && self.name.is_empty())
            || self.search.is_exact_error
            || self.has_times() && !self.is_of_finished()
    }

    fn line(&self, keys: Keys) -> Range<Bytes> {
        let line = keys.line(self.search.state());
        if !self.is_of_finished() {
            return line.range();
        }
        let start = line.clone().signed(self.search.after.unwrap_or(i64::MIN)).done();
        start..line.signed(self.search.before.unwrap_or(i64::MAX)).range().end
    }

    fn has_entry(&self, key: &Bytes, entry: &LineEntry) -> bool {
        position_of(key, entry.lock.as_ref()) <= self.position
            && (self.id_part.is_empty() || self.id_part.is_in(&entry.job_id()))
    }

    /// Whether all but the state and the text match.
    fn has_fields(&self, job: &Job) -> bool {
        let (time, error) = (time_of(job), job.error());
        self.search.after.is_none_or(|after| after <= time)
            && self.search.before.is_none_or(|before| time <= before)
            && (self.name.is_empty() || job.name.to_lowercase() == self.name)
            && self.id_part.is_in(&job.id)
            && self.has_error(error)
    }

    fn has_error(&self, error: &str) -> bool {
        let has_form = || form_of(error) == self.search.error;
        if self.search.is_exact_error {
            return has_form();
        }
        self.error.is_empty() || self.error.matches_error(error) || !error.is_empty() && has_form()
    }

    /// Whether the text may be in the job only since the snapshot that the caller has named.
    fn has_later_data(&self, stored: &StoredJob) -> bool {
        self.search.snapshot.is_some()
            && !self.text.is_empty()
            && stored.data_position > self.position
    }

    fn has_text(&self, job: &Job) -> bool {
        [&*job.id, &job.name, job.error()].into_iter().any(|text| self.text.is_in(text))
            || job.data.as_ref().is_some_and(|data| self.text.is_in_json(&data.text))
    }
}

fn time_of(job: &Job) -> i64 {
    job.finished_at.unwrap_or(job.added_at)
}

fn total_of(head: &QueueHead, state: JobState) -> u64 {
    let Counts { waiting, prioritized, delayed, waiting_children, active, completed, failed } =
        head.counts;
    match state {
        JobState::Unspecified => {
            waiting + prioritized + delayed + waiting_children + active + completed + failed
        }
        state => *head.clone().count(state),
    }
}

/// A job that a search has come to.
struct Spot<'r> {
    /// In the range that is searched.
    key: &'r Bytes,
    number: u64,
    /// Missing if the job is gone, or ruled out.
    row: Option<&'r Bytes>,
}

/// What one call has got to.
#[derive(Default)]
struct Reached {
    jobs: Vec<Job>,
    /// The matches that are not among `jobs`.
    counted: usize,
    examined: usize,
    time: Option<i64>,
    /// The key from which the search goes on, unless it is done.
    key: Option<Bytes>,
}

impl<'r> Reader<'r> {
    pub(super) fn search(&mut self, head: &QueueHead, search: &Search) -> Read<Jobs> {
        let (keys, state) = (Keys(head.number), search.state());
        let has_state = state != JobState::Unspecified;
        let snapshot = snapshot_of(head, search)?;
        // The queue of an earlier snapshot may have been obliterated.
        let wanted =
            Wanted::new(search, if snapshot.queue == head.number { snapshot.position } else { 0 });
        let total = total_of(head, state);
        let is_all = !wanted.needs_rows() && !wanted.has_times() && wanted.id_part.is_empty();
        let mut reached = Reached::default();
        if search.only_counts && is_all && search.snapshot.is_none() && search.cursor.is_none() {
            reached.counted = usize::try_from(total).unwrap_or(usize::MAX);
            reached.examined = reached.counted;
        } else {
            let exact = self.exact(keys, &wanted)?;
            let rest = Wanted { limit: wanted.limit - exact.len(), ..wanted };
            reached =
                if has_state { self.in_line(keys, &rest)? } else { self.in_all(keys, &rest)? };
            reached.jobs.splice(0..0, exact);
        }
        let count = (reached.counted + reached.jobs.len()) as u64;
        Ok(Jobs {
            jobs: if search.only_counts { Vec::new() } else { reached.jobs },
            count: search.only_counts.then_some(count),
            cursor: reached.key.map(|key| Cursor { key, ..snapshot.clone() }.text()),
            examined: Some(reached.examined as u64),
            total: Some(total),
            reached_at: reached.time,
            snapshot: has_state.then(|| snapshot.text()),
            rest: Vec::new(),
        })
    }

    /// The job with exactly the wanted id, if this is the first page and the job matches.
    fn exact(&mut self, keys: Keys, wanted: &Wanted<'_>) -> Read<Vec<Job>> {
        if wanted.exact.is_empty() || wanted.search.cursor.is_some() || wanted.search.only_counts {
            return Ok(Vec::new());
        }
        let (number, stored) = self.stored(keys, wanted.exact)?;
        if number == 0 || !wanted.has_fields(&stored.job) {
            return Ok(Vec::new());
        }
        let state = wanted.search.state();
        if state != JobState::Unspecified {
            let key =
                if state == JobState::Active { keys.lock(number) } else { stored.place.clone() };
            let entry = self.row::<LineEntry>(key.clone())?;
            if !entry.is_some_and(|entry| wanted.has_entry(&key, &entry)) {
                return Ok(Vec::new());
            }
        }
        self.matches(keys, wanted, vec![(number, stored)])
    }

    fn in_all(&mut self, keys: Keys, wanted: &Wanted<'_>) -> Read<Reached> {
        let all = keys.jobs().range();
        let (number_at, end) = (all.start.len(), all.end.clone());
        let is_plain = !wanted.needs_rows() && wanted.id_part.is_empty();
        let limit = if is_plain { wanted.limit.clamp(1, SCANNED) } else { SCANNED };
        let cursor = wanted.search.cursor.as_deref();
        let page = self.page(all, Paging { reverse: true, skip: 0, limit, cursor })?;
        let spots = page.rows.iter().map(|(key, row)| Spot {
            key,
            number: keys::number_at(key, number_at),
            row: Some(row),
        });
        self.visit(keys, wanted, &Vec::from_iter(spots), page.cursor.is_some(), end)
    }

    fn in_line(&mut self, keys: Keys, wanted: &Wanted<'_>) -> Read<Reached> {
        let (search, line) = (wanted.search, wanted.line(keys));
        let only_entries = search.only_counts && !wanted.needs_rows();
        let rows_max =
            if wanted.needs_rows() { LOOKED_UP } else { wanted.limit.clamp(1, LOOKED_UP) };
        let limit = if only_entries || !wanted.id_part.is_empty() { COUNTED } else { rows_max };
        let (cursor, reverse) = (search.cursor.as_deref(), !search.oldest_first);
        let from = if reverse { line.end.clone() } else { line.start.clone() };
        let page = self.page(line, Paging { reverse, skip: 0, limit, cursor })?;
        // The indexes of the spots whose entries match.
        let (mut spots, mut chosen) = (Vec::new(), Vec::new());
        for (key, value) in page.rows {
            let entry: LineEntry = decode(value.clone())?;
            chosen.extend(wanted.has_entry(key, &entry).then_some(spots.len()));
            spots.push(Spot { key, number: entry.job, row: None });
            if chosen.len() == rows_max && !only_entries {
                break;
            }
        }
        let counted = if only_entries { std::mem::take(&mut chosen).len() } else { 0 };
        let rows =
            self.job_rows(keys, &Vec::from_iter(chosen.iter().map(|at| spots[*at].number)))?;
        spots.truncate(chosen.get(rows.len()).copied().unwrap_or(usize::MAX));
        for (at, row) in chosen.into_iter().zip(rows) {
            spots[at].row = row;
        }
        let has_more = page.cursor.is_some() || spots.len() < page.rows.len();
        let mut reached = self.visit(keys, wanted, &spots, has_more, from)?;
        if let Some(last) = spots[..reached.examined].last().filter(|_| wanted.is_of_finished()) {
            reached.time = Some(keys::signed_at(last.key, keys.line(search.state()).done().len()));
        }
        Ok(Reached { counted, ..reached })
    }

    /// Looks at jobs until the answer is full. `from` is the key at which the search begins, and `has_more` says whether it has further ones.
    fn visit(
        &mut self,
        keys: Keys,
        wanted: &Wanted<'_>,
        spots: &[Spot<'r>],
        has_more: bool,
        from: Bytes,
    ) -> Read<Reached> {
        let (search, mut reached) = (wanted.search, Reached::default());
        let is_in_line = ![JobState::Unspecified, JobState::Active].contains(&search.state());
        let (mut kept, mut size) = (Vec::new(), 0);
        for spot in spots {
            if kept.len() == wanted.limit || size >= PAGE_BYTES {
                break;
            }
            reached.examined += 1;
            let Some(row) = spot.row else { continue };
            let stored: StoredJob = decode(row.clone())?;
            reached.time = Some(time_of(&stored.job));
            // It may have left the line and come back since its entry was read.
            let has_moved = is_in_line && stored.place != *spot.key;
            let was_first = stored.job.id == *wanted.exact && !search.only_counts;
            if has_moved || was_first || !wanted.has_fields(&stored.job) {
                continue;
            }
            if let Some(stored) = candidate(wanted, stored) {
                size += row.len() + stored.large_size();
                kept.push((spot.number, stored));
            }
        }
        let last = spots[..reached.examined].last().map_or(from, |spot| spot.key.clone());
        reached.key = (has_more || reached.examined < spots.len()).then_some(last);
        Ok(Reached { jobs: self.matches(keys, wanted, kept)?, ..reached })
    }

    /// Reads the large values and the locks of jobs, and keeps those whose text and state match.
    fn matches(
        &mut self,
        keys: Keys,
        wanted: &Wanted<'_>,
        mut kept: Vec<(u64, StoredJob)>,
    ) -> Read<Vec<Job>> {
        kept.retain(|(_, stored)| !wanted.has_later_data(stored));
        let search = wanted.search;
        let numbers = Vec::from_iter(kept.iter().map(|(number, _)| *number));
        let jobs = self.with_large_values(keys, kept.into_iter().map(Some).collect())?;
        let jobs = numbers.into_iter().zip(jobs).filter_map(|(number, job)| Some((number, job?)));
        let mut jobs = Vec::from_iter(jobs.filter(|(_, job)| wanted.has_text(job)));
        self.show_locks(keys, &mut jobs)?;
        let jobs = jobs.into_iter().map(|(_, job)| if search.is_brief { brief(job) } else { job });
        Ok(jobs.filter(|job| [0, job.state].contains(&search.state)).collect())
    }
}

/// The job, unless its row shows that it does not match. It loses the large values that nobody needs.
fn candidate(wanted: &Wanted<'_>, mut stored: StoredJob) -> Option<StoredJob> {
    let search = wanted.search;
    if search.state() == JobState::Active && !may_be_active(&stored.job) {
        return None;
    }
    if !wanted.has_text(&stored.job) {
        return stored.has_large_data().then_some(stored);
    }
    if search.is_brief || search.only_counts {
        stored.large_sizes.clear();
    }
    Some(stored)
}

/// The moment that a search is about, as a cursor without a key.
fn snapshot_of(head: &QueueHead, search: &Search) -> Read<Cursor> {
    let earlier = Cursor::read(search.snapshot.as_deref().or(search.cursor.as_deref()))?;
    // The cursors of earlier releases have no snapshot.
    let earlier = earlier.filter(|it| it.queue != 0 || search.snapshot.is_some());
    let (queue, position) =
        earlier.map_or((head.number, head.last_position), |it| (it.queue, it.position));
    Ok(Cursor { queue, position, ..Cursor::default() })
}
