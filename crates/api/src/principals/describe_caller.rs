use proto::steadfast::api::v1::{DescribeCallerRequest, DescribeCallerResponse};

use super::grants::shown;
use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, metadata, .. }: Call<DescribeCallerRequest, ()>,
) -> Result<DescribeCallerResponse, WireError> {
    let grants = metadata.principal.grants.iter();
    let mut grants: Vec<_> = grants.filter_map(|grant| shown(&frontend, grant)).collect();
    grants.sort_by(|one, other| (&one.namespace, one.role).cmp(&(&other.namespace, other.role)));
    grants.dedup();
    Ok(DescribeCallerResponse {
        access_control: frontend.access.is_on(),
        principal: metadata.principal.name.to_string(),
        grants,
    })
}
