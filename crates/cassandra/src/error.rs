//! What can go wrong before a store is open, and the errors of an open one.

use std::fmt::Display;
use std::path::PathBuf;

use store::StoreError;

pub(crate) type Result<T, E = StoreError> = std::result::Result<T, E>;

pub(crate) fn unavailable(cause: impl Display) -> StoreError {
    StoreError::Unavailable { cause: cause.to_string().into() }
}

/// The text of an error, for use inside another one.
pub(crate) fn cause_of(error: &StoreError) -> String {
    match error {
        StoreError::Unavailable { cause } => cause.to_string(),
        other => other.to_string(),
    }
}

/// Why a keyspace cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CassandraError {
    #[error(
        "this program was built without Cassandra; use a published package, or build it with --features cassandra"
    )]
    NoDriver,
    #[error("{parameter} names {}, which cannot be used: {cause}", path.display())]
    File { parameter: &'static str, path: PathBuf, cause: String },
    #[error("no connection to Cassandra: {cause}; {advice}")]
    Connect { cause: String, advice: &'static str },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "the keyspace does not exist, or lacks tables; check its name, or create it with `steadfast migrate`"
    )]
    NoTables,
    #[error("not all tables are created: {0}; it is safe to repeat the command")]
    NotCreated(String),
    /// A setting breaks the guarantee. The text has the remedy.
    #[error("{0} (docs/operate/cassandra.md#required-settings)")]
    Setting(String),
    #[error("the data has format {0}, which this version of the program does not know; upgrade it")]
    Newer(u32),
    #[error("the keyspace belongs to the cluster \"{0}\"; check the URL and --cluster-name")]
    OtherCluster(String),
    #[error(
        "the keyspace has data already; restore into a new one (docs/operate/cassandra.md#restore)"
    )]
    HasData,
    #[error(
        "the keyspace has pages, but no cluster; finish the restore with `steadfast restore` (docs/operate/cassandra.md#restore)"
    )]
    NotRestored,
    #[error(
        "the file is damaged, or is no manifest that `steadfast backup` has written for Cassandra"
    )]
    NoManifest,
    #[error(
        "the backup cannot be read whole: {0}; load the snapshots of all hosts into a new keyspace, and try again"
    )]
    Incomplete(String),
}

impl CassandraError {
    /// Whether the cause is in the database, so that it may end without a change of this node.
    pub fn may_pass(&self) -> bool {
        matches!(self, Self::Connect { .. } | Self::Store(_) | Self::Setting(_))
    }
}
