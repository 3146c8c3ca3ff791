//! Starts a program so that it can be ended with all its descendants. A command such as `npm start` has the real program as a child,
//! and `timeout` even gives it a new process group.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{fs, io};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use tokio::process::{Child, Command};

/// The variable that all processes of a tree inherit.
const MARK: &str = "_STEADFAST_PROCESS_TREE";

/// Dropping it kills the processes. The terminal's Ctrl-C does not reach them.
pub struct ProcessTree {
    group: Pid,
    /// The entry of [`MARK`] in their environment.
    mark: String,
}

impl ProcessTree {
    /// Call it on a thread that lasts: on Linux, the program gets SIGTERM when the calling thread ends.
    pub fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let id = format!("{}.{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        #[cfg(target_os = "linux")]
        end_with_this_thread(command);
        let child = command.process_group(0).env(MARK, &id).spawn()?;
        let leader = child.id().map(|id| Pid::from_raw(id.cast_signed()));
        let group = leader.ok_or_else(|| io::Error::other("the new process has no id"))?;
        Ok((child, Self { group, mark: format!("{MARK}={id}") }))
    }

    /// Asks the processes to end.
    pub fn terminate(&self) {
        self.signal(Signal::SIGTERM);
    }

    pub fn kill(&self) {
        self.signal(Signal::SIGKILL);
    }

    /// A process may have ended meanwhile, so errors do not count.
    fn signal(&self, signal: Signal) {
        let _ = killpg(self.group, signal);
        for id in all_processes().filter(|id| self.has_marked(*id) && !self.has_in_group(*id)) {
            let _ = kill(id, signal);
        }
    }

    fn has_in_group(&self, id: Pid) -> bool {
        getpgid(Some(id)) == Ok(self.group)
    }

    fn has_marked(&self, id: Pid) -> bool {
        let variables = fs::read(format!("/proc/{id}/environ")).unwrap_or_default();
        variables.split(|byte| *byte == 0).any(|variable| variable == self.mark.as_bytes())
    }
}

impl Drop for ProcessTree {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Otherwise a kill of this process would leave a worker behind, which goes on with its old code.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "only the child can ask for this")]
fn end_with_this_thread(command: &mut Command) {
    // SAFETY: the closure makes one system call, and neither allocates nor locks.
    unsafe { command.pre_exec(|| Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGTERM)?)) };
}

fn all_processes() -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Pid::from_raw))
}

/// As a shell reports it.
pub fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| Some(128 + status.signal()?));
    code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX)
}
