//! `steadfast doctor`: would a server start here, and is the one that runs well? It changes nothing.
//!
//! `facts` and `ask` gather the facts, and `rules` decides what they mean. `database` has the rules for PostgreSQL,
//! `keyspace` checks Cassandra, `cold` the buckets, `outbox` the application's database, and `memory` the memory limit.

mod ask;
mod cold;
mod database;
mod facts;
mod keyspace;
mod memory;
mod outbox;
mod rules;

use std::fmt::Write;

use node::levels::NewerData;
use transfer::newer_data;
use ui::Runbook;

use super::json::{document, given, object};
use super::page::{Style, printable};
use super::runbook;
use crate::config::Doctor;

/// What a rule says about the facts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    weight: Weight,
    text: String,
    todo: String,
    runbook: Option<Runbook>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// Something must be done.
    Urgent,
    /// Good to know.
    Note,
    Fine,
}

impl Finding {
    fn fine(text: impl Into<String>) -> Self {
        Self { weight: Weight::Fine, text: text.into(), todo: String::new(), runbook: None }
    }

    fn note(text: impl Into<String>, todo: impl Into<String>) -> Self {
        Self { weight: Weight::Note, text: text.into(), todo: todo.into(), runbook: None }
    }

    fn urgent(text: impl Into<String>, todo: impl Into<String>) -> Self {
        Self { weight: Weight::Urgent, text: text.into(), todo: todo.into(), runbook: None }
    }

    fn of_newer_data(newer: NewerData) -> Self {
        Self::urgent(format!("{newer}."), "No server of this version starts on this store.")
            .see(Runbook::Upgrade)
    }

    fn see(self, runbook: Runbook) -> Self {
        Self { runbook: Some(runbook), ..self }
    }

    pub(super) fn is_urgent(&self) -> bool {
        self.weight == Weight::Urgent
    }
}

/// Examines what a server with these settings would use.
pub(super) async fn examine(flags: &Doctor) -> Vec<Finding> {
    let facts = facts::gather(flags).await;
    let newer = Vec::from_iter(check_levels(flags).await.err().map(Finding::of_newer_data));
    let memory = memory::findings(flags, &facts).await;
    let (cold, outbox) =
        (cold::findings(&flags.dev, &facts).await, outbox::findings(&flags.dev).await);
    [newer, rules::findings(&facts), memory, cold, outbox].concat()
}

/// `keyspace` does this for Cassandra.
async fn check_levels(Doctor { dev, .. }: &Doctor) -> Result<(), NewerData> {
    match dev.store.postgres_again() {
        Some(address) => newer_data::check_postgres(&address).await,
        None => dev.database().map_or(Ok(()), newer_data::check_file),
    }
}

pub(super) fn json(findings: &[Finding]) -> String {
    let one = |finding: &Finding| {
        let level = match finding.weight {
            Weight::Urgent => "fix",
            Weight::Note => "note",
            Weight::Fine => "ok",
        };
        let runbook = finding.runbook.map(Runbook::name);
        object! { "level": level, "text": finding.text, "todo": given(&finding.todo), "runbook": runbook }
    };
    let needs_attention = findings.iter().any(Finding::is_urgent);
    let findings = Vec::from_iter(findings.iter().map(one));
    document(&object! { "needsAttention": needs_attention, "findings": findings })
}

/// What must be done comes first.
pub(super) fn page(findings: &[Finding], style: Style) -> String {
    let mut page = String::new();
    let mut sorted: Vec<_> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.weight);
    for finding in sorted {
        let mark = match finding.weight {
            Weight::Urgent => style.red("fix "),
            Weight::Note => style.bold("note"),
            Weight::Fine => style.dim("ok  "),
        };
        // Writing to a string cannot fail.
        let _ = writeln!(page, "{mark}  {}", printable(&finding.text));
        if !finding.todo.is_empty() {
            let _ = writeln!(page, "      {}", printable(&finding.todo));
        }
        if let Some(help) = finding.runbook {
            let _ = writeln!(page, "      Runbook: {}", runbook::command(help));
        }
    }
    let urgent = findings.iter().filter(|finding| finding.is_urgent()).count();
    let end = match urgent {
        0 => "Nothing must be done.".to_owned(),
        _ => format!("{} must be done.", text::counted(urgent, "thing")),
    };
    let _ = writeln!(page, "\n{}", style.bold(&end));
    page
}
