//! Completion callbacks: the allowed addresses, and the token that identifies the receiver
//! (docs/reference/behaviour.md#completion-callbacks).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use prost::Message as _;
use proto::temporal::api::common::v1::Callback;
use proto::temporal::api::common::v1::callback::{Nexus, Variant};
use serde_json::json;
use uuid::Uuid;

use super::endpoint::host;
use crate::machine::{AddressedMessage, Kind, Message, NexusCompletion, NexusOutcome};
pub use crate::values::formats::nexus::CallbackToken;
use crate::values::limits::{AllowedAddress, Limits};
use crate::values::rejection::Rejection;

/// The address of callbacks to this server.
pub const SYSTEM_URL: &str = "temporal://system";
/// The header that carries the token.
pub const TOKEN_HEADER: &str = "temporal-callback-token";
/// The header in which a handler names its operation.
const OPERATION_TOKEN: &str = "nexus-operation-token";
/// The length limit of an address, in bytes.
const URL_MAX: usize = 1000;
/// The size limit of all headers, in bytes.
const HEADER_MAX: usize = 8192;
/// The only version of tokens.
const VERSION: i64 = 1;

/// Whether a text matches a pattern, in which `*` matches any text.
pub fn is_like(text: &str, pattern: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| text.strip_prefix(first)) else {
        return false;
    };
    let middle: Vec<&str> = parts.collect();
    let Some((last, middle)) = middle.split_last() else {
        return rest.is_empty();
    };
    for part in middle {
        match rest.split_once(part) {
            Some((_, behind)) => rest = behind,
            None => return false,
        }
    }
    rest.ends_with(last)
}

/// Checks the callbacks of a request, and changes their header names to lower case.
///
/// # Errors
/// INVALID_ARGUMENT with the documented texts.
pub fn check(callbacks: &mut [Callback], limits: &Limits) -> Result<(), Rejection> {
    let max = limits.callbacks_max;
    if callbacks.len() > max {
        return Err(Rejection::invalid(format!(
            "cannot attach more than {max} callbacks to an execution"
        )));
    }
    for callback in callbacks {
        let nexus = match &mut callback.variant {
            Some(Variant::Nexus(nexus)) => nexus,
            None => {
                let text = "unknown callback variant: <nil>".to_owned();
                return Err(Rejection::Unimplemented(text));
            }
            Some(Variant::Internal(_) | Variant::NexusHandler(_)) => {
                let text = "this kind of callback is not served".to_owned();
                return Err(Rejection::Unimplemented(text));
            }
        };
        if nexus.url.len() > URL_MAX {
            return Err(Rejection::invalid(format!(
                "invalid url: url length longer than max length allowed of {URL_MAX}"
            )));
        }
        check_url(&nexus.url, &limits.callback_addresses)?;
        let size: usize = nexus.header.iter().map(|(k, v)| k.len() + v.len()).sum();
        if size > HEADER_MAX {
            return Err(Rejection::invalid(format!(
                "invalid header: header size longer than max allowed size of {HEADER_MAX}"
            )));
        }
        nexus.header = std::mem::take(&mut nexus.header)
            .into_iter()
            .map(|(name, value)| (name.to_lowercase(), value))
            .collect();
    }
    Ok(())
}

fn check_url(url: &str, allowed: &[AllowedAddress]) -> Result<(), Rejection> {
    if url == SYSTEM_URL {
        return Ok(());
    }
    let refused = |why: &str| Err(Rejection::invalid(format!("invalid url: {why}")));
    let secure = url.starts_with("https://");
    if !secure && !url.starts_with("http://") {
        return refused(&format!("unknown scheme: {url}"));
    }
    let host = host(url);
    if host.is_empty() {
        return refused("missing host");
    }
    if !is_unambiguous(host) {
        return refused(&format!("malformed host: {url}"));
    }
    for address in allowed {
        if is_like(host, &address.pattern) {
            if secure || address.allow_insecure {
                return Ok(());
            }
            return refused(&format!(
                "callback address does not allow insecure connections: {url}"
            ));
        }
    }
    refused(&format!("url does not match any configured callback address: {url}"))
}

