//! The core that the SDKs for TypeScript, Python, .NET, Ruby and Rust share. Rust's failures have no stack trace.

use crate::marker::MarkerForm;
use crate::said::Phrases;
use crate::{Sdk, USUAL};

pub(crate) const SDK: Sdk = Sdk {
    phrases: Phrases {
        blocked: &[],
        mismatch: &["Nondeterminism error"],
        before_event_id: &["HistoryEvent(id: ", "event id: "],
        before_step: &[],
        unknown_workflow: &[
            "is not registered on this worker",
            "not found in the workflow registry",
            "Workflow type not found",
        ],
        unknown_activity: &["is not registered on this worker, available activities"],
    },
    local_activity: Some(MarkerForm {
        marker: "core_local_activity",
        name: ("data", "/activity_type"),
        attempt: ("data", "/attempt"),
    }),
    ..USUAL
};
