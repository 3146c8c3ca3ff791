//! What the runner is asked to do, and why it may be unable to.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use due_times::cron::Cron;
use tokio::sync::watch;

use crate::mode::Mode;

/// What one line runs. All of it comes from this machine.
#[derive(Clone, Debug, Default)]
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
    /// Whether it begins again if it has lost its runner.
    pub may_rerun: bool,
    /// Those of a success. Without any, that is 0.
    pub exit_codes: Vec<u8>,
    /// It gets the runner's variables.
    pub inherits_all: bool,
    pub mode: Mode,
    pub mail: Option<MailRule>,
    /// `None` for `@reboot`.
    pub due_times: Option<Arc<DueTimes>>,
}

/// Who gets the output of a line.
#[derive(Clone, Debug)]
pub(crate) struct MailRule {
    /// Without any, that is the user of the command.
    pub recipients: Vec<String>,
    pub only_failures: bool,
}

/// What decides on the order in which lines catch up.
#[derive(Debug)]
pub(crate) struct DueTimes {
    pub cron: Cron,
    pub jitter: Duration,
    /// How long after its time a run may begin.
    pub catch_up: Option<Duration>,
    /// The line's place in the file.
    pub number: usize,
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
