//! Which of two sites may work (docs/internals/sites.md). These are the rules alone: they read no clock and no database.

mod guard;
mod placement;

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;
use std::time::Duration;

use uuid::Uuid;

pub use self::guard::{GUARD_MIN, Guard};
pub use self::placement::Placement;
use crate::lease::Member;

/// The name of a site. It may be part of the text of a statement.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SiteName(String);

impl SiteName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for SiteName {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        match (1..=63).contains(&name.len()) && name.bytes().all(is_plain) {
            true => Ok(Self(name.to_owned())),
            false => Err("the name of a site has 1 to 63 letters, digits, -, _ or .".to_owned()),
        }
    }
}

impl Display for SiteName {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The one row of the table `site`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site {
    /// The same in both databases of a cluster. The generations of another cluster mean nothing.
    pub id: Uuid,
    pub active: SiteName,
    /// The site that was active before.
    pub previous: Option<SiteName>,
    /// Grows whenever [`Self::active`] changes.
    pub generation: u64,
    pub phase: Phase,
    pub guard: Option<Duration>,
    pub guard_state: GuardState,
    /// Grows whenever the row is written. By it, a command sees that its change has reached the standby.
    pub revision: u64,
    /// In nanoseconds since the epoch.
    pub changed_at: i64,
    /// The time of the last take-over. Workers may remember states from before it that are lost.
    pub taken_over_at: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Working,
    /// The nodes of the previous site leave. This lasts until the first node of the active one joins.
    HandingOver,
    /// A hand-over is being taken back. A standby that has this row starts no site when it is promoted.
    Withdrawn,
    /// A node has read a higher generation at the other site. This database must be rewound.
    Superseded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GuardState {
    On,
    /// A site that has just become active has no standby. Its nodes switch the guard on when they see one.
    Paused,
    /// The guard is being switched off. Nodes still obey it, but a take-over does not rely on it.
    Ending,
}

impl Site {
    /// The first row.
    pub fn new(id: Uuid, active: SiteName) -> Self {
        Self {
            id,
            active,
            previous: None,
            generation: 1,
            phase: Phase::Working,
            guard: None,
            guard_state: GuardState::On,
            revision: 1,
            changed_at: 0,
            taken_over_at: None,
        }
    }

    /// The guard that nodes obey.
    pub fn guard_in_force(&self) -> Option<Duration> {
        self.guard.filter(|_| self.guard_state != GuardState::Paused)
    }

    /// How long after the promotion of this database the other site has surely stopped. `None` if nothing stops it.
    pub fn guard_for_take_over(&self, by: &SiteName) -> Option<Duration> {
        self.guard.filter(|_| self.guard_state == GuardState::On && !self.was_given_up_by(by))
    }

    /// Whether this is the database that a site has left. The other one may have begun to work since, without a guard.
    pub fn was_given_up_by(&self, name: &SiteName) -> bool {
        match self.phase {
            Phase::Working => false,
            Phase::HandingOver | Phase::Withdrawn => self.previous.as_ref() == Some(name),
            Phase::Superseded => true,
        }
    }

    #[must_use]
    pub fn handed_over(&self, to: &SiteName) -> Self {
        let previous = match self.phase {
            Phase::Working => Some(self.active.clone()),
            _ => self.previous.clone(),
        };
        let next = Self { active: to.clone(), generation: self.generation + 1, ..self.clone() };
        match previous.as_ref() == Some(to) {
            true => Self { phase: Phase::Working, previous: None, ..next },
            false => Self { phase: Phase::HandingOver, previous, ..next },
        }
    }

    /// The row with which a site that has just become active works.
    #[must_use]
    pub fn begun(&self) -> Self {
        let guard = self.guard.filter(|_| self.guard_state != GuardState::Ending);
        let guard_state = if guard.is_some() { GuardState::Paused } else { GuardState::On };
        Self { phase: Phase::Working, guard, guard_state, ..self.clone() }
    }

    #[must_use]
    pub fn taken_over(&self, by: &SiteName) -> Self {
        let previous = if self.active == *by { self.previous.as_ref() } else { Some(&self.active) };
        let (active, previous) = (by.clone(), previous.cloned());
        Self { active, previous, generation: self.generation + 1, ..self.begun() }
    }

    /// The row by which this database remembers that it was outranked, also when the other one cannot be read any more.
    #[must_use]
    pub fn superseded_by(&self, other: &Self) -> Self {
        Self {
            active: other.active.clone(),
            previous: Some(self.active.clone()),
            generation: other.generation,
            phase: Phase::Superseded,
            ..self.clone()
        }
    }

