//! Starts programs whose connections this process routes. A seccomp filter holds each `connect` of such a program and of its
//! descendants, until a thread here has answered. That needs Linux 5.5, but no privileges.
//!
//! It guards against mistakes, and not against an attacker, who could change the address after it has been read.
//!
//! - `seccomp`: the filter and its notifications. `connect`: a call that is held.

mod connect;
mod seccomp;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::{fs, io, thread};

use nix::sys::prctl;
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use self::connect::Connect;
use self::seccomp::{Listener, Verdict};
use crate::processes::ProcessTree;

type Spawned = io::Result<(Child, ProcessTree)>;

/// After its drop, its programs get SIGTERM. After the end of this process, they cannot connect at all.
pub struct Sandbox {
    commands: Sender<Command>,
    spawned: Receiver<Spawned>,
    refusals: Receiver<String>,
}

impl Sandbox {
    /// `redirect` gives the address that a connection gets in place of its own, if any. Call this in a runtime.
    ///
    /// # Errors
    /// The system cannot enforce it.
    pub fn new(
        redirect: impl Fn(SocketAddr) -> Option<SocketAddr> + Send + 'static,
    ) -> io::Result<Self> {
        allow_reading_descendants()?;
        let (commands, to_spawn) = channel();
        let (report_spawn, spawned) = channel();
        let (report_filter, filtered) = channel();
        let runtime = Handle::current();
        // A filter binds only its thread and what that starts, and so the listener is in this process from the beginning.
        thread::Builder::new().name("sandbox".to_owned()).spawn(move || {
            let _runtime = runtime.enter();
            let _ = report_filter.send(Listener::filter_this_thread());
            for mut command in to_spawn {
                let _ = report_spawn.send(ProcessTree::spawn(&mut command));
            }
        })?;
        let listener = filtered.recv().map_err(io::Error::other)??;
        let (report_refusal, refusals) = channel();
        thread::Builder::new()
            .name("supervisor".to_owned())
            .spawn(move || supervise(&listener, redirect, &report_refusal))?;
        Ok(Self { commands, spawned, refusals })
    }

    pub fn spawn(&self, command: Command) -> Spawned {
        self.commands.send(command).map_err(|_| io::Error::other("the sandbox has ended"))?;
        self.spawned.recv().map_err(io::Error::other)?
    }

    /// Describes the connections that could be neither allowed nor redirected since the last call.
    pub fn refusals(&self) -> Vec<String> {
        self.refusals.try_iter().collect()
    }
}

/// An address is in the caller's memory. By default, Yama lets a process read only that of its descendants, and so this one adopts
/// their orphans.
fn allow_reading_descendants() -> io::Result<()> {
    let scope = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    let is_root = rustix::fs::stat("/proc/self")?.st_uid == 0;
    if scope.trim() == "3" || (scope.trim() == "2" && !is_root) {
        return Err(io::Error::other("kernel.yama.ptrace_scope forbids it"));
    }
    Ok(prctl::set_child_subreaper(true)?)
}

fn supervise(
    listener: &Listener,
    redirect: impl Fn(SocketAddr) -> Option<SocketAddr>,
    refusals: &Sender<String>,
) {
    let mut reported = BTreeSet::new();
    while let Ok(notification) = listener.receive() {
        let verdict = route(&Connect::new(listener, &notification), &redirect);
        // A call that a signal has interrupted has not been refused.
        let refusal = verdict.as_ref().err().filter(|_| listener.holds(&notification));
        if let Some(text) = refusal.filter(|text| reported.insert((*text).clone())) {
            let _ = refusals.send(text.clone());
        }
        let refused = Verdict::Fail(nix::libc::ECONNREFUSED);
        let _ = listener.answer(notification.id, verdict.unwrap_or(refused));
    }
}

/// The error describes a connection that must be refused.
fn route(
    call: &Connect<'_>,
    redirect: impl Fn(SocketAddr) -> Option<SocketAddr>,
) -> Result<Verdict, String> {
    let unreadable = |cause| format!("a connection whose address cannot be read: {cause}");
    let Some(address) = call.address().map_err(unreadable)? else { return Ok(Verdict::Continue) };
    let Some(other) = redirect(address) else { return Ok(Verdict::Continue) };
    call.redirect(other)
        .map_err(|cause| format!("a connection to {address}, which cannot be redirected: {cause}"))
}
