//! The object by which a bucket names its database, and the rule that tells that database from its copies
//! (docs/internals/cold-store.md#the-owner). Nothing here waits, or reads a clock.

use bytes::Bytes;
use prost::Message;
use store::packs::Identity;

use crate::doubt::Cause;
pub(crate) use crate::schemas::upkeep::OwnerRecord;

impl OwnerRecord {
    /// With the counters of the record that the database has last written.
    pub(crate) fn new(identity: Identity, last: Self) -> Self {
        let Identity { address, object, origin, started, switches, .. } = identity;
        Self { address, object, origin, started, switches, ..last }
    }

    /// `None` if it is damaged.
    pub(crate) fn read(object: &[u8]) -> Option<Self> {
        let (sum, body) = object.split_first_chunk()?;
        Self::decode(body).ok().filter(|_| crc32fast::hash(body) == u32::from_be_bytes(*sum))
    }

    pub(crate) fn to_object(&self) -> Bytes {
        let body = self.encode_to_vec();
        [&crc32fast::hash(&body).to_be_bytes(), &body[..]].concat().into()
    }

    /// A store in memory is empty at each start, and would then look like an old copy of itself.
    pub(crate) fn has_counters(&self) -> bool {
        !self.address.is_empty()
    }

    /// Why the database that would write `asking` is not the one that has written this owner record.
    pub(crate) fn objection_to(&self, asking: &Self) -> Option<Cause> {
        if asking.has_taken_over_from(self) {
            return None;
        }
        // A failover keeps the address, and a new address keeps the server. A clone has neither.
        let is_same_server = self.started.is_some() && self.started == asking.started;
        if !self.has_files_of(asking) || (self.address != asking.address && !is_same_server) {
            let address = if self.address.is_empty() { ":memory:" } else { &self.address };
            return Some(Cause::Foreign(address.to_owned()));
        }
        // A crash or a failover may lose the last renewal.
        let is_behind = self.renewals.saturating_sub(asking.renewals) > 1;
        let is_replaced = asking.switches < self.switches || asking.adoptions < self.adoptions;
        (is_behind || is_replaced).then_some(Cause::Outdated)
    }

    /// Whether this is the other's database at a site that has become active later. An adoption counts more.
    pub(crate) fn has_taken_over_from(&self, other: &Self) -> bool {
        self.has_files_of(other)
            && self.adoptions == other.adoptions
            && self.switches > other.switches
    }

    fn has_files_of(&self, other: &Self) -> bool {
        self.object == other.object
            && self.origin.zip(other.origin).is_none_or(|(one, other)| one == other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner() -> OwnerRecord {
        let (origin, started) = (Some(2), Some(3));
        OwnerRecord {
            address: "a,b".to_owned(),
            object: 1,
            origin,
            started,
            switches: 4,
            renewals: 5,
            adoptions: 6,
            contested: 0,
        }
    }

    #[test]
    fn a_database_stays_the_owner_and_no_copy_becomes_it() {
        let promoted = || OwnerRecord { started: Some(9), ..owner() };
        let clone = || OwnerRecord { address: "b".to_owned(), ..promoted() };
        let foreign = || Some(Cause::Foreign("a,b".to_owned()));
        for (case, asking, objection) in [
            ("a restart", owner(), None),
            ("a failover that loses a renewal", OwnerRecord { renewals: 4, ..promoted() }, None),
            ("a new pooler", OwnerRecord { address: "pooler".to_owned(), ..owner() }, None),
            ("a withheld function", OwnerRecord { origin: None, ..owner() }, None),
            (
                "a site that lags and takes over",
                OwnerRecord { switches: 5, renewals: 0, ..clone() },
                None,
            ),
            (
                "a drill before an adoption",
                OwnerRecord { switches: 5, adoptions: 5, ..clone() },
                foreign(),
            ),
            (
                "a twin before an adoption",
                OwnerRecord { adoptions: 5, ..owner() },
                Some(Cause::Outdated),
            ),
            ("a promoted clone", clone(), foreign()),
            ("a dump on the same server", OwnerRecord { object: 9, ..owner() }, foreign()),
            ("a dump with the same ids", OwnerRecord { origin: Some(9), ..promoted() }, foreign()),
            (
                "a dump that takes over",
                OwnerRecord { object: 9, switches: 5, ..clone() },
                foreign(),
            ),
            ("a snapshot", OwnerRecord { renewals: 3, ..promoted() }, Some(Cause::Outdated)),
            ("the old site", OwnerRecord { switches: 3, ..promoted() }, Some(Cause::Outdated)),
        ] {
            assert_eq!(owner().objection_to(&asking), objection, "{case}");
        }
    }

    #[test]
    fn a_snapshot_of_a_file_is_a_copy_under_another_path() {
        let file = |path: &str| OwnerRecord { address: path.to_owned(), started: None, ..owner() };
        assert!(file("/live/a.db").objection_to(&file("/snapshot/a.db")).is_some());
    }

    #[test]
    fn the_format_stays_and_damage_shows() {
        let object = owner().to_object();
        assert_eq!(&object[4..], b"\x0a\x03a,b\x10\x01\x18\x02\x20\x03\x28\x04\x30\x05\x38\x06");
        assert_eq!(OwnerRecord::read(&object), Some(owner()));
        for at in 0..object.len() {
            let mut changed = object.to_vec();
            changed[at] ^= 1;
            assert_eq!(
                [OwnerRecord::read(&changed), OwnerRecord::read(&object[..at])],
                [None, None]
            );
        }
    }
}
