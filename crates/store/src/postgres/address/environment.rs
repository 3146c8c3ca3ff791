//! Adds what the text leaves out: from the service file, and then from the `PG*` variables.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::error::AddressError;
use super::hosts::{PORT, system_user};
use super::parameters::{Given, Parameters, VARIABLES, known};

/// Gives the value of a variable.
pub(super) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

type Values = BTreeMap<&'static str, Given>;

/// Where Debian's `libpq` looks for the services of the system.
const SYSTEM_FOLDER: &str = "/etc/postgresql-common";

/// These choose the database or the role. A URL with a host never inherits them: a variable that is meant for another program
/// would make a second cluster on an empty database.
const OF_THE_URL: [&str; 5] = ["hostaddr", "port", "dbname", "user", "options"];

pub(super) fn complete(
    given: &mut Parameters,
    variables: Variables<'_>,
) -> Result<(), AddressError> {
    let variables = &|name: &str| variables(name).filter(|value| !value.is_empty());
    let is_complete =
        given.is_url && given.text("host").is_some() && given.text("service").is_none();
    let mut inherited = from_variables(variables);
    if let Some(name) = given.text("service").or_else(|| variables("PGSERVICE")) {
        let files = service_files(given, variables);
        let found = files.iter().find_map(|file| service(file, &name).transpose());
        match found.transpose()? {
            Some(values) => inherited.extend(values),
            None if is_complete => {
                given.warn(format!("PGSERVICE: {}", AddressError::NoService(files)))
            }
            None => return Err(AddressError::NoService(files)),
        }
    }
    inherited.retain(|name, _| !given.values.contains_key(name));
    for (name, value) in inherited {
        if !is_complete || !OF_THE_URL.contains(&name) {
            given.values.insert(name, value);
        } else if default(given, name).is_none_or(|default| default.as_bytes() != value.value) {
            given.warn(format!(
                "{} has no effect on a URL that names a host; put {name}=… into the URL",
                value.origin
            ));
        }
    }
    Ok(())
}

fn default(given: &Parameters, name: &str) -> Option<String> {
    match name {
        "port" => Some(PORT.to_string()),
        "user" | "dbname" => given.text("user").or_else(system_user),
        _ => None,
    }
}

fn inherited(value: &str, origin: String) -> Given {
    Given { value: value.into(), origin, is_inherited: true }
}

fn from_variables(variables: Variables<'_>) -> Values {
    let mut values = Values::new();
    if variables("PGREQUIRESSL").is_some_and(|value| value.starts_with('1')) {
        values.insert("sslmode", inherited("require", "PGREQUIRESSL".to_owned()));
    }
    for &(name, variable) in VARIABLES {
        values.extend(variables(variable).map(|value| (name, inherited(&value, variable.into()))));
    }
    values
}

fn service_files(given: &Parameters, variables: Variables<'_>) -> Vec<PathBuf> {
    let own = variables("PGSERVICEFILE").map(PathBuf::from);
    let own = own.or_else(|| given.at_home(".pg_service.conf"));
    let folder = variables("PGSYSCONFDIR").unwrap_or_else(|| SYSTEM_FOLDER.to_owned());
    own.into_iter().chain([Path::new(&folder).join("pg_service.conf")]).collect()
}

/// The parameters in the section `[name]` of a file, if it has one.
fn service(file: &Path, name: &str) -> Result<Option<Values>, AddressError> {
    let text = match std::fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => {
            read.map_err(|cause| AddressError::UnreadableServiceFile { file: file.into(), cause })?
        }
    };
    let text = String::from_utf8_lossy(&text).replace("\r\n", "\n").replace('\r', "\n");
    let heading = format!("[{name}]");
    let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1..);
    if !lines.any(|(line, _)| line.starts_with(&heading)) {
        return Ok(None);
    }
    let section = lines.take_while(|(line, _)| !line.starts_with('['));
    let mut values = Values::new();
    for (line, number) in section.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')) {
        let pair = line.split_once('=').and_then(|(key, value)| Some((known(key)?, value)));
        let malformed = || AddressError::MalformedService { file: file.into(), line: number };
        let (key, value) = pair.filter(|(key, _)| *key != "service").ok_or_else(malformed)?;
        values.entry(key).or_insert(inherited(value, format!("{key} of the service {name}")));
    }
    Ok(Some(values))
}
