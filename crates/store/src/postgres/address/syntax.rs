//! Splits a URL, or a string of key=value pairs, into its parameters.

use std::str::Chars;

use percent_encoding::percent_decode_str;

use super::error::{AddressError, ESCAPE, QUOTE};
use super::parameters::{Given, Parameters, known};

const TWICE: &str = "the URL has a host before the database and another one in host=, so the \
    server tries both; for only the second, write postgres://USER@/DATABASE?host=HOST";

type Pair = (String, Vec<u8>);

pub(super) fn parse(text: &str) -> Result<Parameters, AddressError> {
    let text = unwrapped(text);
    let mut given = Parameters::default();
    match text.split_once("://").filter(|(scheme, _)| !scheme.contains('=')) {
        Some((scheme, rest)) => read_url(&mut given, &scheme.to_ascii_lowercase(), rest)?,
        None if text.contains('=') => {
            for (name, value) in named(pairs(text)?, QUOTE)? {
                given.values.insert(name, value);
            }
        }
        None => return Err(AddressError::UnknownForm),
    }
    Ok(given)
}

/// People paste a whole command, and `docker --env-file` keeps quotes.
fn unwrapped(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}').trim();
    let text = text.strip_prefix("psql ").map_or(text, str::trim_start);
    let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(text)
}