/// Whether only a port follows the name or the address. An HTTP client ignores other text there, but a pattern could match it.
/// Some clients and proxies also end a name at a backslash or a space.
fn is_unambiguous(host: &str) -> bool {
    let rest = match host.strip_prefix('[') {
        Some(address) => address.split_once(']').map(|(_, rest)| rest),
        None => Some(host.find([':', '[', ']']).map_or("", |at| &host[at..])),
    };
    let is_number = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    !host.contains(|letter: char| letter == '\\' || letter.is_whitespace() || letter.is_control())
        && rest.is_some_and(|rest| rest.is_empty() || rest.strip_prefix(':').is_some_and(is_number))
}

/// The completion for the receiver that a callback names. The caller adds when and where the work ran.
pub(crate) fn completion_for(nexus: &Nexus, outcome: NexusOutcome) -> NexusCompletion {
    let header = |name| nexus.header.get(name);
    let token = header(TOKEN_HEADER).and_then(|text| CallbackToken::decode_header(text));
    let token = token.unwrap_or_default();
    NexusCompletion {
        caller_run_id: token.run_id,
        scheduled_event_id: token.scheduled_event_id,
        request_id: token.request_id,
        operation_token: header(OPERATION_TOKEN).cloned().unwrap_or_default(),
        start_time: None,
        close_time: None,
        links: Vec::new(),
        outcome,
    }
}

/// The message to the receiver. For a workflow, that is the current run, because a reset may have carried the operation
/// to another run. For a standalone operation, it is a certain run.
pub(crate) fn message_to(
    nexus: &Nexus,
    seq: u64,
    completion: NexusCompletion,
) -> Option<AddressedMessage> {
    let token = CallbackToken::decode_header(nexus.header.get(TOKEN_HEADER)?)?;
    Some(AddressedMessage {
        seq,
        namespace_id: Uuid::parse_str(&token.namespace_id).unwrap_or(Uuid::nil()),
        kind: token.kind().unwrap_or(Kind::Workflow),
        run_id: token.run(),
        id: token.workflow_id,
        message: Message::NexusOperationCompleted(Box::new(completion)),
    })
}

impl CallbackToken {
    /// The kind of execution that waits. `None` if this version does not know it.
    pub fn kind(&self) -> Option<Kind> {
        u8::try_from(self.kind).ok().and_then(Kind::of)
    }

    /// The run that gets the completion. For a workflow it is the current run, because a reset may have carried the
    /// operation there. That run forwards unknown results to the run that scheduled the operation.
    pub fn run(&self) -> Option<Uuid> {
        if self.kind == 0 {
            return None;
        }
        Uuid::parse_str(&self.run_id).ok()
    }

    /// The value of the header.
    pub fn encode_header(&self) -> String {
        let data = URL_SAFE.encode(self.encode_to_vec());
        json!({ "v": VERSION, "d": data }).to_string()
    }

