//! The user's worker program as a child process: its start, its output and its end.
//!
//! - `environment`: the variables that lead it to the stand-in. `guard`: notices if it goes to the real server all the same.

mod environment;
mod guard;

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

use self::guard::Guard;
use crate::error::{Error, Result};
use crate::stand_in::StandIn;

/// The time between SIGTERM and SIGKILL. The worker has no real work to finish.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
const OUTPUT_BYTES_MAX: usize = 8 << 10;
const OUTPUT_LINES_MAX: usize = 20;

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

type Output = Arc<Mutex<VecDeque<u8>>>;

pub(crate) struct Process {
    child: Child,
    name: String,
    /// A command such as `npm start` or `go run` has the worker as a child, so signals go to a process group.
    group: Option<Pid>,
    guard: Guard,
    /// The end of its output.
    output: Output,
    readers: JoinSet<()>,
}

impl Process {
    pub(crate) async fn start(
        program: &Program,
        stand_in: SocketAddr,
        namespace: &str,
    ) -> Result<Self> {
        let guard = Guard::new(&program.real_server, stand_in).await;
        let variables =
            environment::of_worker(std::env::vars_os(), &program.real_server, stand_in, namespace);
        let mut command = Command::new(&program.name);
        command.args(&program.arguments).env_clear().envs(variables).process_group(0);
        // Some workers end when their input does, so that stays open.
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let name = program.name.to_string_lossy().into_owned();
        let mut child =
            command.spawn().map_err(|cause| Error::Start { program: name.clone(), cause })?;
        let (output, mut readers) = (Output::default(), JoinSet::new());
        readers.spawn(read(child.stdout.take(), Arc::clone(&output), program.shows_output));
        readers.spawn(read(child.stderr.take(), Arc::clone(&output), program.shows_output));
        let group = child.id().map(|id| Pid::from_raw(id.cast_signed()));
        Ok(Self { child, name, group, guard, output, readers })
    }

    /// Returns when the worker has ended, or has gone to the real server in place of the stand-in.
    pub(crate) async fn fault(&mut self, stand_in: &StandIn) -> Error {
        // `wait` would close it.
        let _input = self.child.stdin.take();
        let strays = async {
            tokio::select! {
                address = self.guard.connection_of(self.group) => address,
                () = stand_in.first_call() => std::future::pending().await,
            }
        };
        tokio::select! {
            status = self.child.wait() => match status {
                Ok(status) => Error::Ended(status),
                Err(cause) => Error::Start { program: self.name.clone(), cause },
            },
            address = strays => {
                self.signal(Signal::SIGKILL);
                Error::ReachedServer(address)
            }
        }
    }

    /// Ends all its processes, and returns the last lines of their output.
    pub(crate) async fn stop(mut self) -> Vec<String> {
        self.signal(Signal::SIGTERM);
        // The pipes close with the last process.
        let ended = async { while self.readers.join_next().await.is_some() {} };
        let _ = timeout(STOP_TIMEOUT, ended).await;
        self.signal(Signal::SIGKILL);
        let _ = timeout(STOP_TIMEOUT, self.child.wait()).await;
        let text = String::from_utf8_lossy(lock(&self.output).make_contiguous()).into_owned();
        let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
        lines.split_off(lines.len().saturating_sub(OUTPUT_LINES_MAX))
    }

    fn signal(&self, signal: Signal) {
        // All its processes may have ended.
        let _ = self.group.map(|group| killpg(group, signal));
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>, output: Output, shows_output: bool) {
    let Some(mut pipe) = pipe else { return };
    let mut buffer = vec![0; OUTPUT_BYTES_MAX];
    while let Ok(count @ 1..) = pipe.read(&mut buffer).await {
        if shows_output {
            // If nobody reads it, there is nobody to tell.
            let _ = std::io::stderr().write_all(&buffer[..count]);
            continue;
        }
        let mut output = lock(&output);
        output.extend(&buffer[..count]);
        let excess = output.len().saturating_sub(OUTPUT_BYTES_MAX);
        output.drain(..excess);
    }
}
