//! What a worker has said, in the words of any SDK.

use crate::{ALL, has_any};

/// Parts of an SDK's messages.
pub(crate) struct Phrases {
    pub(crate) blocked: &'static [&'static str],
    pub(crate) mismatch: &'static [&'static str],
    /// What stands before the id of the event that does not match.
    pub(crate) before_event_id: &'static [&'static str],
    /// What stands before the name of an activity, a child or a change that does not match.
    pub(crate) before_step: &'static [&'static str],
    pub(crate) unknown_workflow: &'static [&'static str],
    pub(crate) unknown_activity: &'static [&'static str],
}

impl Phrases {
    pub(crate) const NONE: Self = Self {
        blocked: &[],
        mismatch: &[],
        before_event_id: &[],
        before_step: &[],
        unknown_workflow: &[],
        unknown_activity: &[],
    };
}

/// The codes that all SDKs share.
const BLOCKED: &str = "TMPRL1101";
const MISMATCH: &str = "TMPRL1100";
/// How SDKs and the server refuse what is larger than `limit.blobSize.error`, or than the requests that follow from it.
const TOO_LARGE: &[&str] = &[
    "Attempted to upload payloads with size",
    "Blob data size exceeds limit",
    "result exceeds size limit",
    "details exceed size limit",
    "input exceeds size limit",
    "Input exceeds size limit",
    "Result exceeds size limit",
    "Details exceeds size limit",
    "Attributes.Failure exceeds size limit",
    "Response exceeds size limit",
    "GRPC Message too large",
];

fn says(message: &str, phrases: fn(&Phrases) -> &'static [&'static str]) -> bool {
    ALL.iter().any(|sdk| has_any(message, phrases(&sdk.phrases)))
}

/// That the code of the workflow did not give control back in time.
pub fn is_blocked(message: &str) -> bool {
    message.contains(BLOCKED) || says(message, |phrases| phrases.blocked)
}

/// That the code does not match the history.
pub fn is_mismatch(message: &str) -> bool {
    message.contains(MISMATCH) || says(message, |phrases| phrases.mismatch)
}

/// That the code has issued a command after the last one of the history. Only Go fails for that.
pub fn is_extra_command(message: &str) -> bool {
    message.contains("extra replay command")
}

/// That the code no longer has the branch for the run's version of a change, in Go or Java.
pub fn is_unsupported_version(message: &str) -> bool {
    has_any(message, &["removed support of version", "is not supported. Supported v is"])
}

/// That Go has failed the run itself, for a panic or for an input that does not fit the code.
pub fn is_bug_that_fails_run(message: &str) -> bool {
    has_any(message, &["Workflow failed on panic", "unable to decode the workflow function input"])
}

/// That a payload is larger than the server allows.
pub fn is_payload_too_large(message: &str) -> bool {
    has_any(message, TOO_LARGE)
}

/// The signal that Python or Java has dropped, because its input does not fit the code.
pub fn dropped_signal(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once(" deserializing signal input for ")?;
    let ends = [" at eventId ", " on workflow ", ", dropping the signal"];
    let (name, _) = ends.iter().find_map(|end| rest.split_once(end))?;
    // A log in JSON escapes Java's quotes.
    Some(name.trim_matches(['"', '\\']))
}

/// That it has no workflow of this type.
pub fn is_unknown_workflow(message: &str) -> bool {
    // An unknown local activity fails the workflow task with almost the same words.
    says(message, |phrases| phrases.unknown_workflow) && !is_unknown_activity(message)
}

/// That it has no activity of this type.
pub fn is_unknown_activity(message: &str) -> bool {
    says(message, |phrases| phrases.unknown_activity)
}

/// That Python cannot call an activity with its recorded arguments. The second phrase is from the hook of `steadfast replay`.
pub fn is_unfit_activity_input(message: &str) -> bool {
    has_any(message, &["Failed decoding arguments", "the arguments do not fit the activity"])
}

/// That TypeScript cannot decode the details of an activity's last heartbeat.
pub fn is_undecodable_heartbeat(message: &str) -> bool {
    message.contains("Failed to parse heartbeat details")
}

/// The event that the replayed code did not expect.
pub fn mismatched_event(message: &str) -> Option<i64> {
    let mut marks = ALL.iter().flat_map(|sdk| sdk.phrases.before_event_id);
    let (_, rest) = marks.find_map(|mark| message.split_once(mark))?;
    let digits: String = rest.trim_start().chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

/// The activities, children and changes in which the replayed code differs from the history, at most two.
pub fn mismatched_steps(message: &str) -> Vec<&str> {
    let marks = ALL.iter().flat_map(|sdk| sdk.phrases.before_step);
    let rests = marks.flat_map(|mark| message.split(mark).skip(1));
    let mut names =
        Vec::from_iter(rests.filter_map(|rest| Some(rest.split_once([')', '"'])?.0)).take(2));
    names.dedup();
    names
}

/// The first line that is not empty.
pub fn first_line(message: &str) -> &str {
    message.trim_start().lines().next().unwrap_or_default().trim_end()
}
