//! What the operating system knows about this process. Most of it is known only on Linux.

use std::fs;

use engine::values::time::Timestamp;

use super::exposition::{Exposition, Labels};
use super::names;

/// The unit of the times in `/proc`. It does not depend on how the kernel was built.
const TICKS_PER_SECOND: f64 = 100.0;

/// The bytes of memory that this process uses.
pub fn resident_memory() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes << 10)
}

fn cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The program's name is the second field, and may contain spaces. The times in user and kernel mode are fields 14 and 15.
    let mut ticks = stat.rsplit_once(") ")?.1.split(' ').skip(11).map(str::parse::<f64>);
    Some((ticks.next()?.ok()? + ticks.next()?.ok()?) / TICKS_PER_SECOND)
}

pub(super) fn expose(started: Timestamp, out: &mut Exposition) {
    let started = started.since(Timestamp::MIN);
    let open_files = fs::read_dir("/proc/self/fd").ok().map(Iterator::count);
    let open_files_max = platform::limits::open_files();
    for (metric, value) in [
        (&names::PROCESS_START_TIME, Some(started.as_secs_f64())),
        (&names::PROCESS_CPU, cpu_seconds()),
        (&names::PROCESS_RESIDENT_MEMORY, resident_memory().map(|bytes| bytes as f64)),
        (&names::PROCESS_OPEN_FDS, open_files.map(|count| count as f64)),
        (&names::PROCESS_MAX_FDS, open_files_max.map(|count| count as f64)),
    ] {
        if let Some(value) = value {
            out.add(metric, &Labels::NONE, value);
        }
    }
    let frontend = Labels::NONE.with("service_name", "frontend");
    out.count(&names::RESTARTS, &frontend, 1);
    let build = frontend.with("build_version", env!("CARGO_PKG_VERSION"));
    out.count(&names::BUILD_INFORMATION, &build.with("build_platform", std::env::consts::ARCH), 1);
}
