//! Notices a node whose `--store` is the database of the other site. After a promotion, both databases name the same site as the
//! active one, so such a node would make a second cluster.

use super::{Database, Phase, Wait};

/// What a node has seen while it waits.
#[derive(Debug, Default)]
pub struct Placement {
    was_standby: bool,
    /// A promotion hides the mistake, so it counts for as long as the row has this generation and phase.
    mistake: Option<((u64, Phase), Wait)>,
}

impl Placement {
    /// Called with each reading of the node's own database.
    pub fn note(&mut self, own: &Database) {
        self.was_standby |= own.is_standby;
    }

    /// Called if the row of the node's own database names its site. `other` is `None` if the other site cannot be read.
    ///
    /// # Errors
    /// Why the node waits.
    pub fn check(&mut self, own: &Database, other: Option<&Database>) -> Result<(), Wait> {
        let Some(site) = &own.site else { return Ok(()) };
        let state = (site.generation, site.phase);
        let is_followed = other.is_some_and(|other| other.as_standby_of(site).is_some());
        let primary = other.filter(|other| !other.is_standby).and_then(|other| other.site.as_ref());
        let works_there = primary.is_some_and(|it| {
            (it.id, it.generation, it.phase) == (site.id, site.generation, Phase::Working)
        });
        let found = match site.phase {
            Phase::Working if own.is_standby && works_there => {
                Some(Wait::NamedAsOtherSite(site.active.clone()))
            }
            Phase::HandingOver if works_there || (is_followed && !self.was_standby) => {
                Some(Wait::OnOldDatabase(site.active.clone()))
            }
            _ => None,
        };
        let earlier = self.mistake.take().filter(|(then, _)| *then == state);
        self.mistake = found.map(|wait| (state, wait)).or(earlier);
        self.mistake.as_ref().map_or(Ok(()), |(_, wait)| Err(wait.clone()))
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::site::Site;

    fn east() -> Site {
        Site::new(Uuid::nil(), "east".parse().unwrap())
    }

    /// A primary and a standby with this row.
    fn both(site: &Site) -> [Database; 2] {
        [false, true].map(|is_standby| Database {
            site: Some(site.clone()),
            is_standby,
            ..Database::default()
        })
    }

    #[test]
    fn a_promotion_does_not_start_a_node_with_the_name_of_the_other_site() {
        let ([primary, standby], mut placement) = (both(&east()), Placement::default());
        assert_eq!(placement.check(&primary, Some(&standby)), Ok(()));
        // The primary of its own site is away.
        assert_eq!(placement.check(&standby, Some(&standby)), Ok(()));
        let refusal = Err(Wait::NamedAsOtherSite(east().active));
        assert_eq!(placement.check(&standby, Some(&primary)), refusal);
        assert_eq!(placement.check(&primary, None), refusal);
    }

    #[test]
    fn a_hand_over_starts_no_node_on_the_old_database() {
        let site = east().handed_over(&"west".parse().unwrap());
        let ([primary, standby], [begun, _]) = (both(&site), both(&site.begun()));
        let refusal = Err(Wait::OnOldDatabase(site.active.clone()));
        assert_eq!(Placement::default().check(&primary, Some(&primary)), Ok(()));
        assert_eq!(Placement::default().check(&primary, Some(&begun)), refusal);

        let mut wrong = Placement::default();
        assert_eq!(wrong.check(&primary, Some(&standby)), refusal);
        assert_eq!(wrong.check(&primary, Some(&primary)), refusal);
        let [taken, follower] = both(&site.taken_over(&site.active));
        assert_eq!(wrong.check(&taken, Some(&follower)), Ok(()));

        // The old database was rewound at once.
        let mut right = Placement::default();
        right.note(&standby);
        assert_eq!(right.check(&primary, Some(&standby)), Ok(()));
    }
}
