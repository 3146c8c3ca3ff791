//! Text for people, as all crates write it: counts, sizes, [durations](duration), and what was meant with a [mistyped] name.
//! This crate uses no other crate of the workspace.

mod amount;
pub mod csv;
pub mod duration;
mod error_form;
pub mod invisible;
pub mod log;
pub mod mistyped;
pub mod search;
pub mod typed;

pub use self::amount::{counted, number, size};
pub use self::error_form::{fingerprint, updated_fingerprint, without_numbers};

/// At most this many characters, and "…" if that is not all.
pub fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_cut_between_characters() {
        assert_eq!([cut("größe", 3), cut("größe", 5)], ["grö…", "größe"]);
    }
}
