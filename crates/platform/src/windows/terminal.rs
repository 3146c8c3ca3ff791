//! The console, with cmd or PowerShell.

use winapi_util::console::Console;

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
