//! GetSystemInfo: the first request of most clients.

use proto::temporal::api::workflowservice::v1::get_system_info_response::Capabilities;

use crate::call::SERVER_VERSION;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    _: Call<api::GetSystemInfoRequest, ()>,
) -> Result<api::GetSystemInfoResponse, WireError> {
    Ok(api::GetSystemInfoResponse {
        server_version: SERVER_VERSION.to_owned(),
        // Only what is served is listed here, because clients check this before they use a feature.
        capabilities: Some(Capabilities {
            signal_and_query_header: true,
            internal_error_differentiation: true,
            activity_failure_include_heartbeat: true,
            supports_schedules: true,
            encoded_failure_attributes: true,
            build_id_based_versioning: true,
            upsert_memo: true,
            eager_workflow_start: true,
            sdk_metadata: true,
            count_group_by_execution_status: true,
            nexus: true,
            ..Default::default()
        }),
    })
}
