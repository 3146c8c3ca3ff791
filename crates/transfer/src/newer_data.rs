//! Finds the data of a newer version in a store without opening it, so that a refused store stays as it is.
//!
//! These functions pass over a store that cannot be read. To open it reports the cause, and the server checks the levels again.

use std::path::Path;

use bytes::Bytes;
use cassandra::Keyspace;
use node::levels::{NOTES, NewerData, check_notes};
use store::{PostgresAddress, PostgresStore, SqliteStore};

/// # Errors
/// The store has data of a higher level.
pub fn check_file(path: &Path) -> Result<(), NewerData> {
    let file = SqliteStore::examine(path).ok().flatten();
    check(file.and_then(|file| file.meta_scan(NOTES).ok()))
}

/// # Errors
/// As [`check_file`].
pub async fn check_postgres(address: &PostgresAddress) -> Result<(), NewerData> {
    check(PostgresStore::notes(address, NOTES).await.ok())
}

/// # Errors
/// As [`check_file`].
pub async fn check_keyspace(keyspace: &Keyspace) -> Result<(), NewerData> {
    check(keyspace.notes(NOTES).await.ok())
}

fn check(notes: Option<Vec<(String, Bytes)>>) -> Result<(), NewerData> {
    check_notes(notes.iter().flatten().map(|(key, value)| (key, value)))
}
