//! Texts that people have chosen, such as names, ids and notes. They may be long, have no spaces, and contain anything.

use maud::{Html, html};
use text::cut;

/// Browsers may break a word after this many characters.
const WORD_MAX: usize = 24;
/// An id breaks only between longer pieces, or its column would become as narrow as a letter.
const ID_PIECE: usize = 24;
/// Names up to this length stay in one line.
const LINE_MAX: usize = 24;
const TOOLTIP_MAX: usize = 200;

fn pieces(text: &str, characters: usize) -> Vec<String> {
    let text: Vec<char> = text.chars().collect();
    text.chunks(characters).map(|piece| piece.iter().collect()).collect()
}

/// At most this many characters of a text. It is never invisible, its long words can be broken into lines, and a
/// right-to-left mark in it does not turn the text around it.
pub(crate) fn shown(text: &str, characters: usize) -> Html {
    if text.trim().is_empty() && !text.is_empty() {
        return html! { "“" (cut(text, characters)) "”" };
    }
    html! {
        bdi {
            @for word in cut(text, characters).split_inclusive(char::is_whitespace) {
                @for (index, piece) in pieces(word, WORD_MAX).iter().enumerate() { @if index > 0 { wbr; } (piece) }
            }
        }
    }
}

/// An id in a table.
pub(crate) fn id(id: &str, characters: usize) -> Html {
    if id.trim().is_empty() {
        return shown(id, characters);
    }
    html! {
        bdi {
            @for (index, piece) in pieces(&cut(id, characters), ID_PIECE).iter().enumerate() {
                @if index > 0 { wbr; }
                span.nw { (piece) }
            }
        }
    }
}

/// A name in a narrow column. If it is cut, its tooltip has more of it.
pub(crate) fn short(name: &str, characters: usize) -> Html {
    let length = name.chars().count();
    html! {
        span.nw[length <= LINE_MAX] title=[(length > characters).then(|| cut(name, TOOLTIP_MAX))] { (shown(name, characters)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_words_are_broken() {
        let text = shown("new <texts> abcdefghijklmnopqrstuvwxyz x", 100).into_string();
        assert_eq!(text, "<bdi>new &lt;texts&gt; abcdefghijklmnopqrstuvwx<wbr>yz x</bdi>");
        assert_eq!(shown("äöü", 2).into_string(), "<bdi>äö…</bdi>");
        assert_eq!(shown(" ", 2).into_string(), "“ ”");
    }

    #[test]
    fn no_text_is_shown_whole() {
        for text in [" ", "x"].map(|letter| letter.repeat(100_000)) {
            for show in [shown, id, short] {
                assert!(show(&text, 20).into_string().len() < 500);
            }
        }
    }
}
