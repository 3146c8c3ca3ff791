//! Counts and sizes.

use std::fmt::Display;

/// A count with separators: "18,412".
pub fn number(count: i64) -> String {
    let digits = count.unsigned_abs().to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if count < 0 { format!("-{text}") } else { text }
}

/// A count and what it counts: "1 workflow", "1212 workflows".
pub fn counted(count: impl Display, one: &str) -> String {
    let count = count.to_string();
    format!("{count} {one}{}", if count == "1" { "" } else { "s" })
}

/// A size: "96 bytes", "9 KB", "3.1 MB".
pub fn size(bytes: u64) -> String {
    match bytes {
        1 => "1 byte".to_owned(),
        0..1_000 => format!("{bytes} bytes"),
        1_000..1_000_000 => format!("{} KB", bytes.div_ceil(1_000)),
        1_000_000..1_000_000_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_separators() {
        let shown = [0, 999, 1_000, 18_412, -1_234_567].map(number);
        assert_eq!(shown, ["0", "999", "1,000", "18,412", "-1,234,567"]);
        assert_eq!([counted(1, "workflow"), counted(212, "worker")], ["1 workflow", "212 workers"]);
    }
}
