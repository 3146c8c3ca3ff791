//! A rate limit as a bucket of tokens. It is stored as the time at which the next token is available (the "generic cell
//! rate algorithm"), so nothing runs while no one asks.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

const SECOND_NS: i64 = 1_000_000_000;

/// Unused tokens of this last period may be used at once.
pub(super) const BURST_NS: i64 = SECOND_NS;

/// Later than any real time (year 2225).
pub(super) const NEVER_NS: i64 = 7 << 60;

/// How often something may happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Pace {
    #[default]
    Unlimited,
    Never,
    /// Once per this many nanoseconds.
    Every(i64),
}

impl Pace {
    /// From a rate per second. `None` and "not a number" mean no limit. Zero, negative rates, and less than one in 31
    /// years mean never.
    pub(super) fn new(rate: Option<f64>) -> Self {
        match rate.filter(|rate| !rate.is_nan()) {
            None => Self::Unlimited,
            Some(rate) if rate > 1e-9 => Self::Every((SECOND_NS as f64 / rate) as i64),
            Some(_) => Self::Never,
        }
    }

    /// The pace of a key with this weight.
    pub(super) fn weighted(self, weight: f32) -> Self {
        match self {
            Self::Every(interval_ns) => {
                Self::Every((interval_ns as f64 / f64::from(weight)) as i64)
            }
            other => other,
        }
    }

    /// When the next token is available, after one was taken at `now_ns`.
    pub(super) fn after(self, ready_ns: i64, now_ns: i64) -> i64 {
        match self {
            Self::Unlimited => 0,
            Self::Never => NEVER_NS,
            Self::Every(interval_ns) => {
                ready_ns.max(now_ns - BURST_NS).saturating_add(interval_ns).min(NEVER_NS)
            }
        }
    }

    /// Caps `ready_ns`, the time of the next token, at one interval plus the burst from now. So a
    /// delay that was computed for a slower rate does not outlast a change of the rate.
    pub(super) fn clip(self, ready_ns: i64, now_ns: i64) -> i64 {
        match self {
            Self::Unlimited => 0,
            Self::Never => NEVER_NS,
            Self::Every(interval_ns) => {
                ready_ns.min(now_ns.saturating_add(interval_ns).saturating_add(BURST_NS))
            }
        }
    }
}

/// A rate limit and its state. All parts of a queue, one per worker version, share it, but each is used on its own. So
/// this is a handle, and its numbers can be read and changed at any time.
#[derive(Clone, Debug, Default)]
pub struct RateLimit {
    numbers: Arc<Numbers>,
}

/// The state of a rate limit, from which it continues after a restart.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateLimitState {
    /// When the next task may leave, in nanoseconds since the epoch.
    pub ready_ns: i64,
    /// The rate that the last worker asked for, in tasks per second.
    pub worker_rate: Option<f64>,
}

#[derive(Debug)]
struct Numbers {
    ready_ns: AtomicI64,
    /// The bits of a rate per second. "Not a number" means none.
    api_rate: AtomicU64,
    worker_rate: AtomicU64,
}

impl Default for Numbers {
    fn default() -> Self {
        Self {
            ready_ns: AtomicI64::new(0),
            api_rate: AtomicU64::new(f64::NAN.to_bits()),
            worker_rate: AtomicU64::new(f64::NAN.to_bits()),
        }
    }
}

fn load(rate: &AtomicU64) -> Option<f64> {
    Some(f64::from_bits(rate.load(Ordering::Relaxed))).filter(|rate| !rate.is_nan())
}

fn store(rate: &AtomicU64, value: Option<f64>) {
    rate.store(value.unwrap_or(f64::NAN).to_bits(), Ordering::Relaxed);
}

impl RateLimit {
    /// A limit that continues from a stored state.
    pub fn resumed(state: RateLimitState) -> Self {
        let limit = Self::default();
        store(&limit.numbers.worker_rate, state.worker_rate);
        limit.change(|_| state.ready_ns);
        limit
    }

    /// The state of a slow limit, of one task per second or less. Faster limits may start again from zero.
    pub fn slow_state(&self) -> Option<RateLimitState> {
        match self.pace() {
            Pace::Every(interval_ns) if interval_ns >= SECOND_NS => {
                Some(RateLimitState { ready_ns: self.ready_ns(), worker_rate: self.worker_rate() })
            }
            Pace::Every(_) | Pace::Unlimited | Pace::Never => None,
        }
    }

    /// Whether the last worker has asked for a limit.
    pub fn is_set_by_worker(&self) -> bool {
        // The Go SDK sends this rate if its user has set none.
        self.worker_rate().is_some_and(|rate| rate < 100_000.0)
    }

    /// Whether the next task must wait, so that the limit must not be forgotten.
    pub fn is_spent(&self, now_ns: i64) -> bool {
        (now_ns + 1..NEVER_NS).contains(&self.ready_ns())
    }

    /// Whether several parts of a queue (one per worker version) share this limit. The registry of
    /// the queues holds one handle too, so that takes more than two.
    pub(super) fn has_parts(&self) -> bool {
        Arc::strong_count(&self.numbers) > 2
    }

    /// The rate from UpdateTaskQueueConfig.
    pub(super) fn api_rate(&self) -> Option<f64> {
        load(&self.numbers.api_rate)
    }

    /// The rate that the last worker asked for.
    pub(super) fn worker_rate(&self) -> Option<f64> {
        load(&self.numbers.worker_rate)
    }

    pub(super) fn set_api_rate(&self, rate: Option<f64>, now_ns: i64) {
        store(&self.numbers.api_rate, rate);
        self.clip(now_ns);
    }

    /// Returns whether tasks may leave sooner than before.
    pub(super) fn set_worker_rate(&self, rate: Option<f64>, now_ns: i64) -> bool {
        if self.worker_rate() == rate {
            return false;
        }
        store(&self.numbers.worker_rate, rate);
        let before_ns = self.ready_ns();
        self.clip(now_ns);
        self.ready_ns() < before_ns
    }

    fn pace(&self) -> Pace {
        Pace::new(self.api_rate().or(self.worker_rate()))
    }

    fn clip(&self, now_ns: i64) {
        let pace = self.pace();
        self.change(|ready_ns| pace.clip(ready_ns, now_ns));
    }

    pub(super) fn is_ready(&self, now_ns: i64) -> bool {
        if self.ready_ns() <= now_ns {
            return true;
        }
        // The clock may have been set back since the last token was taken.
        self.clip(now_ns);
        self.ready_ns() <= now_ns
    }

    pub(super) fn ready_ns(&self) -> i64 {
        self.numbers.ready_ns.load(Ordering::Relaxed)
    }

    pub(super) fn consume(&self, now_ns: i64) {
        let pace = self.pace();
        self.change(|ready_ns| pace.after(ready_ns, now_ns));
    }

    /// Returns one token.
    pub(super) fn refund(&self) {
        if let Pace::Every(interval_ns) = self.pace() {
            self.change(|ready_ns| ready_ns.saturating_sub(interval_ns));
        }
    }

    fn change(&self, to: impl Fn(i64) -> i64) {
        self.numbers.ready_ns.update(Ordering::Relaxed, Ordering::Relaxed, to);
    }
}
