//! Where the database is, and how to connect to it.

use std::fmt::{self, Debug, Display, Formatter};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};

use super::failure::describe;
use super::tls::{TlsSettings, Verify};

const ESCAPE: &str = "write an @ in the password as %40 and a ? as %3F, or use PGPASSWORD";
const SEARCH_PATH: &str = "the server sets its own search path; name the schema with ?schema=NAME";
const SCHEMA: &str = "steadfast";
const PORT: u16 = 5432;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A restart of the database usually takes less.
const PATIENCE: Duration = Duration::from_secs(5);
/// After this time without an answer from its host, a connection is lost.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// A connection URL as PostgreSQL's own tools take it, with a few more parameters (docs/operate/postgresql.md#the-url). `Display` and
/// `Debug` leave the password out.
#[derive(Clone)]
pub struct PostgresAddress {
    /// One for each host, so that each gets its own time to answer.
    hosts: Vec<Config>,
    /// The index of the host that last accepted a connection. Clones share it.
    last_host: Arc<AtomicUsize>,
    pub(super) tls: TlsSettings,
    /// Each new connection reads it, so the password can change while the server runs.
    pub(super) password_file: Option<PathBuf>,
    pub(super) schema: String,
    /// How long the writer tries again before it reports a failure. Until then, callers only notice a slow commit.
    pub(super) patience: Duration,
}

impl PostgresAddress {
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
            Host::Tcp(host) => Some((&**host, config.get_ports().first().copied().unwrap_or(PORT))),
            Host::Unix(_) => None,
        })
    }

    /// The hosts with their indexes, from the one that last accepted a connection.
    pub(super) fn hosts(&self) -> impl Iterator<Item = (usize, &Config)> {
        let first = self.last_host.load(Ordering::Relaxed);
        self.hosts.iter().enumerate().cycle().skip(first).take(self.hosts.len())
    }

    pub(super) fn connected_to(&self, index: usize) {
        self.last_host.store(index, Ordering::Relaxed);
    }
}

impl FromStr for PostgresAddress {
    /// In words that do not repeat the URL, which may have a password.
    type Err = String;

    fn from_str(url: &str) -> Result<Self, String> {
        let url = url.strip_prefix("postgres://").or(url.strip_prefix("postgresql://"));
        let url = url.ok_or("give a URL such as postgres://USER@HOST/DATABASE")?;
        let (place, query) = url.split_once('?').unwrap_or((url, ""));
        let (login, place) = place.split_at(place.find('@').map_or(0, |at| at + 1));
        let (hosts, database) = place.split_at(place.find('/').unwrap_or(place.len()));
        // The driver knows neither our own parameters nor those for certificates.
        let (mut tls, mut schema, mut patience) =
            (TlsSettings::default(), SCHEMA.to_owned(), PATIENCE);
        let (mut mode, mut password_file, mut rest) = (None, None, Vec::new());
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let pair = parameter.split_once('=').filter(|(name, _)| !name.contains('@'));
            let (name, value) = pair.ok_or(ESCAPE)?;
            let value = percent_decode_str(value).decode_utf8_lossy().into_owned();
            match name {
                "schema" => schema = value,
                "search_path" | "currentSchema" => return Err(SEARCH_PATH.to_owned()),
                "options" if value.to_lowercase().replace('-', "_").contains("search_path") => {
                    return Err(SEARCH_PATH.to_owned());
                }
                "patience" => {
                    let seconds = value.parse().map_err(|_| "patience is a number of seconds")?;
                    patience = Duration::from_secs(seconds);
                }
                "password_file" => password_file = Some(PathBuf::from(value)),
                "sslmode" => mode = Some(value),
                "sslrootcert" => tls.roots = Some(PathBuf::from(value)),
                "sslcert" => tls.certificate = Some(PathBuf::from(value)),
                "sslkey" => tls.key = Some(PathBuf::from(value)),
                // The driver would take all before an @ for the user.
                _ => rest.push(parameter.replace('@', "%40")),
            }
        }
        if place.contains('@') {
            return Err(ESCAPE.to_owned());
        }
        if !is_plain_name(&schema) {
            return Err("the schema must have 1 to 63 of the characters a-z, 0-9 and _".to_owned());
        }
        let mode = ssl_mode(mode.as_deref(), &mut tls)?;
        let url_of = |host| format!("postgres://{login}{host}{database}?{}", rest.join("&"));
        let hosts =
            hosts.split(',').map(|host| config(&url_of(host), mode)).collect::<Result<_, _>>()?;
        Ok(Self { hosts, last_host: Arc::default(), tls, password_file, schema, patience })
    }
}

