//! One reading of the databases of both sites.

use std::time::Duration;

use store::site::{Database, Phase, Site};
use store::survey::Survey;
use store::{Member, PostgresAddress};

pub(super) struct Both {
    pub own: Survey,
    pub other: Option<Survey>,
}

impl Both {
    pub(super) async fn read(own: &PostgresAddress, other: Option<&PostgresAddress>) -> Self {
        let mut both = Self { own: Survey::of(own).await, other: None };
        if let Some(other) = other {
            both.other = Some(Survey::of(other).await);
            // The standby comes last, so that commits between the two reads do not look like a lag.
            if both.own.is_standby() {
                both.own = Survey::of(own).await;
            }
        }
        both
    }

    pub(super) fn sides(&self) -> impl Iterator<Item = &Survey> {
        [&self.own].into_iter().chain(&self.other)
    }

    pub(super) fn databases(&self) -> impl Iterator<Item = &Database> {
        self.sides().filter_map(|side| side.database.as_ref().ok())
    }

    /// The newer of the two rows, and the side that has it.
    pub(super) fn newest(&self) -> Option<(&Site, &Survey)> {
        let rows =
            self.sides().filter_map(|it| Some((it.database.as_ref().ok()?.site.as_ref()?, it)));
        rows.max_by_key(|(site, it)| {
            (
                site.generation,
                site.phase != Phase::Superseded,
                !it.is_standby(),
                site.revision,
                !it.leased.is_empty(),
            )
        })
    }

    /// `None` unless there are a primary and a standby.
    pub(super) fn lag(&self) -> Option<Duration> {
        self.lag_of(self.databases().find(|it| it.is_standby)?)
    }

    /// The age of the standby's last commit, if it lacks a later one.
    pub(super) fn lag_of(&self, standby: &Database) -> Option<Duration> {
        let primary = self.databases().find(|it| !it.is_standby)?;
        let is_shown = |member: &Member| {
            standby.members.iter().any(|it| it.id == member.id && it.commits >= member.commits)
        };
        let revision = |database: &Database| database.site.as_ref().map(|site| site.revision);
        let has_all =
            primary.members.iter().all(is_shown) && revision(standby) >= revision(primary);
        if has_all { Some(Duration::ZERO) } else { standby.last_commit_age }
    }
}
