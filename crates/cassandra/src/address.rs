//! `cassandra://[USER[:PASSWORD]@]HOST[:PORT],…/KEYSPACE[?PARAMETER=VALUE&…]` (docs/operate/cassandra.md#the-url).

use std::fmt;
use std::path::PathBuf;

use percent_encoding::percent_decode_str;

const SCHEME: &str = "cassandra://";
const DEFAULT_PORT: u16 = 9042;
const KEYSPACE_CHARACTERS_MAX: usize = 48;

/// No text repeats a part of the URL, which might be a misplaced password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AddressError {
    #[error("the URL needs hosts and a keyspace, as in cassandra://HOST,HOST,HOST/KEYSPACE")]
    Form,
    #[error(
        "host number {0} must be NAME, NAME:PORT or [IPV6]:PORT, with commas between the hosts"
    )]
    Host(usize),
    #[error(
        "the name of the keyspace must have 1 to {KEYSPACE_CHARACTERS_MAX} letters, digits or underscores"
    )]
    Keyspace,
    #[error(
        "the URL has an unknown or empty parameter; the known ones are datacenter, password_file, sslmode, sslrootcert, sslcert and sslkey"
    )]
    Parameter,
    #[error("sslmode must be disable, require, verify-ca or verify-full")]
    SslMode,
    #[error("sslcert and sslkey need each other")]
    HalfIdentity,
    #[error("a password needs a user, as in cassandra://USER@HOST/KEYSPACE")]
    NoUser,
}

/// As in PostgreSQL's URLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SslMode {
    Disable,
    Require,
    VerifyCa,
    VerifyFull,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub struct CassandraAddress {
    pub(crate) hosts: Vec<(String, u16)>,
    pub(crate) keyspace: String,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) password_file: Option<PathBuf>,
    pub(crate) datacenter: Option<String>,
    pub(crate) ssl_mode: Option<SslMode>,
    pub(crate) ssl_root_cert: Option<PathBuf>,
    pub(crate) ssl_cert: Option<PathBuf>,
    pub(crate) ssl_key: Option<PathBuf>,
}

/// Files of variables often leave spaces, quotes or a byte-order mark around a value.
fn after_scheme(text: &str) -> Option<&str> {
    let text = text.trim_matches(|it: char| it.is_whitespace() || "\"'\u{feff}".contains(it));
    let (scheme, rest) = text.split_at_checked(SCHEME.len())?;
    scheme.eq_ignore_ascii_case(SCHEME).then_some(rest)
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

impl CassandraAddress {
    /// Whether the text has the scheme.
    pub fn is_meant(text: &str) -> bool {
        after_scheme(text).is_some()
    }

    /// The password may have any character without an escape, except `%`. So an `@` in a parameter needs one.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn parse(text: &str) -> Result<Self, AddressError> {
        let rest = after_scheme(text).ok_or(AddressError::Form)?;
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let (rest, parameters) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, keyspace) =
            rest.trim_end_matches('/').split_once('/').ok_or(AddressError::Form)?;
        let hosts = hosts.split(',').map(str::trim).filter(|host| !host.is_empty());
        let hosts = (1..)
            .zip(hosts)
            .map(|(number, host)| host_and_port(host).ok_or(AddressError::Host(number)));
        let given = |text: &str| (!text.is_empty()).then(|| decoded(text));
        let mut address = Self {
            hosts: hosts.collect::<Result<_, _>>()?,
            // As CQL does with a name without quotes.
            keyspace: keyspace.to_ascii_lowercase(),
            user: given(user),
            password: given(password),
            ..Self::default()
        };
        parameters.split('&').filter(|it| !it.is_empty()).try_for_each(|it| address.set(it))?;
        address.check()?;
        Ok(address)
    }

    fn set(&mut self, parameter: &str) -> Result<(), AddressError> {
        let (name, value) = parameter
            .split_once('=')
            .filter(|it| !it.1.is_empty())
            .ok_or(AddressError::Parameter)?;
        let value = decoded(value);
        match name.to_ascii_lowercase().as_str() {
            "datacenter" => self.datacenter = Some(value),
            "password_file" => self.password_file = Some(value.into()),
            "sslrootcert" => self.ssl_root_cert = Some(value.into()),
            "sslcert" => self.ssl_cert = Some(value.into()),
            "sslkey" => self.ssl_key = Some(value.into()),
            "sslmode" => self.ssl_mode = Some(ssl_mode(&value)?),
            _ => return Err(AddressError::Parameter),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), AddressError> {
        let is_name =
            self.keyspace.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let has_password = self.password.is_some() || self.password_file.is_some();
        let faults = [
            (self.hosts.is_empty(), AddressError::Form),
            (!is_name || self.keyspace.len() > KEYSPACE_CHARACTERS_MAX, AddressError::Keyspace),
            (self.ssl_cert.is_some() != self.ssl_key.is_some(), AddressError::HalfIdentity),
            (has_password && self.user.is_none(), AddressError::NoUser),
        ];
        faults.into_iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, error)| Err(error))
    }

    /// The hosts of the URL, as `HOST:PORT`.
    pub fn contact_points(&self) -> Vec<String> {
        self.hosts.iter().map(|(host, port)| format!("{host}:{port}")).collect()
    }
}

