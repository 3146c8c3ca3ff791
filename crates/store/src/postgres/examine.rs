//! Examines a database for people. It writes nothing, and does not join the cluster.

use std::sync::Arc;

use super::address::PostgresAddress;
use super::connection::{Connection, Purpose};
use super::failure::Failure;
use super::open::{self, Durability, PostgresError};
use super::pool::Pool;
use super::schema::{self, VERSION};
use super::{PostgresStore, point, standbys};
use crate::error::StoreError;
use crate::replication::Replication;

/// A database that a server can use.
#[derive(Debug)]
pub struct PostgresExamination {
    pub durability: Durability,
    pub replication: Replication,
    pub tables: Tables,
}

/// What is known of the tables in a schema.
#[derive(Debug)]
pub enum Tables {
    Missing,
    /// The names of the nodes that run. Their commits would become slower while somebody reads all rows.
    InUse(Vec<String>),
    /// What is damaged, or why not all rows could be read.
    Read(Result<Vec<String>, StoreError>),
}

impl PostgresStore {
    /// Makes the checks of [`open`](Self::open) for a node of `cluster`. If no node runs, it also reads all rows.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn examine(
        address: &PostgresAddress,
        cluster: &str,
    ) -> Result<PostgresExamination, PostgresError> {
        let (mut connection, durability) = open::connect(address).await?;
        let (schema, lists) = (&address.schema, Pool::new(address, Purpose::List, &Arc::default()));
        let tables = match open::version(schema::inspect(&mut connection, schema).await?, schema)? {
            0 => schema::check_creation(&mut connection, schema).await.map(|()| Tables::Missing)?,
            VERSION => {
                schema::check_permissions(&mut connection, schema).await?;
                if let Some(other) = owner(&mut connection).await?.filter(|name| name != cluster) {
                    return Err(PostgresError::OtherCluster(other));
                }
                let members = Self::view(address).await?.members.into_iter();
                let running = members.filter(crate::Member::holds_lease);
                match Vec::from_iter(running.map(|member| member.name)) {
                    names if names.is_empty() => {
                        Tables::Read(lists.read(point::check()).await.map(|check| check.damage()))
                    }
                    names => Tables::InUse(names),
                }
            }
            older => return Err(PostgresError::Older(older)),
        };
        let replication = lists.read(standbys::replication()).await;
        let replication = replication.map_err(|error| PostgresError::Refused(error.to_string()))?;
        Ok(PostgresExamination { durability, replication: replication.unwrap_or_default(), tables })
    }
}

/// The cluster to which the schema belongs.
async fn owner(connection: &mut Connection) -> Result<Option<String>, Failure> {
    let rows = connection.query("SELECT cluster FROM steadfast", &[]).await?;
    Ok(rows.first().map_or(Ok(None), |row| row.try_get(0))?)
}
