//! Files as Windows saves them.

use std::borrow::Cow;

use super::Mistake;

/// The bytes without a byte-order mark, and in UTF-8 if the mark says that they are UTF-16. Without a mark they stay as they are.
pub fn utf8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, Mistake> {
    match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => Ok(Cow::Borrowed(rest)),
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(Mistake("the byte-order mark says that this is UTF-32: save it as UTF-8".into()))
        }
        [0xff, 0xfe, rest @ ..] => from_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf16(rest, u16::from_be_bytes),
        _ => Ok(Cow::Borrowed(bytes)),
    }
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'static, [u8]>, Mistake> {
    let (pairs, odd) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    match text {
        Ok(text) if odd.is_empty() => Ok(Cow::Owned(text.into_bytes())),
        _ => Err(Mistake(
            "the byte-order mark says that this is UTF-16, but it is not: save it as UTF-8".into(),
        )),
    }
}
