//! Our errors as the failures that Temporal's stream service defines.

use engine::execution::{NexusAnswer, NexusOutcome};
use engine::workflows::nexus::answer::refused;
use engine::workflows::nexus::failure::handler_failure;
use proto::steadfast::api::v1::StreamRefusal;
use proto::steadfast::api::v1::stream_refusal::Reason;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::StreamErrorReason;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{ApplicationFailureInfo, Failure};
use proto::temporal::api::stream::v1::StreamErrorDetails;
use tonic::Code;

use super::{ended, wrap};
use crate::WireError;

/// The operation fails, or is tried again if the error may pass.
pub(super) fn answer(error: &WireError) -> NexusAnswer {
    let Some(reason) = reason(error) else {
        return refused(handler_failure("UNAVAILABLE", &error.message));
    };
    let info = ApplicationFailureInfo {
        r#type: reason.as_str_name().to_owned(),
        non_retryable: true,
        details: Some(Payloads {
            payloads: vec![wrap(StreamErrorDetails { reason: reason.into() })],
        }),
        ..ApplicationFailureInfo::default()
    };
    ended(NexusOutcome::Failed(Failure {
        message: error.message.clone(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(info)),
        ..Failure::default()
    }))
}

pub(super) fn refusal(error: &WireError) -> Reason {
    let refusal = error.details.as_ref().and_then(|detail| detail.to_msg::<StreamRefusal>().ok());
    refusal.map_or(Reason::Unspecified, |refusal| refusal.reason())
}

fn reason(error: &WireError) -> Option<StreamErrorReason> {
    Some(match (refusal(error), error.code) {
        (Reason::Fenced, _) => StreamErrorReason::Fenced,
        (Reason::TooLarge | Reason::Full, _) => StreamErrorReason::TooLarge,
        (Reason::OffsetTooHigh, _) => StreamErrorReason::OffsetTooHigh,
        (Reason::OffsetGone, _) => StreamErrorReason::Expired,
        (Reason::Exists, _) | (Reason::Unspecified, Code::AlreadyExists) => {
            StreamErrorReason::AlreadyExists
        }
        (Reason::NoStream, _) | (Reason::Unspecified, Code::NotFound) => {
            StreamErrorReason::NotFound
        }
        (Reason::Unspecified, Code::Unimplemented | Code::FailedPrecondition) => {
            StreamErrorReason::Unsupported
        }
        (Reason::Unspecified, Code::DataLoss) => StreamErrorReason::StoreCorrupt,
        (Reason::Unspecified, code) if code != Code::InvalidArgument => return None,
        _ => StreamErrorReason::InvalidArgument,
    })
}
