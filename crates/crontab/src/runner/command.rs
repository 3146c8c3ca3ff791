//! What the runner is asked to do, and why it may be unable to.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

/// What one line runs. All of it comes from this machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Command {
    /// For `$SHELL -c`.
    pub text: String,
    pub input: String,
    /// A later one replaces an earlier one, and cron's defaults.
    pub variables: Arc<Vec<(String, String)>>,
    pub user: Option<String>,
    /// For each attempt.
    pub timeout: Option<Duration>,
    pub may_overlap: bool,
}

/// By the names of their jobs.
pub(crate) type Commands = HashMap<String, Command>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    No,
    /// The runner starts nothing more.
    AfterCommands,
}

impl Stop {
    /// Waits until this is asked for, or the sender is gone.
    pub(super) async fn asked(self, stop: &watch::Receiver<Self>) {
        let _ = stop.clone().wait_for(|asked| *asked == self).await;
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("this machine has no user `{0}`")]
    UnknownUser(String),
    #[error(
        "only root on Linux can run a command as `{0}`: start the runner as that user, or as root"
    )]
    OtherUser(String),
    #[error("the user `{0}` cannot be looked up: {1}")]
    Lookup(String, io::Error),
    #[error("commands need /bin/sh, which cannot be started: {0}")]
    Shell(io::Error),
    #[error("a crontab cannot run on Windows: run `steadfast cron` in WSL or in a container")]
    Windows,
    #[error("the command cannot be started: {0}")]
    Start(#[from] io::Error),
}
