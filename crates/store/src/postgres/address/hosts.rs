//! The driver's settings for each host, except those of TLS.

use std::path::Path;
use std::time::Duration;

use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, Host, LoadBalanceHosts};

use super::error::AddressError;
use super::parameters::Parameters;

pub(super) const PORT: u16 = 5432;
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// After this time without an answer from its host, a connection is lost.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Where the packages of Linux, and other builds of PostgreSQL, have their Unix socket.
pub(super) const SOCKET_FOLDERS: [&str; 3] = ["/var/run/postgresql", "/run/postgresql", "/tmp"];

/// There is at least one.
pub(super) fn configs(given: &Parameters) -> Result<Vec<Config>, AddressError> {
    check_printed(given)?;
    let lists =
        ["host", "hostaddr", "port"].map(|name| (name, given.text(name).unwrap_or_default()));
    let count = lists[0].1.split(',').count().max(lists[1].1.split(',').count());
    if let Some((name, _)) =
        lists.iter().find(|(_, list)| ![1, count].contains(&list.split(',').count()))
    {
        return Err(AddressError::ListLength { origin: given.origin(name).into(), hosts: count });
    }
    let common = common(given)?;
    let config = |index| {
        let items = lists.each_ref().map(|(_, list)| list.split(',').nth(index).unwrap_or(list));
        with_host(common.clone(), given, items.map(str::trim))
    };
    (0..count).map(config).collect()
}

/// Messages name the database and the files.
fn check_printed(given: &Parameters) -> Result<(), AddressError> {
    let files = ["passfile", "password_file", "sslcert", "sslcrl", "sslkey", "sslrootcert"];
    for name in ["host", "user", "dbname"].into_iter().chain(files) {
        let text = given.text(name).unwrap_or_default().to_lowercase();
        if text.contains("password=") || (text.contains("://") && !files.contains(&name)) {
            return Err(AddressError::NestedParameter { origin: given.origin(name).into() });
        }
    }
    Ok(())
}

fn with_host(
    mut config: Config,
    given: &Parameters,
    [name, address, port]: [&str; 3],
) -> Result<Config, AddressError> {
    let wrong = |name, rule| AddressError::InvalidValue { origin: given.origin(name).into(), rule };
    let port =
        if port.is_empty() { Some(PORT) } else { port.parse().ok().filter(|port| *port > 0) };
    let port = port.ok_or_else(|| wrong("port", "is a number from 1 to 65535"))?;
    if !address.is_empty() {
        config.hostaddr(address.parse().map_err(|_| wrong("hostaddr", "is an IP address"))?);
    }
    let has_socket = |folder: &&str| Path::new(folder).join(format!(".s.PGSQL.{port}")).exists();
    let name = match name.trim_start_matches('[').trim_end_matches(']') {
        _ if name.starts_with('/') => name,
        _ if name.starts_with('@') => {
            return Err(wrong(
                "host",
                "is an abstract socket; name the folder of a socket instead",
            ));
        }
        "" if address.is_empty() => {
            SOCKET_FOLDERS.into_iter().find(has_socket).ok_or(AddressError::NoHost)?
        }
        // TLS needs a name.
        "" => address,
        name if name.contains(['@', ';', '=']) || name.matches(':').count() == 1 => {
            return Err(wrong(
                "host",
                "is only a name or an address; give the rest as port=, user= and so on",
            ));
        }
        name => name,
    };
    config.host(name).port(port);
    Ok(config)
}

/// What all hosts share.
fn common(given: &Parameters) -> Result<Config, AddressError> {
    let mut config = Config::new();
    if let Some(user) = given.text("user") {
        config.user(user);
    }
    if let Some(password) = given.bytes("password").filter(|password| !password.is_empty()) {
        config.password(password);
    }
    if let Some(database) = given.text("dbname") {
        config.dbname(database);
    }
    if let Some(options) = given.text("options") {
        config.options(options);
    }
    let name = given.text("application_name").or_else(|| given.text("fallback_application_name"));
    config.application_name(name.as_deref().unwrap_or("steadfast"));
    config.channel_binding(
        match given.choice("channel_binding", &["disable", "prefer", "require"])? {
            Some("disable") => ChannelBinding::Disable,
            Some("require") => ChannelBinding::Require,
            _ => ChannelBinding::Prefer,
        },
    );
    if given.choice("load_balance_hosts", &["disable", "random"])? == Some("random") {
        config.load_balance_hosts(LoadBalanceHosts::Random);
    }
    set_timeouts(&mut config, given)?;
    Ok(config)
}

fn set_timeouts(config: &mut Config, given: &Parameters) -> Result<(), AddressError> {
    // Zero and less ask for the default.
    let positive = |name| -> Result<Option<u64>, AddressError> {
        Ok(given.number::<i64>(name)?.filter(|number| *number > 0).map(i64::unsigned_abs))
    };
    config
        .connect_timeout(positive("connect_timeout")?.map_or(CONNECT_TIMEOUT, Duration::from_secs));
    match positive("tcp_user_timeout")? {
        Some(millis) => config.tcp_user_timeout(Duration::from_millis(millis)),
        None => config
            .tcp_user_timeout(SILENCE_MAX)
            .keepalives_idle(SILENCE_MAX / 2)
            .keepalives_interval(SILENCE_MAX / 10),
    };
    if let Some(seconds) = positive("keepalives_idle")? {
        config.keepalives_idle(Duration::from_secs(seconds));
    }
    if let Some(seconds) = positive("keepalives_interval")? {
        config.keepalives_interval(Duration::from_secs(seconds));
    }
    if let Some(count) = given.number::<u32>("keepalives_count")?.filter(|count| *count > 0) {
        config.keepalives_retries(count);
    }
    let is_on = match given.number::<i64>("keepalives") {
        Ok(number) => number != Some(0),
        Err(_) => given.switch("keepalives")? != Some(false),
    };
    config.keepalives(is_on);
    Ok(())
}

/// The name of the host, or the folder of its socket.
pub(super) fn name(config: &Config) -> String {
    match config.get_hosts().first() {
        Some(Host::Tcp(name)) => name.clone(),
        #[cfg(unix)]
        Some(Host::Unix(folder)) => folder.display().to_string(),
        None => String::new(),
    }
}

pub(super) fn port(config: &Config) -> u16 {
    config.get_ports().first().copied().unwrap_or(PORT)
}

/// The driver takes this name if no user is given.
pub(super) fn system_user() -> Option<String> {
    whoami::username().ok()
}
