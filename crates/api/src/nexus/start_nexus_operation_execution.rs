use engine::Namespace;
use engine::execution::StartInput;
use engine::values::limits::Limits;
use engine::values::retry::timeouts::{capped, to_wire};
use engine::workflows::nexus::asking::{HEADER_MAX, NAME_MAX, RESERVED_HEADERS};
use engine::workflows::nexus_operation::Start;
use node::outbound::nexus::endpoints;
use prost::Message;
use proto::temporal::api::enums::v1::{
    NexusOperationIdConflictPolicy, NexusOperationIdReusePolicy,
};

use crate::standalone::{OPERATION, id_policies, length, required, user_metadata};
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, metadata, namespace }: Call<
        api::StartNexusOperationExecutionRequest,
    >,
) -> Result<api::StartNexusOperationExecutionResponse, WireError> {
    check(&mut request, &namespace, &frontend.limits)?;
    let id = frontend.endpoint_id(&metadata, &namespace, &request.endpoint, &request.service);
    let endpoint_id = id.ok_or_else(|| endpoints::unknown(&request.endpoint))?;
    check_policies(&mut request)?;
    let start = Start { request, endpoint_id };
    let input = StartInput::NexusOperation(Box::new(start));
    let shards = &frontend.node.shards;
    let started = shards.start_execution(&namespace, input).await?;
    Ok(api::StartNexusOperationExecutionResponse {
        run_id: started.run_id().to_string(),
        started: started.started(),
    })
}

/// Checks a request in the order of Temporal's server, and sets defaults. These are the checks that come before its
/// endpoint is searched.
fn check(
    request: &mut api::StartNexusOperationExecutionRequest,
    namespace: &Namespace,
    limits: &Limits,
) -> Result<(), WireError> {
    let invalid = |text: String| Err(WireError::invalid(text));
    OPERATION.request_id(&mut request.request_id, limits)?;
    OPERATION.id(&request.operation_id, limits)?;
    length("identity", &request.identity, limits)?;
    required("endpoint", &request.endpoint)?;
    named("service", &request.service)?;
    named("operation", &request.operation)?;
    timeouts(request)?;
    let (size, max) =
        (request.input.as_ref().map_or(0, Message::encoded_len), limits.blob_size_error);
    if size > max {
        return invalid(format!("input exceeds size limit. Length={size} Limit={max}"));
    }
    user_metadata(request.user_metadata.as_ref())?;
    headers(request)?;
    validate::search_attributes(&mut request.search_attributes, namespace, limits)
}

/// The checks that come after the endpoint was found.
fn check_policies(request: &mut api::StartNexusOperationExecutionRequest) -> Result<(), WireError> {
    id_policies(
        (&mut request.id_reuse_policy, NexusOperationIdReusePolicy::AllowDuplicate),
        (&mut request.id_conflict_policy, NexusOperationIdConflictPolicy::Fail),
    )?;
    if !request.completion_callbacks.is_empty() {
        return Err(WireError::invalid("completion callbacks are not enabled for this namespace"));
    }
    validate::links(&request.links)
}

fn named(field: &str, name: &str) -> Result<(), WireError> {
    required(field, name)?;
    let length = name.len();
    if length > NAME_MAX {
        return Err(WireError::invalid(format!(
            "{field} exceeds length limit. Length={length} Limit={NAME_MAX}"
        )));
    }
    Ok(())
}

/// Schedule-to-close limits the other timeouts.
fn timeouts(request: &mut api::StartNexusOperationExecutionRequest) -> Result<(), WireError> {
    let bound = spanned("schedule_to_close_timeout", &mut request.schedule_to_close_timeout)?;
    for (name, given) in [
        ("schedule_to_start_timeout", &mut request.schedule_to_start_timeout),
        ("start_to_close_timeout", &mut request.start_to_close_timeout),
    ] {
        let span = spanned(name, given)?;
        if !bound.is_zero() && span > bound {
            *given = Some(to_wire(bound));
        }
    }
    Ok(())
}

/// A timeout, limited to the longest possible one.
fn spanned(
    name: &str,
    given: &mut Option<proto::Duration>,
) -> Result<std::time::Duration, WireError> {
    let span = capped(given.as_ref())
        .map_err(|error| WireError::invalid(format!("{name} is invalid: {error}")))?;
    if given.is_some() {
        *given = Some(to_wire(span));
    }
    Ok(span)
}

