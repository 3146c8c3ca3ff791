//! An init process for a container whose PID 1 would have secrets.
//!
//! Commands write to the container's log through `/proc/1/fd/1`. Whoever may open that can also read `/proc/1/environ`. So the work
//! moves to a child, and PID 1 executes itself again without its variables and its memory.

use std::env;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

/// The variable that gives the init process the id of its child.
const CHILD: &str = "STEADFAST_INIT_CHILD";
const FORWARDED: [Signal; 6] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
];
/// A shell adds the number of a fatal signal to this.
const SIGNALED: u8 = 128;

/// If this process is PID 1, starts it again as a child, and becomes its init process. Then it returns only with an error.
///
/// # Errors
/// The program cannot be started again.
pub fn leave_pid_1() -> io::Result<()> {
    if std::process::id() != 1 {
        return Ok(());
    }
    let program = env::current_exe()?;
    // In a group of its own, the child gets a terminal's Ctrl-C only once, from the init process.
    let child = Command::new(&program).args(env::args_os().skip(1)).process_group(0).spawn()?;
    // The kernel drops a signal for PID 1 unless it is handled or blocked, and only a block outlasts `exec`.
    awaited().thread_block()?;
    let libraries = env::var_os("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path));
    Err(Command::new(program).env_clear().envs(libraries).env(CHILD, child.id().to_string()).exec())
}

/// In the init process, forwards signals and reaps orphans until the child ends, and returns its exit code. Call it before any thread starts.
pub fn run_if_init() -> Option<ExitCode> {
    let child = env::var(CHILD).ok().filter(|_| std::process::id() == 1)?;
    let child = Pid::from_raw(child.parse().ok()?);
    Some(supervise(child).map_or(ExitCode::FAILURE, ExitCode::from))
}

fn awaited() -> SigSet {
    FORWARDED.into_iter().chain([Signal::SIGCHLD]).collect()
}

fn supervise(child: Pid) -> nix::Result<u8> {
    awaited().thread_block()?;
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::Exited(pid, code) if pid == child => {
                return Ok(u8::try_from(code).unwrap_or(u8::MAX));
            }
            WaitStatus::Signaled(pid, signal, _) if pid == child => {
                return Ok(SIGNALED + signal as u8);
            }
            WaitStatus::StillAlive => match awaited().wait()? {
                Signal::SIGCHLD => {}
                signal => kill(child, signal)?,
            },
            _ => {}
        }
    }
}
