//! What the names of lines and crontabs may have.

pub(crate) fn is_name(text: &str) -> bool {
    text.len() <= 100
        && text.starts_with(char::is_alphanumeric)
        && text.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter))
}

/// A text with only what a crontab's name may have.
pub(crate) fn name_part(text: &str) -> String {
    text.replace(|letter: char| !letter.is_alphanumeric() && letter != '_', "-")
        .trim_matches('-')
        .to_owned()
}
