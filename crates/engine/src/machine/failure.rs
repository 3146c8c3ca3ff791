//! Failures that the server creates, and failures that it stores.

use prost::Message;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::TimeoutType;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{Failure, ServerFailureInfo, TimeoutFailureInfo};

/// The identity in events that the server causes (docs/reference/behaviour.md#workflow-id-policies).
pub(crate) const SERVER_IDENTITY: &str = "history-service";

pub(crate) fn server_failure(message: &str, non_retryable: bool) -> Failure {
    Failure {
        message: message.to_owned(),
        failure_info: Some(FailureInfo::ServerFailureInfo(ServerFailureInfo { non_retryable })),
        ..Failure::default()
    }
}

/// The failure of an activity that has timed out.
pub(crate) fn activity_timeout(timeout: TimeoutType, details: Option<Payloads>) -> Failure {
    Failure {
        message: format!("activity {timeout:?} timeout"),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(TimeoutFailureInfo {
            timeout_type: timeout as i32,
            last_heartbeat_details: details,
        })),
        ..Failure::default()
    }
}

/// The failure of an activity that has no time for another attempt before its overall timeout.
pub(crate) fn no_time_for_retry(details: Option<Payloads>) -> Failure {
    let text = "Not enough time to schedule next retry before activity ScheduleToClose timeout, giving up retrying";
    Failure { message: text.to_owned(), ..activity_timeout(TimeoutType::ScheduleToClose, details) }
}

/// A failure as it is stored between attempts. A large one is truncated (docs/reference/behaviour.md#sizes). The details of
/// heartbeats are stored elsewhere.
pub(crate) fn kept(failure: Failure, limit: usize) -> Failure {
    if failure.encoded_len() <= limit {
        return failure;
    }
    too_large(failure, limit, false)
}

/// What takes the place of a failure that is larger than `limit`.
pub(crate) fn too_large(failure: Failure, limit: usize, non_retryable: bool) -> Failure {
    let cause = Some(Box::new(truncated(failure, limit)));
    Failure { cause, ..server_failure("Failure exceeds size limit.", non_retryable) }
}

/// The most links of a truncated failure, as in the reference. The last one is always among them.
const LINKS_MAX: usize = 20;
/// The most bytes of a link's info, besides its type.
const INFO_MAX: usize = 512;

/// A failure with about `limit` bytes of text, and with its chain of causes. Types get their room first, then messages, and then
/// stack traces. No text gets more than a quarter.
pub fn truncated(failure: Failure, limit: usize) -> Failure {
    let mut links = Vec::new();
    let mut next = Some(failure);
    while let Some(mut link) = next {
        next = link.cause.take().map(|cause| *cause);
        links.truncate(LINKS_MAX - 1);
        links.push(without_payloads(link));
    }
    let mut room = limit;
    let names =
        links.iter_mut().flat_map(|link| [Some(&mut link.source), type_of(&mut link.failure_info)]);
    share(names.flatten().collect(), &mut room, limit / 4);
    share(links.iter_mut().map(|link| &mut link.message).collect(), &mut room, limit / 4);
    share(links.iter_mut().map(|link| &mut link.stack_trace).collect(), &mut room, limit / 4);
    let chained = links
        .into_iter()
        .rev()
        .reduce(|cause, link| Failure { cause: Some(Box::new(cause)), ..link });
    chained.unwrap_or_default()
}

fn without_payloads(mut link: Failure) -> Failure {
    link.encoded_attributes = None;
    match &mut link.failure_info {
        Some(FailureInfo::ApplicationFailureInfo(info)) => info.details = None,
        Some(FailureInfo::TimeoutFailureInfo(info)) => info.last_heartbeat_details = None,
        Some(FailureInfo::CanceledFailureInfo(info)) => info.details = None,
        Some(FailureInfo::NexusHandlerFailureInfo(_)) | None => {}
        Some(info) if info.encoded_len() <= INFO_MAX => {}
        // The kind of a step stays, because it says that the cause is what matters.
        Some(FailureInfo::ActivityFailureInfo(info)) => *info = Default::default(),
        Some(FailureInfo::ChildWorkflowExecutionFailureInfo(info)) => *info = Default::default(),
        Some(FailureInfo::NexusOperationExecutionFailureInfo(info)) => *info = Default::default(),
        info => *info = None,
    }
    link
}

fn type_of(info: &mut Option<FailureInfo>) -> Option<&mut String> {
    match info.as_mut()? {
        FailureInfo::ApplicationFailureInfo(info) => Some(&mut info.r#type),
        FailureInfo::NexusHandlerFailureInfo(info) => Some(&mut info.r#type),
        _ => None,
    }
}

/// Cuts texts so that they fit into `room`. What short ones do not need goes to the long ones.
fn share(mut texts: Vec<&mut String>, room: &mut usize, each_max: usize) {
    texts.sort_by_key(|text| text.len());
    for (left, text) in (1..=texts.len()).rev().zip(texts) {
        let end = text.floor_char_boundary(each_max.min(*room / left));
        *text = text[..end].to_owned();
        *room -= end;
    }
}

#[cfg(test)]
mod tests {
    use sdk_failures::failure::chain;

    use super::*;

    fn chained(messages: impl DoubleEndedIterator<Item = String>) -> Failure {
        let links = messages.map(|message| Failure {
            message,
            stack_trace: "ä".repeat(900),
            ..Failure::default()
        });
        links.rev().reduce(|cause, link| Failure { cause: Some(Box::new(cause)), ..link }).unwrap()
    }

    #[test]
    fn a_failure_that_is_cut_keeps_its_causes() {
        let messages = ["could not charge", "no connection", "Connection refused"];
        let cut = kept(chained(messages.into_iter().map(str::to_owned)), 4096);
        assert!(chain(&cut).skip(1).map(|link| &link.message).eq(messages));
        assert!(chain(&cut).skip(1).all(|link| link.stack_trace.len() == 1024));
    }

    #[test]
    fn a_long_chain_keeps_its_last_cause_and_its_limit() {
        let cut = truncated(
            chained((0..50).map(|number| format!("{number} {}", "x".repeat(5000)))),
            4096,
        );
        assert_eq!(chain(&cut).count(), LINKS_MAX);
        assert!(chain(&cut).last().unwrap().message.starts_with("49 x"));
        assert!(cut.encoded_len() < 4096 + 10 * LINKS_MAX, "{}", cut.encoded_len());
    }
}