/// The meaning of `sslmode` is that of PostgreSQL's own tools.
fn ssl_mode(mut mode: Option<&str>, tls: &mut TlsSettings) -> Result<SslMode, String> {
    let is_system = tls.roots.take_if(|roots| roots.as_os_str() == "system").is_some();
    if is_system && *mode.get_or_insert("verify-full") != "verify-full" {
        return Err("sslrootcert=system needs sslmode=verify-full".to_owned());
    }
    let with_roots = if tls.roots.is_some() { Verify::Issuer } else { Verify::Nothing };
    let (mode, verify) = match mode.unwrap_or("prefer") {
        "disable" => (SslMode::Disable, Verify::Nothing),
        "allow" | "prefer" => (SslMode::Prefer, with_roots),
        "require" => (SslMode::Require, with_roots),
        "verify-ca" if tls.roots.is_none() => return Err("verify-ca needs sslrootcert".into()),
        "verify-ca" => (SslMode::Require, Verify::Issuer),
        "verify-full" => (SslMode::Require, Verify::IssuerAndHost),
        _ => return Err("sslmode is disable, prefer, require, verify-ca or verify-full".into()),
    };
    tls.verify = verify;
    Ok(mode)
}

/// The schema is part of the text of statements.
fn is_plain_name(name: &str) -> bool {
    let is_plain = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
    (1..=63).contains(&name.len()) && name.bytes().all(is_plain)
}

fn config(url: &str, mode: SslMode) -> Result<Config, String> {
    let mut config = url.parse::<Config>().map_err(|error| describe(&error))?;
    if config.get_hosts().is_empty() {
        return Err("the URL names no host".to_owned());
    }
    config.ssl_mode(mode).target_session_attrs(TargetSessionAttrs::ReadWrite);
    if config.get_application_name().is_none() {
        config.application_name("steadfast");
    }
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT_TIMEOUT);
    }
    if config.get_tcp_user_timeout().is_none() {
        config.tcp_user_timeout(SILENCE_MAX);
        config.keepalives_idle(SILENCE_MAX / 2).keepalives_interval(SILENCE_MAX / 10);
    }
    Ok(config)
}

impl Display for PostgresAddress {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let Self { hosts: all, schema, .. } = self;
        let hosts = all.iter().flat_map(|config| {
            let port = config.get_ports().first().unwrap_or(&PORT);
            config.get_hosts().iter().map(move |host| match host {
                Host::Tcp(name) if name.contains(':') => format!("[{name}]:{port}"),
                Host::Tcp(name) => format!("{name}:{port}"),
                #[cfg(unix)]
                Host::Unix(folder) => format!("{}:{port}", folder.display()).replace('/', "%2F"),
            })
        });
        let hosts = hosts.collect::<Vec<_>>().join(",");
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_never_shown() {
        for (url, shown) in [
            ("postgres://me:secret@db/app", "postgres://me@db:5432/app"),
            (
                "postgresql://a:1,b:2/app?password=secret&schema=x",
                "postgres://a:1,b:2/app?schema=x",
            ),
            ("postgres://db/app?user=me@x&password=s@cret", "postgres://me@x@db:5432/app"),
            ("postgres://[::1]/app?sslmode=verify-full", "postgres://[::1]:5432/app"),
        ] {
            assert_eq!(format!("{:?}", url.parse::<PostgresAddress>().unwrap()), shown);
        }
    }

    #[test]
    fn a_mistake_is_named_without_the_password() {
        for (url, words) in [
            ("mysql://me:secret@db/app", "postgres://USER@HOST"),
            ("postgres://me:a@secret@db/app", "%40"),
            ("postgres://me:1?secret@db/app?sslmode=require", "%3F"),
            ("postgres://me:secret@db/app?sslrootcert=system&sslmode=require", "verify-full"),
            ("postgres://me:secret@/app", "no host"),
            ("postgres://me:secret@db:port/app", "port"),
            ("postgres://me:secret@db/app?colour=red", "colour"),
            ("postgres://me:secret@db/app?sslmode=yes", "sslmode"),
            ("postgres://me:secret@db/app?sslmode=verify-ca", "sslrootcert"),
            ("postgres://me:secret@db/app?schema=a%22b", "schema"),
            ("postgres://me:secret@db/app?currentSchema=x", "?schema=NAME"),
            ("postgres://me:secret@db/app?options=-csearch_path%3Dx", "?schema=NAME"),
        ] {
            let error = url.parse::<PostgresAddress>().unwrap_err();
            assert!(error.contains(words) && !error.contains("secret"), "{url}: {error}");
        }
    }
}
