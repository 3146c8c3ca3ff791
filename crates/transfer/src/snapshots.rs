//! Backup and restore on Cassandra: a manifest in a file, and snapshots that the operator's command takes.

use std::io::Write as _;
use std::path::Path;

use cassandra::{CassandraAddress, Keyspace, Tuning};
use tokio::process::Command;

use super::error::MoveError;
use super::new_file::NewFile;

/// # Errors
/// Then there is no manifest, and the snapshots are of no use.
pub async fn back_up(
    address: &CassandraAddress,
    command: &str,
    manifest: &Path,
    may_overwrite: bool,
) -> Result<(), MoveError> {
    let failed = MoveError::of_keyspace(address);
    let new = NewFile::create(manifest, may_overwrite)?;
    let keyspace = Keyspace::connect(address, Tuning::default()).await.map_err(&failed)?;
    let backup = keyspace.begin_backup().await.map_err(&failed)?;
    let taken = take_snapshots(command).await;
    let finished = backup.finish().await.map_err(&failed);
    new.file().write_all(&taken.and(finished)?).map_err(MoveError::of_file(manifest))?;
    new.finish()
}

/// The standard output is for the summary.
async fn take_snapshots(command: &str) -> Result<(), MoveError> {
    let status =
        Command::new("sh").args(["-e", "-c", command]).stdout(std::io::stderr()).status().await;
    let cause = match status {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => format!("sh cannot be started: {error}"),
    };
    Err(MoveError::Refused(format!(
        "--snapshot-command has failed ({cause}), so there is no backup"
    )))
}

/// Returns the number of executions.
///
/// # Errors
/// Then no server starts on a keyspace with the backup's pages, and the restore can be repeated.
pub async fn restore(address: &CassandraAddress, manifest: &Path) -> Result<u64, MoveError> {
    let manifest = std::fs::read(manifest).map_err(MoveError::of_file(manifest))?;
    let restored =
        async { Keyspace::connect(address, Tuning::default()).await?.restore(&manifest).await };
    restored.await.map_err(MoveError::of_keyspace(address))
}
