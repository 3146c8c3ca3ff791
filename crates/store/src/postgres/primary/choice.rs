//! The rule that picks the primary from the answers of all hosts. Each node that gets the same answers picks the same one.

use super::answer::{Answer, Role};
use crate::postgres::address::PostgresAddress;

/// An old primary that nodes have used for this many seconds longer than the new one is not given up without the operator.
const GIVEN_UP_MAX: i64 = 60;
const MANUAL: &str = "docs/operate/operations.md#two-primaries";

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
    /// The promoted host lacks much work of the old primary.
    Diverged {
        old: usize,
        new: usize,
    },
}

impl Refusal {
    /// Whether the connections that are open must not be used either.
    pub(super) fn is_dispute(self) -> bool {
        !matches!(self, Self::NoWritable | Self::Outdated(_))
    }

    pub(super) fn explain(self, address: &PostgresAddress) -> String {
        let name = |host| address.host_name(host);
        let text = match self {
            Self::NoWritable => return "no host accepts writes".to_owned(),
            Self::Outdated(host) => format!(
                "{} is an old primary: this node has used a newer one, which it cannot reach now; bring that back, or \
                 restart all nodes to give its commits up",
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
            Self::Diverged { old, new } => format!(
                "{} was promoted, but nodes have worked on {} for over {GIVEN_UP_MAX} s longer; stop the one whose commits \
                 you give up",
                name(new),
                name(old)
            ),
        };
        format!("{text} ({MANUAL})")
    }
}

/// The index of the answer to use. `known` is the one that this process has chosen last.
pub(super) fn choose(answers: &[Answer], known: Option<&Answer>) -> Result<usize, Refusal> {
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
        } else if !is_in_use && was_used_longer(other, best) {
            return Err(Refusal::Diverged { old: rival, new: host });
        }
    }
    Ok(index)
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

fn was_used_longer(old: &Answer, new: &Answer) -> bool {
    let (Some(old), Some(new)) = (old.usage, new.usage) else { return false };
    // Nodes that stop delete their rows, so they may have been there until now.
    let left = old.last_commit.unwrap_or(old.now);
    old.work != new.work && new.last_commit.is_some_and(|last| left - last > GIVEN_UP_MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::super::answer::{Server, Usage};
    use super::*;

    fn host(host: usize, role: Role, timeline: i64) -> Answer {
        let (server, asked) =
            (Server { system: 7, timeline, started: host as i64 }, Instant::now());
        let answered = asked + Duration::from_secs(60);
        Answer { host, server, role, position: 0, has_tables: true, asked, answered, usage: None }
    }

    fn writable(index: usize, timeline: i64) -> Answer {
        host(index, Role::Writable, timeline)
    }

    #[test]
    fn the_newest_timeline_is_used_or_none() {
        let (old, behind) = (writable(0, 1), Err(Refusal::Behind { host: 0, ahead: 1 }));
        for (other, choice) in [
            (host(1, Role::Standby, 1), Ok(0)),
            (writable(1, 2), Ok(1)),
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
    fn much_work_on_an_old_primary_is_not_given_up() {
        let used = |answer, last_commit, work| Answer {
            usage: Some(Usage { last_commit, now: 9000, work: Some(work) }),
            ..answer
        };
        let (new, diverged) =
            (used(writable(1, 2), Some(1000), 1), Refusal::Diverged { old: 0, new: 1 });
        for (last_commit, work, choice) in [
            (Some(1005), 2, Ok(1)),
            (Some(5000), 1, Ok(1)),
            (Some(5000), 2, Err(diverged)),
            (None, 2, Err(diverged)),
        ] {
            let answers = [used(writable(0, 1), last_commit, work), new];
            assert_eq!(choose(&answers, None), choice);
            assert_eq!(choose(&answers, Some(&new)), Ok(1));
        }
    }
}
