//! The sizes of requests follow `limit.blobSize.error` (docs/reference/behaviour.md#message-sizes).

use engine::values::limits::Limits;
use rpc::error::WireError;
use rpc::frames;
use text::size;

use crate::Metadata;

/// Adds the setting to the refusal of a payload or a request that is too large. Only clients that name themselves get this: the SDKs,
/// the command lines and the web UI, which show the text to people. Other programs may compare all of it with Temporal's.
pub(crate) fn name_setting(
    mut error: WireError,
    metadata: &Metadata,
    limits: &Limits,
) -> WireError {
    if !metadata.client_name.is_empty() && is_about_setting(&error.message, limits) {
        let stop = if error.message.ends_with('.') { "" } else { "." };
        error.message = format!(
            "{}{stop} The server's setting limit.blobSize.error allows payloads of {}.",
            error.message,
            size(limits.blob_size_error as u64)
        );
    }
    error
}

/// Some requests have a smaller limit, which no setting changes.
fn is_about_setting(message: &str, limits: &Limits) -> bool {
    let Some(sizes) = message.strip_prefix("grpc: ") else {
        return sdk_failures::said::is_payload_too_large(message)
            && !message.contains("limit.blobSize");
    };
    let max = sizes.trim_end_matches(')').rsplit(' ').next().and_then(|max| max.parse().ok());
    let blob = limits.blob_size_error;
    max.is_some_and(|max| {
        [frames::receive_max(blob), frames::report_receive_max(blob)].contains(&max)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::Caller;

    #[test]
    fn clients_with_a_name_learn_the_setting() {
        let shown = |client: &str, message: &str| {
            let metadata = Metadata { client_name: client.into(), ..Metadata::of(Caller::Program) };
            name_setting(WireError::invalid(message.to_owned()), &metadata, &Limits::default())
                .message
        };
        for (message, is_named) in [
            ("Blob data size exceeds limit.", true),
            ("grpc: received message larger than max (20000000 vs. 4194304)", true),
            ("grpc: message after decompression larger than max 16777216", true),
            ("grpc: received message larger than max (70000 vs. 65536)", false),
            ("Memo size exceeds limit.", false),
        ] {
            let named = shown("temporal-python", message);
            assert!(named.starts_with(message));
            assert_eq!(named.contains("limit.blobSize.error"), is_named, "{named}");
            assert_eq!(shown("", message), message);
        }
    }
}
