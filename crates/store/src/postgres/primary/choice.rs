//! The rule that picks the primary from the answers of all hosts. Each node that gets the same answers picks the same one.

use std::collections::BTreeMap;

use super::answer::{Answer, Role};
use super::sighting::Sighting;
use super::usage::Usage;
use crate::postgres::address::PostgresAddress;

/// If nodes have used both primaries, and the old one for this many seconds longer, the new one is rather a forgotten copy.
const GIVEN_UP_MAX: i64 = 60;
const MANUAL: &str = "docs/reference/cluster.md#two-primaries";

/// What a survey knows beside the answers.
#[derive(Default)]
pub(super) struct Evidence {
    /// By host. It is only read in case of doubt.
    pub(super) usages: BTreeMap<usize, Usage>,
    /// The first host that has not answered.
    pub(super) absent: Option<usize>,
    /// The host in use takes no new connection, but seems to work.
    pub(super) still_commits: bool,
}

/// Why no host is used. The numbers are hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    NoWritable,
    /// This process has used a later timeline, which it does not reach now.
    Outdated(usize),
    /// The host accepts writes, but one that does not is ahead of it.
    Behind {
        host: usize,
        ahead: usize,
    },
    /// Both accept writes on the same timeline.
    Twins(usize, usize),
    /// Both accept writes, and neither is a copy of the other.
    Unrelated(usize, usize),
    /// The host accepts writes, but one that does not answer may have replaced it.
    Unproven {
        host: usize,
        absent: usize,
    },
    /// Another host was promoted, but this one, which is in use, has neither answered nor failed.
    StillCommits(usize),
    /// The promoted host may lack commits of the old primary, which still works.
    Diverged {
        old: usize,
        new: usize,
    },
}

impl Refusal {
    /// Whether the connections that are open must not be used either.
    pub(super) fn is_dispute(self) -> bool {
        !matches!(
            self,
            Self::NoWritable | Self::Outdated(_) | Self::Unproven { .. } | Self::StillCommits(_)
        )
    }

    pub(super) fn explain(self, address: &PostgresAddress) -> String {
        let name = |host| address.host_name(host);
        let text = match self {
            Self::NoWritable => return "no host accepts writes".to_owned(),
            Self::Outdated(host) => format!(
                "{} is an old primary: this node has used a newer one, which it cannot reach now; bring that back, or \
                 restart all nodes without it in the URL to give its commits up",
                name(host)
            ),
            Self::Behind { host, ahead } => format!(
                "{0} accepts writes, but is behind {1}, so it is an old primary; stop it or make it a standby with \
                 pg_rewind, and bring the new primary back or promote {1}; to go on with {0} instead, stop {1}",
                name(host),
                name(ahead)
            ),
            Self::Twins(one, other) => format!(
                "both {} and {} accept writes, and neither is newer; stop the one that must not be the primary",
                name(one),
                name(other)
            ),
            Self::Unrelated(one, other) => format!(
                "both {} and {} accept writes, and are different databases; name only one primary and its standbys in the URL",
                name(one),
                name(other)
            ),
            Self::Unproven { host, absent } => format!(
                "{0} may be an old primary: {1} does not answer, and may have newer commits; bring {1} back, or take it out \
                 of the URL if it was not promoted or you give its commits up",
                name(host),
                name(absent)
            ),
            Self::StillCommits(host) => format!(
                "another host was promoted, but {} may still work, although it takes no new connection",
                name(host)
            ),
            Self::Diverged { old, new } => format!(
                "{0} was promoted, but nodes have worked on {1}, which still accepts writes and may have commits that {0} \
                 lacks; stop the one whose commits you give up, which after a drill is {0}",
                name(new),
                name(old)
            ),
        };
        format!("{text} ({MANUAL})")
    }
}

/// The index of the answer to use. `known` is the one that this process has chosen last.
pub(super) fn choose(
    answers: &[Answer],
    known: Option<&Answer>,
    evidence: &Evidence,
) -> Result<usize, Refusal> {
    // A host that was named by mistake must not get tables because the right one is away.
    let is_stranger = |it: &Answer| {
        let is_elsewhere = |other: &&Answer| other.host != it.host && !are_related(it, other);
        let is_ours = answers.iter().filter(is_elsewhere).any(|other| other.has_tables);
        !it.has_tables && (is_ours || known.filter(is_elsewhere).is_some())
    };
    let is_candidate = |it: &&Answer| it.role == Role::Writable && !is_stranger(it);
    let candidates = answers.iter().enumerate().filter(|(_, it)| is_candidate(it));
    let best = candidates.min_by_key(|(_, it)| (-it.server.timeline, it.host));
    let (index, best) = best.ok_or(Refusal::NoWritable)?;
    if known.is_some_and(|known| is_newer(known, best)) {
        return Err(Refusal::Outdated(best.host));
    }
    let is_in_use = known.is_some_and(|known| known.server == best.server);
    for other in answers.iter().filter(|other| other.server != best.server) {
        let (host, rival) = (best.host, other.host);
        if !is_candidate(&other) {
            if is_newer(other, best) || has_replayed_more(other, best) {
                return Err(Refusal::Behind { host, ahead: rival });
            }
        } else if !are_related(other, best) {
            return Err(Refusal::Unrelated(host, rival));
        } else if other.server.timeline == best.server.timeline {
            return Err(Refusal::Twins(host, rival));
        } else if !is_in_use && !may_leave(other, best, known, evidence) {
            return Err(Refusal::Diverged { old: rival, new: host });
        }
    }
    match (known, evidence.absent) {
        (Some(known), _) if evidence.still_commits && !is_in_use => {
            Err(Refusal::StillCommits(known.host))
        }
        (None, Some(absent)) if may_be_replaced(best, answers, evidence) => {
            Err(Refusal::Unproven { host: best.host, absent })
        }
        _ => Ok(index),
    }
}

