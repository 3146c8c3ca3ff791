//! DescribeNamespace, by name or by id.

use engine::values::limits::Limits;

use super::Named;
use super::view::describe;
use crate::{WireError, api};

pub(crate) async fn handle(
    call: Named<api::DescribeNamespaceRequest>,
) -> Result<api::DescribeNamespaceResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    if !request.namespace.is_empty() && !request.id.is_empty() {
        return Err(WireError::invalid(
            "GetNamespace operation failed.  Both ID and Name specified in request.",
        ));
    }
    let entry = super::required(call.namespace, &request.id)?;
    let mut described = describe(&entry.record, &frontend.limits);
    if call.metadata.client_name == sdk_failures::small::NAME {
        let info = described.namespace_info.get_or_insert_default();
        info.data.extend(data_for_small_sdk(&frontend.limits));
    }
    Ok(described)
}

/// What a worker of the small SDK needs to know, and Temporal's API has no field for.
fn data_for_small_sdk(limits: &Limits) -> [(String, String); 4] {
    [
        ("steadfast.keepsMarkersOfRefusedClose".to_owned(), true.to_string()),
        ("steadfast.pollsBufferedEvents".to_owned(), true.to_string()),
        ("steadfast.historyCountLimit".to_owned(), limits.history_count_error.to_string()),
        ("steadfast.historySizeLimit".to_owned(), limits.history_size_error.to_string()),
    ]
}
