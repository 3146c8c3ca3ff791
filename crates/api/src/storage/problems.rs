//! What needs attention, in words. The page, `steadfast status` and the alerts say the same.

use std::time::Duration;

use engine::values::time::{Timestamp, duration};
use proto::steadfast::api::v1::{
    ClusterProblem, ColdBucket, ColdStore, ColdTrouble, DatabaseSize, Growth,
};
use store::{Disk, Volatile};
use text::duration::rounded;
use text::{counted, size};

use super::grace;
use super::growth::Sizes;
use crate::Frontend;

pub const DISK_FILLS_UP: &str = "DiskFillsUp";
const BUCKET_FAILS: &str = "BucketFails";
const BUCKET_INCOMPLETE: &str = "BucketIncomplete";
const PACK_UNREADABLE: &str = "PackUnreadable";
const MOVER_BEHIND: &str = "MoverBehind";
const PACKS_NOT_DELETED: &str = "PacksNotDeleted";
const REDO_LOG_LOST: &str = "RedoLogLost";
const STORAGE_VOLATILE: &str = "StorageVolatile";
pub const REASONS: [&str; 9] = [
    STORAGE_VOLATILE,
    REDO_LOG_LOST,
    DISK_FILLS_UP,
    BUCKET_FAILS,
    BUCKET_INCOMPLETE,
    PACK_UNREADABLE,
    MOVER_BEHIND,
    PACKS_NOT_DELETED,
    grace::RETENTION_SHORTENED,
];

/// A growth is only a problem if the disk is full within this many times the span that shows it. A burst must wake nobody.
const REACH: u32 = 200;
/// Nothing mends a loss, so its problem ends when the operator has had the time to see it.
const LOSS_SHOWN_FOR: Duration = Duration::from_secs(24 * 3600);

impl Frontend {
    /// Those that this node knows without a query. Only the leader knows of the growth.
    pub fn own_storage_problems(&self, disk: Option<&Disk>) -> Vec<ClusterProblem> {
        let (settings, now) = (self.storage.settings(), self.node.clock.now());
        let shown = Sizes::followed(self).map(|sizes| sizes.shown(disk, settings.disk_size, now));
        let fills_up =
            shown.and_then(|(size, growth)| of_growth(&size, &growth, settings.warn_within));
        let others = fills_up.into_iter().chain(of_data(self));
        self.own_storage().cold_store.iter().flat_map(of_cold_store).chain(others).collect()
    }
}

/// What may be lost, and what is going to be deleted.
pub(super) fn of_data(frontend: &Frontend) -> Vec<ClusterProblem> {
    let node = &frontend.node;
    let lost =
        node.lost_commits.redo_log_lost_at().and_then(|at| of_redo_log(at, node.clock.now()));
    let volatile = frontend.storage.settings().volatile.map(of_volatile);
    lost.into_iter().chain(volatile).chain(grace::problems(frontend)).collect()
}

pub fn of_volatile(place: Volatile) -> ClusterProblem {
    let advice = "Move it to a local disk or a volume, with `steadfast backup` and --db-filename. If this data may be lost, \
        add --accept-volatile-storage.";
    ClusterProblem::new(STORAGE_VOLATILE, format!("The data file is {}.", place.risk()), advice)
}

fn of_redo_log(lost_at: Timestamp, now: Timestamp) -> Option<ClusterProblem> {
    let summary =
        "The database may lack acknowledged work, because its -redo file was missing or damaged.";
    let advice = "That file had the last commits before a crash or a copy. If you still have the original files, stop the server and \
        run `steadfast restore` on them; that sets aside all work since this start. This problem ends after a day.";
    (now.since(lost_at) < LOSS_SHOWN_FOR).then(|| ClusterProblem {
        is_critical: true,
        since: Some(lost_at.to_proto()),
        ..ClusterProblem::new(REDO_LOG_LOST, summary.to_owned(), advice)
    })
}

pub(super) fn of_growth(
    database: &DatabaseSize,
    growth: &Growth,
    warn_within: Duration,
) -> Option<ClusterProblem> {
    let basis = duration(growth.basis.as_ref());
    let warn_within = warn_within.min(basis.saturating_mul(REACH));
    let full_in = Some(duration(Some(growth.full_in.as_ref()?))).filter(|it| *it < warn_within)?;
    let summary = match full_in.is_zero() {
        true => "The database has used up its room, and still grows.".to_owned(),
        false => format!(
            "The disk is full in about {}, if the database goes on growing.",
            rounded(full_in)
        ),
    };
    let advice = format!(
        "In the last {} it has grown at {} a day, and {} are left. Shorten a retention, or add room.",
        rounded(basis),
        size(growth.bytes_per_day.unsigned_abs()),
        size(database.room().unsigned_abs()),
    );
    Some(ClusterProblem::new(DISK_FILLS_UP, summary, advice))
}

/// The worst first.
pub(super) fn of_cold_store(cold: &ColdStore) -> Vec<ClusterProblem> {
    let buckets = Vec::from_iter(cold.buckets.iter().filter_map(of_bucket));
    // A bucket that fails is the cause, and has its own problem.
    let behind = (cold.is_far_behind && buckets.is_empty()).then(|| of_mover(cold));
    let held = cold.deletions_held.as_ref().map(|held| ClusterProblem {
        since: held.since,
        ..ClusterProblem::new(
            PACKS_NOT_DELETED,
            "The server holds back the deletion of packs.".to_owned(),
            sentence(held),
        )
    });
    let others = [cold.filling.as_ref().map(of_filling), behind, held].into_iter().flatten();
    of_packs(&cold.unreadable_packs).into_iter().chain(buckets).chain(others).collect()
}

