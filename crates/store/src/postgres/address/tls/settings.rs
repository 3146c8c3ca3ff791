//! What the parameters ask of TLS. They mean what they mean to `libpq`, or more.

use std::path::PathBuf;

use rustls::SupportedProtocolVersion;
use rustls::version::{TLS12, TLS13};
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode, SslNegotiation};

use super::files::{Identity, Roots};
use super::{TlsSettings, Verify};
use crate::postgres::address::error::AddressError;
use crate::postgres::address::parameters::Parameters;

const MODES: &[&str] = &["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];
/// In the order of both their age and their names.
const VERSIONS: &[&str] = &["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl TlsSettings {
    /// Also sets the mode of each host.
    pub(in crate::postgres::address) fn new(
        given: &mut Parameters,
        hosts: &mut [Config],
    ) -> Result<Self, AddressError> {
        ignore_overruled_roots(given)?;
        let (mut mode, origin) = mode(given)?;
        let is_direct = given.choice("sslnegotiation", &["postgres", "direct"])? == Some("direct");
        if is_direct && mode == Mode::Prefer {
            let origin = given.origin("sslnegotiation").into();
            return Err(AddressError::DirectWithoutTls { origin });
        }
        if mode >= Mode::Require && hosts.iter().any(is_socket) {
            given.warn(format!("{origin} has no effect on a Unix socket, which never has TLS"));
        }
        if hosts.iter().all(is_socket) {
            mode = Mode::Disable;
        }
        for host in hosts.iter_mut() {
            set_mode(host, mode, is_direct);
        }
        ignore_missing_files(given, mode);
        let roots = roots(given, mode);
        let verify = match (mode, &roots.file) {
            (Mode::VerifyFull, _) => Verify::IssuerAndHost,
            (Mode::VerifyCa, None) => return Err(AddressError::VerifyWithoutRoots { origin }),
            (Mode::Disable, _) | (_, None) => Verify::Nothing,
            (_, Some(_)) => Verify::Issuer,
        };
        if verify == Verify::Nothing && mode != Mode::Disable && given.text("sslcrl").is_some() {
            given.warn(format!("{} has no effect without sslrootcert", given.origin("sslcrl")));
        }
        let revoked =
            given.path("sslcrl").or_else(|| roots.file.as_ref().and(default(given, "root.crl")));
        let identity = if mode == Mode::Disable { None } else { identity(given)? };
        let (versions, sends_name) = (versions(given)?, given.switch("sslsni")? != Some(false));
        Ok(Self { verify, roots, revoked, identity, versions, sends_name, is_direct, origin })
    }
}

/// `PGSSLROOTCERT=system` implies a mode. As with `PGSSLMODE`, that of the text counts more.
fn ignore_overruled_roots(given: &mut Parameters) -> Result<(), AddressError> {
    let own_mode = named_mode(given, "sslmode")?.filter(|_| !given.is_inherited("sslmode"));
    let is_system = given.text("sslrootcert").is_some_and(|roots| roots == "system");
    if is_system && own_mode.is_some_and(|mode| mode != Mode::VerifyFull) {
        given.ignore_inherited("sslrootcert", "system needs sslmode=verify-full");
    }
    Ok(())
}

/// A variable may be meant for another machine. `psql` goes on without its file, unless the mode needs a CA.
fn ignore_missing_files(given: &mut Parameters, mode: Mode) {
    let names: &[&str] = match mode {
        Mode::Disable => &[],
        Mode::Prefer | Mode::Require => &["sslrootcert", "sslcrl"],
        Mode::VerifyCa | Mode::VerifyFull => &["sslcrl"],
    };
    for name in names {
        if given.path(name).is_some_and(|file| matches!(file.try_exists(), Ok(false))) {
            given.ignore_inherited(name, "its file does not exist");
        }
    }
}

fn is_socket(host: &Config) -> bool {
    matches!((host.get_hosts(), host.get_hostaddrs()), ([only], []) if !matches!(only, Host::Tcp(_)))
}

fn set_mode(host: &mut Config, mode: Mode, is_direct: bool) {
    host.ssl_mode(match mode {
        _ if is_socket(host) => SslMode::Disable,
        Mode::Disable => SslMode::Disable,
        Mode::Prefer => SslMode::Prefer,
        _ => SslMode::Require,
    });
    if is_direct {
        host.ssl_negotiation(SslNegotiation::Direct);
    }
}

/// The strictest mode that any parameter asks for, and that parameter.
fn mode(given: &Parameters) -> Result<(Mode, String), AddressError> {
    let is_system = given.text("sslrootcert").is_some_and(|roots| roots == "system");
    let chosen = named_mode(given, "sslmode")?;
    if is_system && chosen.is_some_and(|mode| mode != Mode::VerifyFull) {
        let origin = given.origin("sslrootcert").into();
        return Err(AddressError::SystemRootsWithoutVerify { origin });
    }
    let ssl = match given.switch("ssl") {
        Ok(is_on) => is_on.filter(|is_on| *is_on).map(|_| Mode::Require),
        Err(_) => named_mode(given, "ssl")?,
    };
    let accept = given.choice("sslaccept", &["strict", "accept_invalid_certs"])?;
    let asked = [
        (ssl, "ssl"),
        ((accept == Some("strict")).then_some(Mode::VerifyFull), "sslaccept"),
        (is_system.then_some(Mode::VerifyFull), "sslrootcert"),
        (chosen, "sslmode"),
    ];
    let (mode, name) = asked.into_iter().max_by_key(|(mode, _)| *mode).unwrap_or((None, "sslmode"));
    Ok((mode.unwrap_or(Mode::Prefer), given.origin(name).to_owned()))
}

fn named_mode(given: &Parameters, name: &str) -> Result<Option<Mode>, AddressError> {
    // The driver of Node.js has this one.
    let mode = given.choice(name, &["no-verify"]).or_else(|_| given.choice(name, MODES))?;
    Ok(mode.map(|mode| match mode {
        "disable" => Mode::Disable,
        "allow" | "prefer" => Mode::Prefer,
        "require" | "no-verify" => Mode::Require,
        "verify-ca" => Mode::VerifyCa,
        _ => Mode::VerifyFull,
    }))
}

/// A file of `~/.postgresql`, if it is there.
fn default(given: &Parameters, name: &str) -> Option<PathBuf> {
    given.at_home(".postgresql").map(|folder| folder.join(name)).filter(|file| file.exists())
}

fn roots(given: &Parameters, mode: Mode) -> Roots {
    let origin = given.origin("sslrootcert").to_owned();
    match given.path("sslrootcert") {
        Some(file) if file.as_os_str() == "system" => {
            Roots { file: None, has_system: true, origin }
        }
        Some(file) => Roots { file: Some(file), has_system: false, origin },
        // With `prefer`, a check by the default file would protect nothing: `psql` goes on without TLS if it fails.
        None => {
            let file = default(given, "root.crt").filter(|_| mode >= Mode::Require);
            Roots { file, has_system: mode == Mode::VerifyFull, origin }
        }
    }
}

fn identity(given: &Parameters) -> Result<Option<Identity>, AddressError> {
    if given.choice("sslcertmode", &["disable"]).is_ok_and(|mode| mode.is_some()) {
        return Ok(None);
    }
    let is_named = |name| given.text(name).is_some() && !given.is_inherited(name);
    let certificate = given.path("sslcert").or_else(|| default(given, "postgresql.crt"));
    match (certificate, given.path("sslkey").or_else(|| default(given, "postgresql.key"))) {
        (Some(certificate), Some(key)) => {
            Ok(Some(Identity { certificate, key, is_optional: !is_named("sslcert") }))
        }
        _ if is_named("sslcert") || is_named("sslkey") => Err(AddressError::HalfIdentity),
        _ => Ok(None),
    }
}

fn versions(given: &Parameters) -> Result<Vec<&'static SupportedProtocolVersion>, AddressError> {
    let limit = |name| given.text(name).map_or(Ok(None), |_| given.choice(name, VERSIONS));
    let (min, max) = ("ssl_min_protocol_version", "ssl_max_protocol_version");
    let range = limit(min)?.unwrap_or("TLSv1")..=limit(max)?.unwrap_or("TLSv1.3");
    let all = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    let chosen: Vec<_> = all.filter(|(name, _)| range.contains(name)).map(|(_, one)| one).collect();
    if chosen.is_empty() {
        return Err(AddressError::NoTlsVersion {
            min: given.origin(min).into(),
            max: given.origin(max).into(),
        });
    }
    Ok(chosen)
}
