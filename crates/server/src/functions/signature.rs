//! The header `x-inngest-signature`: a time, and an HMAC over the body and that time (docs/functions.md#keys).

use ring::hmac;
use subtle::ConstantTimeEq as _;

use crate::access::{Secret, hex, without_key_prefix};
use crate::clock::wall_time;

pub(super) const HEADER: &str = "x-inngest-signature";

fn mac(key: &Secret, body: &[u8], time: &str) -> String {
    let mut context = hmac::Context::with_key(&hmac::Key::new(
        hmac::HMAC_SHA256,
        without_key_prefix(key.expose()).as_bytes(),
    ));
    context.update(body);
    context.update(time.as_bytes());
    hex(context.sign().as_ref())
}

/// The header for a request. The app parses the body and checks its canonical form (RFC 8785), so the body itself need not have that form.
///
/// # Errors
/// In words, if the body has no such form.
pub(super) fn sign(key: &Secret, json: &[u8]) -> Result<String, String> {
    let canonical = serde_json::from_slice::<serde_json::Value>(json)
        .and_then(|parsed| serde_jcs::to_vec(&parsed));
    let canonical = canonical.map_err(|error| format!("the call cannot be signed: {error}"))?;
    let time = (wall_time().millis() / 1000).to_string();
    Ok(format!("t={time}&s={}", mac(key, &canonical, &time)))
}

/// Whether a response has the header for its body. Its time does not count: the SDKs give it in different units.
pub(super) fn is_valid(key: &Secret, body: &[u8], header: &str) -> bool {
    let field = |name| header.split('&').find_map(|pair| pair.strip_prefix(name));
    field("t=")
        .zip(field("s="))
        .is_some_and(|(time, given)| mac(key, body, time).as_bytes().ct_eq(given.as_bytes()).into())
}