fn of_filling(filling: &ColdTrouble) -> ClusterProblem {
    let advice = "The server copies them, as `steadfast cold check --repair` does. Keep the other buckets until it has finished.";
    let problem = ClusterProblem::new(BUCKET_INCOMPLETE, sentence(filling), advice);
    ClusterProblem { since: filling.since, ..problem }
}

fn of_bucket(ColdBucket { url, trouble }: &ColdBucket) -> Option<ClusterProblem> {
    let trouble = trouble.as_ref()?;
    let advice = format!(
        "{} Closed runs stay in the database meanwhile, and cold histories may be unreadable. Other work goes on.",
        sentence(trouble)
    );
    let summary = format!("The server cannot use the bucket {url}.");
    Some(ClusterProblem {
        subject: url.clone(),
        since: trouble.since,
        ..ClusterProblem::new(BUCKET_FAILS, summary, advice)
    })
}

fn of_packs(packs: &[ColdTrouble]) -> Option<ClusterProblem> {
    let first = packs.first()?;
    let verb = if packs.len() == 1 { "is" } else { "are" };
    let summary =
        format!("{} of the cold store {verb} missing or damaged.", counted(packs.len(), "pack"));
    let advice =
        format!("{} Run `steadfast cold check` to find all that is affected.", sentence(first));
    Some(ClusterProblem {
        is_critical: true,
        since: first.since,
        ..ClusterProblem::new(PACK_UNREADABLE, summary, advice)
    })
}

fn of_mover(cold: &ColdStore) -> ClusterProblem {
    let behind = rounded(duration(cold.behind.as_ref()));
    let summary = format!("Closed runs should have moved to the cold store {behind} ago.");
    let cause = cold
        .obstacle
        .as_ref()
        .map_or("They move more slowly than they close.".to_owned(), sentence);
    ClusterProblem::new(
        MOVER_BEHIND,
        summary,
        format!("{cause} They are safe in the database, which grows meanwhile."),
    )
}

fn sentence(trouble: &ColdTrouble) -> String {
    let mut letters = trouble.text.trim_end_matches('.').chars();
    // A URL keeps its letters.
    let is_word =
        trouble.text.split(' ').next().is_some_and(|word| word.chars().all(char::is_alphabetic));
    let first = letters.next().map(|it| if is_word { it.to_ascii_uppercase() } else { it });
    first.into_iter().chain(letters).chain(['.']).collect()
}

#[cfg(test)]
mod tests {
    use engine::values::time::wire;

    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    #[test]
    fn a_lost_redo_log_is_a_problem_for_a_day() {
        let is_shown = |age| of_redo_log(Timestamp(1), Timestamp(1).after(age)).is_some();
        assert_eq!([Duration::ZERO, DAY / 2, DAY].map(is_shown), [true, true, false]);
    }

    #[test]
    fn only_a_near_end_is_a_problem() {
        let said = |days: Option<u32>, warn_within| {
            let (full_in, basis) = (days.map(|days| wire(DAY * days)), Some(wire(DAY)));
            let growth = Growth { full_in, basis, ..Growth::default() };
            of_growth(&DatabaseSize::default(), &growth, warn_within).map(|it| it.summary)
        };
        assert!(said(Some(6), DAY * 7).unwrap().starts_with("The disk is full in about 6 days"));
        assert!(said(Some(0), DAY * 7).unwrap().contains("used up"));
        assert_eq!(
            [said(Some(8), DAY * 7), said(None, DAY * 7), said(Some(0), Duration::ZERO)],
            [None, None, None]
        );
    }

    #[test]
    fn a_mover_that_waits_for_a_bucket_is_no_second_problem() {
        let trouble = Some(ColdTrouble {
            text: "node b runs an older version".to_owned(),
            ..Default::default()
        });
        let mut cold =
            ColdStore { is_far_behind: true, obstacle: trouble.clone(), ..ColdStore::default() };
        let [behind] = &of_cold_store(&cold)[..] else { panic!("not one problem") };
        assert!(
            behind.reason == MOVER_BEHIND
                && behind.advice.starts_with("Node b runs an older version. ")
        );
        cold.buckets.push(ColdBucket { url: "s3://a".to_owned(), trouble });
        assert_eq!(
            Vec::from_iter(of_cold_store(&cold).into_iter().map(|it| it.reason)),
            [BUCKET_FAILS]
        );
    }

    #[test]
    fn a_short_growth_is_only_a_problem_if_the_disk_is_soon_full() {
        let is_problem = |basis_minutes: u64, full_in_hours: u64| {
            let growth = Growth {
                basis: Duration::from_secs(basis_minutes * 60).try_into().ok(),
                full_in: Duration::from_secs(full_in_hours * 3600).try_into().ok(),
                ..Growth::default()
            };
            of_growth(&DatabaseSize::default(), &growth, Duration::from_secs(7 * 86_400)).is_some()
        };
        assert!(is_problem(2, 6) && !is_problem(2, 7));
        assert!(is_problem(120, 167) && !is_problem(120, 169));
    }
}
