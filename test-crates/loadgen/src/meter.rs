//! Measures one phase of a run: time, latencies, and the costs of both processes.

use std::time::{Duration, Instant};

use serde::Serialize;

use crate::connections::{Connections, Traffic};
use crate::error::Error;
use crate::stats::{Latencies, Percentiles, each};
use crate::usage::{Processes, Usage};

/// A phase that is being measured.
pub(crate) struct Meter {
    processes: Option<Processes>,
    started: Instant,
    server: Option<Usage>,
    own: Usage,
    traffic: Traffic,
}

/// The measurement of a phase.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Phase {
    pub(crate) name: String,
    /// What is counted, for example workflows. `count` is their number, and `…_each` is the cost of one of them.
    pub(crate) unit: &'static str,
    pub(crate) count: u64,
    pub(crate) seconds: f64,
    pub(crate) per_second: f64,
    pub(crate) calls_each: f64,
    pub(crate) client_cpu_ms_each: f64,
    /// `None` if the units have no duration of their own.
    pub(crate) latency: Option<Percentiles>,
    /// `None` if the server's process id is unknown.
    pub(crate) server: Option<ServerCost>,
}

/// The costs of the server's process in a phase.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub(crate) struct ServerCost {
    pub(crate) cpu_ms: u64,
    pub(crate) cpu_ms_each: f64,
    pub(crate) disk_bytes_each: f64,
    /// Bytes in write calls, to files and sockets.
    pub(crate) write_call_bytes_each: f64,
    /// Resident memory at the beginning of the phase.
    pub(crate) rss_before_mib: f64,
    /// Resident memory at the end of the phase.
    pub(crate) rss_mib: f64,
    /// The peak of the process's resident memory since its start.
    pub(crate) peak_mib: f64,
}

impl Meter {
    pub(crate) fn start(
        processes: Option<Processes>,
        client: Option<&Connections>,
    ) -> Result<Self, Error> {
        Ok(Self {
            processes,
            server: processes.map(read).transpose()?,
            own: read(Processes::of(std::process::id()))?,
            traffic: client.map(Connections::traffic).unwrap_or_default(),
            started: Instant::now(),
        })
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn stop(self, client: Option<&Connections>) -> Result<Costs, Error> {
        let seconds = self.started.elapsed().as_secs_f64();
        let own = read(Processes::of(std::process::id()))?;
        let traffic = client.map(Connections::traffic).unwrap_or_default();
        let server = match (self.processes, self.server) {
            (Some(processes), Some(before)) => Some((before, read(processes)?)),
            _ => None,
        };
        Ok(Costs {
            seconds,
            server,
            own_cpu_ms: own.cpu_ms.saturating_sub(self.own.cpu_ms),
            calls: traffic.calls - self.traffic.calls,
        })
    }
}

/// The costs of a phase that has ended.
#[derive(Debug, Clone)]
pub(crate) struct Costs {
    seconds: f64,
    /// The server's usage at the beginning and at the end.
    server: Option<(Usage, Usage)>,
    own_cpu_ms: u64,
    calls: u64,
}

impl Costs {
    /// Divides the costs by `count`.
    pub(crate) fn phase(self, name: impl Into<String>, unit: &'static str, count: u64) -> Phase {
        let seconds = self.seconds;
        Phase {
            name: name.into(),
            unit,
            count,
            seconds,
            per_second: if seconds > 0.0 { count as f64 / seconds } else { 0.0 },
            calls_each: each(self.calls as f64, count),
            client_cpu_ms_each: each(self.own_cpu_ms as f64, count),
            latency: None,
            server: self.server.map(|(before, after)| cost(before, after, count)),
        }
    }

    /// Divides the costs by the number of latencies, and reports the latencies.
    pub(crate) fn timed_phase(
        self,
        name: impl Into<String>,
        unit: &'static str,
        latencies: &Latencies,
    ) -> Phase {
        self.phase(name, unit, latencies.count()).with_latencies(latencies)
    }
}

impl Phase {
    pub(crate) fn with_latencies(self, latencies: &Latencies) -> Self {
        Self { latency: latencies.percentiles(), ..self }
    }
}

fn read(processes: Processes) -> Result<Usage, Error> {
    processes.usage().map_err(|source| Error::Io { what: "read the process in /proc", source })
}

fn cost(before: Usage, after: Usage, count: u64) -> ServerCost {
    let cpu_ms = after.cpu_ms.saturating_sub(before.cpu_ms);
    let disk = after.disk_bytes.saturating_sub(before.disk_bytes);
    let calls = after.write_call_bytes.saturating_sub(before.write_call_bytes);
    ServerCost {
        cpu_ms,
        cpu_ms_each: each(cpu_ms as f64, count),
        disk_bytes_each: each(disk as f64, count),
        write_call_bytes_each: each(calls as f64, count),
        rss_before_mib: mib(before.rss_kib),
        rss_mib: mib(after.rss_kib),
        peak_mib: mib(after.peak_kib),
    }
}

fn mib(kib: u64) -> f64 {
    kib as f64 / 1024.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn costs_are_differences_divided_by_the_count() {
        let before = Usage { cpu_ms: 100, rss_kib: 1024, disk_bytes: 10, ..Usage::default() };
        let after = Usage {
            cpu_ms: 300,
            rss_kib: 2048,
            peak_kib: 4096,
            disk_bytes: 50,
            write_call_bytes: 8,
        };
        let expected = ServerCost {
            cpu_ms: 200,
            cpu_ms_each: 50.0,
            disk_bytes_each: 10.0,
            write_call_bytes_each: 2.0,
            rss_before_mib: 1.0,
            rss_mib: 2.0,
            peak_mib: 4.0,
        };
        assert_eq!(cost(before, after, 4), expected);
    }
}
