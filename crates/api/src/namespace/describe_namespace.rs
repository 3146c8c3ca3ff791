//! DescribeNamespace, by name or by id.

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
    Ok(describe(&entry.record, &frontend.limits))
}
