//! What one namespace or one caller uses, and whether its quota allows one more call. Pure: a time is the span since the
//! server started.

use std::time::Duration;

use proto::steadfast::api::v1::Quota;
use uuid::Uuid;

pub(super) use crate::schemas::cluster::Used;

/// Rates are those of this many seconds.
const SECONDS: usize = 5;
/// When a caller may try again, if that depends on others.
const SOON: Duration = Duration::from_secs(1);
/// Absorbs the rounding of fractions, so that a rate of 10 allows a call after exactly 100 ms.
const ROUNDING: f64 = 1e-9;

/// With room for fewer calls, a node of a cluster asks the others before it decides.
const ROOM_MIN: i64 = 20;
/// The nodes of a cluster may use the same room at the same moment. Later calls make up for the calls of this many seconds.
const DEBT_MAX: f64 = 10.0;

/// One of the limits of a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    RequestsPerSecond,
    StartsPerSecond,
    ConcurrentRequests,
    OpenExecutions,
}

/// What a call counts as.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cost {
    pub request: bool,
    /// It needs a place among the concurrent requests. Other requests take one even if none is free.
    pub needs_place: bool,
    pub start: bool,
    /// It may add to the open executions.
    pub opens: bool,
}

impl Used {
    pub(super) fn append(&mut self, later: Self) {
        *self = Self {
            requests: self.requests.saturating_add(later.requests),
            starts: self.starts.saturating_add(later.starts),
            batch_calls: self.batch_calls.saturating_add(later.batch_calls),
            openings_ended: self.openings_ended.saturating_add(later.openings_ended),
            refused: self.refused.saturating_add(later.refused),
            ..later
        };
    }
}

/// The last message of another node about a meter.
#[derive(Debug)]
struct Heard {
    node: Uuid,
    number: u64,
    used: Used,
}

fn count_if(counter: &mut u32, counts: bool) {
    *counter = counter.saturating_add(counts.into());
}

/// A leaky bucket that holds the calls of one second. It gets its rate with each use, so a new quota applies at once.
#[derive(Debug, Default)]
struct Bucket {
    level: f64,
    at: Duration,
    /// The rate at which it last got calls of other nodes, if it has.
    shared_at: Option<f64>,
}

impl Bucket {
    fn level(&self, rate: f64, now: Duration) -> f64 {
        // What a higher rate has allowed is no debt under a lower one.
        let has_debts = self.shared_at.is_some_and(|shared_at| shared_at <= rate);
        let level_max = if has_debts { rate.max(1.0) * DEBT_MAX } else { rate.max(1.0) + 1.0 };
        let level = self.level.min(level_max);
        (level - now.saturating_sub(self.at).as_secs_f64() * rate).max(0.0)
    }

    /// How long until one more call fits, unless it fits now. A rate of zero is no limit.
    fn wait(&self, rate: f64, now: Duration) -> Option<Duration> {
        let excess = self.level(rate, now) + 1.0 - rate.max(1.0);
        let is_full = rate > 0.0 && excess > ROUNDING;
        is_full.then(|| Duration::try_from_secs_f64(excess / rate).unwrap_or(Duration::MAX))
    }

    fn add(&mut self, rate: f64, now: Duration) {
        let level = if rate > 0.0 { self.level(rate, now) + 1.0 } else { 0.0 };
        (self.level, self.at) = (level, now);
    }

    /// Adds calls that other nodes have allowed.
    fn add_shared(&mut self, calls: u32, rate: f64, now: Duration) {
        let level = if rate > 0.0 { self.level(rate, now) + f64::from(calls) } else { 0.0 };
        *self = Self { level, at: now, shared_at: Some(rate) };
    }

    fn is_almost_full(&self, rate: f64, now: Duration) -> bool {
        rate > 0.0 && rate - self.level(rate, now) < ROOM_MIN as f64
    }
}

/// The calls of each of the last seconds, with the number of that second.
#[derive(Debug, Default)]
struct Recent([(u64, u32); SECONDS]);

