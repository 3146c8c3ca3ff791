//! Finds a text in another, in any letter case.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Up to this length, a comparison at each position is faster than a search in a lower-case copy.
const SHORT: usize = 64;
/// No later character has a case.
const LAST_CASED: char = '\u{1FFFF}';

/// What somebody searches for. An empty one is in every text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Needle {
    folded: String,
}

impl Needle {
    pub fn new(text: &str) -> Self {
        Self { folded: folded(text) }
    }

    pub fn is_empty(&self) -> bool {
        self.folded.is_empty()
    }

    /// Whether it is a part of the text.
    pub fn is_in(&self, text: &str) -> bool {
        let Some(first) = self.folded.bytes().next() else { return true };
        if text.len() > SHORT || !text.is_ascii() {
            return folded(text).contains(&self.folded);
        }
        let wanted = self.folded.as_bytes();
        let mut parts = text.as_bytes().windows(wanted.len());
        parts.any(|part| part[0].to_ascii_lowercase() == first && part.eq_ignore_ascii_case(wanted))
    }

    /// Whether it is a part of a JSON text whose escapes are decoded. A needle with a backslash also finds the escapes.
    /// One that was copied from indented JSON also finds its fields without the space after the colon.
    pub fn is_in_json(&self, json: &str) -> bool {
        self.is_empty()
            || self.is_in(&unescaped(json))
            || (self.folded.contains('\\') && self.is_in(json))
            || self.compact().is_some_and(|compact| compact.is_in(&unescaped(json)))
    }

    /// The part of a text around the needle, with `context` characters on each side. If the text lacks it, that is its beginning.
    pub fn excerpt(&self, text: &str, context: usize) -> String {
        // Folding keeps the number of characters, but not that of bytes.
        let lower = folded(text);
        let at = lower.find(&self.folded).map_or(0, |at| lower[..at].chars().count());
        let start = at.saturating_sub(context);
        let rest = String::from_iter(text.chars().skip(start));
        let shown = crate::cut(&rest, self.folded.chars().count() + 2 * context);
        if start > 0 { format!("…{shown}") } else { shown }
    }

    /// As [`Self::excerpt`], of a JSON text whose escapes are decoded.
    pub fn excerpt_of_json(&self, json: &str, context: usize) -> String {
        self.excerpt(&unescaped(json), context)
    }

    /// The needle without the space after the name of each field, if it has one.
    fn compact(&self) -> Option<Self> {
        self.folded.contains("\": ").then(|| Self { folded: self.folded.replace("\": ", "\":") })
    }

    /// Whether it is a part of an error, or its whole [form](crate::fingerprint).
    pub fn matches_error(&self, error: &str) -> bool {
        self.is_in(error) || folded(crate::fingerprint(error).trim()) == self.folded.trim()
    }

    /// For each of its characters, all that match it: first the folded one. With these, a database can do the same search
    /// without its own rules for letter case, which depend on its version and locale.
    pub fn spellings(&self) -> impl Iterator<Item = Vec<char>> + '_ {
        static OTHERS: LazyLock<BTreeMap<char, Vec<char>>> = LazyLock::new(|| {
            let mut others = BTreeMap::<_, Vec<_>>::new();
            for letter in ('A'..=LAST_CASED).filter(|letter| fold(*letter) != *letter) {
                others.entry(fold(letter)).or_default().push(letter);
            }
            others
        });
        let all =
            |letter| [&[letter][..], OTHERS.get(&letter).map_or(&[][..], Vec::as_slice)].concat();
        self.folded.chars().map(all)
    }
}

/// The one character that stands for all cases of a letter. The way through the upper case joins `σ` and `ς`, and `i` and `ı`.
fn fold(letter: char) -> char {
    let mut upper = letter.to_uppercase();
    let upper = if upper.len() == 1 { upper.next().unwrap_or(letter) } else { letter };
    upper.to_lowercase().next().unwrap_or(letter)
}

fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    text.chars().map(|it| if it.is_ascii() { it.to_ascii_lowercase() } else { fold(it) }).collect()
}