    /// Whether the members of a site may go on.
    ///
    /// # Errors
    /// Why they must leave.
    pub fn lets_work(&self, name: &SiteName) -> Result<(), Wait> {
        let active = || self.active.clone();
        match self.phase {
            Phase::Superseded => Err(Wait::Superseded(active())),
            _ if self.active != *name => Err(Wait::OtherSite(active())),
            Phase::HandingOver | Phase::Withdrawn => Err(Wait::Unfinished(active())),
            Phase::Working => Ok(()),
        }
    }
}

/// What the database of a site shows at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Database {
    /// `None` before `site init`.
    pub site: Option<Site>,
    /// Whether it is in recovery.
    pub is_standby: bool,
    pub members: Vec<Member>,
    /// By the clock of this database. The commit may have its time from the other one.
    pub last_commit_age: Option<Duration>,
    /// The sites whose nodes wait on it now. Those behind a pooler, or with another role, are not seen.
    pub waiting: Vec<SiteName>,
}

impl Database {
    /// Its row, if it is a standby of the cluster that has the row `own`.
    pub fn as_standby_of(&self, own: &Site) -> Option<&Site> {
        self.site.as_ref().filter(|site| self.is_standby && site.id == own.id)
    }
}

/// What a running node knows of both sites.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The site of this node. `None` if it was started without one, before `site init`.
    pub name: Option<SiteName>,
    pub site: Site,
    /// The last reading of the other site's database. `None` if the node has no address for it, or no answer yet.
    pub other: Option<Result<Database, String>>,
    /// For how long that database could not be read.
    pub unread_for: Option<Duration>,
    /// See [`Guard::lag`]. `None` if the node has no address for the other site.
    pub lag: Option<Duration>,
    /// How long the node goes on if the other site confirms nothing more.
    pub guard_left: Option<Duration>,
}

/// Why a node does not work. A name is that of the active site.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("the site \"{0}\" is active")]
    OtherSite(SiteName),
    #[error("{}", on_standby(.0.as_ref()))]
    Standby(Option<SiteName>),
    #[error(
        "the hand-over to the site \"{0}\" is under way; if that lasts, run `steadfast site hand-over` again, or `steadfast site take-over` if its database was promoted too early"
    )]
    Unfinished(SiteName),
    #[error(
        "the site \"{0}\" is active, because it has taken over; run `steadfast site lost`, and then make this site's database its standby"
    )]
    Superseded(SiteName),
    #[error(
        "the guard stops this site, because the other site does not confirm its commits: {0}; repair the replication, or run `steadfast site guard off --force` if the other site has not taken over"
    )]
    Unconfirmed(String),
    #[error("the database of this site cannot be read: {0}")]
    Unreachable(String),
    #[error(
        "this node has --site {0}, but that site works on the database of --other-site; correct --site, or exchange --store and --other-site, and restart the node"
    )]
    NamedAsOtherSite(SiteName),
    #[error(
        "the site \"{0}\" is active, but --store seems to be the database that has handed over; exchange --store and --other-site, and restart the node; only if --store is the promoted database, run `steadfast site take-over` with the flags of this node"
    )]
    OnOldDatabase(SiteName),
}

fn on_standby(active: Option<&SiteName>) -> String {
    match active {
        Some(active) => format!("the site \"{active}\" is active, but its database is not promoted yet"),
        None => "the database is a standby, and has no sites; run `steadfast site init` at the first site".to_owned(),
    }
}

/// Whether a node of a site may join. `other` is `None` if the other site cannot be read. With a guard, the node must also see its
/// own row there before it serves.
///
/// # Errors
/// Why it waits.
pub fn may_join(name: &SiteName, own: &Database, other: Option<&Database>) -> Result<(), Wait> {
    let other_site = other.and_then(|other| other.site.as_ref());
    let Some(site) = &own.site else {
        // This database may have been promoted before the first row had arrived.
        return match other_site.filter(|site| site.active != *name) {
            Some(site) => Err(Wait::OtherSite(site.active.clone())),
            None if own.is_standby => Err(Wait::Standby(None)),
            None => Ok(()),
        };
    };
    if let Some(newer) = other_site.filter(|_| other.is_some_and(|other| outranks(other, site))) {
        return Err(Wait::Superseded(newer.active.clone()));
    }
    // Each commit needs a row in `nodes`. Without any, this database has all that the previous site will ever write.
    let is_handed_over = site.phase == Phase::HandingOver && own.members.is_empty();
    let site = if is_handed_over { &site.begun() } else { site };
    site.lets_work(name)?;
    if own.is_standby {
        return Err(Wait::Standby(Some(site.active.clone())));
    }
    match (site.guard_in_force(), other) {
        (None, _) => Ok(()),
        (Some(_), Some(other)) if other.as_standby_of(site).is_some() => Ok(()),
        (Some(_), Some(_)) => {
            Err(Wait::Unconfirmed("its database is no standby of this one".into()))
        }
        (Some(_), None) => Err(Wait::Unconfirmed("its database cannot be read".into())),
    }
}