impl Recent {
    fn add(&mut self, calls: u32, now: Duration) {
        let second = now.as_secs();
        let slot = &mut self.0[(second % SECONDS as u64) as usize];
        *slot = (second, if slot.0 == second { slot.1.saturating_add(calls) } else { calls });
    }

    /// Rounded to hundredths.
    fn per_second(&self, now: Duration) -> f64 {
        let recent = self.0.iter().filter(|(second, _)| second + SECONDS as u64 > now.as_secs());
        let calls: f64 = recent.map(|(_, calls)| f64::from(*calls)).sum();
        let span = (SECONDS - 1) as f64 + now.as_secs_f64().fract();
        (calls / span * 100.0).round() / 100.0
    }
}

/// The open executions that the store has counted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Count {
    pub(super) open: u64,
    /// [`Meter::openings_ended`] when the count began. The count has seen all that these calls did.
    pub(super) openings_ended: u64,
    /// Workers and schedules open executions without a call that counts, so the count gets old.
    pub(super) good_until: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Meter {
    requests: Bucket,
    starts: Bucket,
    batch_calls: Bucket,
    recent_requests: Recent,
    recent_starts: Recent,
    /// The calls in progress here, and what other nodes have not been told yet.
    own: Used,
    elsewhere: Vec<Heard>,
    /// How many calls that may open an execution have ended, on any node.
    pub(super) openings_ended: u64,
    pub(super) count: Option<Count>,
    pub(super) refused: i64,
    pub(super) refused_at: Option<Duration>,
}

impl Meter {
    /// The limit that does not allow a call, and when the caller may try again. Changes nothing.
    pub(super) fn objection(
        &self,
        quota: &Quota,
        cost: Cost,
        now: Duration,
    ) -> Option<(Limit, Duration)> {
        let is_full = |used: i64, max: i64| max > 0 && used >= max;
        if cost.request
            && let Some(wait) = self.requests.wait(quota.requests_per_second, now)
        {
            Some((Limit::RequestsPerSecond, wait))
        } else if cost.start
            && let Some(wait) = self.starts.wait(quota.starts_per_second, now)
        {
            Some((Limit::StartsPerSecond, wait))
        } else if cost.needs_place && is_full(self.in_progress(), quota.concurrent_requests) {
            Some((Limit::ConcurrentRequests, SOON))
        } else if cost.opens && is_full(self.open_at_most(), quota.open_executions) {
            Some((Limit::OpenExecutions, SOON))
        } else {
            None
        }
    }

    /// Whether the calls that other nodes have not reported yet may decide about this one. They cannot make room in a rate.
    pub(super) fn is_close(&self, quota: &Quota, cost: Cost, now: Duration) -> bool {
        use Limit::{RequestsPerSecond, StartsPerSecond};
        if let Some((limit, _)) = self.objection(quota, cost, now) {
            return !matches!(limit, RequestsPerSecond | StartsPerSecond);
        }
        let is_almost_full = |used: i64, max: i64| max > 0 && max - used < ROOM_MIN;
        cost.request && self.requests.is_almost_full(quota.requests_per_second, now)
            || cost.start && self.starts.is_almost_full(quota.starts_per_second, now)
            || cost.needs_place && is_almost_full(self.in_progress(), quota.concurrent_requests)
            || cost.opens && is_almost_full(self.open_at_most(), quota.open_executions)
    }

    fn of_all_nodes(&self) -> impl Iterator<Item = &Used> {
        self.elsewhere.iter().map(|heard| &heard.used).chain([&self.own])
    }

    fn in_progress(&self) -> i64 {
        self.of_all_nodes().map(|used| used.in_progress).sum()
    }

    /// The last count, and all that calls may have opened since.
    fn open_at_most(&self) -> i64 {
        let open = self
            .count
            .map(|count| count.open + self.openings_ended.saturating_sub(count.openings_ended));
        let opening = self.of_all_nodes().map(|used| used.opening).sum();
        open.and_then(|open| i64::try_from(open).ok()).unwrap_or(i64::MAX).saturating_add(opening)
    }

