//! What an export, an import or a backup has moved: in words and as JSON.

use engine::execution::Kind;
use text::counted;
use transfer::backup::Copied;
use transfer::temporal::Report;
use transfer::{Counts, InBuckets};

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
        "streams": counts.streams(), "events": counts.events, "records": counts.records, "auditEntries": counts.audit_entries,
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

/// Empty if the database has all its runs itself.
pub(super) fn of_cold_backup(in_buckets: InBuckets) -> String {
    match in_buckets.packs() {
        0 => String::new(),
        packs => format!(
            "note: this backup alone is not complete: it needs {} in the cold store. Protect the buckets, too.\n\
             The server's --cold-keep must be longer than you keep this backup.\n",
            counted(packs, "pack")
        ),
    }
}

/// As [`of_cold_backup`].
pub(super) fn of_cold_restore(in_buckets: InBuckets) -> String {
    match in_buckets.packs() {
        0 => String::new(),
        packs => format!(
            "note: this database alone is not complete: it needs {} in the cold store. Start the server with its\n\
             --cold-store, and run `steadfast cold check`: packs may be gone if the backup is older than --cold-keep.\n\
             It only reads the buckets until you run `steadfast cold adopt`. For a trial copy, --trial implies --cold-read-only.\n",
            counted(packs, "pack")
        ),
    }
}

/// What an export leaves out. Empty without archives.
pub(super) fn of_archives(runs: u64) -> String {
    match runs {
        0 => String::new(),
        runs => format!(
            "note: archives ({}) are not in the export, except for the runs that the database still has. They stay in the\n\
             cold store, where `steadfast cold find` reads them.\n",
            counted(runs, "run")
        ),
    }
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
