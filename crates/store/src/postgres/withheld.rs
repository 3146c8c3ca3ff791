//! A hosted database may withhold the functions and views about its log and its replication. No command may need them.
//!
//! A refusal would end a transaction, so none may be open.

use tokio_postgres::Row;
use tokio_postgres::types::FromSqlOwned;

use super::connection::Connection;
use super::failure::Failure;

/// No permission, no such function, not supported, and not with this `wal_level`.
const CODES: [&str; 4] = ["42501", "42883", "0A000", "55000"];

pub(super) fn is_withheld(failure: &Failure) -> bool {
    let Failure::Driver(error) = failure else { return false };
    error.code().is_some_and(|code| CODES.contains(&code.code()))
}

/// `None` if the database withholds a part of the statement.
pub(super) async fn rows(
    connection: &mut Connection,
    text: &str,
) -> Result<Option<Vec<Row>>, Failure> {
    match connection.query(text, &[]).await {
        Err(failure) if is_withheld(&failure) => Ok(None),
        rows => rows.map(Some),
    }
}

/// `None` if the database withholds the value, or if it is null.
pub(super) async fn value<T: FromSqlOwned>(
    connection: &mut Connection,
    expression: &str,
) -> Result<Option<T>, Failure> {
    let rows = rows(connection, &format!("SELECT {expression}")).await?.unwrap_or_default();
    Ok(rows.first().map_or(Ok(None), |row| row.try_get(0))?)
}

/// The expression, or `substitute` if the database withholds it.
pub(super) async fn or<'a>(
    connection: &mut Connection,
    expression: &'a str,
    substitute: &'a str,
) -> Result<&'a str, Failure> {
    Ok(rows(connection, &format!("SELECT {expression}")).await?.map_or(substitute, |_| expression))
}
