//! The files that may have the password. Each new connection reads them, so it can change while the server runs.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use tokio_postgres::Config;

use super::hosts::{self, SOCKET_FOLDERS, system_user};
use super::parameters::Parameters;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Debug, thiserror::Error)]
#[error("password_file {file}: {cause}")]
pub(super) struct PasswordFileError {
    file: PathBuf,
    cause: io::Error,
}

/// Why `.pgpass` gives no password. The text completes a sentence about the file.
#[derive(Debug, thiserror::Error)]
enum PgpassError {
    #[error("does not exist")]
    Missing,
    #[error("cannot be read: {0}")]
    Unreadable(io::Error),
    #[error("is not a plain file")]
    NoPlainFile,
    #[error("is ignored, because others have access to it; run chmod 600 on it")]
    OpenToOthers,
    #[error("has no line {}:PASSWORD", .wanted.join(":"))]
    NoLine { wanted: [String; 4] },
}

pub(super) struct PasswordFiles {
    /// `password_file`, which has only the password, and counts more than any other.
    plain: Option<PathBuf>,
    /// `passfile` or `~/.pgpass`, which counts less than any other.
    pgpass: Option<PathBuf>,
}

impl PasswordFiles {
    pub(super) fn new(given: &Parameters) -> Self {
        let pgpass = given.path("passfile").or_else(|| given.at_home(".pgpass"));
        Self { plain: given.path("password_file"), pgpass }
    }

    /// Sets the password of a host. Returns what `.pgpass` has to do with it, for the case that the database refuses it.
    pub(super) fn apply(&self, host: &mut Config) -> Result<Option<String>, PasswordFileError> {
        if let Some(file) = &self.plain {
            let text = std::fs::read_to_string(file);
            let text = text.map_err(|cause| PasswordFileError { file: file.clone(), cause })?;
            host.password(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']));
        }
        let Some(file) = self.pgpass.as_ref().filter(|_| host.get_password().is_none()) else {
            return Ok(None);
        };
        Ok(Some(match look_up(file, host) {
            Ok(password) => {
                let hint =
                    if password.ends_with(b" ") { ", where it ends with a space" } else { "" };
                host.password(password);
                format!("the password is from {}{hint}", file.display())
            }
            Err(cause) => format!("{} {cause}", file.display()),
        }))
    }
}

fn look_up(file: &Path, host: &Config) -> Result<Vec<u8>, PgpassError> {
    let unreadable = |error: io::Error| match error.kind() {
        ErrorKind::NotFound => PgpassError::Missing,
        _ => PgpassError::Unreadable(error),
    };
    let metadata = std::fs::metadata(file).map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(PgpassError::NoPlainFile);
    }
    if platform::permissions::is_open_to_others(&metadata) {
        return Err(PgpassError::OpenToOthers);
    }
    let text = std::fs::read(file).map_err(unreadable)?;
    let user = host.get_user().map(str::to_owned).or_else(system_user).unwrap_or_default();
    let (name, port) = (hosts::name(host), hosts::port(host).to_string());
    let wanted = [&*name, &*port, host.get_dbname().unwrap_or(&user), &*user];
    let found = find(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&text), wanted);
    found.ok_or_else(|| PgpassError::NoLine { wanted: wanted.map(str::to_owned) })
}

/// The password in the first line for this host, port, database and user.
fn find(text: &[u8], wanted: [&str; 4]) -> Option<Vec<u8>> {
    let is_local = SOCKET_FOLDERS.contains(&wanted[0]);
    let lines = text.split(|byte| b"\r\n".contains(byte)).filter(|line| !line.starts_with(b"#"));
    let password = lines.map(fields).find_map(|fields| {
        let matches = |index: usize| {
            let field = fields[index];
            field == b"*"
                || unescape(field) == wanted[index].as_bytes()
                || (index == 0 && is_local && field == b"localhost")
        };
        fields.get(4).filter(|_| (0..4).all(matches)).map(|field| unescape(field))
    });
    password.filter(|password| !password.is_empty())
}

/// Splits at each colon that has no backslash before it.
fn fields(line: &[u8]) -> Vec<&[u8]> {
    let mut is_escaped = false;
    let is_separator = |byte: &u8| {
        let is_separator = *byte == b':' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_separator
    };
    line.split(is_separator).collect()
}

fn unescape(field: &[u8]) -> Vec<u8> {
    let (mut bytes, mut plain) = (field.iter().copied(), Vec::new());
    while let Some(byte) = bytes.next() {
        plain.push(if byte == b'\\' { bytes.next().unwrap_or(byte) } else { byte });
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_that_matches_has_the_password() {
        let text = b"#db:*:*:*:comment\n\ndb:1:app\n\
            db:1:app:me:a\\:b\\\\:rest\r\n\
            \\:\\:1:*:*:me:six\n\
            \\*:*:*:*:star\n\
            localhost:*:*:me:local\n\
            *:*:*:nobody:\n\
            *:*:*:*:any\\";
        for (wanted, password) in [
            (["db", "1", "app", "me"], Some("a:b\\")),
            (["db", "2", "app", "me"], Some("any\\")),
            (["::1", "1", "app", "me"], Some("six")),
            (["/tmp", "1", "app", "me"], Some("local")),
            (["/sockets", "1", "app", "me"], Some("any\\")),
            (["db", "1", "app", "nobody"], None),
        ] {
            assert_eq!(find(text, wanted).as_deref(), password.map(str::as_bytes), "{wanted:?}");
        }
    }
}
