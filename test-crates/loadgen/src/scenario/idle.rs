//! Measures a server that gets no calls.

use crate::cli::{Options, seconds_of};
use crate::error::Error;
use crate::ledger::Findings;
use crate::meter::Meter;
use crate::report::Report;

/// Waits for `--warmup`, so that the process can finish earlier work. Then measures it for `--seconds`.
pub(crate) async fn run(options: &Options) -> Result<Report, Error> {
    let Some(processes) = options.processes() else {
        return Err(Error::Unusable(String::from("idle needs --pid")));
    };
    tokio::time::sleep(seconds_of(options.warmup)).await;
    let meter = Meter::start(Some(processes), None)?;
    tokio::time::sleep(seconds_of(options.seconds.unwrap_or(10.0))).await;
    // The costs are per second. The number of seconds is rounded down.
    let seconds = meter.elapsed().as_secs().max(1);
    let phase = meter.stop(None)?.phase("idle", "second", seconds);
    Ok(Report {
        scenario: options.scenario.name(),
        concurrency: 0,
        phases: vec![phase],
        findings: Findings::default(),
        retried_calls: 0,
    })
}
