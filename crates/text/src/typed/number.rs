//! Numbers with separators.

use std::str::FromStr;

use super::tidy;

/// A number whose thousands may be set apart (`10,000`, `10 000`), or whose fraction follows a comma (`1,5`).
/// `1,500` is only read as a type without fractions.
pub fn number<T: FromStr>(text: &str) -> Option<T> {
    let plain = tidy(text);
    plain.parse().ok().or_else(|| {
        let has_fractions = "0.5".parse::<T>().is_ok();
        let (whole, fraction) = match split_fraction(&plain) {
            Some(parts) => parts,
            None if has_fractions => return None,
            None => (plain.as_str(), ""),
        };
        let point = if fraction.is_empty() { "" } else { "." };
        format!("{}{point}{fraction}", without_groups(whole)?).parse().ok()
    })
}

/// A [`number`], with a percent sign or without.
pub fn percent<T: FromStr>(text: &str) -> Option<T> {
    let plain = tidy(text);
    number(plain.strip_suffix('%').unwrap_or(&plain))
}

/// A single comma begins a fraction. `None` if it could as well separate thousands; nobody writes `1,000` for one.
pub(super) fn split_fraction(number: &str) -> Option<(&str, &str)> {
    if let Some(parts) = number.split_once('.') {
        return Some(parts);
    }
    match number.split_once(',') {
        Some((whole, fraction)) if !fraction.contains(',') => {
            let may_be_thousands =
                fraction.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0');
            match fraction {
                _ if !may_be_thousands => Some((whole, fraction)),
                "000" => Some((number, "")),
                _ => None,
            }
        }
        _ => Some((number, "")),
    }
}

/// The digits of a whole number whose thousands may be set apart.
pub(super) fn without_groups(whole: &str) -> Option<String> {
    let groups: Vec<_> = whole.split([',', '_', ' ']).collect();
    let are_thousands = match groups.as_slice() {
        [first, rest @ ..] if !rest.is_empty() => {
            (1..=3).contains(&first.len()) && rest.iter().all(|group| group.len() == 3)
        }
        _ => true,
    };
    are_thousands.then(|| groups.concat())
}
