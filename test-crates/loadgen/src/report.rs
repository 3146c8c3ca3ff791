//! The outcome of a run, as text and as JSON.

use std::fmt::Write;

use serde::Serialize;

use crate::ledger::Findings;
use crate::meter::Phase;

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Report {
    pub(crate) scenario: String,
    pub(crate) concurrency: usize,
    pub(crate) phases: Vec<Phase>,
    #[serde(flatten)]
    pub(crate) findings: Findings,
    /// Calls that were retried because the server was busy or unavailable.
    pub(crate) retried_calls: u64,
}

impl Report {
    /// Whether every result was right.
    pub(crate) fn is_clean(&self) -> bool {
        self.findings.anomaly_count == 0
    }

    pub(crate) fn json(&self) -> String {
        // All keys are strings, so this cannot fail.
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    pub(crate) fn text(&self) -> String {
        let mut text = format!("{} (concurrency {})\n", self.scenario, self.concurrency);
        for phase in &self.phases {
            text += &phase_text(phase);
        }
        for (error, count) in &self.findings.worker_errors {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "  worker error: {error}: {count}");
        }
        if self.retried_calls > 0 {
            let _ = writeln!(text, "  retried calls: {}", self.retried_calls);
        }
        let _ = write!(text, "  anomalies: {}", self.findings.anomaly_count);
        for anomaly in &self.findings.anomalies {
            let _ = write!(text, "\n    {anomaly}");
        }
        text
    }
}

fn phase_text(phase: &Phase) -> String {
    let Phase { name, unit, count, seconds, per_second, .. } = phase;
    let units = plural(unit);
    let mut text = format!("  {name}: {count} {units} in {seconds:.2} s");
    if *unit != "second" {
        let _ = write!(text, ": {per_second:.1} {units}/s");
    }
    text.push('\n');
    if let Some(p) = phase.latency {
        let (p50, p90, p99, max) = (p.p50_ms, p.p90_ms, p.p99_ms, p.max_ms);
        let _ = writeln!(
            text,
            "    latency: p50 {p50:.1} ms, p90 {p90:.1} ms, p99 {p99:.1} ms, max {max:.1} ms"
        );
    }
    let _ = writeln!(
        text,
        "    client: {:.1} calls and {:.3} ms CPU for each {unit}",
        phase.calls_each, phase.client_cpu_ms_each
    );
    if let Some(s) = phase.server {
        let _ = writeln!(
            text,
            "    server: {:.3} ms CPU and {:.0} bytes to disk for each {unit} ({:.0} in write \
             calls); CPU {} ms; memory {:.1} -> {:.1} MiB, peak {:.1} MiB",
            s.cpu_ms_each,
            s.disk_bytes_each,
            s.write_call_bytes_each,
            s.cpu_ms,
            s.rss_before_mib,
            s.rss_mib,
            s.peak_mib
        );
    }
    text
}

fn plural(unit: &str) -> String {
    unit.strip_suffix('y').map_or_else(|| format!("{unit}s"), |stem| format!("{stem}ies"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(findings: Findings) -> Report {
        let phase = Phase {
            name: String::from("ask"),
            unit: "query",
            count: 3,
            seconds: 2.0,
            per_second: 1.5,
            calls_each: 3.0,
            client_cpu_ms_each: 0.0,
            latency: None,
            server: None,
        };
        Report {
            scenario: String::from("query"),
            concurrency: 1,
            phases: vec![phase],
            findings,
            retried_calls: 0,
        }
    }

    #[test]
    fn the_text_has_the_rate_and_the_anomalies() {
        let findings = Findings {
            anomaly_count: 1,
            anomalies: vec![String::from("wf-1: lost")],
            ..Findings::default()
        };
        let report = report(findings);
        let text = report.text();
        assert!(text.contains("ask: 3 queries in 2.00 s: 1.5 queries/s"), "{text}");
        assert!(text.ends_with("anomalies: 1\n    wf-1: lost"), "{text}");
        assert!(!report.is_clean());
    }

    #[test]
    fn the_json_has_each_phase() {
        let json: serde_json::Value =
            serde_json::from_str(&report(Findings::default()).json()).expect("it is JSON");
        assert_eq!(json["phases"][0]["name"], "ask");
        assert_eq!(json["anomaly_count"], 0);
    }
}
