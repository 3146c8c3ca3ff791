//! Where the database is, and how to connect to it (docs/operate/postgresql-url.md).
//!
//! `syntax` splits the text into `parameters`, and `environment` adds those that it leaves out. They become the `hosts` and the
//! settings of `tls`. `connect` uses these, and reads the `password` and the certificates each time.

mod connect;
mod environment;
mod error;
mod hosts;
mod parameters;
mod password;
mod syntax;
#[cfg(test)]
mod tests;
mod tls;
mod unserved;

use std::fmt::{self, Debug, Display, Formatter};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use tokio_postgres::config::Host;
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{Client, Config, Socket};
use tokio_postgres_rustls::MakeRustlsConnect;

use self::environment::Variables;
use self::error::AddressError;
use self::parameters::Parameters;
use self::password::PasswordFiles;
use self::tls::TlsSettings;

const SCHEMA: &str = "steadfast";
/// A restart of the database usually takes less.
const RETRY_TIMEOUT: Duration = Duration::from_secs(5);
const POOL_SIZE: usize = 9;
const POOL_SIZE_MAX: usize = 1000;
const POOL_IDLE: Duration = Duration::from_secs(5);

/// A connection URL or a key=value string as PostgreSQL's own tools take it, with a few more parameters
/// (docs/operate/postgresql-url.md). `Display` and `Debug` leave the password out.
#[derive(Clone)]
pub struct PostgresAddress {
    /// One for each host, so that each gets its own time to answer.
    hosts: Vec<Config>,
    tls: Arc<TlsSettings>,
    passwords: Arc<PasswordFiles>,
    warnings: Vec<String>,
    pub(super) schema: String,
    /// How long the writer tries again before it reports a failure. Until then, callers only notice a slow commit.
    /// The URL calls it `patience`.
    pub(super) retry_timeout: Duration,
    /// The most connections of a node, with that of the writer.
    pub(super) pool_size: usize,
    /// After this time without a use, a connection for reads is closed.
    pub(super) pool_idle: Duration,
    /// Whether the host is a pooler in transaction mode, if the URL says so.
    pub(super) is_pooled: Option<bool>,
}

/// A new connection, as the driver gives it.
pub(super) struct Connected {
    pub(super) client: Client,
    pub(super) socket: tokio_postgres::Connection<Socket, TlsStream>,
    /// The request to cancel a statement needs it.
    pub(super) tls: MakeRustlsConnect,
}

type TlsStream = <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream;

impl PostgresAddress {
    /// As `parse`, but the `PG*` variables, the service file, `~/.pgpass` and `~/.postgresql` give what the text leaves out.
    ///
    /// # Errors
    /// In words that have no password.
    pub fn with_environment(text: &str) -> Result<Self, String> {
        Self::read(text, &|name| std::env::var(name).ok(), std::env::home_dir())
            .map_err(|error| error.to_string())
    }

    fn read(
        text: &str,
        variables: Variables<'_>,
        home: Option<PathBuf>,
    ) -> Result<Self, AddressError> {
        let mut given = syntax::parse(text)?;
        given.home = home;
        environment::complete(&mut given, variables)?;
        let mut hosts = hosts::configs(&given)?;
        unserved::check(&mut given, &hosts)?;
        let tls = TlsSettings::new(&mut given, &mut hosts)?;
        let seconds = |name| given.number(name).map(|number| number.map(Duration::from_secs));
        Ok(Self {
            hosts,
            tls: Arc::new(tls),
            passwords: Arc::new(PasswordFiles::new(&given)),
            schema: schema(&given)?,
            retry_timeout: seconds("patience")?.unwrap_or(RETRY_TIMEOUT),
            pool_size: pool_size(&given)?,
            pool_idle: seconds("pool_idle")?.unwrap_or(POOL_IDLE),
            is_pooled: is_pooled(&given)?,
            warnings: given.warnings,
        })
    }

    /// Only plain names are allowed, because the schema is part of the text of statements.
    pub(crate) fn is_schema_name(name: &[u8]) -> bool {
        let is_plain = |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
        (1..=63).contains(&name.len()) && name.iter().all(is_plain)
    }

    /// One sentence for each parameter or variable that has no effect, although its author may expect one.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Sets the password, unless the URL has one.
    #[must_use]
    pub fn or_password(mut self, password: &str) -> Self {
        for host in self.hosts.iter_mut().filter(|host| host.get_password().is_none()) {
            host.password(password);
        }
        self
    }

    /// The first host and port that is not a Unix socket.
    pub fn tcp_host(&self) -> Option<(&str, u16)> {
        self.hosts.iter().find_map(|config| match config.get_hosts().first()? {
            Host::Tcp(host) => Some((&**host, hosts::port(config))),
            #[cfg(unix)]
            Host::Unix(_) => None,
        })
    }

    /// The hosts with their indexes, in the order of the URL.
    pub(super) fn hosts(&self) -> impl Iterator<Item = (usize, &Config)> {
        self.hosts.iter().enumerate()
    }

    /// The host and its port, as in a URL.
    pub(super) fn host_name(&self, index: usize) -> String {
        let (name, port) = (hosts::name(&self.hosts[index]), hosts::port(&self.hosts[index]));
        match name.contains(':') && !name.starts_with('/') {
            true => format!("[{name}]:{port}"),
            false => format!("{}:{port}", name.replace('/', "%2F")),
        }
    }

    /// The driver applies this limit only to TCP. A host may accept a connection and then say nothing.
    pub(super) fn connect_timeout(&self, index: usize) -> Duration {
        self.hosts[index].get_connect_timeout().copied().unwrap_or(hosts::CONNECT_TIMEOUT)
    }
}

/// Reads no variable, and no file of the home folder.
impl FromStr for PostgresAddress {
    /// In words that do not repeat the URL, which may have a password.
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::read(text, &|_| None, None).map_err(|error| error.to_string())
    }
}

fn schema(given: &Parameters) -> Result<String, AddressError> {
    let name = given.bytes("schema").unwrap_or(SCHEMA.as_bytes());
    if !PostgresAddress::is_schema_name(name) {
        return Err(AddressError::InvalidSchema);
    }
    Ok(String::from_utf8_lossy(name).into_owned())
}

fn pool_size(given: &Parameters) -> Result<usize, AddressError> {
    match given.number("pool_size")?.unwrap_or(POOL_SIZE) {
        size @ 1..=POOL_SIZE_MAX => Ok(size),
        _ => Err(AddressError::PoolSize { origin: given.origin("pool_size").into() }),
    }
}

fn is_pooled(given: &Parameters) -> Result<Option<bool>, AddressError> {
    let mode = given.choice("pool_mode", &["transaction", "session"])?;
    let is_pgbouncer = given.switch("pgbouncer")?.filter(|is_on| *is_on);
    Ok(is_pgbouncer.or(mode.map(|mode| mode == "transaction")))
}

impl Display for PostgresAddress {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let Self { hosts: all, schema, .. } = self;
        let hosts = (0..all.len()).map(|index| self.host_name(index)).collect::<Vec<_>>().join(",");
        let Some(config) = all.first() else { return Ok(()) };
        let user = config.get_user().map(|user| format!("{user}@")).unwrap_or_default();
        write!(formatter, "postgres://{user}{hosts}/{}", config.get_dbname().unwrap_or_default())?;
        if schema == SCHEMA { Ok(()) } else { write!(formatter, "?schema={schema}") }
    }
}

impl Debug for PostgresAddress {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(self, formatter)
    }
}
