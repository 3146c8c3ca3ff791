//! Keeps the direction controls of Unicode in users' text, such as U+202E, from reordering the text around them.
//!
//! This works on the finished page, so that no template can forget it. The templates escape `<` and `>` in all data.

/// These elements can contain only text. Each is a paragraph of its own.
const TEXT_ONLY: [&str; 3] = ["title", "text", "option"];

fn is_control(letter: char) -> bool {
    matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Puts each control into an element of its own, where it affects nothing. The text stays the same.
pub(crate) fn isolated(page: String) -> String {
    if !page.contains(is_control) {
        return page;
    }
    let mut result = String::with_capacity(page.len());
    for part in page.split_inclusive('<') {
        let (tag, text) = part.split_at(part.find('>').unwrap_or(0));
        // `text` also stands for `textarea`.
        let takes_elements = !TEXT_ONLY.iter().any(|name| tag.starts_with(name));
        result += tag;
        for letter in text.chars() {
            match takes_elements && is_control(letter) {
                true => result += &format!("<bdi>{letter}</bdi>"),
                false => result.push(letter),
            }
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_form_sends_stays_as_it_is() {
        let page = |text: &str| text.replace('!', "\u{202e}");
        assert_eq!(
            isolated(page(r#"<p title="!">a!b</p><textarea>!</textarea>!"#)),
            page(r#"<p title="!">a<bdi>!</bdi>b</p><textarea>!</textarea><bdi>!</bdi>"#)
        );
    }
}
