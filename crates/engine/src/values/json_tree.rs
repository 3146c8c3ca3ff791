//! Parses JSON of callers, unless it has too many objects and lists. Each may take five bytes as text, but hundreds in memory.

use serde::{Deserialize, de};

/// The most objects and lists in one text.
const CONTAINERS_MAX: usize = 100_000;

/// As [`serde_json::from_slice`]. Use it if `T` is or has a tree, or a list of large items.
///
/// # Errors
/// Also those of [`check`].
pub fn parse<'j, T: Deserialize<'j>>(json: &'j [u8]) -> serde_json::Result<T> {
    check(json)?;
    serde_json::from_slice(json)
}

/// # Errors
/// If the text has more than 100,000 objects and lists. This does not check its syntax.
pub fn check(json: &[u8]) -> serde_json::Result<()> {
    if json.len() <= CONTAINERS_MAX {
        return Ok(());
    }
    let (mut bytes, mut is_in_string, mut containers) = (json.iter(), false, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            b'{' | b'[' if !is_in_string => containers += 1,
            _ => {}
        }
    }
    match containers <= CONTAINERS_MAX {
        true => Ok(()),
        false => Err(de::Error::custom(format_args!(
            "it has more than {CONTAINERS_MAX} objects and lists"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn only_brackets_outside_strings_count() {
        let list = |item: &str, count| format!("[{}]", vec![item; count].join(","));
        let is_read = |json: String| parse::<Value>(json.as_bytes()).is_ok();
        assert!(is_read(list("{}", CONTAINERS_MAX - 1)));
        assert!(is_read(list(r#""{\"[\\""#, CONTAINERS_MAX)));
        assert!(!is_read(list("{}", CONTAINERS_MAX)));
        assert!(!is_read(list(r#""\\",[]"#, CONTAINERS_MAX)));
    }
}
