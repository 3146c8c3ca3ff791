//! When runs move, and when packs go. Nothing here waits, or reads a clock.

use std::time::Duration;

use engine::Namespace;
use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use store::packs::Pack;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// How long after their close the runs of a namespace move. `None` if they expire before a move pays off.
pub(crate) fn delay(namespace: &Namespace, after: Duration) -> Option<Duration> {
    if namespace.is_archived {
        return Some(after.min(namespace.retention));
    }
    (namespace.retention > after.saturating_add(gathering(after))).then_some(after)
}

/// How long the mover waits for more runs, so that packs are few and large.
pub(crate) fn gathering(delay: Duration) -> Duration {
    (delay / 10).clamp(SECOND / 2, 30 * MINUTE)
}

/// The pause before the next attempt, when attempts have failed for this long.
pub(crate) fn pause_after_failures(failing: Duration) -> Duration {
    (failing / 4).clamp(SECOND / 4, 30 * SECOND)
}

/// The pause before the next check of a run that has had to stay for this long.
pub(crate) fn pause_after_staying(staying: Duration) -> Duration {
    (staying / 4).clamp(SECOND / 2, HOUR)
}

/// The pause after reading runs. The mover works half of the time at most, and reads at most 5,000 runs a second. The limit lets
/// it keep up on a server that is slow because it is busy.
pub(crate) fn rest(worked: Duration, runs: usize) -> Duration {
    let at_full_rate = Duration::from_micros(200 * runs as u64).saturating_sub(worked);
    worked.min(SECOND / 10).max(at_full_rate)
}

/// Whether the garbage collector gives an upload up. The mover renews the row with each attempt.
pub(crate) fn is_abandoned(row: &Pack, has_uploader: bool, now: Timestamp) -> bool {
    // The leader may not have heard of a node that has just joined.
    now.since(Timestamp(row.since)) >= if has_uploader { HOUR } else { 3 * SECOND }
}

/// When a retired pack may be deleted. That cannot be undone, so it waits while the clock is in doubt.
pub(crate) fn deletable_at(row: &Pack, keep: Duration, time: &SteadyTime) -> Timestamp {
    time.certain_at(Timestamp(row.since), keep, Duration::ZERO)
}

/// The pause between two rounds of the garbage collector. `changed` is the time since it took over or a namespace changed, and
/// `idle` the time since it or a shard of its node wrote.
pub(crate) fn collection_pause(keep: Duration, changed: Duration, idle: Duration) -> Duration {
    let usual = (keep / 10).max((idle / 2).min(MINUTE));
    usual.min(changed / 2).clamp(SECOND, HOUR)
}

#[cfg(test)]
mod tests {
    use store::packs::PackState;

    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    #[test]
    fn runs_move_if_they_outlive_the_move_or_are_archived() {
        let delay = |retention, is_archived| {
            let (id, name, search_attributes) = Default::default();
            delay(&Namespace { id, name, retention, is_archived, search_attributes }, DAY)
        };
        assert_eq!(delay(30 * DAY, false), Some(DAY));
        assert_eq!(delay(DAY + MINUTE, false), None);
        assert_eq!(delay(HOUR, true), Some(HOUR));
        assert_eq!(delay(30 * DAY, true), Some(DAY));
    }

    #[test]
    fn no_pack_is_deleted_while_the_clock_is_in_doubt() {
        let retired = Timestamp(1_800_000_000_000_000_000);
        let (id, namespace, body) = Default::default();
        let (state, since, closed) = (PackState::Retired, retired.0, (0, 0));
        let row =
            Pack { id, namespace, revision: 1, state, since, bytes: 0, runs: 0, closed, body };
        let mut time = SteadyTime::of(retired);
        assert_eq!(deletable_at(&row, DAY, &time), retired.after(DAY));
        time.read(retired.after(40 * DAY), SECOND);
        assert!(deletable_at(&row, DAY, &time) > time.time());
    }

    #[test]
    fn the_garbage_collector_rests_unless_something_has_changed() {
        assert_eq!(collection_pause(35 * DAY, DAY, Duration::ZERO), HOUR);
        assert_eq!(collection_pause(35 * DAY, Duration::ZERO, DAY), SECOND);
        assert_eq!(collection_pause(SECOND, DAY, Duration::ZERO), SECOND);
        assert_eq!(collection_pause(SECOND, DAY, DAY), MINUTE);
    }
}
