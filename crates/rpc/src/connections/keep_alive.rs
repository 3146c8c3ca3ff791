//! How long a connection lasts, and how the server finds out that its client is gone (docs/reference/cluster.md#rebalancing-connections).

use std::time::Duration;

/// Stands for no limit. Timers cannot take every longer time.
const NEVER: Duration = Duration::from_secs(365 * 24 * 3600);
/// A shorter age would leave a client no time to work, and more pings would keep the server busy.
const SHORTEST: Duration = Duration::from_secs(1);

/// The settings `frontend.keepAlive…`. Zero is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeepAlive {
    /// After this time, a client is asked to connect again, so that clients spread over the nodes.
    pub age_max: Duration,
    /// How long gRPC calls may continue after that.
    pub age_grace: Duration,
    /// How long a gRPC client may be silent before it gets a ping.
    pub ping_after: Duration,
    pub ping_timeout: Duration,
}

impl Default for KeepAlive {
    fn default() -> Self {
        Self {
            age_max: Duration::from_secs(5 * 60),
            // It is longer than any poll.
            age_grace: Duration::from_secs(70),
            ping_after: Duration::from_secs(60),
            ping_timeout: Duration::from_secs(10),
        }
    }
}

impl KeepAlive {
    /// The same settings, as times that a timer can take.
    pub(super) fn bounded(self) -> Self {
        let bounded =
            |span: Duration| if span.is_zero() { NEVER } else { span.clamp(SHORTEST, NEVER) };
        Self {
            age_max: bounded(self.age_max),
            age_grace: bounded(self.age_grace),
            ping_after: bounded(self.ping_after),
            ping_timeout: bounded(self.ping_timeout),
        }
    }

    /// The age of one connection. Up to a fifth more keeps connections that were opened together from closing together.
    pub fn random_age(&self) -> Duration {
        let thousandths = (uuid::Uuid::new_v4().as_u128() % 200) as u32;
        self.age_max + self.age_max / 1000 * thousandths
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ages_differ_by_up_to_a_fifth() {
        let ages =
            BTreeSet::from_iter((0..100).map(|_| KeepAlive::default().random_age().as_secs()));
        assert!(ages.len() > 10 && ages.iter().all(|age| (300..360).contains(age)), "{ages:?}");
    }

    #[test]
    fn any_setting_gives_a_time_that_a_timer_takes() {
        let ages =
            [(Duration::ZERO, NEVER), (Duration::MAX, NEVER), (Duration::from_nanos(1), SHORTEST)];
        for (age_max, expected) in ages {
            let bounded = KeepAlive { age_max, ..KeepAlive::default() }.bounded();
            assert_eq!(bounded, KeepAlive { age_max: expected, ..KeepAlive::default() });
        }
    }
}
