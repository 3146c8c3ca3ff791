//! The user's terminal and shell.

/// What to add to a mistake in an argument that should be JSON, and has no double quote.
pub const LOST_QUOTES: &str = "";

/// Whether a terminal would send SIGHUP when it closes.
pub fn sends_hangup() -> bool {
    std::fs::File::open("/dev/tty").is_ok()
}

/// Makes the terminal understand the escape sequences for colours.
pub fn enable_colours() {}

/// One word of a command that the user may paste. `None` if it has no safe form.
pub fn quoted(word: &str) -> Option<String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:@%+,=".contains(letter);
    if word.chars().all(is_plain) {
        return Some(word.to_owned());
    }
    Some(format!("'{}'", word.replace('\'', r"'\''")))
}

/// The command that starts a script.
pub fn invocation(script: &str) -> Option<String> {
    let (folder, name) = script.rsplit_once('/').unwrap_or((".", script));
    Some(format!("{}/{}", quoted(folder)?, quoted(name)?))
}
