//! The offsets that readers get: those of the API, with what the API does not know behind a tilde.

use std::fmt::{self, Display, Formatter};

use base::digest::hex;
use rpc::error::WireError;

pub(super) const BEGINNING: &str = "-1";
/// Follows the id of a stream's last event. An EventSource that comes back with it has seen the end.
pub(super) const END: &str = "~end";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) offset: String,
    /// The first bytes of a character that is split at `offset`. Events and JSON can only have whole characters, so the reader has
    /// not got them yet.
    pub(super) rest: Vec<u8>,
}

impl Position {
    /// A stream that does not exist yet has no offsets.
    pub(super) fn new(offset: &str, rest: &[u8]) -> Self {
        let offset = if offset.is_empty() { BEGINNING } else { offset };
        Self { offset: offset.to_owned(), rest: rest.to_vec() }
    }

    pub(super) fn parse(text: &str) -> Result<Self, WireError> {
        let text = text.strip_suffix(END).unwrap_or(text);
        let (offset, digits) = text.split_once('~').unwrap_or((text, ""));
        let byte = |pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok();
        let rest: Option<Vec<_>> = digits.as_bytes().chunks(2).map(byte).collect();
        let position = rest.filter(|rest| rest.len() < 4).map(|rest| Self::new(offset, &rest));
        position.filter(|position| position.to_string() == text).ok_or_else(|| {
            WireError::invalid(
                "The offset is none of this server. Use -1, now, or one that it has sent.",
            )
        })
    }
}

impl Display for Position {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self.rest.is_empty() {
            true => write!(formatter, "{}", self.offset),
            false => write!(formatter, "{}~{}", self.offset, hex(&self.rest)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_server_writes_is_read() {
        assert_eq!(Position::parse("7~e282"), Ok(Position::new("7", b"\xe2\x82")));
        assert_eq!(Position::parse("7~end"), Ok(Position::new("7", b"")));
        for text in ["", "~end", "~e2", "7~", "7~e", "7~+e", "7~ä", "7~e2828282", "7~e2~e2"] {
            assert!(Position::parse(text).is_err(), "{text}");
        }
    }
}
