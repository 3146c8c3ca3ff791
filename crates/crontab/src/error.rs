//! Why a crontab cannot be read, or cannot be brought to the server.

use std::io;
use std::path::PathBuf;

use tonic::{Code, Status};

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("{path} cannot be read: {cause}")]
    Unreadable { path: PathBuf, cause: io::Error },
    #[error("{0} is not a regular file: save the crontab in one, and name that")]
    NoFile(PathBuf),
    /// `list` has a line of text for each mistake, and may quote the file.
    #[error("the crontab has {}:\n{list}", text::counted(.numbers.len(), "mistake"))]
    WrongLines { numbers: Vec<usize>, list: String },
    #[error(
        "{path}, line {line}: the file seems cut off; if it is whole, end it with a line break"
    )]
    CutOff { path: PathBuf, line: usize },
    #[error(transparent)]
    Host(#[from] crate::runner::Error),
    #[error("{}", .0.message())]
    Call(#[from] Status),
    #[error("the server refuses an operation on the job queue {queue}: {message}")]
    Refused { queue: String, code: String, message: String },
    #[error(
        "the list of crontabs is damaged ({0}); after `steadfast job remove crontabs roster`, the runners write it again"
    )]
    Roster(#[from] serde_json::Error),
    #[error(
        "the server knows no such crontab; --name takes what the ids of its schedules have before the dot (known: {0:?})"
    )]
    Unknown(Vec<String>),
    #[error(
        "the crontab {name} has a runner for {place}: stop it first; one that was killed counts for 30 seconds"
    )]
    StillRuns { name: String, place: String },
}

impl Error {
    /// What a file that was refused for this reason does to the next start of the process, which may be a server.
    pub(crate) fn outlook(&self) -> &'static str {
        match self {
            Self::CutOff { .. } => "",
            _ => ", but the next start of this process will fail",
        }
    }

    /// Whether the address, the key or the namespace is wrong, so that waiting does not help.
    pub(crate) fn is_about_flags(&self) -> bool {
        use Code::{NotFound, PermissionDenied, Unauthenticated, Unimplemented};
        let Self::Call(status) = self else { return false };
        matches!(status.code(), NotFound | PermissionDenied | Unauthenticated | Unimplemented)
    }
}
