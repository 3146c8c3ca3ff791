//! What tells a database from its dumps and clones. Any role may ask this.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio_postgres::Row;

use crate::error::StoreError;
use crate::packs::Identity;
use crate::postgres::address::PostgresAddress;
use crate::postgres::pool::{Pool, Read};
use crate::postgres::schema::sites_exist;
use crate::postgres::statement::Parameters;

/// No vacuum changes these ids, but a restore creates the table anew.
const OBJECT: &str = "(SELECT oid::bigint << 32 FROM pg_database WHERE datname = current_database()) \
    | 'meta'::regclass::oid::bigint";
const STARTED: &str = "(extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint";
const MAY_READ_SYSTEM: &str =
    "has_function_privilege(to_regprocedure('pg_control_system()')::oid, 'EXECUTE') IS TRUE";
const SYSTEM: &str = "(pg_control_system()).system_identifier";
/// A hand-over raises the generation while the old site still works.
const SWITCHES: &str =
    "(SELECT greatest(max(generation - 1 - (phase <> 'working')::int), 0) FROM site)";

pub(super) async fn read(
    pool: Arc<Pool>,
    address: PostgresAddress,
) -> Result<Identity, StoreError> {
    let number = |row: &Row, column: usize| row.try_get(column).map(i64::cast_unsigned);
    let columns = format!("{OBJECT}, {STARTED}, {MAY_READ_SYSTEM}, {}", sites_exist());
    let row = pool.read(select(&columns)).await?;
    let hosts = BTreeSet::from_iter(address.hosts().map(|(index, _)| address.host_name(index)));
    let mut identity = Identity {
        address: Vec::from_iter(hosts).join(","),
        object: number(&row, 0)?,
        started: Some(number(&row, 1)?),
        ..Identity::default()
    };
    let (may_read_system, has_sites): (bool, bool) = (row.try_get(2)?, row.try_get(3)?);
    // A hosted database may refuse a function that it grants.
    if may_read_system && let Some(row) = pool.read_unless_withheld(select(SYSTEM)).await? {
        identity.origin = Some(number(&row, 0)?);
    }
    if has_sites {
        identity.switches = number(&pool.read(select(SWITCHES)).await?, 0)?;
    }
    Ok(identity)
}

fn select(columns: &str) -> Read<Row> {
    Read::new(format!("SELECT {columns}"), Parameters::default(), |mut rows| {
        rows.pop().ok_or_else(|| StoreError::unavailable("the database has returned no row"))
    })
}
