//! Starts the programs of a project, and ends them.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{self, Write as _};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use platform::processes::ProcessTree;
use tokio::process::{Child, Command};

use super::error::{Error, Result};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Valid until [`Supervisor::stop_all`].
#[derive(Clone, Copy)]
pub(super) struct ChildId(usize);

#[derive(Default)]
pub(super) struct Supervisor {
    /// With the oldest first.
    children: Vec<(Child, ProcessTree)>,
    /// How their environment differs from ours. `None` removes a variable.
    variables: BTreeMap<OsString, Option<OsString>>,
    /// Sends all output to the standard error, because JSON may follow.
    pub spares_stdout: bool,
}

impl Supervisor {
    pub(super) fn set(&mut self, name: &str, value: impl Into<OsString>) {
        self.variables.insert(name.into(), Some(value.into()));
    }

    pub(super) fn unset(&mut self, name: OsString) {
        self.variables.insert(name, None);
    }

    pub(super) fn say(&self, line: &str) {
        // If nobody reads it, there is nobody to tell.
        let _ = match self.spares_stdout {
            true => writeln!(io::stderr(), "{line}"),
            false => writeln!(io::stdout(), "{line}"),
        };
    }

    /// Starts a program, which runs until [`Self::stop_all`] at most.
    pub(super) fn spawn(&mut self, command: &mut Command) -> Result<ChildId> {
        let started = ProcessTree::spawn(command).map_err(|cause| failure_of(command, cause))?;
        self.children.push(started);
        Ok(ChildId(self.children.len() - 1))
    }

    pub(super) fn child(&mut self, id: ChildId) -> &mut Child {
        &mut self.children[id.0].0
    }

    /// `None` while it runs.
    pub(super) fn status(&mut self, id: ChildId) -> Option<ExitStatus> {
        self.child(id).try_wait().ok().flatten()
    }

    pub(super) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(platform::programs::resolve(program.as_ref()));
        for (name, value) in &self.variables {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        if self.spares_stdout {
            command.stdout(io::stderr());
        }
        command.stdin(Stdio::null());
        command
    }

    /// A command of this program.
    pub(super) fn steadfast(&self, name: &str) -> Result<Command> {
        let mut command = self.command(own_path()?);
        command.arg(name);
        Ok(command)
    }

    /// Runs a program to its end.
    pub(super) async fn run(&mut self, command: &mut Command) -> Result<ExitStatus> {
        let id = self.spawn(command)?;
        let status = self.child(id).wait().await;
        self.children.pop();
        status.map_err(|cause| failure_of(command, cause))
    }

    /// Runs a program that must succeed.
    pub(super) async fn step(&mut self, command: &mut Command, failure: &'static str) -> Result {
        if self.run(command).await?.success() { Ok(()) } else { Err(Error::Step(failure)) }
    }

    /// Whether a program exists and succeeds. It prints nothing.
    pub(super) async fn probe(&mut self, program: impl AsRef<OsStr>, arguments: &[&str]) -> bool {
        let mut command = self.command(program);
        command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null());
        self.run(&mut command).await.is_ok_and(|status| status.success())
    }

    /// The server is the oldest and ends last, so a worker can still report to it.
    pub(super) async fn stop_all(&mut self) {
        while let Some((child, tree)) = self.children.last_mut() {
            tree.terminate();
            // After the timeout, dropping the tree kills it.
            let _ = tokio::time::timeout(STOP_TIMEOUT, child.wait()).await;
            self.children.pop();
        }
    }
}

pub(super) fn own_path() -> Result<OsString> {
    let path = std::env::current_exe();
    Ok(path.map_err(|cause| Error::Program { program: "steadfast".into(), cause })?.into())
}

fn failure_of(command: &Command, cause: io::Error) -> Error {
    Error::Program { program: command.as_std().get_program().into(), cause }
}