/// Changes the names of the headers to lower case.
fn headers(request: &mut api::StartNexusOperationExecutionRequest) -> Result<(), WireError> {
    let mut size = 0;
    for (name, value) in std::mem::take(&mut request.nexus_header) {
        let lower = name.to_lowercase();
        if RESERVED_HEADERS.contains(&lower.as_str()) {
            return Err(WireError::invalid(format!(
                "nexus_header contains a disallowed key: {name:?}"
            )));
        }
        size += lower.len() + value.len();
        request.nexus_header.insert(lower, value);
    }
    if size > HEADER_MAX {
        return Err(WireError::invalid("nexus_header exceeds size limit"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use proto::temporal::api::common::v1::Payload;
    use proto::temporal::api::sdk::v1::UserMetadata;
    use uuid::Uuid;

    use super::*;

    fn request() -> api::StartNexusOperationExecutionRequest {
        api::StartNexusOperationExecutionRequest {
            operation_id: "o".into(),
            endpoint: "e".into(),
            service: "s".into(),
            operation: "p".into(),
            ..Default::default()
        }
    }

    fn checked(request: &mut api::StartNexusOperationExecutionRequest) -> Option<String> {
        let namespace = Namespace {
            id: Uuid::nil(),
            name: "n".into(),
            retention: Duration::ZERO,
            is_archived: false,
            search_attributes: BTreeMap::new(),
        };
        let limits = Limits { blob_size_error: 1000, ..Limits::default() };
        let checked = check(request, &namespace, &limits).and_then(|()| check_policies(request));
        let error = checked.err()?;
        Some(error.message)
    }

    #[test]
    fn each_refusal_has_its_text() {
        type Spoil = fn(&mut api::StartNexusOperationExecutionRequest);
        let long = "x".repeat(1001);
        let payload = || Payload { data: "x".repeat(1001).into(), ..Payload::default() };
        let table: [(Spoil, String); 12] = [
            (|r| r.operation_id.clear(), "operation_id is required".into()),
            (|r| r.endpoint.clear(), "endpoint is required".into()),
            (|r| r.service.clear(), "service is required".into()),
            (|r| r.operation.clear(), "operation is required".into()),
            (
                |r| r.service = "x".repeat(1001),
                "service exceeds length limit. Length=1001 Limit=1000".into(),
            ),
            (
                |r| r.operation = "x".repeat(1001),
                "operation exceeds length limit. Length=1001 Limit=1000".into(),
            ),
            (
                |r| r.schedule_to_start_timeout = Some(proto::Duration { seconds: -1, nanos: 0 }),
                "schedule_to_start_timeout is invalid: negative duration".into(),
            ),
            (
                |r| drop(r.nexus_header.insert("Request-Timeout".into(), String::new())),
                "nexus_header contains a disallowed key: \"Request-Timeout\"".into(),
            ),
            (
                |r| drop(r.nexus_header.insert("a".into(), "x".repeat(8192))),
                "nexus_header exceeds size limit".into(),
            ),
            (|r| r.id_reuse_policy = 9, "unsupported ID reuse policy: 9".into()),
            (|r| r.id_conflict_policy = 9, "unsupported ID conflict policy: 9".into()),
            (
                |r| r.completion_callbacks.push(Default::default()),
                "completion callbacks are not enabled for this namespace".into(),
            ),
        ];
        for (spoil, text) in table {
            let mut request = request();
            spoil(&mut request);
            assert_eq!(checked(&mut request), Some(text));
        }
        let mut large = request();
        large.input = Some(payload());
        let size = payload().encoded_len();
        let text = format!("input exceeds size limit. Length={size} Limit=1000");
        assert_eq!(checked(&mut large), Some(text));
        let mut described = request();
        described.user_metadata =
            Some(UserMetadata { summary: Some(payload()), ..UserMetadata::default() });
        let text = format!("user_metadata.summary exceeds size limit. Length={size} Limit=400");
        assert_eq!(checked(&mut described), Some(text));
        let mut long_id = request();
        long_id.request_id = long;
        let text = "request_id exceeds length limit. Length=1001 Limit=1000";
        assert_eq!(checked(&mut long_id).as_deref(), Some(text));
    }

    #[test]
    fn what_is_left_open_is_filled_in() {
        let mut request = request();
        request.schedule_to_close_timeout = Some(to_wire(Duration::from_secs(10)));
        request.start_to_close_timeout = Some(to_wire(Duration::from_secs(20)));
        request.nexus_header.insert("A-B".into(), "C".into());
        assert_eq!(checked(&mut request), None);
        assert!(!request.request_id.is_empty());
        assert_eq!(request.start_to_close_timeout, request.schedule_to_close_timeout);
        assert_eq!(request.schedule_to_start_timeout, None);
        assert_eq!(request.nexus_header["a-b"], "C");
        let reuse = NexusOperationIdReusePolicy::AllowDuplicate;
        assert_eq!(request.id_reuse_policy(), reuse);
    }
}
