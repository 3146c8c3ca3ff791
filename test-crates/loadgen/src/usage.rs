//! Reads from `/proc` what a process has used so far.

use std::fs;
use std::io;

use serde::Serialize;

/// Milliseconds in a clock tick. `/proc` counts 100 ticks a second, independent of the kernel's own ticks.
const MS_PER_TICK: u64 = 10;

/// A server, and the parent of all processes of its database.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Processes {
    pub(crate) server: u32,
    pub(crate) database: Option<u32>,
}

impl Processes {
    pub(crate) fn of(server: u32) -> Self {
        Self { server, database: None }
    }

    /// The memory is that of the server alone, because the processes of a database share most of theirs.
    pub(crate) fn usage(self) -> io::Result<Usage> {
        let mut sum = Usage::read(self.server)?;
        let Some(parent) = self.database else { return Ok(sum) };
        let children = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"))?;
        // A child may just have ended. Then its parent has its usage.
        let children = children.split_ascii_whitespace();
        let children = children.filter_map(|pid| Usage::read(pid.parse().ok()?).ok());
        for usage in children.chain([Usage::read(parent)?]) {
            sum.cpu_ms += usage.cpu_ms;
            sum.disk_bytes += usage.disk_bytes;
            sum.write_call_bytes += usage.write_call_bytes;
        }
        Ok(sum)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Usage {
    /// User and system time of all threads and of the children that have ended, in steps of 10 ms.
    pub(crate) cpu_ms: u64,
    /// Resident memory.
    pub(crate) rss_kib: u64,
    /// The peak of the resident memory.
    pub(crate) peak_kib: u64,
    /// Bytes that the process has caused to be written to disk.
    pub(crate) disk_bytes: u64,
    /// Bytes in write calls, to files and sockets.
    pub(crate) write_call_bytes: u64,
}

impl Usage {
    /// Reads the usage of process `pid`. The caller needs the permission to read its files in `/proc`.
    fn read(pid: u32) -> io::Result<Self> {
        let read = |name: &str| fs::read_to_string(format!("/proc/{pid}/{name}"));
        let (stat, status, io) = (read("stat")?, read("status")?, read("io")?);
        let missing = || io::Error::new(io::ErrorKind::InvalidData, "a field of /proc is missing");
        Ok(Self {
            cpu_ms: cpu_ms(&stat).ok_or_else(missing)?,
            rss_kib: field(&status, "VmRSS:").ok_or_else(missing)?,
            peak_kib: field(&status, "VmHWM:").ok_or_else(missing)?,
            disk_bytes: field(&io, "write_bytes:").ok_or_else(missing)?,
            write_call_bytes: field(&io, "wchar:").ok_or_else(missing)?,
        })
    }
}

/// User and system time from the text of `/proc/PID/stat`. The process's name, in brackets, may contain any characters,
/// so the fields are counted after it.
fn cpu_ms(stat: &str) -> Option<u64> {
    let (_, after_name) = stat.rsplit_once(')')?;
    // utime, stime, cutime and cstime are fields 14 to 17. The first field after the name is field 3.
    let fields = Vec::from_iter(after_name.split_ascii_whitespace());
    let times = fields.get(11..15)?.iter().map(|ticks| ticks.parse::<u64>().ok());
    Some(times.sum::<Option<u64>>()? * MS_PER_TICK)
}

/// The first number of the line that begins with `name`.
fn field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_is_user_plus_system_with_any_process_name() {
        let stat = "42 (a) b (c) S 1 42 42 0 -1 4194560 100 0 0 0 7 5 1 1 20 0 9 0 123 456";
        assert_eq!(cpu_ms(stat), Some(140));
        assert_eq!(cpu_ms("42 (cut"), None);
    }

    #[test]
    fn fields_are_found_by_their_whole_name() {
        let io = "rchar: 1\nwchar: 22\nwrite_bytes: 333\ncancelled_write_bytes: 4\n";
        assert_eq!(field(io, "write_bytes:"), Some(333));
        assert_eq!(field(io, "wchar:"), Some(22));
        assert_eq!(field("VmRSS:\t  146924 kB\n", "VmRSS:"), Some(146_924));
        assert_eq!(field(io, "VmRSS:"), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn this_process_can_be_read() {
        let usage = Usage::read(std::process::id()).expect("the own process is readable");
        assert!(usage.peak_kib >= usage.rss_kib && usage.rss_kib > 0, "{usage:?}");
    }
}
