//! Finds the cause in an error of the library. Its types for these causes are private, so this reads their texts.

use std::error::Error;
use std::io::{self, ErrorKind};

use net::web_client::SendError;

use crate::error::Fault;
use crate::format::CUT_SHORT;

/// The fault, and its cause in words.
pub(super) type Failure = (Fault, String);

const NO_OBJECT: &str = "the bucket has no such object";
const OTHER_REGION: &str =
    "the server redirects to another region: set AWS_REGION, or ?region= in the URL";

pub(super) fn of(error: &object_store::Error) -> Failure {
    let text = error.to_string();
    if let Some((_, answer)) = text.split_once("non-2xx status code: ") {
        return of_answer(answer);
    }
    if matches!(error, object_store::Error::NotFound { .. }) {
        return (Fault::Missing, NO_OBJECT.to_owned());
    }
    let first: &(dyn Error + 'static) = error;
    for cause in std::iter::successors(Some(first), |&error| error.source()) {
        if let Some(error) = cause.downcast_ref::<io::Error>() {
            return of_file(error);
        }
        if let Some(error) = cause.downcast_ref::<SendError>() {
            let server = server_in(&text).unwrap_or("its server");
            return (Fault::Away, format!("no answer from {server}: {error}"));
        }
    }
    if text.contains("redirect without LOCATION") {
        return (Fault::NoBucket, OTHER_REGION.to_owned());
    }
    // For a folder, and in memory.
    if text.contains("Requested range was invalid") || text.contains("Invalid range") {
        return (Fault::Damaged, CUT_SHORT.to_owned());
    }
    (Fault::Away, text)
}

pub(super) fn of_file(error: &io::Error) -> Failure {
    let fault = match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => Fault::Full,
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Fault::Denied,
        _ => Fault::Away,
    };
    (fault, error.to_string())
}

/// `answer` is the status of HTTP, a colon and the body. Only the body's code and message are shown: the rest may repeat the
/// request, with its session token.
pub(super) fn of_answer(answer: &str) -> Failure {
    let (status, body) = answer.split_once(':').unwrap_or((answer, ""));
    let code = element(body, "Code").unwrap_or_default();
    let is_full = ["Quota", "Full", "Insufficient"].iter().any(|word| code.contains(word));
    let is_about_keys =
        ["Token", "Authorization", "AccessKey"].iter().any(|word| code.contains(word));
    let fault = match (status.get(..3).unwrap_or_default(), code) {
        // Any other 404 may be from a proxy or a wrong endpoint, and says nothing about the object.
        (_, "NoSuchKey") => return (Fault::Missing, NO_OBJECT.to_owned()),
        ("416", _) => return (Fault::Damaged, CUT_SHORT.to_owned()),
        ("301" | "307", _) => return (Fault::NoBucket, OTHER_REGION.to_owned()),
        (_, "NoSuchBucket" | "InvalidBucketName") => Fault::NoBucket,
        (status, _) if status == "507" || is_full => Fault::Full,
        (status, _) if status == "401" || status == "403" || is_about_keys => Fault::Denied,
        _ => Fault::Away,
    };
    let said = [Some(status), element(body, "Code"), element(body, "Message")];
    (
        fault,
        format!("its server answers {}", said.into_iter().flatten().collect::<Vec<_>>().join(": ")),
    )
}

fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0.trim()).filter(|text| (1..=300).contains(&text.len()))
}

/// The host and the port of the first URL in a text.
fn server_in(text: &str) -> Option<&str> {
    text.split_once("://")?.1.split(['/', ' ']).next()
}
