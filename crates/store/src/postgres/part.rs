//! Conditions that find a part of a text in any letter case. What `ILIKE` takes for the same letter depends on the locale and
//! the version of the database. So these name each spelling, and agree with the other stores.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::encoding::{escape, escape_owned};
use super::statement::Parameters;
use filter::Needle;

/// For an expression with a run id, or with a text in its [stored form](escape).
pub(super) fn in_column(
    parameters: &mut Parameters<'static>,
    expression: &str,
    text: &str,
) -> String {
    let needle = Needle::new(text);
    // These occur in escapes, too. A match must begin after a whole one.
    if text.bytes().any(|byte| byte <= 2) {
        let pattern = format!("^(?:01..|0[^1]|[^0].)*{}", pattern(&needle, escape));
        let pattern = parameters.bind(Cow::<str>::from(pattern));
        return format!("encode(convert_to({expression}::text, 'UTF8'), 'hex') ~ {pattern}");
    }
    let (mut folded, mut others) = (String::new(), BTreeMap::new());
    for spellings in needle.spellings() {
        folded.push(spellings[0]);
        others.extend(
            spellings[1..].iter().filter(|it| !it.is_ascii()).map(|it| (*it, spellings[0])),
        );
    }
    // With this collation, `lower` changes only ASCII letters.
    let mut searched = format!("lower({expression}::text COLLATE \"C\")");
    if !others.is_empty() {
        let [from, to] = [String::from_iter(others.keys()), String::from_iter(others.values())]
            .map(|letters| parameters.bind(escape_owned(&letters)));
        searched = format!("translate({searched}, {from}, {to})");
    }
    format!("strpos({searched}, {}) > 0", parameters.bind(escape_owned(&folded)))
}

/// For `a.value`, which has a letter for its type before the text. It may have a U+0000, so it cannot become a text again.
pub(super) fn in_attribute(parameters: &mut Parameters<'static>, text: &str) -> String {
    let pattern = format!("^(?:..)+{}", pattern(&Needle::new(text), |text| text.into()));
    format!("encode(a.value, 'hex') ~ {}", parameters.bind(Cow::<str>::from(pattern)))
}

/// A regular expression for the needle in a text whose bytes are written in hexadecimal.
fn pattern(needle: &Needle, stored: fn(&str) -> Cow<'_, str>) -> String {
    let hexadecimal = |letter: &char| -> String {
        stored(&letter.to_string()).bytes().map(|byte| format!("{byte:02x}")).collect()
    };
    let any = |spellings: Vec<char>| {
        format!("(?:{})", Vec::from_iter(spellings.iter().map(&hexadecimal)).join("|"))
    };
    needle.spellings().map(any).collect()
}
