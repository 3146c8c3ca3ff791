//! What an export, an import or a backup has moved: in words and as JSON.

use engine::execution::Kind;
use prose::counted;
use transfer::Counts;
use transfer::backup::Copied;
use transfer::temporal::Report;

use super::json::{Json, object};
use super::page::printable;

pub(super) fn json(counts: &Counts) -> Json {
    let of = |kind| {
        let (open, closed) = counts.of(kind);
        object! { "open": open, "closed": closed }
    };
    object! {
        "namespaces": counts.namespaces, "workflowRuns": of(Kind::Workflow),
        "activities": of(Kind::Activity), "schedules": of(Kind::Schedule),
        "nexusOperations": of(Kind::NexusOperation), "batchOperations": of(Kind::BatchOperation),
        "functionRuns": of(Kind::FunctionRun), "jobQueues": counts.job_queues, "jobs": counts.jobs,
        "events": counts.events, "records": counts.records, "auditEntries": counts.audit_entries,
    }
}

pub(super) fn of_copy(copy: &Copied) -> String {
    let (executions, records) = (copy.check.executions, copy.check.records);
    let mut text =
        format!("{}, {}.\n", counted(executions, "execution"), counted(records, "record"));
    text.extend(copy.counts.as_ref().map(Counts::to_string));
    if copy.is_damaged() {
        text += "warning: the copy is exact, but some executions in it are damaged; `steadfast doctor` says more.\n";
    }
    text
}

/// What an import has taken from one of Temporal's namespaces, in one line.
pub(super) fn totals(report: &Report) -> String {
    let Report { namespace, open, closed, known, schedules, .. } = report;
    let known = match known {
        0 => String::new(),
        known => format!("; {} taken before", counted(known, "run")),
    };
    let (closed, schedules) = (counted(*closed, "closed run"), counted(*schedules, "schedule"));
    printable(&format!("{namespace}: {}, {closed}, {schedules}{known}", counted(*open, "open run")))
}

pub(super) fn of_namespace(report: &Report) -> String {
    let mut text = format!("  {}\n", totals(report));
    for (label, lines) in [("warning", &report.warnings), ("problem", &report.problems)] {
        text.extend(lines.iter().map(|line| format!("    {label}: {}\n", printable(&line))));
    }
    text
}

pub(super) fn json_of_namespace(report: &Report) -> Json {
    object! {
        "name": report.namespace, "open": report.open, "closed": report.closed,
        "takenBefore": report.known, "schedules": report.schedules,
        "warnings": Vec::from_iter(report.warnings.iter()),
        "problems": Vec::from_iter(report.problems.iter()),
    }
}
