//! Characters that show nothing, or that change how the text around them is shown.
//!
//! The sets differ on purpose: each decides what some input means or how some output is escaped.

use std::ops::RangeInclusive;

const ZERO_WIDTH: u8 = 1;
const UNPRINTABLE: u8 = 2;
const HIDES_TEXT: u8 = 4;
const INVISIBLE: u8 = 8;

/// Each range with the sets that have it, in ascending order.
const RANGES: &[(RangeInclusive<char>, u8)] = &[
    // C0 controls
    ('\u{0}'..='\u{1f}', UNPRINTABLE | INVISIBLE),
    // Delete, C1 controls
    ('\u{7f}'..='\u{9f}', UNPRINTABLE | INVISIBLE),
    // Soft hyphen
    ('\u{ad}'..='\u{ad}', INVISIBLE),
    // Combining grapheme joiner
    ('\u{34f}'..='\u{34f}', INVISIBLE),
    // Arabic letter mark
    ('\u{61c}'..='\u{61c}', INVISIBLE),
    // Hangul jamo fillers
    ('\u{115f}'..='\u{1160}', INVISIBLE),
    // Khmer inherent vowels
    ('\u{17b4}'..='\u{17b5}', INVISIBLE),
    // Mongolian variation selectors and vowel separator
    ('\u{180b}'..='\u{180f}', INVISIBLE),
    // Zero-width space, joiners, direction marks
    ('\u{200b}'..='\u{200f}', ZERO_WIDTH | HIDES_TEXT | INVISIBLE),
    // Line and paragraph separators
    ('\u{2028}'..='\u{2029}', UNPRINTABLE | HIDES_TEXT | INVISIBLE),
    // Direction embeddings and overrides
    ('\u{202a}'..='\u{202e}', ZERO_WIDTH | UNPRINTABLE | HIDES_TEXT | INVISIBLE),
    // Word joiner
    ('\u{2060}'..='\u{2060}', ZERO_WIDTH | HIDES_TEXT | INVISIBLE),
    // Invisible operators, and a reserved code
    ('\u{2061}'..='\u{2065}', HIDES_TEXT | INVISIBLE),
    // Direction isolates
    ('\u{2066}'..='\u{2069}', UNPRINTABLE | HIDES_TEXT | INVISIBLE),
    // Deprecated format characters
    ('\u{206a}'..='\u{206f}', INVISIBLE),
    // Hangul filler
    ('\u{3164}'..='\u{3164}', INVISIBLE),
    // Variation selectors
    ('\u{fe00}'..='\u{fe0f}', INVISIBLE),
    // Byte order mark
    ('\u{feff}'..='\u{feff}', ZERO_WIDTH | HIDES_TEXT | INVISIBLE),
    // Halfwidth Hangul filler
    ('\u{ffa0}'..='\u{ffa0}', INVISIBLE),
    // Reserved codes, interlinear annotation
    ('\u{fff0}'..='\u{fffb}', INVISIBLE),
    // Egyptian hieroglyph format controls
    ('\u{13430}'..='\u{1343f}', INVISIBLE),
    // Shorthand format controls
    ('\u{1bca0}'..='\u{1bca3}', INVISIBLE),
    // Musical beams, ties, slurs and phrases
    ('\u{1d173}'..='\u{1d17a}', INVISIBLE),
    // Tags, more variation selectors
    ('\u{e0000}'..='\u{e01ef}', HIDES_TEXT | INVISIBLE),
    // Reserved codes
    ('\u{e01f0}'..='\u{e0fff}', INVISIBLE),
];

fn is_in(set: u8, letter: char) -> bool {
    if matches!(letter, ' '..='~') {
        return false;
    }
    let index = RANGES.partition_point(|(range, _)| *range.end() < letter);
    RANGES.get(index).is_some_and(|(range, sets)| range.contains(&letter) && sets & set != 0)
}

/// Characters without a width, which come along when people copy a text.
pub fn is_zero_width(letter: char) -> bool {
    is_in(ZERO_WIDTH, letter)
}

/// Codes that control a terminal, begin a line, or turn the direction of the text after them.
pub fn is_unprintable(letter: char) -> bool {
    is_in(UNPRINTABLE, letter)
}

/// Characters with which a text can tell a model what a person who reads along does not see.
pub fn can_hide_text(letter: char) -> bool {
    is_in(HIDES_TEXT, letter)
}

/// Whether a character shows nothing, or changes how the text around it is shown. With it, the name of a principal could
/// pass for another one. Besides control codes, these are mostly the "default ignorable code points" of Unicode.
pub fn is_invisible(letter: char) -> bool {
    is_in(INVISIBLE, letter)
}
