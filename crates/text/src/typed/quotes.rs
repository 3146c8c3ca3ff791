//! The curly quotes that word processors, chats and phones put in place of straight ones.

use std::borrow::Cow;

use crate::invisible::is_zero_width;

/// The straight form of any quote.
pub(super) fn straight(it: char) -> Option<char> {
    match it {
        '"' | '“' | '”' | '„' | '‟' | '«' | '»' | '＂' => Some('"'),
        '\'' | '‘' | '’' | '‚' | '‛' => Some('\''),
        '`' => Some('`'),
        _ => None,
    }
}

/// Code with straight quotes around its strings and plain spaces between them. What is inside a string stays as it is.
pub fn plain_quotes(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(next) = rest.chars().next() {
        rest = &rest[next.len_utf8()..];
        let is_apostrophe = next == '’' && plain.ends_with(char::is_alphanumeric);
        match straight(next).filter(|_| !is_apostrophe) {
            Some(quote) => {
                plain.push(quote);
                let Some((inside, after)) = split_at_closing(rest, next) else { break };
                plain.push_str(inside);
                plain.push(quote);
                rest = after;
            }
            None if is_zero_width(next) => {}
            None if next.is_whitespace() && !next.is_ascii() => plain.push(' '),
            None => plain.push(next),
        }
    }
    plain.push_str(rest);
    if plain == text { Cow::Borrowed(text) } else { Cow::Owned(plain) }
}

/// The inside of the string that `opening` has begun, and what follows its closing quote.
fn split_at_closing(text: &str, opening: char) -> Option<(&str, &str)> {
    let split = |closes: &dyn Fn(char, &str) -> bool| {
        let mut chars = text.char_indices();
        while let Some((at, it)) = chars.next() {
            let after = &text[at + it.len_utf8()..];
            if it == '\\' {
                chars.next();
            } else if closes(it, after) {
                return Some((&text[..at], after));
            }
        }
        None
    };
    let same = if opening.is_ascii() { split(&|it, _| it == opening) } else { None };
    same.or_else(|| {
        split(&|it, after| {
            let is_apostrophe = it == '’' && after.starts_with(char::is_alphanumeric);
            straight(it) == straight(opening) && !is_apostrophe
        })
    })
}
