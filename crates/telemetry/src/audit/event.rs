//! What an entry of the audit log says, and its stored form.

use std::net::IpAddr;

use bytes::Bytes;
use engine::values::time::Timestamp;
use prost::encoding::{WireType, encode_key, encode_varint, int64};
use prost::{Message, length_delimiter_len};
use proto::steadfast::api::v1::{AuditEntry, AuditOutcome};
use smol_str::SmolStr;
use uuid::Uuid;

use super::text::{DETAIL_MAX, harmless};
use crate::schemas::audit::Rest;

/// Something that a caller did, or tried. The texts may be anything that the caller has sent, except payloads and secrets.
#[derive(Debug, Clone, Default)]
pub struct Event {
    /// Such as `key:ci`.
    pub principal: SmolStr,
    /// The name of an RPC, or one of [`super::action`].
    pub action: &'static str,
    /// The namespace whose admins may read the entry. Nil if there is none.
    pub namespace_id: Uuid,
    /// Its name, which outlives it.
    pub namespace: SmolStr,
    /// Such as `Workflow order-1`.
    pub subject: String,
    pub detail: String,
    /// `None` for a caller in this process.
    pub address: Option<IpAddr>,
    /// The name that the caller's program gave.
    pub client: SmolStr,
}

impl Rest {
    /// Encodes the fields 1 to 4 and `repeats`. A `Rest` would need a copy of each text, for each change.
    fn encoded(texts: [&[u8]; 4], repeats: i64) -> Bytes {
        let fields = (1..).zip(texts).filter(|(_, text)| !text.is_empty());
        let size = |(_, text): (u32, &[u8])| 1 + length_delimiter_len(text.len()) + text.len();
        let mut encoded = Vec::with_capacity(fields.clone().map(size).sum());
        for (tag, text) in fields {
            encode_key(tag, WireType::LengthDelimited, &mut encoded);
            encode_varint(text.len() as u64, &mut encoded);
            encoded.extend_from_slice(text);
        }
        if repeats != 0 {
            int64::encode(5, &repeats, &mut encoded);
        }
        encoded.into()
    }
}

/// The most bytes of the texts of an entry.
pub(super) struct Bounds {
    name: usize,
    pub(super) subject: usize,
    detail: usize,
}

/// The longest id fits, so that a caller cannot hide what it has changed.
pub(super) const CHANGE: Bounds = Bounds { name: 1000, subject: 1100, detail: DETAIL_MAX };
/// Anybody on the network can cause a refusal.
const REFUSAL: Bounds = Bounds { name: 100, subject: 150, detail: 300 };
const CLIENT_MAX: usize = 50;

impl Event {
    /// The entry of a change. It has no time yet.
    pub(super) fn done(self) -> store::AuditEntry {
        self.bounded(&CHANGE).stored(false, 0)
    }

    /// The entry of a change that a command writes to the database by itself.
    pub fn done_at(self, time: Timestamp) -> store::AuditEntry {
        store::AuditEntry { time: time.0, ..self.done() }
    }

    /// As the entry of a refusal has it.
    pub(super) fn shortened(self) -> Self {
        self.bounded(&REFUSAL)
    }

    /// The entry of a refusal that is [`Self::shortened`], and of `repeats` more.
    pub(super) fn refused(self, repeats: i64, time: Timestamp) -> store::AuditEntry {
        store::AuditEntry { time: time.0, ..self.stored(true, repeats) }
    }

    fn bounded(self, bounds: &Bounds) -> Self {
        Self {
            principal: harmless(self.principal, bounds.name),
            namespace: harmless(self.namespace, bounds.name),
            subject: harmless(self.subject, bounds.subject),
            detail: harmless(self.detail, bounds.detail),
            client: harmless(self.client, CLIENT_MAX),
            address: self.address.map(|address| address.to_canonical()),
            ..self
        }
    }

    fn stored(self, is_refusal: bool, repeats: i64) -> store::AuditEntry {
        let Self { principal, action, namespace_id, namespace, subject, detail, address, client } =
            self;
        let address = match &address {
            Some(IpAddr::V4(address)) => &address.octets()[..],
            Some(IpAddr::V6(address)) => &address.octets()[..],
            None => &[],
        };
        let rest = Rest::encoded(
            [namespace.as_bytes(), detail.as_bytes(), address, client.as_bytes()],
            repeats,
        );
        store::AuditEntry {
            time: 0,
            namespace: namespace_id,
            is_refusal,
            principal,
            action: SmolStr::new_static(action),
            subject,
            rest,
        }
    }
}

/// A stored entry as the API shows it.
pub fn shown(entry: store::AuditEntry) -> AuditEntry {
    let damaged = |_| Rest { detail: "(this entry is damaged)".to_owned(), ..Rest::default() };
    let rest = Rest::decode(entry.rest).unwrap_or_else(damaged);
    let address = <[u8; 4]>::try_from(&rest.address[..]).map(IpAddr::from);
    let address = address.or_else(|_| <[u8; 16]>::try_from(&rest.address[..]).map(IpAddr::from));
    let outcome = if entry.is_refusal { AuditOutcome::Refused } else { AuditOutcome::Done };
    AuditEntry {
        time: Some(Timestamp(entry.time).to_proto()),
        principal: entry.principal.into(),
        action: entry.action.into(),
        outcome: outcome.into(),
        namespace: rest.namespace,
        subject: entry.subject,
        detail: rest.detail,
        address: address.map(|address| address.to_string()).unwrap_or_default(),
        client: rest.client,
        repeats: rest.repeats,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_of_an_entry_is_encoded_as_its_message() {
        let (namespace, detail) = ("shop".to_owned(), "x".repeat(300));
        let full = Rest { namespace, detail, address: vec![1; 4], client: "go".into(), repeats: 7 };
        for rest in [Rest::default(), full] {
            let Rest { namespace, detail, address, client, repeats } = &rest;
            let texts = [namespace.as_bytes(), detail.as_bytes(), address, client.as_bytes()];
            assert_eq!(Rest::encoded(texts, *repeats), rest.encode_to_vec());
        }
    }
}
