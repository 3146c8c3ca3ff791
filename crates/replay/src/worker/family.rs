//! All processes of a worker. A command such as `npm start` has the worker as a child, and `timeout` even gives it a new process group.

use std::fs;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};

/// The variable that all of them inherit. Its value is the id of this process.
pub(super) const MARK: &str = "STEADFAST_REPLAY_PID";

#[derive(Clone, Copy)]
pub(super) struct Family {
    group: Pid,
}

impl Family {
    pub(super) fn of(leader: u32) -> Self {
        Self { group: Pid::from_raw(leader.cast_signed()) }
    }

    /// Only Linux lists them.
    pub(super) fn members(self) -> impl Iterator<Item = Pid> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let ids =
            entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Pid::from_raw));
        ids.filter(move |id| self.has_in_group(*id) || is_marked(*id))
    }

    /// A process may have ended meanwhile, so errors do not count.
    pub(super) fn signal(self, signal: Signal) {
        let _ = killpg(self.group, signal);
        for id in self.members().filter(|id| !self.has_in_group(*id)) {
            let _ = kill(id, signal);
        }
    }

    fn has_in_group(self, id: Pid) -> bool {
        getpgid(Some(id)) == Ok(self.group)
    }
}

fn is_marked(id: Pid) -> bool {
    let mark = format!("{MARK}={}", std::process::id());
    let variables = fs::read(format!("/proc/{id}/environ")).unwrap_or_default();
    variables.split(|byte| *byte == 0).any(|variable| variable == mark.as_bytes())
}
