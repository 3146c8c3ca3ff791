//! The console, with cmd or PowerShell.

use winapi_util::console::Console;

pub const LOST_QUOTES: &str = "; if you have typed double quotes, the shell has removed them, so pass the JSON in a file (see --help)";

pub fn sends_hangup() -> bool {
    false
}

pub fn enable_colours() {
    for mut console in [Console::stdout(), Console::stderr()].into_iter().flatten() {
        // Then the console shows the sequences as text.
        let _ = console.set_virtual_terminal_processing(true);
    }
}

/// Only double quotes work in both shells, and each shell expands some characters between them.
pub fn quoted(word: &str) -> Option<String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || r"-_./\:+=".contains(letter);
    if word.chars().all(is_plain) {
        return Some(word.to_owned());
    }
    let is_safe = !word.contains(['"', '“', '”', '„', '%', '$', '`']) && !word.ends_with('\\');
    is_safe.then(|| format!("\"{word}\""))
}

/// PowerShell would only print a path in quotes.
pub fn invocation(script: &str) -> Option<String> {
    let word = quoted(&script.replace('/', r"\"))?;
    Some(if word.starts_with('"') { format!("cmd /c call {word}") } else { word })
}