/// Whether the other site has taken over since the row `own` was written.
pub fn outranks(other: &Database, own: &Site) -> bool {
    other.site.as_ref().is_some_and(|site| {
        // A standby may show a hand-over, or its withdrawal, before the node has read it in its own database.
        let is_own_change =
            other.is_standby && (site.phase != Phase::Working || site.active == own.active);
        // Both sites have taken over without reading each other. The clocks need not agree: both come to the same result.
        let wins_tie = site.generation == own.generation
            && (site.phase, own.phase) == (Phase::Working, Phase::Working)
            && site.active != own.active
            && (site.taken_over_at, &site.active) > (own.taken_over_at, &own.active);
        site.id == own.id && (wins_tie || (site.generation > own.generation && !is_own_change))
    })
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    fn names() -> [SiteName; 2] {
        ["east", "west"].map(|name| name.parse().unwrap())
    }

    fn guarded(name: &SiteName) -> Site {
        Site { guard: Some(GUARD_MIN), ..Site::new(Uuid::nil(), name.clone()) }
    }

    fn primary(site: &Site) -> Database {
        Database { site: Some(site.clone()), ..Database::default() }
    }

    fn standby(site: &Site) -> Database {
        Database { is_standby: true, ..primary(site) }
    }

    #[test]
    fn a_name_cannot_leave_a_statement() {
        for name in ["", "a b", "a*/", "a'", &"a".repeat(64)] {
            assert!(name.parse::<SiteName>().is_err(), "{name}");
        }
    }

    #[test]
    fn a_hand_over_starts_the_new_site_only_on_a_promoted_database_without_members() {
        let [east, west] = names();
        let site = guarded(&east).handed_over(&west);
        let (id, promise_end) = (Uuid::nil(), Instant::now());
        let member = Member { id, name: "".into(), contact: "".into(), commits: 0, promise_end };
        let early = Database { members: vec![member], ..primary(&site) };
        let withdrawn = Site { phase: Phase::Withdrawn, ..site.clone() };
        assert_eq!(may_join(&east, &primary(&site), None), Err(Wait::OtherSite(west.clone())));
        assert_eq!(may_join(&west, &standby(&site), None), Err(Wait::Standby(Some(west.clone()))));
        for unfinished in [early, primary(&withdrawn)] {
            assert_eq!(may_join(&west, &unfinished, None), Err(Wait::Unfinished(west.clone())));
        }
        assert_eq!(may_join(&west, &primary(&site), Some(&primary(&site))), Ok(()));
        let back = withdrawn.handed_over(&east);
        assert_eq!(back, Site { generation: 3, ..guarded(&east) });
    }

    #[test]
    fn only_a_take_over_of_the_same_cluster_outranks() {
        let [east, west] = names();
        let own = guarded(&east);
        let (taken, handed) = (own.taken_over(&west), own.handed_over(&west));
        assert!(outranks(&primary(&taken), &own) && outranks(&standby(&taken), &own));
        assert!(!outranks(&standby(&handed), &own));
        assert!(!outranks(&standby(&handed.handed_over(&east)), &own));
        assert!(!outranks(&primary(&Site { id: Uuid::max(), ..taken.clone() }), &own));
        let noted = primary(&own.superseded_by(&taken));
        for name in [&east, &west] {
            assert_eq!(may_join(name, &noted, None), Err(Wait::Superseded(west.clone())));
        }
    }

    #[test]
    fn of_two_take_overs_with_the_same_generation_the_later_one_counts() {
        let [east, west] = names();
        let handed = guarded(&east).handed_over(&west);
        let taken =
            |by: &SiteName, at: i64| Site { taken_over_at: Some(at), ..handed.taken_over(by) };
        let (first, second) = (taken(&west, 1), taken(&east, 2));
        assert!(outranks(&primary(&second), &first) && !outranks(&primary(&first), &second));
        assert!(!outranks(&primary(&first.superseded_by(&second)), &second));
    }

    #[test]
    fn a_take_over_relies_only_on_a_guard_that_the_other_site_obeys() {
        let [east, west] = names();
        let site = guarded(&east);
        let ending = Site { guard_state: GuardState::Ending, ..site.clone() };
        assert_eq!(site.guard_for_take_over(&west), Some(GUARD_MIN));
        assert_eq!(site.handed_over(&west).guard_for_take_over(&west), Some(GUARD_MIN));
        assert_eq!(site.handed_over(&west).guard_for_take_over(&east), None);
        assert_eq!(site.taken_over(&west).guard_for_take_over(&east), None);
        assert_eq!(
            (ending.guard_in_force(), ending.guard_for_take_over(&west)),
            (site.guard, None)
        );
        assert!(matches!(may_join(&east, &primary(&site), None), Err(Wait::Unconfirmed(_))));
        assert_eq!(may_join(&east, &primary(&site), Some(&standby(&site))), Ok(()));
    }
}
