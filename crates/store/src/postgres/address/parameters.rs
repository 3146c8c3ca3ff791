//! The names of all parameters, and the values that were given for them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;

use super::error::AddressError;

/// The parameters of `libpq`, up to PostgreSQL 18, that have a variable.
pub(super) const VARIABLES: &[(&str, &str)] = &[
    ("application_name", "PGAPPNAME"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("dbname", "PGDATABASE"),
    ("gssencmode", "PGGSSENCMODE"),
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("min_protocol_version", "PGMINPROTOCOLVERSION"),
    ("options", "PGOPTIONS"),
    ("passfile", "PGPASSFILE"),
    ("password", "PGPASSWORD"),
    ("port", "PGPORT"),
    ("require_auth", "PGREQUIREAUTH"),
    ("requirepeer", "PGREQUIREPEER"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslkey", "PGSSLKEY"),
    ("sslmode", "PGSSLMODE"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslsni", "PGSSLSNI"),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
    ("user", "PGUSER"),
];

/// The others that the server looks at: those of `libpq`, those of other drivers, and its own.
const WITHOUT_VARIABLE: &str = "fallback_application_name keepalives keepalives_count keepalives_idle \
    keepalives_interval oauth_client_id oauth_client_secret oauth_issuer oauth_scope replication \
    scram_client_key scram_server_key service sslkeylogfile tcp_user_timeout \
    pgbouncer pool_mode search_path ssl sslaccept sslfactory sslidentity \
    password_file patience pool_idle pool_size schema";

/// These change neither where the data is, nor how safely it gets there. They concern features that the server does not use,
/// or the pools and caches of other drivers. `sslpassword` matters only for an encrypted key, which gets an error.
const WITHOUT_EFFECT: &str = "client_encoding gssdelegation gsslib krbsrvname max_protocol_version \
    sslcompression sslpassword \
    max_connection_lifetime max_idle_connection_lifetime pool_timeout socket_timeout statement_cache_size \
    defaultrowfetchsize loadbalancehosts preparedstatementcachequeries preparethreshold \
    rewritebatchedinserts sockettimeout stringtype targetservertype \
    binary_parameters default_query_exec_mode pool_max_conn_idle_time pool_max_conn_lifetime \
    pool_min_conns statement_cache_capacity supa timezone uselibpqcompat";

/// How older tools and other drivers spell a parameter, in lower case.
const SPELLINGS: &[(&str, &str)] = &[
    ("applicationname", "application_name"),
    ("channelbinding", "channel_binding"),
    ("connection_limit", "pool_size"),
    ("connecttimeout", "connect_timeout"),
    ("currentschema", "search_path"),
    ("database", "dbname"),
    ("keepalives_retries", "keepalives_count"),
    ("logintimeout", "connect_timeout"),
    ("max_pool_size", "pool_size"),
    ("maxpoolsize", "pool_size"),
    ("pool_max_conns", "pool_size"),
    ("requiressl", "ssl"),
    ("ssl-mode", "sslmode"),
    ("ssl_mode", "sslmode"),
    ("tcpkeepalive", "keepalives"),
    ("username", "user"),
];

/// The name that `libpq` or the server has for this parameter, if it is known.
pub(super) fn known(spelling: &str) -> Option<&'static str> {
    let spelling = spelling.to_ascii_lowercase();
    let other = SPELLINGS.iter().find(|(other, _)| *other == spelling).map(|(_, name)| *name);
    let more = [WITHOUT_VARIABLE, WITHOUT_EFFECT].into_iter().flat_map(str::split_whitespace);
    let mut names = VARIABLES.iter().map(|(name, _)| *name).chain(more);
    other.or_else(|| names.find(|name| *name == spelling))
}

pub(super) struct Given {
    /// A password need not be UTF-8.
    pub(super) value: Vec<u8>,
    /// What a message calls it: `sslmode`, `PGSSLMODE`, or `sslmode of the service app`.
    pub(super) origin: String,
    /// Whether it comes from a variable or a service.
    pub(super) is_inherited: bool,
}

#[derive(Default)]
pub(super) struct Parameters {
    pub(super) values: BTreeMap<&'static str, Given>,
    pub(super) is_url: bool,
    pub(super) home: Option<PathBuf>,
    pub(super) warnings: Vec<String>,
}

impl Parameters {
    pub(super) fn bytes(&self, name: &str) -> Option<&[u8]> {
        self.values.get(name).map(|given| &*given.value)
    }

    /// An empty value asks for the default.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let value = self.bytes(name).filter(|value| !value.is_empty())?;
        Some(String::from_utf8_lossy(value).into_owned())
    }

    /// No shell expands a `~` in a URL.
    pub(super) fn path(&self, name: &str) -> Option<PathBuf> {
        let text = self.text(name)?;
        let at_home = text.strip_prefix("~/").and_then(|rest| self.at_home(rest));
        Some(at_home.unwrap_or_else(|| text.into()))
    }

    pub(super) fn at_home(&self, path: &str) -> Option<PathBuf> {
        self.home.as_ref().map(|home| home.join(path))
    }

    pub(super) fn origin<'a>(&'a self, name: &'a str) -> &'a str {
        self.values.get(name).map_or(name, |given| &given.origin)
    }

    pub(super) fn is_inherited(&self, name: &str) -> bool {
        self.values.get(name).is_some_and(|given| given.is_inherited)
    }

    /// An empty value is refused: an unset variable of a script must not turn a check off.
    pub(super) fn choice(
        &self,
        name: &str,
        choices: &[&'static str],
    ) -> Result<Option<&'static str>, AddressError> {
        let Some(value) = self.bytes(name).map(<[u8]>::trim_ascii) else { return Ok(None) };
        let found = choices.iter().find(|choice| choice.as_bytes().eq_ignore_ascii_case(value));
        let wrong =
            || AddressError::NoChoice { origin: self.origin(name).into(), choices: choices.into() };
        found.copied().map(Some).ok_or_else(wrong)
    }

    pub(super) fn switch(&self, name: &str) -> Result<Option<bool>, AddressError> {
        let value = self.choice(name, &["1", "true", "on", "yes", "0", "false", "off", "no"])?;
        Ok(value.map(|value| matches!(value, "1" | "true" | "on" | "yes")))
    }

    pub(super) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, AddressError> {
        let number = self.text(name).map(|text| text.trim().parse()).transpose();
        number.map_err(|_| AddressError::NoNumber { origin: self.origin(name).into() })
    }

    /// Drops a value with a warning, unless the text itself has it.
    pub(super) fn ignore_inherited(&mut self, name: &str, cause: &str) {
        if self.is_inherited(name) {
            let warning = format!("{} has no effect: {cause}", self.origin(name));
            self.warn(warning);
            self.values.remove(name);
        }
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }
}
