//! The flag that names a PostgreSQL database.

use base::secret::Secret;
use clap::Args;
use store::PostgresAddress;

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct PostgresFlag {
    /// A PostgreSQL database for everything, as postgres://USER@HOST/DATABASE. PGPASSWORD may have the password.
    ///
    /// The tables are in the schema `steadfast`, unless ?schema=NAME names another one.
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

    /// # Errors
    /// In words, if the URL is wrong.
    pub(crate) fn address(&self) -> Result<Option<PostgresAddress>, String> {
        let Some(url) = &self.store else { return Ok(None) };
        let address = url.expose().parse::<PostgresAddress>();
        let address = address.map_err(|error| format!("--store: {error}"))?;
        Ok(Some(match std::env::var("PGPASSWORD") {
            Ok(password) => address.or_password(&password),
            Err(_) => address,
        }))
    }
}
