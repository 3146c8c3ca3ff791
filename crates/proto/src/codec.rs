//! What generated types use in the place of `prost`, so that the codec of a nested message is compiled once.
//!
//! prost's functions are generic, so each crate that decodes a history would compile the decoders of all events again. But if a generic
//! function is never inlined, a crate uses the instance that one of its dependencies has. There is an instance for each type of buffer,
//! so decode from `Bytes` and encode into `Vec<u8>`.

pub use prost::*;

use crate::temporal::api::history::v1::History;

// Most crates need these. With the instances here, crates that do not depend on each other share them, too.
pub static DECODE_HISTORY: fn(bytes::Bytes) -> Result<History, DecodeError> = History::decode;
pub static ENCODE_HISTORY: fn(&History) -> Vec<u8> = History::encode_to_vec;

pub mod encoding {
    pub use prost::encoding::*;

    pub mod message {
        use prost::bytes::{Buf, BufMut};
        use prost::encoding::{DecodeContext, WireType, message};
        use prost::{DecodeError, Message};

        #[inline(never)]
        pub fn encode(tag: u32, value: &impl Message, buffer: &mut impl BufMut) {
            message::encode(tag, value, buffer);
        }

        #[inline(never)]
        pub fn encoded_len(tag: u32, value: &impl Message) -> usize {
            message::encoded_len(tag, value)
        }

        pub fn encoded_len_repeated(tag: u32, values: &[impl Message]) -> usize {
            values.iter().map(|value| encoded_len(tag, value)).sum()
        }

        #[inline(never)]
        pub fn merge(
            wire_type: WireType,
            value: &mut impl Message,
            buffer: &mut impl Buf,
            context: DecodeContext,
        ) -> Result<(), DecodeError> {
            message::merge(wire_type, value, buffer, context)
        }

        #[inline(never)]
        pub fn merge_repeated<M: Message + Default>(
            wire_type: WireType,
            values: &mut Vec<M>,
            buffer: &mut impl Buf,
            context: DecodeContext,
        ) -> Result<(), DecodeError> {
            let mut value = M::default();
            merge(wire_type, &mut value, buffer, context)?;
            values.push(value);
            Ok(())
        }
    }
}
