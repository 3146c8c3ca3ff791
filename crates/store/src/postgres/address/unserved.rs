//! Parameters that the server cannot obey. It refuses those that ask for safety or for another way to sign in, and warns of the rest.

use tokio_postgres::Config;
use tokio_postgres::config::ChannelBinding;

use super::error::AddressError;
use super::hosts;
use super::parameters::Parameters;

const PASSWORD: &str =
    "sign in with a password or a client certificate; password_file takes a token";
const METHODS: [&str; 4] = ["password", "md5", "scram-sha-256", "none"];
const TARGETS: &[&str] =
    &["any", "read-write", "primary", "read-only", "standby", "prefer-standby"];

/// A parameter, the values that ask for nothing, and the advice for all others.
const REFUSED: &[(&str, &[&str], &str)] = &[
    (
        "gssencmode",
        &["disable", "prefer"],
        "use gssencmode=disable, and encrypt with sslmode=verify-full",
    ),
    ("min_protocol_version", &["3.0"], "the server speaks version 3.0, so remove it"),
    ("oauth_client_id", &[], PASSWORD),
    ("oauth_issuer", &[], PASSWORD),
    (
        "replication",
        &["0", "false", "off", "no"],
        "the server needs a normal connection, so remove it",
    ),
    ("scram_client_key", &[], PASSWORD),
    ("scram_server_key", &[], PASSWORD),
    ("sslcertmode", &["disable", "allow"], "use sslcertmode=allow, and clientcert in pg_hba.conf"),
    ("sslcrldir", &[], "put the lists into one file, and name it with sslcrl"),
    (
        "sslfactory",
        &["org.postgresql.ssl.NonValidatingFactory", "org.postgresql.ssl.LibPQFactory"],
        "remove it, and use sslmode=verify-full with sslrootcert",
    ),
    ("sslidentity", &[], "convert it with `openssl pkcs12 -nodes`, and use sslcert and sslkey"),
];

pub(super) fn check(given: &mut Parameters, hosts: &[Config]) -> Result<(), AddressError> {
    let refuse =
        |name, advice| Err(AddressError::Unsupported { origin: given.origin(name).into(), advice });
    for &(name, harmless, advice) in REFUSED {
        if given.text(name).is_some() && given.choice(name, harmless).is_err() {
            return refuse(name, advice);
        }
    }
    let options = given.text("options").unwrap_or_default().to_lowercase().replace('-', "_");
    if given.bytes("search_path").is_some() || options.contains("search_path") {
        let name = if options.contains("search_path") { "options" } else { "search_path" };
        return Err(AddressError::SearchPath { origin: given.origin(name).into() });
    }
    // It has no effect on TCP.
    let has_socket = hosts.iter().any(|host| hosts::name(host).starts_with('/'));
    if has_socket && given.text("requirepeer").is_some() {
        return refuse(
            "requirepeer",
            "remove it, and let only the database write to the socket's folder",
        );
    }
    if given.text("require_auth").is_some_and(|wanted| !is_certain(&wanted, hosts)) {
        return refuse(
            "require_auth",
            "add channel_binding=require, which allows only scram-sha-256 over TLS",
        );
    }
    if let Some("read-only" | "standby" | "prefer-standby") =
        given.choice("target_session_attrs", TARGETS)?
    {
        let origin = given.origin("target_session_attrs");
        given.warn(format!("{origin} has no effect: the server works on the primary"));
    }
    if given.text("sslkeylogfile").is_some() {
        given.warn("sslkeylogfile has no effect: the server writes no keys".to_owned());
    }
    Ok(())
}

/// Whether `require_auth` allows each method that the driver might use.
fn is_certain(wanted: &str, hosts: &[Config]) -> bool {
    let is_bound = hosts.iter().all(|host| host.get_channel_binding() == ChannelBinding::Require);
    let has = |item: &str| wanted.split(',').any(|other| other.trim() == item);
    let allows = |method: &&str| match wanted.contains('!') {
        true => !has(&format!("!{method}")),
        false => has(method),
    };
    if is_bound { allows(&"scram-sha-256") } else { METHODS.iter().all(allows) }
}
