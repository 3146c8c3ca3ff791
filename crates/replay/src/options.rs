//! What a caller asks of a check, and what it learns meanwhile.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use crate::worker::Program;

pub struct Options {
    pub namespace: String,
    /// Where the stand-in listens. `None` only saves histories.
    pub listen: Option<SocketAddr>,
    pub program: Option<Program>,
    /// The task queues that must be checked. Without any, all that the worker polls are.
    pub task_queues: Vec<String>,
    /// Replays only a few runs of each path.
    pub samples: bool,
    pub allows_local_activities: bool,
    /// The names of signals that the new code need not take.
    pub allowed_lost_signals: Vec<String>,
    pub save_to: Option<PathBuf>,
    /// How long the worker may take to poll, and to answer.
    pub timeout: Duration,
}

#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Progress {
    Listening(SocketAddr),
    /// Nothing keeps the started worker from the real server. This says why.
    NotIsolated(String),
    Runs {
        done: u64,
        total: u64,
        paths: usize,
    },
}
