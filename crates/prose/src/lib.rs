//! Text for people, as all crates write it: counts, sizes, [durations](duration), and what was meant with a [mistyped] name.
//! This crate uses no other crate of the workspace.

mod amount;
pub mod duration;
pub mod mistyped;
pub mod search;
pub mod typed;

pub use self::amount::{counted, number, size};

/// At most so many characters, and "…" if that is not all.
pub fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// An error without what differs from one execution to the next, so that equal problems have equal texts: ids and long
/// numbers become `#`.
pub fn fingerprint(error: &str) -> String {
    masked(error, 3)
}

/// As [`fingerprint`], but short numbers become `#`, too.
pub fn without_numbers(error: &str) -> String {
    masked(error, 0)
}

/// Replaces the words with more digits than `digits_max`.
fn masked(error: &str, digits_max: usize) -> String {
    let ends_word = |c: char| !(c.is_alphanumeric() || c == '-' || c == '_');
    let mut text = String::new();
    for word in error.split_inclusive(ends_word) {
        let end = word.trim_end_matches(ends_word);
        let digits = end.bytes().filter(u8::is_ascii_digit).count();
        text += if digits > digits_max { "#" } else { end };
        text += &word[end.len()..];
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_cut_between_characters() {
        assert_eq!([cut("größe", 3), cut("größe", 5)], ["grö…", "größe"]);
    }

    #[test]
    fn errors_that_differ_in_ids_are_one_problem() {
        for (error, kept) in [
            ("503 Service Unavailable", "503 Service Unavailable"),
            ("order 48213 not found", "order # not found"),
            ("no run 019cf8e4-53a2-7c11-9d0e-6b1f0c2a7e45!", "no run #!"),
        ] {
            assert_eq!(fingerprint(error), kept);
        }
        assert_eq!(without_numbers("Event 5 of 12"), "Event # of #");
    }
}
