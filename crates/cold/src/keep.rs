//! The `--cold-keep` that is in force. A shorter one may be a typing error, so it waits for a day. Nothing here reads a clock.

use std::time::Duration;

use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use prost::Message;
use store::{Store, StoreError};
use text::duration::rounded;

pub(crate) use crate::schemas::upkeep::Keep;

const NOTE: &str = "cold/keep";
const GRACE: Duration = Duration::from_secs(24 * 3600);

impl Keep {
    pub(crate) async fn read(store: &dyn Store) -> Result<Option<Self>, StoreError> {
        Ok(store.meta_get(NOTE).await?.and_then(|note| Self::decode(note).ok()))
    }

    pub(crate) async fn write(self, store: &dyn Store) -> Result<(), StoreError> {
        store.meta_put(vec![(NOTE.to_owned(), Some(self.encode_to_vec().into()))]).await
    }

    pub(crate) fn following(self, flag: Duration, has_packs: bool, time: &SteadyTime) -> Self {
        let wanted = u64::try_from(flag.as_millis()).unwrap_or(u64::MAX);
        let since = if wanted == self.wanted { Timestamp(self.since) } else { time.time() };
        let waits = has_packs && time.certain_at(since, GRACE, Duration::ZERO) > time.time();
        let in_force = if waits { self.in_force.max(wanted) } else { wanted };
        Self { in_force, wanted, since: since.0 }
    }

    pub(crate) fn in_force(self) -> Duration {
        Duration::from_millis(self.in_force)
    }

    pub(crate) fn announcement(self) -> Option<String> {
        let [old, new] = [self.in_force, self.wanted].map(Duration::from_millis);
        (new < old).then(|| {
            format!(
                "--cold-keep is now only {}, and was {}. A day after this change, the server begins to delete the packs that only \
                 older backups need. If it is a mistake, set the flag back",
                rounded(new),
                rounded(old),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shorter_keep_waits_and_each_new_value_waits_anew() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let mut keep = Keep::default();
        for (hour, flag, in_force) in [
            (0, 9, 9),
            (1, 2, 9),
            (2, 9, 9),
            (3, 5, 9),
            (26, 1, 9),
            (49, 1, 9),
            (50, 1, 1),
            (51, 7, 7),
        ] {
            let time = SteadyTime::of(Timestamp(1_800_000_000_000_000_000).after(hours(hour)));
            keep = keep.following(hours(flag), true, &time);
            assert_eq!(keep.in_force(), hours(in_force), "hour {hour}");
            assert_eq!(keep.announcement().is_some(), flag < in_force);
        }
    }
}