fn ssl_mode(name: &str) -> Result<SslMode, AddressError> {
    match name.to_ascii_lowercase().as_str() {
        "disable" => Ok(SslMode::Disable),
        "require" => Ok(SslMode::Require),
        "verify-ca" => Ok(SslMode::VerifyCa),
        "verify-full" => Ok(SslMode::VerifyFull),
        _ => Err(AddressError::SslMode),
    }
}

/// An IPv6 address keeps its brackets.
fn host_and_port(text: &str) -> Option<(String, u16)> {
    let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((host, port)) => (host, port.parse().ok().filter(|port| *port > 0)?),
        None => (text, DEFAULT_PORT),
    };
    let is_valid = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?.parse::<std::net::Ipv6Addr>().is_ok(),
        None => {
            !host.is_empty() && host.chars().all(|it| it.is_alphanumeric() || "._-".contains(it))
        }
    };
    is_valid.then(|| (host.to_owned(), port))
}

/// Without the password and the parameters.
impl fmt::Display for CassandraAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = self.user.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
        write!(out, "{SCHEME}{user}{}/{}", self.contact_points().join(","), self.keyspace)
    }
}

impl fmt::Debug for CassandraAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_read_as_people_type_it() {
        for text in [
            "cassandra://a,b:9142,[::1]/work",
            " \"Cassandra://a:9042, b:9142, [::1]:9042,/Work/\"\r\n",
            "\u{feff}cassandra://a,b:9142,[::1]/work?",
        ] {
            assert_eq!(
                CassandraAddress::parse(text).unwrap().to_string(),
                "cassandra://a:9042,b:9142,[::1]:9042/work"
            );
        }
    }

    #[test]
    fn a_password_may_have_any_character_and_is_never_shown() {
        let address =
            CassandraAddress::parse("cassandra://me:a/b@c?d:e%25@db/work?sslmode=require").unwrap();
        assert_eq!(address.password.as_deref(), Some("a/b@c?d:e%"));
        assert_eq!(format!("{address:?}"), "cassandra://me@db:9042/work");
    }

    #[test]
    fn each_mistake_has_its_error() {
        for (rest, error) in [
            ("db", AddressError::Form),
            ("db/", AddressError::Form),
            ("/work", AddressError::Form),
            ("a,db:port/work", AddressError::Host(2)),
            ("a;b/work", AddressError::Host(1)),
            ("db/my-work", AddressError::Keyspace),
            ("db/work?ssl=true", AddressError::Parameter),
            ("db/work?sslmode=prefer", AddressError::SslMode),
            ("db/work?sslcert=a", AddressError::HalfIdentity),
            (":secret@db/work", AddressError::NoUser),
        ] {
            assert_eq!(
                CassandraAddress::parse(&format!("cassandra://{rest}")),
                Err(error),
                "{rest}"
            );
        }
    }
}
