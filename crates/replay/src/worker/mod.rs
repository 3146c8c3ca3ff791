//! The user's worker program as a child process: its start, its output and its end.
//!
//! - `environment`: the variables that lead it to the stand-in. `isolation`: keeps it from the real server.
//! - `output`: what it prints. `witness`: what that and a hook in Python reveal.

mod environment;
mod isolation;
mod output;
mod witness;

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use platform::processes::ProcessTree;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

pub(crate) use self::isolation::Isolation;
use self::output::read;
pub(crate) use self::witness::Witness;
use crate::error::{Error, Result};

/// The time between SIGTERM and SIGKILL. The worker has no real work to finish.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Program {
    pub name: OsString,
    pub arguments: Vec<OsString>,
    /// Copies its output to the standard error.
    pub shows_output: bool,
    /// The address that it must not use.
    pub real_server: String,
}

impl Program {
    /// The files among its arguments, and their folders.
    pub(crate) fn sources(&self) -> Vec<PathBuf> {
        let files = self.arguments.iter().map(Path::new).filter(|path| path.is_file());
        files.flat_map(|file| file.ancestors().take(2)).map(Path::to_owned).collect()
    }
}

pub(crate) struct Process {
    child: Child,
    name: String,
    tree: ProcessTree,
    readers: JoinSet<()>,
}

impl Process {
    pub(crate) fn start(
        program: &Program,
        isolation: Option<&Isolation>,
        witness: &Witness,
        stand_in: SocketAddr,
        namespace: &str,
    ) -> Result<Self> {
        let variables =
            environment::of_worker(std::env::vars_os(), &program.real_server, stand_in, namespace);
        let mut command = Command::new(platform::programs::resolve(&program.name));
        command.args(&program.arguments).env_clear().envs(variables);
        // On Windows, Python would write to a pipe in a legacy code page.
        command.env("PYTHONIOENCODING", "utf-8");
        command.envs(witness.python_path().map(|path| ("PYTHONPATH", path)));
        // Some workers end when their input does, so that stays open.
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let name = program.name.to_string_lossy().into_owned();
        let spawned = match isolation {
            Some(isolation) => isolation.sandbox.spawn(command),
            None => ProcessTree::spawn(&mut command),
        };
        let (mut child, tree) =
            spawned.map_err(|cause| Error::Start { program: name.clone(), cause })?;
        let output = &witness.output;
        let mut readers = JoinSet::new();
        readers.spawn(read(child.stdout.take(), Arc::clone(output), program.shows_output));
        readers.spawn(read(child.stderr.take(), Arc::clone(output), program.shows_output));
        Ok(Self { child, name, tree, readers })
    }

    /// Returns when the worker has ended.
    pub(crate) async fn supervise(&mut self) -> Error {
        // `wait` would close it.
        let _input = self.child.stdin.take();
        match self.child.wait().await {
            Ok(status) => Error::Ended(status),
            Err(cause) => Error::Start { program: self.name.clone(), cause },
        }
    }

    /// Ends all its processes.
    pub(crate) async fn stop(mut self) {
        self.tree.terminate();
        // The pipes close with the last process.
        let ended = async { while self.readers.join_next().await.is_some() {} };
        let _ = timeout(STOP_TIMEOUT, ended).await;
        drop(self.tree);
        let _ = timeout(STOP_TIMEOUT, self.child.wait()).await;
    }
}
