//! Why a tool fails, in words that tell a model what to do next.

use crate::Failure;
use crate::json::{Json, data, object};

/// An object with the field `error`.
#[derive(Debug)]
pub(crate) struct Error(pub Json);

impl Error {
    /// For a text that has nothing of users or of the arguments.
    pub(crate) fn own(text: impl Into<String>) -> Self {
        Self(object! { "error": Json::Own(text.into()) })
    }

    pub(crate) fn said(parts: impl IntoIterator<Item = Json>) -> Self {
        Self(object! { "error": Json::Sentence(Vec::from_iter(parts)) })
    }

    /// The server's messages quote ids and failures, so they are marked.
    pub(crate) fn quoting(own: &'static str, message: String) -> Self {
        Self(object! { "error": own, "detail": data(message) })
    }

    pub(crate) fn and(self, more: Json) -> Self {
        Self(self.0.and(more))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        let (code, message) = match failure {
            Failure::Away(why) => {
                let end = if why.ends_with(['.', '?']) { "" } else { "." };
                return Self::own(format!("Nothing was done: {why}{end}"));
            }
            Failure::Status { code, message } => (code, message),
        };
        // The codes of gRPC.
        let own = match code {
            3 | 11 => "The server refuses an argument.",
            5 => {
                "Not found. The tool search finds ids by a part, and overview lists the namespaces."
            }
            6 => "It exists already.",
            7 | 16 => {
                "Permission denied. The tool overview shows your roles; only an admin can change them."
            }
            8 => "A quota or a limit is reached. Try again later.",
            9 | 10 => "Its present state does not allow this.",
            12 => "This server cannot do that.",
            _ => {
                "The server has given no answer. A change may have taken effect: look before you repeat it."
            }
        };
        Self::quoting(own, message)
    }
}
