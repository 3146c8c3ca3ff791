//! Stands for `cql` in a program without the feature `driver`.

use crate::address::CassandraAddress;
use crate::connected::Connected;
use crate::error::CassandraError;

pub(crate) async fn connect(
    _: &CassandraAddress,
    _may_create: bool,
) -> Result<Connected, CassandraError> {
    Err(CassandraError::NoDriver)
}

pub(crate) async fn delete_all_pages(_: &CassandraAddress) -> Result<(), CassandraError> {
    Err(CassandraError::NoDriver)
}
