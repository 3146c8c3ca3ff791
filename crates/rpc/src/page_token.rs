//! Page sizes and page tokens. Tokens are opaque to clients. Each carries a checksum over its list: the RPC, the
//! namespace and the workflow id. So the server refuses garbage, truncated tokens and tokens of another list, and never
//! takes them for a position in this list.

use bytes::Bytes;
use flate2::Crc;
use uuid::Uuid;

use crate::error::WireError;

/// Bytes of the checksum.
const CHECKSUM: usize = 4;

/// How many items a page may have. A size that is unset, negative or above `max` means `max`.
pub fn page_size(asked: i32, max: usize) -> usize {
    match usize::try_from(asked) {
        Ok(size) if (1..=max).contains(&size) => size,
        _ => max,
    }
}

pub struct PageTokens {
    of: Crc,
}

impl PageTokens {
    /// The tokens of an RPC, for one namespace. Lists of the whole server use the nil id.
    pub fn new(rpc: &str, namespace: Uuid) -> Self {
        let mut of = Crc::new();
        of.update(namespace.as_bytes());
        of.update(rpc.as_bytes());
        Self { of }
    }

    /// The tokens of an RPC that lists things of one workflow id.
    #[must_use]
    pub fn of_workflow(mut self, workflow_id: &str) -> Self {
        self.of.update(&[0]);
        self.of.update(workflow_id.as_bytes());
        self
    }

    pub fn token(&self, position: &[u8]) -> Bytes {
        [&self.checksum(position), position].concat().into()
    }

    /// The position that a token stands for; `None` without a token.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for anything but a token of this list.
    pub fn position(&self, token: &Bytes) -> Result<Option<Bytes>, WireError> {
        if token.is_empty() {
            return Ok(None);
        }
        match token.split_first_chunk::<CHECKSUM>() {
            Some((checksum, position)) if *checksum == self.checksum(position) => {
                Ok(Some(token.slice(CHECKSUM..)))
            }
            _ => Err(WireError::invalid_page_token()),
        }
    }

    /// Like [`PageTokens::position`], for lists that are sorted by name. Returns the last name of the previous page.
    /// Without a token, that is the empty string, which sorts before all names.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for anything but a token of this list.
    pub fn name(&self, token: &Bytes) -> Result<String, WireError> {
        let position = self.position(token)?.unwrap_or_default();
        String::from_utf8(position.into()).map_err(|_| WireError::invalid_page_token())
    }

    fn checksum(&self, position: &[u8]) -> [u8; CHECKSUM] {
        let mut checksum = Crc::new();
        checksum.update(&self.of.sum().to_be_bytes());
        checksum.update(position);
        checksum.sum().to_be_bytes()
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn page_sizes_are_capped() {
        for (asked, size) in [(0, 256), (-1, 256), (1, 1), (256, 256), (257, 256)] {
            assert_eq!(page_size(asked, 256), size);
        }
    }

    #[test]
    fn only_a_token_of_the_same_list_is_a_place() {
        let (here, there) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let tokens = PageTokens::new("ListWorkers", here);
        let token = tokens.token(b"last");
        assert_eq!(tokens.position(&token).unwrap().unwrap(), "last");
        assert_eq!(tokens.name(&token).unwrap(), "last");
        assert_eq!(tokens.position(&Bytes::new()), Ok(None));
        let is_refused = |tokens: PageTokens, token: &Bytes| {
            let refused = tokens.position(token).unwrap_err();
            refused.code == Code::InvalidArgument
        };
        assert!(is_refused(PageTokens::new("ListWorkers", there), &token));
        assert!(is_refused(PageTokens::new("ListSchedules", here), &token));
        let of_workflow = PageTokens::new("ListWorkers", here).of_workflow("w");
        assert!(is_refused(of_workflow, &token));
        for length in 1..token.len() {
            let part = token.slice(..length);
            assert!(is_refused(PageTokens::new("ListWorkers", here), &part));
        }
        let longer = Bytes::from([&token, &b"x"[..]].concat());
        for garbage in [longer, "garbage".into(), "last".into(), vec![0xff; 40].into()] {
            assert!(is_refused(PageTokens::new("ListWorkers", here), &garbage));
        }
    }
}
