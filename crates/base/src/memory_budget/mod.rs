//! The one budget for all memory that grows with load or data (docs/internals/memory.md).
//!
//! Something may begin while the bytes in use are below its [mark]. The bytes of its own namespace count twice, so
//! a namespace leaves as much as it takes. Except for new work, each kind of thing also has a reserve, so no kind can wait for
//! ever behind another.

mod need;
mod share;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

pub use self::need::{CALL_BYTES, Need, SMALL_MAX, Size, Urgency, Use};
use self::need::{CLASSES, Class, index_of, mark};
use self::share::BySize;
pub use self::share::Share;
use crate::fair_queue::FairQueue;
use crate::hash::HashMap;
use crate::sync::{Mutex, lock};

/// The reserve of a class is this fraction of the budget.
const RESERVES_PER_BUDGET: usize = 32;
/// After so many waits have begun, those that have given up leave their lines.
const SWEEP_EVERY: usize = 1024;
/// How long a client's call waits for memory.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// How long a refusal is reported. The log has one warning in this time.
const REFUSAL_KEPT: Duration = Duration::from_secs(60);

pub struct MemoryBudget {
    bytes: usize,
    used: BySize,
    by_use: [AtomicUsize; Use::ALL.len()],
    by_class: [AtomicUsize; CLASSES],
    by_namespace: Mutex<HashMap<Uuid, Arc<BySize>>>,
    /// Namespaces take turns in each line. No line is empty.
    waiting: Mutex<Lines>,
    has_waiters: AtomicBool,
    /// How many waits have begun.
    waits: AtomicUsize,
    refusals: AtomicU64,
    last_refusal: Mutex<Option<Refusal>>,
}

type Waiter = (Need, oneshot::Sender<Share>);
type Lines = BTreeMap<Class, FairQueue<Option<Uuid>, Waiter>>;

/// A line that stays without memory would otherwise keep all waiters that have given up.
fn remove_gone(lines: &mut Lines) {
    lines.values_mut().for_each(|line| line.retain(|(_, sender)| !sender.is_closed()));
    lines.retain(|_, line| !line.is_empty());
}

struct Refusal {
    full: Full,
    at: Instant,
    logged_at: Instant,
}

/// The budget has refused something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the server is short of memory, mostly because of {}; try again later, or raise its memory limit",
    .most.words()
)]
pub struct Full {
    /// What has the most memory.
    pub most: Use,
}

