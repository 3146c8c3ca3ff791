//! Reads what people type: spans, moments, time zones, numbers, sizes and JSON (docs/reference/input.md).
//! Flags, files, forms and requests all use these functions, so that one text has one meaning everywhere.

mod encoding;
mod json;
mod moment;
mod number;
mod quotes;
mod size;
mod span;
#[cfg(test)]
mod tests;
mod wrong_type;
mod zone;

pub use self::encoding::utf8;
pub use self::json::{json, json_mistake};
pub use self::moment::moment;
pub use self::number::{number, percent};
pub use self::quotes::plain_quotes;
pub use self::size::size;
pub use self::span::span;
pub use self::wrong_type::wrong_type;
pub use self::zone::{zone, zone_name};
use crate::invisible::is_zero_width;

/// What is wrong with a text, and a right form. The caller adds the name of the field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Mistake(String);

impl Mistake {
    /// The text, followed by what is wrong with it.
    fn of(text: &str, wrong: impl std::fmt::Display) -> Self {
        Self(format!("{} {wrong}", quoted(text)))
    }

    fn expected(form: &str, text: &str) -> Self {
        Self(format!("this must be {form}, not {}", quoted(text)))
    }

    /// The message as a whole sentence, for a form.
    pub fn sentence(&self) -> String {
        let mut rest = self.0.chars();
        let first: String = rest.next().into_iter().flat_map(char::to_uppercase).collect();
        let end = if self.0.ends_with('?') { "" } else { "." };
        format!("{first}{}{end}", rest.as_str())
    }
}

fn quoted(text: &str) -> String {
    const SHOWN_MAX: usize = 40;
    format!("{:?}", crate::cut(text.trim(), SHOWN_MAX))
}

/// A short value with single plain spaces and plain hyphens, and without quotes around it.
pub fn tidy(text: &str) -> String {
    let visible = text.chars().filter(|it| !is_zero_width(*it));
    let plain: String = visible
        .map(|it| if matches!(it, '\u{2010}'..='\u{2014}' | '\u{2212}') { '-' } else { it })
        .collect();
    let bare = plain.trim().trim_matches(|it| quotes::straight(it).is_some());
    bare.split_whitespace().collect::<Vec<_>>().join(" ")
}