/// `escape` says how to write a password that has been taken for several parameters.
fn named(
    pairs: Vec<Pair>,
    escape: &'static str,
) -> Result<Vec<(&'static str, Given)>, AddressError> {
    let mut all: Vec<(&'static str, Given)> = Vec::new();
    for (origin, value) in pairs {
        let is_word =
            origin.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        match (known(&origin), all.last()) {
            (Some(name), _) => all.push((name, Given { value, origin, is_inherited: false })),
            (None, Some(&(last, _))) if last.ends_with("password") => {
                return Err(AddressError::UnknownAfterPassword { last, escape });
            }
            (None, _) if !is_word || value.windows(3).any(|bytes| bytes == b"://") => {
                return Err(AddressError::TextAround);
            }
            (None, _) => return Err(AddressError::UnknownParameter(origin)),
        }
    }
    Ok(all)
}

fn read_url(given: &mut Parameters, scheme: &str, url: &str) -> Result<(), AddressError> {
    // As in jdbc:postgresql and postgresql+psycopg.
    let product = scheme.trim_start_matches("jdbc:").split('+').next();
    if !matches!(product, Some("postgres" | "postgresql")) {
        return Err(AddressError::UnknownForm);
    }
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let (login, place) = place.split_once('@').unwrap_or(("", place));
    if place.contains('@') {
        return Err(AddressError::UnescapedPassword);
    }
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (authority, database) = place.split_once('/').unwrap_or((place, ""));
    for (name, value) in [("user", user), ("password", password), ("dbname", database)] {
        set(given, name, decode(value));
    }
    // The query may be the rest of a password with a question mark.
    let is_ambiguous = login.is_empty() && query.contains('@');
    let parameters = named(query_pairs(query)?, ESCAPE);
    let parameters = parameters.map_err(|error| match is_ambiguous {
        true => AddressError::UnknownOrPassword,
        false => error,
    })?;
    let (mut hosts, mut ports) = (Vec::new(), Vec::new());
    for (name, mut parameter) in parameters {
        match (name, given.bytes("hostaddr")) {
            ("host", _) => hosts.extend(list(&parameter.value)),
            ("port", _) => ports.extend(list(&parameter.value)),
            (_, earlier) => {
                if let Some(earlier) = earlier.filter(|_| name == "hostaddr") {
                    parameter.value = [earlier, b",", &parameter.value].concat();
                }
                given.values.insert(name, parameter);
            }
        }
    }
    set_hosts(given, authority, hosts, ports)?;
    // JDBC's driver checks the host then, and `libpq` does not.
    if scheme.starts_with("jdbc:") && matches!(given.switch("ssl"), Ok(Some(true))) {
        let is_chosen = given.bytes("sslmode").or(given.bytes("sslfactory")).is_some();
        if !is_chosen {
            set(given, "sslmode", b"verify-full".to_vec());
        }
    }
    given.is_url = true;
    Ok(())
}

fn query_pairs(query: &str) -> Result<Vec<Pair>, AddressError> {
    let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(|pair| {
        // A web page or an XML file has &amp; between them.
        let pair = pair.trim_start_matches("amp;");
        // JDBC's way to say ssl=true.
        let pair = if pair == "ssl" { "ssl=true" } else { pair };
        let (name, value) = pair.split_once('=').filter(|(name, _)| !name.contains('@'))?;
        Some((String::from_utf8_lossy(&decode(name)).into_owned(), decode(value)))
    });
    pairs.collect::<Option<_>>().ok_or(AddressError::MalformedQuery)
}

/// Joins the hosts before the database with those of the parameters `host` and `port`.
fn set_hosts(
    given: &mut Parameters,
    authority: &str,
    more_hosts: Vec<Vec<u8>>,
    more_ports: Vec<Vec<u8>>,
) -> Result<(), AddressError> {
    let places: Option<Vec<_>> = authority.split(',').map(host_and_port).collect();
    let places = places.ok_or(AddressError::Ipv6WithoutBrackets)?;
    let (mut hosts, mut ports): (Vec<_>, Vec<_>) = places.into_iter().unzip();
    hosts.retain(|host| !host.is_empty() || authority.contains(','));
    if hosts.is_empty() || more_hosts.is_empty() {
        if !more_ports.is_empty() {
            ports = more_ports;
        }
    } else {
        // `libpq` takes only the second. But a URL that has reached the first one must not turn to another database.
        given.warn(TWICE.to_owned());
        ports.extend(more_ports);
        if ports.len() > 1 {
            ports.resize(hosts.len() + more_hosts.len(), Vec::new());
        }
    }
    hosts.extend(more_hosts);
    set(given, "host", hosts.join(&b','));
    set(given, "port", ports.join(&b','));
    Ok(())
}

fn host_and_port(place: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let (host, port) = match place.strip_prefix('[') {
        Some(rest) => rest.split_once("]:").or(rest.strip_suffix(']').map(|host| (host, "")))?,
        None => place.split_once(':').unwrap_or((place, "")),
    };
    (!port.contains(':')).then(|| (decode(host), decode(port)))
}

/// A part that the URL leaves empty is not given.
fn set(given: &mut Parameters, name: &'static str, value: Vec<u8>) {
    if !value.is_empty() {
        given.values.insert(name, Given { value, origin: name.to_owned(), is_inherited: false });
    }
}

fn decode(text: &str) -> Vec<u8> {
    percent_decode_str(text).collect()
}

fn list(value: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    value.split(|byte| *byte == b',').map(<[u8]>::to_vec)
}

fn pairs(mut text: &str) -> Result<Vec<Pair>, AddressError> {
    let mut all = Vec::new();
    while !text.is_empty() {
        let pair = text.split_once('=').map(|(name, rest)| (name.trim_end(), rest.trim_start()));
        let (name, rest) =
            pair.filter(|(name, _)| !name.contains(' ')).ok_or(AddressError::MalformedPair)?;
        let mut characters = rest.strip_prefix('\'').unwrap_or(rest).chars();
        let value =
            value(&mut characters, rest.starts_with('\'')).ok_or(AddressError::MalformedPair)?;
        all.push((name.to_owned(), value.into_bytes()));
        text = characters.as_str().trim_start();
    }
    Ok(all)
}

/// `None` if the closing quote is missing.
fn value(characters: &mut Chars<'_>, is_quoted: bool) -> Option<String> {
    let mut value = String::new();
    while let Some(character) = characters.next() {
        match character {
            '\\' => value.extend(characters.next()),
            '\'' if is_quoted => return Some(value),
            _ if character.is_whitespace() && !is_quoted => return Some(value),
            _ => value.push(character),
        }
    }
    (!is_quoted).then_some(value)
}