/// A JSON text with the characters in place of their escapes. What is no escape stays as it is.
fn unescaped(json: &str) -> Cow<'_, str> {
    if !json.contains('\\') {
        return json.into();
    }
    let (mut text, mut rest) = (String::with_capacity(json.len()), json);
    while let Some((before, after)) = rest.split_once('\\') {
        let (character, length) = escaped(after).unwrap_or(('\\', 0));
        text.push_str(before);
        text.push(character);
        rest = &after[length..];
    }
    (text + rest).into()
}

/// The character that the text after a backslash stands for, and how many bytes it takes.
fn escaped(text: &str) -> Option<(char, usize)> {
    let unit = |at: usize| u16::from_str_radix(text.get(at..at + 4)?, 16).ok();
    let character = match *text.as_bytes().first()? {
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        same @ (b'"' | b'\\' | b'/') => char::from(same),
        b'u' => {
            let second = unit(7).filter(|_| text.get(5..7) == Some("\\u"));
            let character =
                char::decode_utf16([unit(1)?].into_iter().chain(second)).next()?.ok()?;
            return Some((character, if character.len_utf16() == 1 { 5 } else { 11 }));
        }
        _ => return None,
    };
    Some((character, 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_found_in_any_letter_case() {
        let long = format!("{}Order-1009", "x".repeat(SHORT));
        for (needle, text, is_in) in [
            ("", "", true),
            ("1009", "order-1009", true),
            ("Order-1009", "oRDER-1009", true),
            ("ORDER-1009", &long, true),
            ("order-10090", "order-1009", false),
            ("MÜLLER", "Frau Müller", true),
            ("muller", "Frau Müller", false),
            ("ü", "u", false),
            ("ΟΔΟΣ", "οδος", true),
            ("οδοσ", "ΟΔΟΣ", true),
            ("izmir", "İZMİR", true),
            ("STRAẞE", "straße", true),
        ] {
            assert_eq!(Needle::new(needle).is_in(text), is_in, "{needle} in {text}");
        }
    }

    #[test]
    fn json_is_searched_as_its_decoded_text() {
        let json = r#"{"name":"M\u00fcller \ud83d\ude00\u00e9","path":"a\/b\\n","say":"\"x\"\ny"}"#;
        for needle in ["MÜLLER", "😀é", "a/b\\n", "\"x\"\ny", "\"name\":\"mü", "M\\u00fc"] {
            assert!(Needle::new(needle).is_in_json(json), "{needle}");
        }
        assert!(Needle::new("\"name\": \"Müller").is_in_json(json));
        for needle in ["00fc", "ny", "b\n", "\"path\": \"Müller"] {
            assert!(!Needle::new(needle).is_in_json(json), "{needle}");
        }
        for broken in ["\\", "\\u", "\\u00", "\\ud83d", "\\ud83d\\u0041", "\\uéé", "\\é"] {
            assert!(Needle::new("ä").is_in_json(&format!("\\u00e4{broken}")), "{broken}");
        }
    }

    #[test]
    fn an_excerpt_has_the_needle_and_what_is_around_it() {
        let needle = Needle::new("MÜLLER");
        assert_eq!(needle.excerpt("Frau Müller", 10), "Frau Müller");
        assert_eq!(needle.excerpt("İİİİİ Müller", 2), "…İ Müller");
        assert_eq!(needle.excerpt_of_json(r#"{"to":"M\u00fcller"}"#, 3), r#"…":"Müller"}"#);
    }

    #[test]
    fn an_error_matches_by_a_part_or_by_its_form() {
        let error = "Order 48213 not found";
        assert!(Needle::new("NOT FOUND").matches_error(error));
        assert!(Needle::new(&crate::fingerprint("Order 77001 not found")).matches_error(error));
        assert!(!Needle::new("Order 77001 not found").matches_error(error));
    }

    #[test]
    fn the_spellings_are_all_characters_that_match() {
        let spellings = Vec::from_iter(Needle::new("K-Ü").spellings());
        assert_eq!(spellings, [vec!['k', 'K', '\u{212A}'], vec!['-'], vec!['ü', 'Ü']]);
        assert!(('\0'..=char::MAX).all(|it| fold(fold(it)) == fold(it)));
        assert!((LAST_CASED..=char::MAX).all(|it| fold(it) == it));
    }
}
