//! Why a database leaves a bucket alone although it answers, and what the operator does about it.

const IF_COPY: &str = "If this database has replaced its original for good, run `steadfast cold adopt`. If it is a copy, \
    start it with --cold-read-only. Any other database needs a prefix of its own";
const IF_WRONG: &str = "Mount its disk, correct --cold-store, or put the objects back. If they are gone for good, run \
    `steadfast cold adopt`";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the cold store {url} {cause}. {}", cause.remedy())]
pub(crate) struct Doubt {
    pub(crate) url: String,
    pub(crate) cause: Cause,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Cause {
    #[error("belongs to another database, which was last seen at {0}")]
    Foreign(String),
    #[error("belongs to a later state of this database")]
    Outdated,
    #[error("names no owner, and this database comes from a backup")]
    Restored,
    #[error("names no owner, and this database does not know its newest pack {0}")]
    Stranger(String),
    #[error("has lost the object `owner`, so it may be another place than before")]
    Emptied,
    #[error("lacks the pack {0}, so it may be another place than before")]
    Lacks(String),
}

impl Cause {
    /// Whether the bucket may be the wrong one. Otherwise the database may be.
    pub(crate) fn is_of_bucket(&self) -> bool {
        matches!(self, Self::Emptied | Self::Lacks(_))
    }

    fn remedy(&self) -> &'static str {
        if self.is_of_bucket() { IF_WRONG } else { IF_COPY }
    }
}
