//! The flag that names a PostgreSQL database.

use std::io::Write as _;

use base::secret::Secret;
use clap::Args;
use store::PostgresAddress;

use super::FlagError;

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct PostgresFlag {
    /// A PostgreSQL database for everything, as postgres://USER@HOST/DATABASE. PGPASSWORD may have the password.
    ///
    /// It also takes the key=value strings, PG* variables and ~/.pgpass of psql. The tables are in the schema `steadfast`, unless ?schema=NAME names another one.
    #[arg(long, env = "STEADFAST_STORE", value_name = "URL", hide_env_values = true)]
    #[arg(value_parser = super::secret::parser())]
    store: Option<Secret>,
}

impl PostgresFlag {
    pub(crate) fn is_set(&self) -> bool {
        self.store.is_some()
    }

    /// Whether the value is that of the environment variable.
    pub(crate) fn is_from_variable(&self) -> bool {
        let variable = std::env::var("STEADFAST_STORE").ok();
        self.store.as_ref().map(Secret::expose) == variable.as_deref()
    }

    pub(crate) fn address(&self) -> Result<Option<PostgresAddress>, FlagError> {
        self.store.as_ref().map(|url| postgres_address("--store", url.expose())).transpose()
    }

    /// For a caller that has reported the errors and warnings of [`Self::address`].
    pub(crate) fn address_again(&self) -> Option<PostgresAddress> {
        PostgresAddress::with_environment(self.store.as_ref()?.expose()).ok()
    }
}

/// Reads the value of a flag as `psql` would, and warns of all that has no effect.
pub(crate) fn postgres_address(flag: &str, text: &str) -> Result<PostgresAddress, FlagError> {
    let address = PostgresAddress::with_environment(text);
    let address = address.map_err(|error| FlagError::value(flag, error))?;
    for warning in address.warnings() {
        // Only a server has a log.
        if tracing::dispatcher::has_been_set() {
            tracing::warn!("{flag}: {warning}");
        } else {
            let _ = writeln!(std::io::stderr(), "warning: {flag}: {warning}");
        }
    }
    Ok(address)
}
