//! One thing that a site has done, and that the other site has never heard of (docs/operate/runbooks/lost-site.md).

use proto::temporal::api::common::v1::Payloads;

use crate::values::time::Timestamp;

/// What is lost.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loss {
    /// Such as `signal`. Scripts rely on these words.
    pub kind: &'static str,
    /// Whether a client has asked for it, so that only a client can bring it back. The server does all else again by itself.
    pub must_repeat: bool,
    pub time: Option<Timestamp>,
    /// Of a job or an event. Empty for the execution itself.
    pub id: String,
    /// The type of a workflow or an activity, or the name of a signal, an update, a job, an event or a step.
    pub name: String,
    /// The task queue or the job queue.
    pub queue: String,
    pub detail: String,
    pub input: Option<LostInput>,
}

/// What a client has sent along.
#[derive(Clone, Debug, PartialEq)]
pub enum LostInput {
    Payloads(Payloads),
    Json(String),
}

impl Loss {
    /// A client's request.
    pub fn request(kind: &'static str, name: impl Into<String>) -> Self {
        Self { must_repeat: true, ..Self::work(kind, name) }
    }

    /// What the server or a worker has done.
    pub fn work(kind: &'static str, name: impl Into<String>) -> Self {
        Self { kind, name: name.into(), ..Self::default() }
    }

    #[must_use]
    pub fn saying(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    pub(crate) fn with_payloads(self, payloads: Option<Payloads>) -> Self {
        Self { input: payloads.map(LostInput::Payloads), ..self }
    }
}
