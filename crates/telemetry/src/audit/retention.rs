//! Deletes the entries whose retention is over. It sleeps until the oldest entry is due, so an idle server runs no
//! periodic query.

use std::sync::Arc;
use std::time::Duration;

use clock::Clock;
use engine::values::time::Timestamp;
use store::{AuditQuery, SERIES_SPAN_MAX, Store, StoreError};
use tokio::sync::watch;

/// How many entries, or series of them, one commit deletes. Callers of all shards wait for that commit.
const COUNT_MAX: u32 = 256;
/// The pause after such a commit.
const PAUSE: Duration = Duration::from_millis(10);
/// Entries stay up to this long after their retention, so that they are deleted together.
const DELAY_MAX: Duration = Duration::from_secs(3600);
/// The pause after the store has failed.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// It deletes nothing until it has a retention.
pub(super) async fn run(
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    mut in_force: watch::Receiver<Option<Duration>>,
) {
    loop {
        let Ok(Some(retention)) = in_force.wait_for(Option::is_some).await.map(|it| *it) else {
            return;
        };
        let pause = match delete_some(store.as_ref(), clock.as_ref(), retention).await {
            Ok(pause) => pause,
            Err(StoreError::Closed) => return,
            Err(error) => {
                tracing::warn!(%error, "old entries of the audit log are not deleted");
                RETRY_AFTER
            }
        };
        if let Ok(Err(_)) = tokio::time::timeout(pause, in_force.changed()).await {
            return;
        }
    }
}

pub(super) async fn oldest(store: &dyn Store) -> Result<Option<Timestamp>, StoreError> {
    let query = AuditQuery { oldest_first: true, count_max: 1, ..AuditQuery::default() };
    Ok(store.audit_list(query).await?.entries.pop().map(|entry| Timestamp(entry.time)))
}

/// Without a delay, a steady stream of entries would cause a commit after each pause.
pub(super) fn delay(retention: Duration) -> Duration {
    (retention / 10).clamp(SERIES_SPAN_MAX, DELAY_MAX)
}

/// Deletes some entries whose retention is over. Returns how long to wait before the next call.
async fn delete_some(
    store: &dyn Store,
    clock: &dyn Clock,
    retention: Duration,
) -> Result<Duration, StoreError> {
    let oldest = oldest(store).await?;
    let time = clock.read();
    let now = time.time();
    let oldest = oldest.map_or(now, |oldest| oldest.min(now));
    let delay = delay(retention);
    // A deletion cannot be undone, so it waits while the clock is in doubt.
    let due = time.certain_at(oldest, retention, Duration::ZERO).after(delay);
    if due > now {
        return Ok(due.since(now));
    }
    // The time by which the server is ahead of the wall clock may not have passed.
    let last = now.before(retention).before(time.ahead()).max(oldest.after(delay));
    store.audit_trim(last.0 + 1, COUNT_MAX).await?;
    Ok(PAUSE)
}

#[cfg(test)]
mod tests {
    use engine::values::steady_time::SteadyTime;
    use store::{AuditEntry, MemoryStore};

    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    struct Stopped(SteadyTime);

    impl Clock for Stopped {
        fn now(&self) -> Timestamp {
            self.0.time()
        }

        fn read(&self) -> SteadyTime {
            self.0
        }
    }

    #[tokio::test]
    async fn old_entries_are_deleted_unless_the_clock_is_in_doubt() {
        let day = |number: u32| Timestamp(0).after(DAY * number);
        let store = MemoryStore::new();
        let entry = |number| AuditEntry { time: day(number).0, ..AuditEntry::default() };
        store.audit_append([1, 2, 5].map(entry).into()).await.unwrap();
        let step = async |time| {
            let pause = delete_some(&store, &Stopped(time), 10 * DAY).await.unwrap();
            (pause, store.audit_list(AuditQuery::default()).await.unwrap().entries.len())
        };
        assert_eq!(step(SteadyTime::of(day(10))).await, (DAY + DELAY_MAX, 3));
        assert_eq!(step(SteadyTime::first(day(13))).await.1, 3);
        assert_eq!(step(SteadyTime::of(day(13))).await, (PAUSE, 1));
        assert_eq!(step(SteadyTime::of(day(13))).await, (2 * DAY + DELAY_MAX, 1));
        assert_eq!(step(SteadyTime::of(day(15))).await, (DELAY_MAX, 1));
        assert_eq!(step(SteadyTime::of(day(16))).await, (PAUSE, 0));
        assert_eq!(step(SteadyTime::of(day(16))).await, (10 * DAY + DELAY_MAX, 0));
    }
}
