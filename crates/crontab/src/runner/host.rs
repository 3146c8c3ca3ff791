//! This process as the parent of commands: what they must not inherit, and the watchdog that ends them if it is killed.
//!
//! The watchdog is a shell script, because this crate may be a part of any program.

use std::collections::BTreeSet;
use std::ffi::CString;
use std::fs::{self, File};
use std::io::{self, PipeWriter, Write as _};
use std::os::fd::{AsRawFd as _, RawFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawn};
use nix::sys::signal::SigSet;
use rustix::process::{Pid, WaitOptions, WaitStatus, waitpid};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::command::Error;
use super::session::{Identity, KILL_AFTER, Session};
use crate::environment::{PATH, SHELL};

/// A command needs up to five while it starts.
const OPEN_FILES: u64 = 8192;
const STARTS_MAX: usize = 4;
const SUPERVISE_EVERY: Duration = Duration::from_secs(2);
/// `POSIX_SPAWN_SETSID`, which `nix` lacks. On macOS, also `POSIX_SPAWN_CLOEXEC_DEFAULT`.
const SPAWN_FLAGS: i32 = if cfg!(target_os = "linux") { 0x80 } else { 0x400 | 0x4000 };

pub struct Host {
    pub(super) runner: Identity,
    /// The limit that this process began with.
    pub(super) open_files: u64,
    /// Each start blocks a thread.
    pub(super) starts: Semaphore,
    pub(super) shells: Shells,
    children: Mutex<Children>,
}

struct Children {
    sessions: BTreeSet<i32>,
    watchdog: Identity,
    to_watchdog: PipeWriter,
}

impl Host {
    /// Call this once, before the process raises its limit of open files.
    ///
    /// # Errors
    /// The machine has no shell.
    pub fn prepare() -> Result<Arc<Self>, Error> {
        let shells = Shells::new();
        let open_files = rlimit::Resource::NOFILE.get_soft()?;
        // With fewer, a start may fail, and its run then says why.
        let _ = rlimit::increase_nofile_limit(OPEN_FILES);
        // Otherwise a command could read the variables and the memory of its parent in /proc.
        #[cfg(target_os = "linux")]
        nix::sys::prctl::set_dumpable(false).map_err(io::Error::from)?;
        let children = Children::watched(&shells, BTreeSet::new()).map_err(Error::Shell)?;
        Ok(Arc::new(Self {
            runner: Identity::of(std::process::id().cast_signed()),
            open_files,
            starts: Semaphore::new(STARTS_MAX),
            shells,
            children: Mutex::new(children),
        }))
    }

    pub(super) fn watchdog(&self) -> Identity {
        self.children().watchdog.clone()
    }

    pub(super) fn watch(&self, Session(id): Session) {
        let mut children = self.children();
        children.sessions.insert(id);
        children.tell(id);
    }

    pub(super) fn forget(&self, Session(id): Session) {
        let mut children = self.children();
        children.sessions.remove(&id);
        children.tell(id);
    }

    /// Replaces a watchdog that was killed.
    pub(super) async fn supervise_children(self: Arc<Self>) {
        loop {
            sleep(SUPERVISE_EVERY).await;
            let mut children = self.children();
            if !matches!(reap(children.watchdog.pid), Ok(None)) {
                match Children::watched(&self.shells, children.sessions.clone()) {
                    Ok(new) => *children = new,
                    Err(error) => tracing::warn!("the watchdog cannot be started again: {error}"),
                }
            }
        }
    }

    fn children(&self) -> MutexGuard<'_, Children> {
        self.children.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Children {
    fn watched(shells: &Shells, sessions: BTreeSet<i32>) -> io::Result<Self> {
        let (input, to_watchdog) = io::pipe()?;
        let nowhere = File::options().write(true).open("/dev/null")?;
        // In a variable, the script does not fill the list of processes.
        let variables =
            [format!("PATH={PATH}"), format!("WATCHDOG={}", include_str!("watchdog.sh"))];
        let (script, seconds) =
            (r#"eval "unset WATCHDOG; $WATCHDOG""#, KILL_AFTER.as_secs().to_string());
        let Session(pid) = shells.start(
            script,
            &[&seconds],
            &variables,
            input.as_raw_fd(),
            nowhere.as_raw_fd(),
        )?;
        let children = Self { sessions, watchdog: Identity::of(pid), to_watchdog };
        children.sessions.iter().for_each(|id| children.tell(*id));
        Ok(children)
    }

    fn tell(&self, id: i32) {
        let change = match self.sessions.contains(&id) {
            true => format!("session_{id}=1\n"),
            false => format!("unset session_{id}\n"),
        };
        // If the watchdog is dead, the next one learns of all sessions.
        let _ = (&self.to_watchdog).write_all(change.as_bytes());
    }
}

/// Starts shells without this process's terminal, variables, descriptors, and ignored or blocked signals. The standard library
/// needs unsafe code for that.
pub(super) struct Shells {
    /// Those that this process has opened itself close by themselves.
    inherited: Vec<RawFd>,
}

impl Shells {
    fn new() -> Self {
        let entries = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
        let open = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<RawFd>().ok());
        Self { inherited: open.filter(|descriptor| *descriptor > 2).collect() }
    }

    pub(super) fn start(
        &self,
        script: &str,
        arguments: &[&str],
        variables: &[String],
        input: RawFd,
        output: RawFd,
    ) -> io::Result<Session> {
        let mut files = PosixSpawnFileActions::init()?;
        for (from, to) in [(input, 0), (output, 1), (output, 2)] {
            files.add_dup2(from, to)?;
        }
        self.inherited.iter().try_for_each(|descriptor| files.add_close(*descriptor))?;
        let mut attributes = PosixSpawnAttr::init()?;
        attributes.set_sigdefault(&SigSet::all())?;
        attributes.set_sigmask(&SigSet::empty())?;
        attributes.set_flags(
            PosixSpawnFlags::from_bits_retain(SPAWN_FLAGS)
                | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF
                | PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK,
        )?;
        let arguments = c_strings(&[&[SHELL, "-c", script, SHELL], arguments].concat())?;
        let pid = posix_spawn(SHELL, &files, &attributes, &arguments, &c_strings(variables)?)?;
        Ok(Session(pid.as_raw()))
    }
}

fn c_strings(texts: &[impl AsRef<str>]) -> io::Result<Vec<CString>> {
    texts.iter().map(|text| Ok(CString::new(text.as_ref())?)).collect()
}

/// `None` while this child runs.
pub(super) fn reap(pid: i32) -> io::Result<Option<WaitStatus>> {
    Ok(waitpid(Pid::from_raw(pid), WaitOptions::NOHANG)?.map(|(_, status)| status))
}