/// Whether a host that is away may have taken the place of this primary.
fn may_be_replaced(primary: &Answer, answers: &[Answer], evidence: &Evidence) -> bool {
    let Some(usage) = evidence.usages.get(&primary.host) else { return false };
    let now = Sighting::of(primary.server, answers);
    match usage.sighting {
        Some(then) if then.started == now.started => now.successors < then.successors,
        // Nodes of an older version, or with one host in their URL, leave no sighting.
        _ if usage.is_in_use => false,
        // One of the successors has just become the primary.
        Some(then) if usage.was_standby => now.successors + 1 < then.successors,
        // It has booted as a primary: it may be an old one, or left over from a drill.
        Some(_) => true,
        None => usage.work.is_some(),
    }
}

/// Whether a node may use a promoted host without the operator, although the old primary accepts writes, too.
fn may_leave(old: &Answer, new: &Answer, known: Option<&Answer>, evidence: &Evidence) -> bool {
    let [Some(of_old), Some(of_new)] = [old, new].map(|it| evidence.usages.get(&it.host)) else {
        return !old.has_tables;
    };
    let have_nodes_moved = of_new.sighting.is_some_and(|it| it.timeline == new.server.timeline);
    let commits_on_old =
        known.is_some_and(|known| known.server == old.server) && !of_old.is_blocked;
    // Nothing has failed, so the promotion may be a drill, whose database is thrown away with all that nodes write there.
    let is_sound =
        !of_old.is_blocked && of_old.sighting.is_some_and(|it| it.started == old.server.started);
    of_old.is_all_in(of_new) && !is_sound
        || have_nodes_moved && !commits_on_old && !was_used_longer(of_old, of_new)
}

fn are_related(one: &Answer, other: &Answer) -> bool {
    one.server.system == other.server.system
}

pub(super) fn is_newer(one: &Answer, other: &Answer) -> bool {
    are_related(one, other) && one.server.timeline > other.server.timeline
}

/// A standby shows a new timeline late. But if it has more of the log than a primary has written, it follows another one.
pub(super) fn seems_ahead(standby: &Answer, primary: &Answer) -> bool {
    standby.role == Role::Standby
        && are_related(standby, primary)
        && standby.server.timeline == primary.server.timeline
        && standby.position > primary.position
}

fn has_replayed_more(standby: &Answer, primary: &Answer) -> bool {
    standby.answered <= primary.asked && seems_ahead(standby, primary)
}

