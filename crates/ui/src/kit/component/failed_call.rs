//! A call that failed, in words.

use crate::kit::api::Failure;

/// A kind of failure in words.
pub(crate) struct Kind {
    /// The name of the gRPC code.
    pub code: &'static str,
    pub sentence: &'static str,
    pub next: &'static str,
    /// Whether the same call can succeed later.
    pub may_repeat: bool,
}

pub(crate) fn kind(code: i32) -> Kind {
    let may_repeat = !matches!(
        code,
        Failure::INVALID_ARGUMENT
            | Failure::NOT_FOUND
            | Failure::ALREADY_EXISTS
            | Failure::PERMISSION_DENIED
            | Failure::UNIMPLEMENTED
    );
    let (code, sentence, next) = match code {
        Failure::INVALID_ARGUMENT => {
            ("INVALID_ARGUMENT", "The server cannot accept this.", "Correct it, and send it again.")
        }
        Failure::NOT_FOUND => (
            "NOT_FOUND",
            "It was not found.",
            "Check the address. Closed workflows are deleted after the retention of their namespace, and jobs as their options say.",
        ),
        Failure::ALREADY_EXISTS => (
            "ALREADY_EXISTS",
            "It already exists.",
            "Choose another name, or change the existing one.",
        ),
        Failure::PERMISSION_DENIED => {
            ("PERMISSION_DENIED", "You may not do this.", "Ask someone who has this permission.")
        }
        Failure::RESOURCE_EXHAUSTED => (
            "RESOURCE_EXHAUSTED",
            "The server accepts no more work at the moment.",
            "Try again later. The message says which limit was reached.",
        ),
        Failure::FAILED_PRECONDITION => (
            "FAILED_PRECONDITION",
            "This is not possible in the current state.",
            "Look at the current state. Somebody else may have changed it.",
        ),
        Failure::UNIMPLEMENTED => {
            ("UNIMPLEMENTED", "This server cannot do this.", "A newer version of the server may.")
        }
        Failure::UNAVAILABLE => (
            "UNAVAILABLE",
            "The server cannot do this at the moment.",
            "The message says why. Try again later.",
        ),
        Failure::UNAUTHENTICATED => {
            ("UNAUTHENTICATED", "The server does not know who you are.", "Sign in, and try again.")
        }
        Failure::DATA_LOSS => (
            "DATA_LOSS",
            "The server has found damaged data.",
            "The message says where. Look at the server's log.",
        ),
        1 => ("CANCELLED", "The call was canceled.", "Try again."),
        Failure::DEADLINE_EXCEEDED => ("DEADLINE_EXCEEDED", "The request timed out.", "Try again."),
        _ => (
            "INTERNAL",
            "The server had an internal error.",
            "Look at the server's log. Then try again.",
        ),
    };
    Kind { code, sentence, next, may_repeat }
}

/// As [`kind`], but it also knows a history that cannot be read because of its bucket.
pub(crate) fn kind_of(failure: &Failure) -> Kind {
    let kind = kind(failure.code);
    match failure.code {
        _ if !names_the_cold_store(failure) => kind,
        Failure::DATA_LOSS => Kind {
            sentence: "The history of this run is in the cold store, and its pack is missing or damaged.",
            next: "Ask an operator to restore the pack. Lists still show the run, and other runs are not held up.",
            ..kind
        },
        _ => Kind {
            sentence: "The history of this run is in the cold store, which the server cannot read at the moment.",
            next: "Try again when the bucket is back. Lists still show the run, and open runs continue.",
            ..kind
        },
    }
}

/// Whether a history cannot be read because of its bucket. The code does not tell this from other causes.
pub(crate) fn names_the_cold_store(failure: &Failure) -> bool {
    match failure.code {
        Failure::UNAVAILABLE => failure.message.contains("cold store"),
        Failure::DATA_LOSS => {
            ["cold store", "the pack "].iter().any(|words| failure.message.contains(words))
        }
        _ => false,
    }
}

/// Whether a call that failed in this way has certainly changed nothing. `method` is its method.
pub(crate) fn is_harmless(failure: &Failure, method: Option<&str>) -> bool {
    const READS: [&str; 6] = ["Get", "List", "Describe", "Count", "Explain", "Summarize"];
    let reads = method.is_some_and(|method| READS.iter().any(|read| method.starts_with(read)));
    let refused = matches!(
        failure.code,
        Failure::INVALID_ARGUMENT
            | Failure::NOT_FOUND
            | Failure::ALREADY_EXISTS
            | Failure::PERMISSION_DENIED
            | Failure::RESOURCE_EXHAUSTED
            | Failure::FAILED_PRECONDITION
            | Failure::UNIMPLEMENTED
            | Failure::UNAUTHENTICATED
    );
    reads || refused
}

/// The failure in one sentence, and whether anything was changed.
pub(crate) fn sentence(failure: &Failure) -> String {
    let changed = if is_harmless(failure, None) {
        "Nothing was changed."
    } else {
        "It is not certain whether anything was changed: look before you repeat it."
    };
    format!("{} {} {changed}", kind_of(failure).sentence, full_stop(&failure.message))
}

/// Whether an error says that the server cannot write. Its code does not tell this from other causes.
pub(crate) fn names_the_store(error: &str) -> bool {
    error.contains("the store is unavailable") && !error.contains("cold store")
}

pub(crate) fn full_stop(text: &str) -> String {
    let end = if text.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{text}{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_certain_failures_say_that_nothing_was_changed() {
        let failure = |code| Failure { code, message: "the reason".to_owned() };
        let refused = failure(Failure::INVALID_ARGUMENT);
        assert!(sentence(&refused).ends_with("the reason. Nothing was changed."));
        let lost = failure(Failure::UNAVAILABLE);
        assert!(!sentence(&lost).contains("Nothing was changed"));
        assert!(is_harmless(&lost, Some("ListSchedules")));
        assert!(!is_harmless(&lost, Some("DeleteSchedule")));
    }
}
