//! JSON for scripts. An object always has all its keys, and users' values keep their digits and the order of their keys.

use serde::Serialize;
use serde_json::value::RawValue;

use super::page::is_unprintable;

/// Any valid JSON.
pub(super) type Json = Box<RawValue>;

/// An object with these keys in this order.
macro_rules! object {
    ($($key:literal: $value:expr),* $(,)?) => {
        $crate::cli::json::of_members(&[$(($key, $crate::cli::json::written(&$value))),*])
    };
}
pub(super) use object;

pub(super) fn written(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_else(|_| "null".to_owned())
}

pub(super) fn of_members(members: &[(&str, String)]) -> Json {
    let members = Vec::from_iter(members.iter().map(|(key, value)| format!("\"{key}\":{value}")));
    raw(&format!("{{{}}}", members.join(",")))
}

/// The members of two objects. Neither is empty.
pub(super) fn extended(object: &Json, more: &Json) -> Json {
    let first = object.get().strip_suffix('}').unwrap_or_default();
    raw(&format!("{first},{}", more.get().strip_prefix('{').unwrap_or_default()))
}

/// `null` if the text is no JSON.
pub(super) fn raw(text: &str) -> Json {
    RawValue::from_string(text.to_owned()).unwrap_or_default()
}

/// The API's messages have an empty text for what is absent.
pub(super) fn given(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

/// The whole output of a command.
pub(super) fn document(json: &Json) -> String {
    indented(json.get()) + "\n"
}

pub(super) fn indented(json: &str) -> String {
    laid_out(json, true)
}

pub(super) fn in_one_line(json: &str) -> String {
    laid_out(json, false)
}

/// Deeper levels get no further indentation, so that the output does not grow with the square of the input.
const DEPTH_MAX: usize = 20;

/// The text may be only the beginning of a value.
fn laid_out(json: &str, has_lines: bool) -> String {
    let (mut text, mut depth, mut rest) = (String::new(), 0usize, json.trim_start());
    let new_line = |depth: usize| match has_lines {
        true => format!("\n{}", "  ".repeat(depth.min(DEPTH_MAX))),
        false => String::new(),
    };
    while let Some(first) = rest.chars().next() {
        let length = if first == '"' { string_length(rest) } else { first.len_utf8() };
        let (token, after) = rest.split_at(length);
        rest = after.trim_start();
        match first {
            '"' => text += &readable(token),
            '{' | '[' if rest.starts_with(['}', ']']) => {
                text.extend([token, &rest[..1]]);
                rest = rest[1..].trim_start();
            }
            '{' | '[' => {
                depth += 1;
                text.extend([token, &new_line(depth)]);
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                text.extend([&new_line(depth), token]);
            }
            ',' => text.extend([token, &new_line(depth)]),
            ':' if has_lines => text += ": ",
            _ => text += token,
        }
    }
    text
}

/// The bytes of the string at the beginning of a text, with its quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return at + 1;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    text.len()
}

/// The same string, with escapes only for what JSON or a terminal cannot take.
fn readable(string: &str) -> String {
    let decoded = serde_json::from_str::<String>(string);
    let plain = decoded.map_or_else(|_| string.to_owned(), |decoded| written(&decoded));
    let mut text = String::with_capacity(plain.len());
    for letter in plain.chars() {
        match is_unprintable(letter) {
            true => text += &format!("\\u{:04x}", u32::from(letter)),
            false => text.push(letter),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_their_digits_and_their_order() {
        let data = raw(r#" {"z": 12345678901234567890123, "a": [ ], "s": "a\\\", {"} "#);
        let whole = object! { "id": "7", "error": given(""), "data": data };
        let expected =
            r#"{"id":"7","error":null,"data":{"z":12345678901234567890123,"a":[],"s":"a\\\", {"}}"#;
        assert_eq!(in_one_line(whole.get()), expected);
        assert_eq!(indented(r#"{"a":[1,{}]}"#), "{\n  \"a\": [\n    1,\n    {}\n  ]\n}");
    }

    #[test]
    fn letters_are_decoded_and_codes_of_the_terminal_are_not() {
        assert_eq!(in_one_line(r#""M\u00fcller \u001b[2J""#), r#""Müller \u001b[2J""#);
        assert_eq!(in_one_line("\"\u{9b}\u{202e}\""), r#""\u009b\u202e""#);
        assert_eq!(in_one_line(r#"["\ud800", "cut"#), r#"["\ud800","cut"#);
    }
}