impl MemoryBudget {
    pub fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            bytes,
            used: BySize::default(),
            by_use: Default::default(),
            by_class: std::array::from_fn(|_| AtomicUsize::new(0)),
            by_namespace: Mutex::default(),
            waiting: Mutex::default(),
            has_waiters: AtomicBool::new(false),
            waits: AtomicUsize::new(0),
            refusals: AtomicU64::new(0),
            last_refusal: Mutex::default(),
        })
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn used_by(&self, what: Use) -> usize {
        self.by_use[what as usize].load(Ordering::Relaxed)
    }

    /// An empty share, for memory that nobody can refuse. [`Share::resize`] counts it. `size` is that of its parts.
    pub fn share(self: &Arc<Self>, what: Use, size: Size, namespace: Option<Uuid>) -> Share {
        let namespace = namespace.map(|id| self.account(id));
        Share { budget: Arc::clone(self), what, size, namespace, class: None, bytes: 0 }
    }

    /// Counts one thing that nobody can refuse.
    pub fn count(self: &Arc<Self>, what: Use, namespace: Option<Uuid>, bytes: usize) -> Share {
        let mut share = self.share(what, Size::of(bytes), namespace);
        share.resize(bytes);
        share
    }

    /// Counts a message that leaves memory without further work of the server. What [waits to send](Need::to_send) waits for these.
    pub fn count_moving(self: &Arc<Self>, bytes: usize) -> Share {
        self.grant(Need::to_send(None, bytes))
    }

    /// Whether something may begin now.
    pub fn has_room(&self, need: Need) -> bool {
        self.fits(need.class(), need.namespace)
    }

    /// Takes memory if there is some, and nothing alike of the same namespace waits for it.
    pub fn try_take(self: &Arc<Self>, need: Need) -> Option<Share> {
        let is_behind = self.has_waiters.load(Ordering::SeqCst)
            && lock(&self.waiting).get(&need.class()).is_some_and(|line| line.has(&need.namespace));
        (!is_behind && self.has_room(need)).then(|| self.grant(need))
    }

    /// A larger share for something that has had its turn already, if there is memory.
    pub fn try_replace(self: &Arc<Self>, need: Need) -> Option<Share> {
        self.has_room(need).then(|| self.grant(need))
    }

    /// Waits for memory.
    pub async fn take(self: &Arc<Self>, need: Need) -> Share {
        if let Some(share) = self.try_take(need) {
            return share;
        }
        let (sender, receiver) = oneshot::channel();
        {
            let mut waiting = lock(&self.waiting);
            if self.waits.fetch_add(1, Ordering::Relaxed).is_multiple_of(SWEEP_EVERY) {
                remove_gone(&mut waiting);
            }
            waiting.entry(need.class()).or_default().push(need.namespace, (need, sender));
            self.has_waiters.store(true, Ordering::SeqCst);
        }
        // Memory may have become free before the flag was set.
        self.serve_waiters();
        receiver.await.unwrap_or_else(|_| unreachable!("a waiter leaves its line with a share"))
    }

    /// As [`Self::take`], for a client that waits for the answer.
    ///
    /// # Errors
    /// There is no memory for some time.
    pub async fn take_in_time(self: &Arc<Self>, need: Need) -> Result<Share, Full> {
        match self.try_take(need) {
            Some(share) => Ok(share),
            None => timeout(WAIT_MAX, self.take(need)).await.map_err(|_| self.refuse()),
        }
    }

    /// Takes or refuses a call that has arrived. It cannot wait, because it has its memory already. A large one has waited before
    /// its connection has read it, so its mark is an eighth higher, and its namespace counts only once.
    ///
    /// # Errors
    /// There is no memory for it.
    pub fn admit(self: &Arc<Self>, need: Need) -> Result<Share, Full> {
        let is_large = Size::of(need.bytes) == Size::Large;
        let is_below = || self.used.all() < self.eighths(mark(need.urgency, Size::Large) + 1);
        match is_large && is_below() || self.has_room(need) {
            true => Ok(self.grant(need)),
            false => Err(self.refuse()),
        }
    }

    /// Notes that a client is refused for a lack of memory, and says why.
    pub fn refuse(&self) -> Full {
        let most = Use::ALL.into_iter().max_by_key(|what| self.used_by(*what));
        let (full, now) = (Full { most: most.unwrap_or(Use::Calls) }, Instant::now());
        self.refusals.fetch_add(1, Ordering::Relaxed);
        let mut last = lock(&self.last_refusal);
        let logged_at = last.as_ref().map(|it| it.logged_at).filter(|at| now < *at + REFUSAL_KEPT);
        if logged_at.is_none() {
            tracing::warn!(cause = full.most.words(), "calls are refused for a lack of memory");
        }
        *last = Some(Refusal { full, at: now, logged_at: logged_at.unwrap_or(now) });
        full
    }

    pub fn refusals(&self) -> u64 {
        self.refusals.load(Ordering::Relaxed)
    }

    /// The last refusal, if it is recent.
    pub fn recent_refusal(&self) -> Option<Full> {
        let last = lock(&self.last_refusal);
        last.as_ref().filter(|it| it.at.elapsed() < REFUSAL_KEPT).map(|it| it.full)
    }

    /// Whether a task or a job of this namespace waits for memory.
    pub fn holds_back(&self, namespace: Uuid) -> bool {
        let mut waiting = lock(&self.waiting);
        remove_gone(&mut waiting);
        let is_of_step =
            |(what, urgency, _): Class| urgency == Urgency::Accepted && what != Use::AppCalls;
        let mut of_steps = waiting.iter().filter(|(class, _)| is_of_step(**class));
        of_steps.any(|(_, line)| line.has(&Some(namespace)))
    }

    fn eighths(&self, count: usize) -> usize {
        self.bytes / 8 * count
    }

    fn fits(&self, class: Class, namespace: Option<Uuid>) -> bool {
        let (_, urgency, size) = class;
        let of_class = self.by_class[index_of(class)].load(Ordering::SeqCst);
        let has_reserve = urgency != Urgency::New && of_class <= self.bytes / RESERVES_PER_BUDGET;
        let mark = self.eighths(mark(urgency, size));
        // No namespace has more than all, so this needs no lock.
        if has_reserve || 2 * self.used.all() < mark {
            return true;
        }
        let own = namespace.map(|id| self.account(id)).unwrap_or_default();
        match size {
            Size::Large => self.used.all() + own.all() < mark,
            Size::Small => {
                self.used.of(Size::Small) + self.large_beside_small() + own.of(Size::Small) < mark
            }
        }
    }

    /// One large thing may go far beyond its mark. Small things still get the part that is kept for them.
    fn large_beside_small(&self) -> usize {
        self.used.of(Size::Large).min(self.eighths(mark(Urgency::New, Size::Large)))
    }

    fn grant(self: &Arc<Self>, need: Need) -> Share {
        let mut share = self.share(need.what, Size::of(need.bytes), need.namespace);
        share.class = Some(need.class());
        share.resize(need.bytes);
        share
    }

    fn account(&self, namespace: Uuid) -> Arc<BySize> {
        let mut all = lock(&self.by_namespace);
        if let Some(known) = all.get(&namespace) {
            return Arc::clone(known);
        }
        if all.len() == all.capacity() {
            all.retain(|_, account| Arc::strong_count(account) > 1);
        }
        Arc::clone(all.entry(namespace).or_default())
    }

    fn serve_waiters(self: &Arc<Self>) {
        while self.has_waiters.load(Ordering::SeqCst)
            && let Some((sender, share)) = self.grant_next()
        {
            // If the waiter has just given up, its share goes to the next one.
            drop(sender.send(share));
        }
    }

    /// Grants the need of the most urgent waiter that may begin.
    fn grant_next(self: &Arc<Self>) -> Option<(oneshot::Sender<Share>, Share)> {
        let mut waiting = lock(&self.waiting);
        let mut lines = Vec::from_iter(waiting.iter_mut());
        lines.sort_by_key(|((_, urgency, _), _)| std::cmp::Reverse(*urgency));
        let next = lines.into_iter().find_map(|(class, line)| {
            let mut fitting = std::iter::from_fn(|| line.pop_if(|of| self.fits(*class, *of)));
            fitting.find(|(_, (_, sender))| !sender.is_closed())
        });
        waiting.retain(|_, line| !line.is_empty());
        self.has_waiters.store(!waiting.is_empty(), Ordering::SeqCst);
        next.map(|(_, (need, sender))| (sender, self.grant(need)))
    }
}