fn was_used_longer(old: &Usage, new: &Usage) -> bool {
    // Nodes that stop delete their rows, so they may have been there until now.
    let left = old.last_commit.unwrap_or(old.now);
    old.work != new.work && new.last_commit.is_some_and(|last| left - last > GIVEN_UP_MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::super::answer::Server;
    use super::*;

    fn choose(answers: &[Answer], known: Option<&Answer>) -> Result<usize, Refusal> {
        super::choose(answers, known, &Evidence::default())
    }

    fn seen(timeline: i64, started: i64, successors: usize) -> Usage {
        Usage { sighting: Some(Sighting { timeline, started, successors }), ..Usage::default() }
    }

    fn host(host: usize, role: Role, timeline: i64) -> Answer {
        let (server, asked) =
            (Server { system: 7, timeline, started: host as i64 }, Instant::now());
        let answered = asked + Duration::from_secs(60);
        Answer { host, server, role, position: 0, has_tables: true, asked, answered }
    }

    fn writable(index: usize, timeline: i64) -> Answer {
        host(index, Role::Writable, timeline)
    }

    #[test]
    fn the_newest_timeline_is_used_or_none() {
        let (old, behind) = (writable(0, 1), Err(Refusal::Behind { host: 0, ahead: 1 }));
        for (other, choice) in [
            (host(1, Role::Standby, 1), Ok(0)),
            (host(1, Role::Standby, 2), behind),
            (host(1, Role::ReadOnly, 2), behind),
            (writable(1, 1), Err(Refusal::Twins(0, 1))),
            (Answer { host: 1, ..old }, Ok(0)),
        ] {
            assert_eq!(choose(&[old, other], None), choice, "{other:?}");
        }
        assert_eq!(choose(&[old], Some(&writable(1, 2))), Err(Refusal::Outdated(0)));
        assert_eq!(choose(&[host(0, Role::Standby, 1)], None), Err(Refusal::NoWritable));
    }

    #[test]
    fn another_database_is_used_only_if_the_address_has_moved_to_it() {
        let (ours, mut other) = (writable(0, 1), writable(1, 5));
        other.server.system = 8;
        assert_eq!(choose(&[ours, other], None), Err(Refusal::Unrelated(1, 0)));
        assert_eq!(choose(&[other], Some(&ours)), Ok(0));
        other.has_tables = false;
        assert_eq!(choose(&[ours, other], None), Ok(0));
        assert_eq!(choose(&[other], Some(&ours)), Err(Refusal::NoWritable));
        assert_eq!(choose(&[host(0, Role::Standby, 1), other], None), Err(Refusal::NoWritable));
        assert_eq!(choose(&[Answer { host: 0, ..other }], Some(&ours)), Ok(0));
    }

    #[test]
    fn a_standby_with_more_of_the_log_counts_only_if_it_has_answered_first() {
        let standby = Answer { position: 9, ..host(1, Role::Standby, 1) };
        let later = |timeline| Answer { asked: standby.answered, ..writable(0, timeline) };
        assert_eq!(choose(&[writable(0, 1), standby], None), Ok(0));
        assert_eq!(choose(&[later(1), standby], None), Err(Refusal::Behind { host: 0, ahead: 1 }));
        // It has followed the old primary further than the promoted one had.
        assert_eq!(choose(&[later(2), standby], None), Ok(0));
    }

    #[test]
    fn a_primary_that_works_is_left_only_without_a_loss() {
        let (old, new) = (writable(0, 1), writable(1, 2));
        let diverged = Err(Refusal::Diverged { old: 0, new: 1 });
        let stopped = |work| Usage { work: Some(work), ..Usage::default() };
        let busy =
            |commits| Usage { members: Some(1), commits, last_commit: Some(1000), ..stopped(1) };
        let blocked = |commits| Usage { is_blocked: true, ..busy(commits) };
        let up_since = |started| Usage { work: Some(1), ..seen(1, started, 1) };
        let moved = Usage { last_commit: Some(1000), ..seen(2, 1, 0) };
        for (of_old, of_new, known, choice) in [
            (busy(9), busy(8), None, diverged),
            // The next commit may be on its way.
            (busy(9), busy(9), Some(&old), diverged),
            (blocked(9), busy(9), Some(&old), Ok(1)),
            (blocked(9), busy(8), Some(&old), diverged),
            (stopped(1), stopped(1), None, Ok(1)),
            (stopped(2), stopped(1), None, diverged),
            // The old primary has run without a break, or has restarted.
            (up_since(0), up_since(0), None, diverged),
            (up_since(9), up_since(9), None, Ok(1)),
            (Usage { is_blocked: true, ..up_since(0) }, up_since(0), None, Ok(1)),
            (up_since(0), moved, None, Ok(1)),
            (busy(9), moved, None, Ok(1)),
            (busy(9), moved, Some(&old), diverged),
            (blocked(9), moved, Some(&old), Ok(1)),
            (Usage { last_commit: Some(5000), ..busy(9) }, moved, None, diverged),
            (busy(9), busy(8), Some(&new), Ok(1)),
        ] {
            let evidence =
                Evidence { usages: [(0, of_old), (1, of_new)].into(), ..Evidence::default() };
            assert_eq!(
                super::choose(&[old, new], known, &evidence),
                choice,
                "{of_old:?} {of_new:?}"
            );
        }
        let slow = Evidence { still_commits: true, ..Evidence::default() };
        assert_eq!(super::choose(&[new], Some(&old), &slow), Err(Refusal::StillCommits(0)));
        assert_eq!(choose(&[new], Some(&old)), Ok(0));
    }

    #[test]
    fn a_new_process_waits_for_a_host_that_may_have_been_promoted() {
        let answers = [writable(0, 2), host(1, Role::Standby, 2)];
        let unproven = Err(Refusal::Unproven { host: 0, absent: 2 });
        let unseen = Usage { work: Some(1), ..Usage::default() };
        for (usage, choice) in [
            (seen(2, 0, 1), Ok(0)),
            (seen(2, 0, 2), unproven),
            // The primary has restarted.
            (seen(2, 9, 1), unproven),
            // Only the old primary is away.
            (Usage { was_standby: true, ..seen(1, 9, 2) }, Ok(0)),
            (Usage { was_standby: true, ..seen(1, 9, 3) }, unproven),
            // It was promoted for a drill, and has booted again.
            (seen(1, 9, 2), unproven),
            (Usage::default(), Ok(0)),
            (unseen, unproven),
            (Usage { is_in_use: true, ..unseen }, Ok(0)),
        ] {
            let evidence =
                Evidence { usages: [(0, usage)].into(), absent: Some(2), still_commits: false };
            assert_eq!(super::choose(&answers, None, &evidence), choice, "{usage:?}");
            assert_eq!(super::choose(&answers, answers.first(), &evidence), Ok(0));
        }
    }
}
