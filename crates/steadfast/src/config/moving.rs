//! The commands that move data out of a store and into one.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::cold::BucketFlags;
use super::{Remote, StoreFlag, TextOrJson};

#[derive(Debug, Subcommand)]
pub(crate) enum Moving {
    /// Write all data of a store into a file or a pipe, for `steadfast import`.
    ///
    /// If runs have moved to a cold store, it needs --cold-store, and writes their whole histories. It leaves out archives.
    #[command(after_help = "\
Examples:
  steadfast export --move -f app.db | steadfast import --store postgres://steadfast@db.internal/app
  steadfast export --store postgres://steadfast@db.internal/app app.export")]
    Export(Export),
    /// Fill a new store from an export, or take namespaces over from a Temporal server.
    ///
    /// A store is a SQLite file, a PostgreSQL schema or a Cassandra keyspace. No server may use the store meanwhile, and none starts on it until the import has finished.
    #[command(after_help = "\
Examples:
  steadfast import app.export -f steadfast.db
  steadfast import --from-temporal --address temporal.internal:7233 -n billing -f steadfast.db")]
    Import(Box<Import>),
    /// Back up a SQLite database or a Cassandra keyspace. The server may run meanwhile.
    ///
    /// A database is copied into one file, and the copy is checked. On Cassandra, the file is a manifest, and --snapshot-command saves the rest.
    #[command(after_help = "\
Examples:
  steadfast backup /backups/monday.db -f /var/lib/steadfast/steadfast.db")]
    Backup(Backup),
    /// Restore a backup of SQLite or Cassandra. Stop the server first.
    ///
    /// On Cassandra, the file is a manifest. Load its snapshots into a new keyspace first.
    #[command(after_help = "\
Examples:
  steadfast restore /backups/monday.db -f /var/lib/steadfast/steadfast.db --replace")]
    Restore(Restore),
}

/// Where the data is, as for a server.
#[derive(Debug, Args)]
pub(crate) struct StoreFlags {
    /// The SQLite file. Default: steadfast.db.
    #[arg(short = 'f', long, env = "STEADFAST_DB_FILENAME")]
    pub db_filename: Option<PathBuf>,

    #[command(flatten)]
    pub store: StoreFlag,
}

#[derive(Debug, Args)]
pub(crate) struct Export {
    /// The new file. Default: the standard output.
    pub file: Option<PathBuf>,

    #[command(flatten)]
    pub store: StoreFlags,

    /// Export although servers use the store. The export has the state of one moment, and nothing that happens afterwards.
    #[arg(long)]
    pub live: bool,

    /// The work moves to another store: no server starts on this one any more.
    #[arg(long = "move", conflicts_with = "live")]
    pub moves: bool,

    /// Export nothing, but let servers start again after --move. Stop those of the new store first.
    #[arg(long, conflicts_with_all = ["file", "live", "moves"])]
    pub undo_move: bool,

    /// Replace the file if it exists.
    #[arg(long)]
    pub overwrite: bool,

    /// How to print the summary.
    #[arg(short, long, value_enum, default_value = "text")]
    pub output: TextOrJson,

    #[command(flatten)]
    pub buckets: BucketFlags,
}

#[derive(Debug, Args)]
pub(crate) struct Import {
    /// What `steadfast export` has written. Default: the standard input.
    pub file: Option<PathBuf>,

    #[command(flatten)]
    pub store: StoreFlags,

    /// The name of the cluster, which the schema of --store keeps. Default: that of the first node that starts.
    #[arg(long, env = "STEADFAST_CLUSTER_NAME", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub cluster_name: Option<String>,

    /// Read from the Temporal server at --address. Stop its workers and clients first. You can repeat this.
    #[arg(long)]
    pub from_temporal: bool,

    /// After a complete import, terminate the copied workflows on the Temporal server and pause its schedules, so that nothing runs twice.
    #[arg(long, requires = "from_temporal")]
    pub terminate_source: bool,

    /// A namespace to take over from Temporal. Can be repeated. Default: all.
    #[arg(short, long = "namespace", value_name = "NAME", value_delimiter = ',')]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub namespaces: Vec<String>,

    /// Import nothing, but let servers start although the last import from Temporal has left something out.
    #[arg(long)]
    pub accept_partial: bool,

    /// How to print the summary.
    #[arg(short, long, value_enum, default_value = "text")]
    pub output: TextOrJson,

    #[command(flatten)]
    pub remote: Remote,
}

#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The new file.
    pub file: PathBuf,

    #[command(flatten)]
    pub store: StoreFlags,

    /// For Cassandra: a shell command that runs `nodetool snapshot` for the table `pages` on all hosts.
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    pub snapshot_command: Option<String>,

    /// Replace the file if it exists.
    #[arg(long)]
    pub overwrite: bool,

    /// How to print the summary.
    #[arg(short, long, value_enum, default_value = "text")]
    pub output: TextOrJson,
}

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The backup.
    pub file: PathBuf,

    #[command(flatten)]
    pub store: StoreFlags,

    /// Restore although the database exists. It is kept under another name.
    #[arg(long)]
    pub replace: bool,

    /// How to print the summary.
    #[arg(short, long, value_enum, default_value = "text")]
    pub output: TextOrJson,
}
