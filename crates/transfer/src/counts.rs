//! Counts what is moved, and says it in words.

use std::collections::BTreeMap;
use std::fmt;

use engine::events::event_bus::is_sent_event;
use engine::execution::Kind;
use engine::jobs::{is_job_row, is_queue_row};
use node::registry::{Entry as _, namespaces};
use store::Part;

/// What an export has.
#[derive(Debug, Default)]
pub struct Counts {
    /// How many are open and closed, by the number of their kind.
    executions: BTreeMap<u8, (u64, u64)>,
    /// The kind of the execution whose rows come now.
    owner: Option<Kind>,
    pub job_queues: u64,
    pub jobs: u64,
    /// Without the server's own events.
    pub events: u64,
    pub records: u64,
    record_bytes: u64,
    pub namespaces: u64,
    other_entries: u64,
    pub audit_entries: u64,
}

impl Counts {
    /// How many executions of a kind are open and closed.
    pub fn of(&self, kind: Kind) -> (u64, u64) {
        self.executions.get(&kind.number()).copied().unwrap_or_default()
    }

    pub fn streams(&self) -> u64 {
        let (open, closed) = self.of(Kind::Stream);
        open + closed
    }

    pub fn add(&mut self, part: &Part) {
        match part {
            Part::Note(..) | Part::Epoch(..) => {}
            Part::OwnedRow(key, value) => match self.owner {
                Some(Kind::QueueSet) => {
                    self.job_queues += u64::from(is_queue_row(key));
                    self.jobs += u64::from(is_job_row(key));
                }
                Some(Kind::EventBus) => self.events += u64::from(is_sent_event(key, value)),
                _ => {}
            },
            Part::Entry(key, _) => match key.strip_prefix(namespaces::Entry::PREFIX) {
                // Nobody has created the system's namespace, so nobody expects it in the count.
                Some(id) if id.parse() != Ok(namespaces::SYSTEM_ID) => self.namespaces += 1,
                _ => self.other_entries += 1,
            },
            Part::Audit(_) => self.audit_entries += 1,
            Part::Execution(execution) => {
                self.owner = Kind::of(execution.key.kind);
                let (open, closed) = self.executions.entry(execution.key.kind).or_default();
                *(if execution.row.close_time.is_none() { open } else { closed }) += 1;
            }
            Part::Record(record) => {
                self.records += 1;
                self.record_bytes += record.bytes.len() as u64;
            }
        }
    }
}

/// A table, with a line break at its end.
impl fmt::Display for Counts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = |name: &str, value: &dyn fmt::Display| writeln!(out, "  {name:<24}{value}");
        line("namespaces", &self.namespaces)?;
        for (kind, (open, closed)) in &self.executions {
            let name = match Kind::of(*kind) {
                Some(Kind::Workflow) => "workflow runs",
                Some(Kind::Activity) => "standalone activities",
                Some(Kind::Schedule) => "schedules",
                Some(Kind::NexusOperation) => "Nexus operations",
                Some(Kind::BatchOperation) => "batch operations",
                Some(Kind::QueueSet) => {
                    line("job queues", &self.job_queues)?;
                    line("jobs", &self.jobs)?;
                    continue;
                }
                Some(Kind::EventBus) => {
                    line("events", &self.events)?;
                    continue;
                }
                Some(Kind::Stream) => {
                    line("streams", &self.streams())?;
                    continue;
                }
                Some(Kind::FunctionRun) => "function runs",
                None => "of a newer version",
            };
            line(name, &format_args!("{open} open, {closed} closed"))?;
        }
        let megabytes = self.record_bytes as f64 / 1e6;
        line("records", &format_args!("{} ({megabytes:.1} MB)", self.records))?;
        line("other registry entries", &self.other_entries)?;
        line("audit log entries", &self.audit_entries)
    }
}
