//! Says that a value has the wrong type in the terms of JSON, where the parser uses those of Rust.

/// "expected true or false, not 1 at line 1 column 9". Other errors keep their words.
pub fn wrong_type(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    let (cause, place) = message.strip_suffix(&place).map_or((&*message, ""), |it| (it, &*place));
    let both = cause.strip_prefix("invalid type: ").or(cause.strip_prefix("invalid value: "));
    let Some((given, wanted)) = both.and_then(|both| both.rsplit_once(", expected ")) else {
        return message;
    };
    let (given, wanted) = (value(given), kind(wanted));
    let whole = given.strip_suffix(".0").filter(|_| wanted.starts_with("a whole number"));
    let hint = whole.map_or("", |_| " (leave out the decimal point)");
    format!("expected {wanted}, not {}{hint}{place}", crate::cut(given, 60))
}

fn value(given: &str) -> &str {
    match given {
        "map" => "an object",
        "sequence" => "a list",
        _ => given.strip_prefix("string ").or(given.split('`').nth(1)).unwrap_or(given),
    }
}

fn kind(wanted: &str) -> &str {
    match wanted {
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number from 0",
        "i32" => "a whole number from -2147483648 to 2147483647",
        "i64" => "a whole number",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "a borrowed string" => "a string",
        "a sequence" => "a list",
        _ if wanted == "a map" || wanted.starts_with("struct ") => "an object",
        _ => wanted,
    }
}
