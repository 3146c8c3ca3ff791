//! JSON that people have typed or pasted.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::Mistake;
use super::quotes::{plain_quotes, straight};

const EXAMPLE: &str = r#"write a value such as {"order": 7}, [1, 2] or "text""#;

/// Valid JSON as it is. Else the text without a byte-order mark, curly quotes and no-break spaces, if that is JSON.
pub fn json(text: &str) -> Result<Cow<'_, str>, Mistake> {
    if is_json(text) {
        return Ok(Cow::Borrowed(text));
    }
    let plain = plain_quotes(text);
    if is_json(&plain) {
        return Ok(plain);
    }
    // A string that begins with a straight quote and ends with a curly one has swallowed what follows it.
    let straighten = |it| straight(it).filter(|quote| *quote == '"').unwrap_or(it);
    let all: String = text.chars().map(straighten).collect();
    let all = plain_quotes(&all).into_owned();
    if is_json(&all) {
        return Ok(Cow::Owned(all));
    }
    Err(mistake(&plain))
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<&RawValue>(text).is_ok()
}

fn mistake(text: &str) -> Mistake {
    let error = match serde_json::from_str::<&RawValue>(text) {
        Err(error) if !text.trim().is_empty() => error,
        _ => return Mistake(format!("this is not JSON, because it is empty: {EXAMPLE}")),
    };
    json_mistake(text, &error)
}

/// Why a parser has refused this text, and what to do about it.
pub fn json_mistake(text: &str, error: &serde_json::Error) -> Mistake {
    if error.is_data() {
        return Mistake(super::wrong_type(error));
    }
    let advice = advice(text, error).unwrap_or(EXAMPLE);
    Mistake(format!("this is not JSON ({error}): {advice}"))
}

/// What to do about the usual slips, judged by the word at which the parser has stopped.
fn advice(text: &str, error: &serde_json::Error) -> Option<&'static str> {
    if error.is_eof() {
        return Some("close each quote, bracket and brace");
    }
    let lines_before = text.split_inclusive('\n').take(error.line().checked_sub(1)?);
    let at = lines_before.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
    let (before, rest) = text.split_at(text.floor_char_boundary(at));
    let message = error.to_string();
    let begins = |words: &[&str]| words.iter().any(|word| rest.starts_with(word));
    let is_curly = |it: char| it != '"' && straight(it) == Some('"');
    Some(if begins(&["]", "}"]) && before.trim_end().ends_with(',') {
        "remove the comma after the last item"
    } else if message.starts_with("control character") {
        r"close the text, or write a line break in it as \n and a tab as \t"
    } else if message.starts_with("invalid escape") {
        r"write a backslash as \\"
    } else if begins(&["'"]) {
        r#"put names and texts in double quotes, as in {"name": "Ada"}"#
    } else if begins(&["//", "/*", "#"]) {
        "remove the comment"
    } else if message.starts_with("key must be") {
        r#"put each name in double quotes, as in {"order": 7}"#
    } else if begins(&["True", "False", "None", "TRUE", "FALSE", "NULL", "undefined", "NaN"]) {
        "write true, false or null"
    } else if text.contains(is_curly) {
        r#"write straight quotes (") in place of the curly ones"#
    } else {
        return None;
    })
}