    /// Reads the token from a header. `None` if this server did not create it.
    pub fn decode_header(text: &str) -> Option<Self> {
        let json: serde_json::Value = serde_json::from_str(text).ok()?;
        if json.get("v")?.as_i64()? != VERSION {
            return None;
        }
        let data = URL_SAFE.decode(json.get("d")?.as_str()?).ok()?;
        let token = Self::decode(data.as_slice()).ok()?;
        let whole = !token.namespace_id.is_empty()
            && !token.workflow_id.is_empty()
            && !token.request_id.is_empty();
        whole.then_some(token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(url: &str, addresses: &[(&str, bool)]) -> String {
        let limits = Limits {
            callback_addresses: addresses
                .iter()
                .map(|(pattern, allow_insecure)| AllowedAddress {
                    pattern: (*pattern).into(),
                    allow_insecure: *allow_insecure,
                })
                .collect(),
            callbacks_max: 1,
            ..Limits::default()
        };
        let mut callbacks = [nexus(url)];
        match check(&mut callbacks, &limits) {
            Ok(()) => String::new(),
            Err(rejection) => rejection.to_string(),
        }
    }

    fn nexus(url: &str) -> Callback {
        Callback {
            variant: Some(Variant::Nexus(Nexus {
                url: url.into(),
                header: [("A-B".to_owned(), "C".to_owned())].into(),
            })),
            links: Vec::new(),
        }
    }

    #[test]
    fn only_known_addresses_are_called() {
        let long = format!("http://{}", "x".repeat(1000));
        type Case<'a> = (&'a str, &'a [(&'a str, bool)], &'a str);
        let table: [Case<'_>; 17] = [
            (
                "http://db\\.a.com",
                &[("*.a.com", true)],
                "invalid url: malformed host: http://db\\.a.com",
            ),
            (
                "http://db .a.com",
                &[("*.a.com", true)],
                "invalid url: malformed host: http://db .a.com",
            ),
            ("http://[::1]:80/x", &[("*", true)], ""),
            (
                "http://[::1].a.com",
                &[("*.a.com", true)],
                "invalid url: malformed host: http://[::1].a.com",
            ),
            (
                "http://db:1.a.com",
                &[("*.a.com", true)],
                "invalid url: malformed host: http://db:1.a.com",
            ),
            ("temporal://system", &[], ""),
            ("temporal://system/", &[], "invalid url: unknown scheme: temporal://system/"),
            ("http:///x", &[("*", true)], "invalid url: missing host"),
            (
                "http://example.com",
                &[],
                "invalid url: url does not match any configured callback address: http://example.com",
            ),
            ("http://example.com/x", &[("*", true)], ""),
            (
                "http://example.com",
                &[("*", false)],
                "invalid url: callback address does not allow insecure connections: http://example.com",
            ),
            ("https://example.com", &[("*", false)], ""),
            ("https://a.example.com:80", &[("a.*.com:*", false)], ""),
            (
                "https://a.example.com",
                &[("a.*.com:*", false)],
                "invalid url: url does not match any configured callback address: https://a.example.com",
            ),
            (
                "https://b.com",
                &[("a", false), ("b.co", false)],
                "invalid url: url does not match any configured callback address: https://b.com",
            ),
            ("http://b.com", &[("a", false), ("b.com", true)], ""),
            (
                &long,
                &[("*", true)],
                "invalid url: url length longer than max length allowed of 1000",
            ),
        ];
        for (url, addresses, text) in table {
            assert_eq!(found(url, addresses), text, "{url}");
        }
    }

    #[test]
    fn header_names_become_lower_case_and_are_bounded() {
        let limits = Limits::default();
        let mut callbacks = [nexus(SYSTEM_URL)];
        check(&mut callbacks, &limits).unwrap();
        let Some(Variant::Nexus(found)) = &callbacks[0].variant else { unreachable!("as made") };
        assert_eq!(found.header.keys().collect::<Vec<_>>(), ["a-b"]);
        let mut large = nexus(SYSTEM_URL);
        if let Some(Variant::Nexus(nexus)) = &mut large.variant {
            nexus.header.insert("x".into(), "y".repeat(8192));
        }
        assert_eq!(
            check(&mut [large], &limits).unwrap_err().to_string(),
            "invalid header: header size longer than max allowed size of 8192"
        );
    }

    #[test]
    fn a_token_comes_back_and_garbage_does_not() {
        let token = CallbackToken {
            namespace_id: "n".into(),
            workflow_id: "w".into(),
            run_id: "r".into(),
            scheduled_event_id: 5,
            request_id: "q".into(),
            kind: 3,
        };
        let header = token.encode_header();
        assert_eq!(CallbackToken::decode_header(&header), Some(token));
        for garbage in ["", "x", "{}", r#"{"v":2,"d":""}"#, r#"{"v":1,"d":"%"}"#] {
            assert_eq!(CallbackToken::decode_header(garbage), None, "{garbage}");
        }
    }
}
