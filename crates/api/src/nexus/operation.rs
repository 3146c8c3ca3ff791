//! Checks of requests that end a standalone Nexus operation.

use engine::values::limits::Limits;
use proto::{ChangesExecution, HasReason, NamesNexusOperation};
use rpc::error::WireError;
use uuid::Uuid;

use crate::standalone::{OPERATION, length};

const REASON_MAX: usize = 1000;

/// Checks a request, and adds a request id if there is none. Returns the run that it names.
pub(crate) fn check_end(
    request: &mut (impl ChangesExecution + HasReason + NamesNexusOperation),
    limits: &Limits,
) -> Result<Option<Uuid>, WireError> {
    OPERATION.request_id(request.request_id_mut(), limits)?;
    let run_id = OPERATION.target(request.operation_id(), request.run_id(), limits)?;
    length("identity", request.identity(), limits)?;
    let given = request.reason().len();
    if given > REASON_MAX {
        return Err(WireError::invalid(format!(
            "reason exceeds length limit. Length={given} Limit={REASON_MAX}"
        )));
    }
    Ok(run_id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::TerminateNexusOperationExecutionRequest;

    #[test]
    fn checks() {
        let limits = Limits::default();
        let long = "x".repeat(1001);
        let too_long = |name: &str| format!("{name} exceeds length limit. Length=1001 Limit=1000");
        let run = "run_id is not a valid UUID".to_owned();
        let given = Uuid::from_u128(7).to_string();
        for (operation_id, run_id, request_id, identity, reason, expected) in [
            ("o", given.as_str(), "", "", "", None),
            ("", "x", "", "", "", Some("operation_id is required".to_owned())),
            (long.as_str(), "x", "", "", "", Some(too_long("operation_id"))),
            ("o", "x", "", "", "", Some(run)),
            ("", "", long.as_str(), "", "", Some(too_long("request_id"))),
            ("o", "", "r", long.as_str(), "", Some(too_long("identity"))),
            ("o", "", "r", "", long.as_str(), Some(too_long("reason"))),
        ] {
            let mut request = TerminateNexusOperationExecutionRequest {
                operation_id: operation_id.to_owned(),
                run_id: run_id.to_owned(),
                request_id: request_id.to_owned(),
                identity: identity.to_owned(),
                reason: reason.to_owned(),
                ..Default::default()
            };
            let result = check_end(&mut request, &limits);
            assert_eq!(result.err().map(|error| error.message), expected);
            assert!(!request.request_id.is_empty());
        }
    }
}
