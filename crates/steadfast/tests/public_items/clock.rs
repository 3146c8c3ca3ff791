//! `steadfast::clock` and `steadfast::time_skipping`.

use std::fmt::Debug;
use std::sync::Arc;

use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use node::time_skipping::NotLocked;
use steadfast::clock::{Clock, SystemClock, Waits};
use steadfast::store::{Store, StoreError, StoreFuture};
use steadfast::time_skipping::TimeSkipping;

implementable! {
    Clock requires {
        fn now(&self) -> Timestamp;
    }
    provides {
        fn read(&self) -> SteadyTime;
        fn before_jump(&self) -> Option<SteadyTime>;
        fn commits(&self, store: &dyn Store);
        fn turned(&self, shard: u32, waits: &mut dyn FnMut() -> Waits);
    }
}
trait_object! { Clock: Send, Sync }

implements! { SystemClock: Debug, Default, Clock, Send, Sync }
const _: &str = SystemClock::KEY;
const _: fn(&SystemClock, &dyn Store) -> StoreFuture<()> = SystemClock::save;

fn system_clock_open(
    store: &dyn Store,
) -> impl Future<Output = Result<SystemClock, StoreError>> + Send {
    SystemClock::open(store)
}

all_variants! { Waits { Busy, Idle { at_work: usize, next: Option<Timestamp> } } }
implements! { Waits: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

implements! { TimeSkipping: Clock, Send, Sync }
const _: fn(bool) -> Arc<TimeSkipping> = TimeSkipping::new;
const _: fn(&TimeSkipping) = TimeSkipping::lock;
const _: fn(&TimeSkipping) -> Result<(), NotLocked> = TimeSkipping::unlock;

fn time_skipping_sleep_until(
    this: &TimeSkipping,
    at: Timestamp,
) -> impl Future<Output = ()> + Send {
    TimeSkipping::sleep_until(this, at)
}

fn time_skipping_unlock_until(
    this: &TimeSkipping,
    at: Timestamp,
) -> impl Future<Output = Result<(), NotLocked>> + Send {
    TimeSkipping::unlock_until(this, at)
}

/// No crate exports the type of its argument.
fn time_skipping_run(this: Arc<TimeSkipping>) -> Option<impl Future<Output = ()> + Send> {
    None.map(|shards| TimeSkipping::run(this, shards))
}
