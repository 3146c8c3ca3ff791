//! The filter, and the kernel's notifications of the calls that it holds (`man seccomp_unotify`).

#![expect(unsafe_code, reason = "the libraries for notifications need libseccomp, which is in C")]

use std::mem::offset_of;
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::{io, ptr};

use nix::errno::Errno;
use nix::libc::{self, seccomp_data, seccomp_notif, seccomp_notif_resp, sock_filter};
use nix::sys::prctl;

/// `AUDIT_ARCH_…` of `linux/audit.h`. Each architecture has its own numbers for system calls.
const ARCHITECTURE: Option<u32> = if cfg!(target_arch = "x86_64") {
    Some(0xc000_003e)
} else if cfg!(target_arch = "aarch64") {
    Some(0xc000_00b7)
} else {
    None
};

pub(super) struct Listener(OwnedFd);

/// The end of a call that is held.
#[derive(Clone, Copy)]
pub(super) enum Verdict {
    /// The kernel makes the call.
    Continue,
    Succeed,
    Fail(i32),
}

impl Listener {
    pub(super) fn filter_this_thread() -> io::Result<Self> {
        let architecture = ARCHITECTURE.ok_or(io::ErrorKind::Unsupported)?;
        let program = program(architecture);
        let listener = match install(&program) {
            // Without CAP_SYS_ADMIN, the thread must first give up setuid programs.
            Err(Errno::EACCES) => prctl::set_no_new_privs().and_then(|()| install(&program)),
            result => result,
        };
        let listener = listener.map_err(|cause| io::Error::other(format!("seccomp: {cause}")))?;
        // The kernel checks the verdict before it looks for the call.
        match listener.answer(0, Verdict::Continue) {
            Err(Errno::EINVAL) => Err(io::Error::other("it needs Linux 5.5")),
            _ => Ok(listener),
        }
    }

    /// Waits for a call. It fails when no thread has the filter any more.
    pub(super) fn receive(&self) -> nix::Result<seccomp_notif> {
        loop {
            let mut ready =
                libc::pollfd { fd: self.0.as_raw_fd(), events: libc::POLLIN, revents: 0 };
            // SAFETY: the count is that of the structures.
            match Errno::result(unsafe { libc::poll(&raw mut ready, 1, -1) }) {
                Err(Errno::EINTR) => continue,
                Err(cause) => return Err(cause),
                Ok(_) if ready.revents & libc::POLLHUP != 0 => return Err(Errno::EPIPE),
                Ok(_) => {}
            }
            // SAFETY: it has only integers. The kernel demands zeros.
            let mut notification: seccomp_notif = unsafe { std::mem::zeroed() };
            // SAFETY: the request takes this structure.
            match unsafe { self.control(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut notification) } {
                // A signal has interrupted this thread, or the caller.
                Err(Errno::EINTR | Errno::ENOENT) => {}
                result => return result.map(|()| notification),
            }
        }
    }

    /// Whether the call still waits. If so, the id of its thread has not been reused.
    pub(super) fn holds(&self, notification: &seccomp_notif) -> bool {
        let mut id = notification.id;
        // SAFETY: the request takes an id.
        unsafe { self.control(libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &mut id) }.is_ok()
    }

    pub(super) fn answer(&self, id: u64, verdict: Verdict) -> nix::Result<()> {
        let mut response = seccomp_notif_resp { id, val: 0, error: 0, flags: 0 };
        match verdict {
            Verdict::Continue => response.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
            Verdict::Succeed => {}
            Verdict::Fail(code) => response.error = -code,
        }
        // SAFETY: the request takes this structure.
        unsafe { self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut response) }
    }

    /// # Safety
    /// `T` must be the type that the request takes.
    unsafe fn control<T>(&self, request: libc::Ioctl, argument: &mut T) -> nix::Result<()> {
        // SAFETY: the descriptor is open, and the caller vouches for the type.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), request, ptr::from_mut(argument)) };
        Errno::result(result).map(drop)
    }
}

fn install(program: &[sock_filter]) -> nix::Result<Listener> {
    let program =
        libc::sock_fprog { len: program.len() as u16, filter: program.as_ptr().cast_mut() };
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
    // SAFETY: the kernel only reads the program. The result is an error, or a descriptor that nothing else owns.
    unsafe {
        let mode = libc::SECCOMP_SET_MODE_FILTER;
        let result = libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program);
        Ok(Listener(OwnedFd::from_raw_fd(Errno::result(result)? as RawFd)))
    }
}

/// Holds `connect`. The two other ways to connect, io_uring and TCP Fast Open, fail as on a kernel that lacks them.
fn program(architecture: u32) -> Vec<sock_filter> {
    let fail = |code: i32| finish(libc::SECCOMP_RET_ERRNO | code.cast_unsigned());
    let allow = finish(libc::SECCOMP_RET_ALLOW);
    // Both architectures have the low half of an argument first.
    let without_fast_open = |flags: usize| {
        [
            load(offset_of!(seccomp_data, args) + flags * size_of::<u64>()),
            skip_unless(libc::BPF_JSET, libc::MSG_FASTOPEN.cast_unsigned(), 1),
            fail(libc::EOPNOTSUPP),
            allow,
        ]
    };
    let rules: [(libc::c_long, &[sock_filter]); 5] = [
        (libc::SYS_connect, &[finish(libc::SECCOMP_RET_USER_NOTIF)]),
        (libc::SYS_io_uring_setup, &[fail(libc::ENOSYS)]),
        (libc::SYS_sendto, &without_fast_open(3)),
        (libc::SYS_sendmsg, &without_fast_open(2)),
        (libc::SYS_sendmmsg, &without_fast_open(3)),
    ];
    let mut native = vec![load(offset_of!(seccomp_data, nr))];
    for (call, rule) in rules {
        native.push(skip_unless(libc::BPF_JEQ, call as u32, rule.len()));
        native.extend(rule);
    }
    let is_native = skip_unless(libc::BPF_JEQ, architecture, native.len());
    [vec![load(offset_of!(seccomp_data, arch)), is_native], native, vec![allow]].concat()
}

fn load(offset: usize) -> sock_filter {
    let code = (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16;
    sock_filter { code, jt: 0, jf: 0, k: offset as u32 }
}

fn skip_unless(test: u32, value: u32, instructions: usize) -> sock_filter {
    sock_filter { code: (libc::BPF_JMP | test) as u16, jt: 0, jf: instructions as u8, k: value }
}

fn finish(action: u32) -> sock_filter {
    sock_filter { code: libc::BPF_RET as u16, jt: 0, jf: 0, k: action }
}
