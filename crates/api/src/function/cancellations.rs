//! CreateCancellation, ListCancellations and DeleteCancellation.

use engine::events::event_bus::{Request, read};
use engine::events::functions::{Expression, Variables, id_bits};
use proto::steadfast::api::v1 as own;

use super::{ask_bus, check_registered};
use crate::{Call, WireError};

pub(crate) async fn create(
    Call { frontend, request, namespace, .. }: Call<own::CreateCancellationRequest>,
) -> Result<own::CreateCancellationResponse, WireError> {
    let asked = request.cancellation.unwrap_or_default();
    Expression::optional(&asked.condition, Variables::Event)
        .map_err(|error| WireError::invalid(error.to_string()))?;
    check_registered(&frontend, &namespace, &asked.function_id).await?;
    Ok(own::CreateCancellationResponse {
        cancellation: ask_bus(&frontend, &namespace, Request::Cancel(asked)).await?.cancellation,
    })
}

pub(crate) async fn list(
    Call { frontend, namespace, .. }: Call<own::ListCancellationsRequest>,
) -> Result<own::ListCancellationsResponse, WireError> {
    Ok(own::ListCancellationsResponse {
        cancellations: frontend.node.shards.read_bus(&namespace, read::cancellations).await?,
    })
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteCancellationRequest>,
) -> Result<own::DeleteCancellationResponse, WireError> {
    let missing = || WireError::not_found("There is no such cancellation.");
    id_bits(&request.id).ok_or_else(missing)?;
    ask_bus(&frontend, &namespace, Request::DeleteCancellation(request.id))
        .await?
        .ids
        .pop()
        .ok_or_else(missing)?;
    Ok(own::DeleteCancellationResponse {})
}
