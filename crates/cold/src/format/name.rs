//! The names of objects: `NAMESPACE/DAY/ID.GENERATION.pack`.

use std::fmt;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use uuid::Uuid;

/// One generation of a pack. The name follows from a run's key and its pointer, so a reader needs no pack index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PackName {
    pub namespace: Uuid,
    /// Of version 7. Its time gives the day.
    pub id: Uuid,
    /// 1, until a purge writes the pack anew.
    pub generation: u32,
}

/// The packs of one namespace that were first written on one day, in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Folder {
    pub namespace: Uuid,
    pub day: Date,
}

impl PackName {
    #[must_use]
    pub fn folder(self) -> Folder {
        // The first 48 bits.
        let milliseconds = (self.id.as_u128() >> 80) as i64;
        let written = Timestamp::from_millisecond(milliseconds).unwrap_or_default();
        Folder { namespace: self.namespace, day: Offset::UTC.to_datetime(written).date() }
    }

    /// `None` for the name of anything else.
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let (namespace, rest) = path.split_once('/')?;
        let (id, generation) = rest.split_once('/')?.1.strip_suffix(".pack")?.split_once('.')?;
        let name = Self {
            namespace: namespace.parse().ok()?,
            id: id.parse().ok()?,
            generation: generation.parse().ok()?,
        };
        (name.to_string() == path).then_some(name)
    }
}

impl Folder {
    /// `None` for the name of anything else.
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let (namespace, day) = path.split_once('/')?;
        let folder = Self { namespace: namespace.parse().ok()?, day: day.parse().ok()? };
        (folder.to_string() == path).then_some(folder)
    }
}

impl fmt::Display for PackName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}.{}.pack", self.folder(), self.id, self.generation)
    }
}

impl fmt::Display for Folder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.namespace, self.day)
    }
}
