//! A session of the Go SDK gives some activities of a workflow to one worker.
//!
//! The workflow schedules [`CREATION_ACTIVITY`] on a task queue that only workers with sessions poll. The worker that takes it sends
//! the workflow a signal whose name is the session's id, and keeps the activity open until the session ends.

use uuid::Uuid;

pub const CREATION_ACTIVITY: &str = "internalSessionCreationActivity";
const COMPLETION_ACTIVITY: &str = "internalSessionCompletionActivity";
const CREATION_QUEUE_ENDING: &str = "__internal_session_creation";

/// The fields of `worker.Options` that switch sessions on, and that limit them.
pub const ENABLING_OPTION: &str = "EnableSessionWorker";
pub const LIMITING_OPTION: &str = "MaxConcurrentSessionExecutionSize";

/// Whether the SDK runs activities of this type by itself.
pub fn is_internal_activity(kind: &str) -> bool {
    matches!(kind, CREATION_ACTIVITY | COMPLETION_ACTIVITY)
}

/// What people call an activity of this type.
pub fn shown_name(kind: &str) -> &str {
    match kind {
        CREATION_ACTIVITY => "Session",
        COMPLETION_ACTIVITY => "End of the session",
        kind => kind,
    }
}

/// The task queue that the user knows, if workflows ask for sessions on this one.
pub fn own_queue(creation_queue: &str) -> Option<&str> {
    creation_queue.strip_suffix(CREATION_QUEUE_ENDING)
}

/// Whether the name of a signal has the form of a session's id.
pub fn is_session_id(name: &str) -> bool {
    name.len() == uuid::fmt::Hyphenated::LENGTH && Uuid::try_parse(name).is_ok()
}
