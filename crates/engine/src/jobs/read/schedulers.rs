//! `schedulers`, and what each of them will do.

use bytes::Bytes;
use proto::steadfast::jobs::v1 as api;
use proto::steadfast::jobs::v1::{Outlook, Scheduler};

use super::{LIMIT, PAGE_BYTES, Page, Paging, Read, Reader, cursor_at, limit, text};
use crate::jobs::keys::Keys;
use crate::jobs::operations::{allows_job, last_job_id, zone_name};
use crate::jobs::transaction::{decode, later};
use crate::values::cron::Cron;
use crate::values::formats::queue_set::StoredJob;

/// How many schedulers are read at a time. Their rows have the data of their jobs, however large that is.
const SCHEDULERS_CHUNK: usize = 5;
/// How many times an outlook has.
const TIMES: usize = 5;

impl<'r> Reader<'r> {
    pub(super) fn schedulers(
        &mut self,
        keys: Keys,
        list: &api::ListSchedulers,
    ) -> Read<api::Schedulers> {
        let paging = Paging {
            reverse: list.reverse,
            skip: list.skip,
            limit: limit(list.limit, LIMIT.0),
            cursor: list.cursor.as_deref(),
        };
        let (rows, cursor) = match &list.id {
            Some(id) => (Vec::from_iter(self.values([keys.scheduler(id)])?.into_values()), None),
            None if list.by_id => {
                let Page { rows, cursor } = self.page(keys.schedulers().range(), paging)?;
                (rows.iter().map(|(_, row)| row).collect(), cursor)
            }
            None => self.schedulers_by_time(keys, paging)?,
        };
        // The empty `next_options` of a stored scheduler only says who advances it.
        let shown = |row: &Bytes| {
            Ok(Scheduler { next_options: None, outlook: None, ..decode(row.clone())? })
        };
        let mut schedulers = rows.into_iter().map(shown).collect::<Read<Vec<_>>>()?;
        if list.with_outlook {
            self.add_outlooks(keys, &mut schedulers)?;
        }
        Ok(api::Schedulers { schedulers, cursor })
    }

    fn add_outlooks(&mut self, keys: Keys, schedulers: &mut [Scheduler]) -> Read<()> {
        let ids = Vec::from_iter(schedulers.iter().map(|it| last_job_id(it).unwrap_or_default()));
        let numbers = self.numbers(keys, &ids)?;
        let time_key =
            |it: &Scheduler| keys.scheduler_times().signed(it.next_at()).text(&it.id).done();
        // A scheduler may have gone on meanwhile. So its time is read again, at the same moment as its job.
        let job_keys = numbers.iter().map(|number| keys.job(*number));
        let rows = self.values(job_keys.chain(schedulers.iter().map(time_key)))?;
        for ((scheduler, id), number) in schedulers.iter_mut().zip(ids).zip(numbers) {
            let job = rows.get(&keys.job(number)).map(|&row| decode::<StoredJob>(row.clone()));
            let is_open = job.transpose()?.is_some_and(|stored| stored.job.finished_at.is_none());
            let goes_on = is_open || !rows.contains_key(&time_key(scheduler));
            scheduler.outlook = Some(outlook(scheduler, goes_on.then_some(id), self.now));
            if let Some(job) = &mut scheduler.job {
                (job.data, job.options) = (None, None);
            }
        }
        Ok(())
    }

    /// Their rows, which are fewer if they are large, and the cursor.
    fn schedulers_by_time(
        &mut self,
        keys: Keys,
        paging: Paging<'_>,
    ) -> Read<(Vec<&'r Bytes>, Option<String>)> {
        let page = self.page(keys.scheduler_times().range(), paging)?;
        let mut rows = Vec::new();
        for chunk in page.rows.chunks(SCHEDULERS_CHUNK) {
            let wanted = Vec::from_iter(chunk.iter().map(|(_, id)| keys.scheduler(&text(id))));
            let values = self.values(wanted.clone())?;
            rows.extend(wanted.iter().filter_map(|key| values.get(key).copied()));
            if rows.iter().map(|row: &&Bytes| row.len()).sum::<usize>() >= PAGE_BYTES {
                return Ok((rows, chunk.last().map(|(key, _)| cursor_at(key))));
            }
        }
        Ok((rows, page.cursor))
    }
}

/// `job_id` is that of its last job, unless that is over.
fn outlook(scheduler: &Scheduler, job_id: Option<String>, now: i64) -> Outlook {
    let first = scheduler.next_at();
    let after = rule_of(scheduler);
    if job_id.is_none() {
        // If the server does not know the next time, that may be after the end.
        let has_ended = !allows_job(scheduler, after(first.max(now)).unwrap_or(i64::MAX));
        return Outlook { has_ended, has_stopped: !has_ended, ..Outlook::default() };
    }
    let left = scheduler.limit.map_or(u64::MAX, |limit| limit.saturating_sub(scheduler.count));
    let further = std::iter::successors(after(first.max(now)), |at| after(*at))
        .take_while(|at| scheduler.end_at.is_none_or(|end| *at <= end))
        .take(usize::try_from(left).unwrap_or(TIMES));
    let next_times = [first].into_iter().chain(further).take(TIMES).collect();
    Outlook { job_id, next_times, ..Outlook::default() }
}

/// Gives the time of a scheduler that comes after another one, if the server can know it.
fn rule_of(scheduler: &Scheduler) -> impl Fn(i64) -> Option<i64> {
    let (first, every) = (scheduler.next_at(), scheduler.every_ms.filter(|every| *every > 0));
    // BullMQ's workers may have another time zone or another rule. The pattern then does not lead to the time that they have found.
    let pattern =
        pattern_of(scheduler).filter(|it| after_in(it, first.saturating_sub(1)) == Some(first));
    move |at| match every {
        Some(every) => Some(later(at, every - at.abs_diff(first) % every)),
        None => after_in(pattern.as_ref()?, at),
    }
}

/// The five fields of its pattern, and the milliseconds that a field for the second adds, as BullMQ has it.
fn pattern_of(scheduler: &Scheduler) -> Option<(Cron, i64)> {
    let fields = Vec::from_iter(scheduler.pattern.as_ref()?.split_whitespace());
    let (second, fields) = match &fields[..] {
        [second, rest @ ..] if rest.len() == 5 => (second.parse::<u8>().ok()?, rest),
        all => (0, all),
    };
    let zone = zone_name(scheduler).ok()?;
    let cron = Cron::parse(&format!("CRON_TZ={zone} {}", fields.join(" "))).ok()?;
    Some((cron, i64::from(second) * 1000))
}

fn after_in((cron, shift): &(Cron, i64), at: i64) -> Option<i64> {
    let next = cron.next_after(at.saturating_sub(*shift).checked_mul(1_000_000)?)?;
    Some(next / 1_000_000 + shift)
}
