//! Texts that callers have chosen. They may be long, and may try to look like other entries or other facts.

use std::fmt::{Display, Write};
use std::ops::Deref;

use text::invisible::is_unprintable;

/// The most bytes of one value in a detail.
const VALUE_MAX: usize = 1000;
/// The most bytes of the detail of a change.
pub(super) const DETAIL_MAX: usize = 2500;
const SEPARATOR: &str = ", ";
/// Most details have fewer bytes, and need only one allocation.
const USUAL_MAX: usize = 128;

/// At most about `bytes_max` bytes of a text, and "…" if that is not all. Characters that begin a line, control a terminal
/// or turn the direction of writing are escaped as in Rust: `\n`, `\u{202e}`.
pub(super) fn harmless<T: Deref<Target = str> + From<String>>(text: T, bytes_max: usize) -> T {
    // Without an early exit, the compiler checks many bytes at once.
    let is_printable = text.bytes().fold(true, |all, byte| all & matches!(byte, b' '..=b'~'));
    if text.len() <= bytes_max && is_printable { text } else { escaped(&text, bytes_max).into() }
}

#[cold]
fn escaped(text: &str, bytes_max: usize) -> String {
    let mut safe = String::new();
    for letter in text.chars() {
        if safe.len() >= bytes_max {
            safe.push('…');
            break;
        }
        if is_unprintable(letter) {
            safe.extend(letter.escape_default());
        } else {
            safe.push(letter);
        }
    }
    safe
}

/// Facts about a change, such as `signal approve, reason "asked by Bob"`.
#[derive(Debug, Default)]
pub struct Detail(String);

impl Detail {
    /// Adds a value that the caller has chosen, unless it is empty. Anything but a plain word is quoted, so that it
    /// cannot pass for several facts.
    pub fn text(&mut self, name: &str, value: &str) -> &mut Self {
        if value.is_empty() {
            return self;
        }
        let shown = &value[..value.floor_char_boundary(VALUE_MAX)];
        let is_plain = |byte: u8| {
            byte.is_ascii_alphanumeric()
                || matches!(byte, b'-' | b'_' | b'.' | b':' | b'/' | b'@' | b'*')
        };
        self.word(name);
        self.0.push(' ');
        if shown.bytes().all(is_plain) {
            self.0.push_str(shown);
        } else {
            self.0.push('"');
            self.0.push_str(&shown.replace('\\', "\\\\").replace('"', "\\\""));
            self.0.push('"');
        }
        if shown.len() < value.len() {
            self.0.push('…');
        }
        self
    }

    /// Adds each of several values, as far as an entry has room for them.
    pub fn texts(
        &mut self,
        name: &str,
        values: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> &mut Self {
        const COUNT_MAX: usize = 20;
        let mut values = values.into_iter();
        for value in values.by_ref().take(COUNT_MAX) {
            self.text(name, value.as_ref());
        }
        match values.count() {
            0 => self,
            more => self.value("and", format_args!("{more} more")),
        }
    }

    /// Adds the facts of another detail. Returns false, and adds nothing, if an entry has no room for both.
    #[must_use]
    pub fn try_append(&mut self, other: &Self) -> bool {
        let facts = harmless(other.0.clone(), DETAIL_MAX);
        let fits = self.0.is_empty() || self.0.len() + SEPARATOR.len() + facts.len() <= DETAIL_MAX;
        self.flag(&facts, fits && !facts.is_empty());
        fits || facts.is_empty()
    }

    /// Adds a value that the server has formatted, such as a number.
    pub fn value(&mut self, name: &str, value: impl Display) -> &mut Self {
        self.word(name);
        // Writing to a string cannot fail.
        let _ = write!(self.0, " {value}");
        self
    }

    /// Adds words if the condition holds.
    pub fn flag(&mut self, words: &str, is_set: bool) -> &mut Self {
        if is_set {
            self.word(words);
        }
        self
    }

    fn word(&mut self, word: &str) {
        match self.0.is_empty() {
            true => self.0.reserve(USUAL_MAX),
            false => self.0.push_str(SEPARATOR),
        }
        self.0.push_str(word);
    }
}

impl From<Detail> for String {
    fn from(detail: Detail) -> Self {
        detail.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_stays_in_its_line_and_its_bound() {
        assert_eq!(harmless("a\r\n\x1b[2J\u{202e}ä".to_owned(), 99), r"a\r\n\u{1b}[2J\u{202e}ä");
        assert_eq!(harmless("äöü".to_owned(), 4), "äö…");
        assert!(harmless("\0".repeat(100_000), 100).len() < 120);
    }

    #[test]
    fn a_value_cannot_pass_for_another_fact() {
        let mut detail = Detail::default();
        detail.text("signal", "go").text("run", "").text("reason", r#"x\", role admin"#);
        assert_eq!(String::from(detail), r#"signal go, reason "x\\\", role admin""#);
    }
}
