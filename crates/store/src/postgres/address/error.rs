//! Why a text and its variables are no address of a database.

use std::io;
use std::path::PathBuf;

use super::POOL_SIZE_MAX;

const FORMS: &str = "give a URL such as postgres://USER@HOST/DATABASE, \
    or pairs such as 'host=HOST user=USER dbname=DATABASE'; for Cassandra, give cassandra://HOSTS/KEYSPACE";
pub(super) const ESCAPE: &str =
    "write an @ in the password as %40, a ? as %3F and an & as %26, or use PGPASSWORD";
pub(super) const QUOTE: &str =
    "write each parameter as key=value, and a value with spaces as key='a b'";

/// No error repeats a parameter's value: after a mistake in the syntax, any value may be a part of the password. An `origin` is
/// what the user calls a parameter, such as `sslmode` or `PGSSLMODE`.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddressError {
    #[error("{FORMS}")]
    UnknownForm,
    #[error("{FORMS}, with nothing around it")]
    TextAround,
    #[error("{ESCAPE}")]
    UnescapedPassword,
    #[error("{QUOTE}")]
    MalformedPair,
    #[error("each parameter after the ? is NAME=VALUE; {ESCAPE}")]
    MalformedQuery,
    #[error("write an IPv6 address in brackets, as [::1]:5432")]
    Ipv6WithoutBrackets,
    #[error("the parameter {0} is unknown; remove it, or see docs/operate/postgresql-url.md")]
    UnknownParameter(String),
    #[error("the parameter after {last} is unknown; remove it, or {escape}")]
    UnknownAfterPassword { last: &'static str, escape: &'static str },
    /// The query may be the rest of a password with a question mark.
    #[error("a parameter is unknown; remove it, or {ESCAPE}")]
    UnknownOrPassword,
    #[error("the service is not in {}; define it there, or set PGSERVICEFILE", any_of(.0))]
    NoService(Vec<PathBuf>),
    #[error("the service file {file}: {cause}")]
    UnreadableServiceFile { file: PathBuf, cause: io::Error },
    #[error("{file}:{line}: write a known parameter as key=value, without spaces")]
    MalformedService { file: PathBuf, line: usize },
    #[error(
        "no host is named, and no database has its socket in /var/run/postgresql \
    or /tmp; name the host in the URL, or in PGHOST"
    )]
    NoHost,
    #[error("{origin} needs one value, or one for each of {hosts} hosts")]
    ListLength { origin: String, hosts: usize },
    #[error(
        "{origin}: a password or a URL is inside of another parameter; separate parameters \
    with & after the ? of a URL, and with spaces in key=value pairs"
    )]
    NestedParameter { origin: String },
    #[error("{origin} {rule}")]
    InvalidValue { origin: String, rule: &'static str },
    #[error("{origin} is one of {}", .choices.join(", "))]
    NoChoice { origin: String, choices: Vec<&'static str> },
    #[error("{origin} is a whole number without a unit")]
    NoNumber { origin: String },
    #[error("the schema must have 1 to 63 of the characters a-z, 0-9 and _")]
    InvalidSchema,
    #[error("{origin} is a number from 1 to {POOL_SIZE_MAX}")]
    PoolSize { origin: String },
    #[error("{origin} is not supported; {advice}")]
    Unsupported { origin: String, advice: &'static str },
    #[error("{origin}: the server sets its own search path; name the schema with ?schema=NAME")]
    SearchPath { origin: String },
    #[error("{origin}=direct needs sslmode=require or more")]
    DirectWithoutTls { origin: String },
    #[error("{origin}=verify-ca needs sslrootcert, or ~/.postgresql/root.crt")]
    VerifyWithoutRoots { origin: String },
    #[error("{origin}=system needs sslmode=verify-full")]
    SystemRootsWithoutVerify { origin: String },
    #[error("sslcert and sslkey need each other; name the database's CA with sslrootcert")]
    HalfIdentity,
    /// The fields are the origins of the two limits.
    #[error("{max} must be TLSv1.2 or TLSv1.3, and not below {min}")]
    NoTlsVersion { min: String, max: String },
}

fn any_of(files: &[PathBuf]) -> String {
    Vec::from_iter(files.iter().map(|file| file.display().to_string())).join(" or ")
}