    pub(super) fn begin(&mut self, quota: &Quota, cost: Cost, now: Duration) {
        if cost.request {
            self.requests.add(quota.requests_per_second, now);
            self.recent_requests.add(1, now);
        }
        if cost.start {
            self.starts.add(quota.starts_per_second, now);
            self.recent_starts.add(1, now);
        }
        count_if(&mut self.own.requests, cost.request);
        count_if(&mut self.own.starts, cost.start);
        self.own.in_progress += i64::from(cost.request);
        self.own.opening += i64::from(cost.opens);
    }

    pub(super) fn end(&mut self, cost: Cost) {
        self.own.in_progress -= i64::from(cost.request);
        self.own.opening -= i64::from(cost.opens);
        count_if(&mut self.own.openings_ended, cost.opens);
        self.openings_ended += u64::from(cost.opens);
    }

    pub(super) fn refuse(&mut self, now: Duration) {
        count_if(&mut self.own.refused, true);
        (self.refused, self.refused_at) = (self.refused + 1, Some(now));
    }

    /// What other nodes have not been told yet.
    pub(super) fn take_news(&mut self) -> Used {
        let Used { in_progress, opening, .. } = self.own;
        std::mem::replace(&mut self.own, Used { in_progress, opening, ..Used::default() })
    }

    /// Counts what another node has said in its message with this number.
    pub(super) fn hear(
        &mut self,
        quota: &Quota,
        (node, number): (Uuid, u64),
        used: Used,
        now: Duration,
    ) {
        self.requests.add_shared(used.requests, quota.requests_per_second, now);
        self.starts.add_shared(used.starts, quota.starts_per_second, now);
        self.batch_calls.add_shared(used.batch_calls, quota.requests_per_second / 2.0, now);
        self.recent_requests.add(used.requests, now);
        self.recent_starts.add(used.starts, now);
        self.openings_ended += u64::from(used.openings_ended);
        if used.refused > 0 {
            (self.refused, self.refused_at) = (self.refused + i64::from(used.refused), Some(now));
        }
        if !self.elsewhere.iter().any(|heard| heard.node == node && heard.number > number) {
            self.forget(node);
            self.elsewhere.push(Heard { node, number, used });
        }
    }

    /// The calls in progress on this node no longer count.
    pub(super) fn forget(&mut self, node: Uuid) {
        self.elsewhere.retain(|heard| heard.node != node);
    }

    /// Counts a call of a batch operation, or says how long it must wait. Batch operations get half of the rate, whatever
    /// clients do: one may be there to clean up after a flood, and it must leave room for clients.
    pub(super) fn batch_call(&mut self, quota: &Quota, now: Duration) -> Result<(), Duration> {
        let rate = quota.requests_per_second;
        self.batch_calls.wait(rate / 2.0, now).map_or(Ok(()), Err)?;
        self.batch_calls.add(rate / 2.0, now);
        self.requests.add(rate, now);
        self.recent_requests.add(1, now);
        count_if(&mut self.own.requests, true);
        count_if(&mut self.own.batch_calls, true);
        Ok(())
    }

    pub(super) fn usage(&self, now: Duration) -> Quota {
        Quota {
            requests_per_second: self.recent_requests.per_second(now),
            starts_per_second: self.recent_starts.per_second(now),
            concurrent_requests: self.in_progress(),
            open_executions: self.count.map_or(0, |count| count.open.cast_signed()),
        }
    }

    /// Whether a new meter would allow no more than this one.
    pub(super) fn is_idle(&self, quota: &Quota, now: Duration) -> bool {
        self.in_progress() == 0
            && self.requests.level(quota.requests_per_second, now) == 0.0
            && self.starts.level(quota.starts_per_second, now) == 0.0
    }
}
