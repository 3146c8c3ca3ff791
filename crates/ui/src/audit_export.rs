//! The audit log as a file. The page and the command line write the same bytes (docs/operate/audit-log.md#export).

use crate::kit::words::time;
use proto::steadfast::api::v1::{AuditEntry, AuditOutcome};
use serde_json::json;
use text::csv;

/// How an export of the audit log is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditFormat {
    Csv,
    /// One JSON object in each line.
    JsonLines,
}

/// The columns before the last, `repeats`, which is a number.
const TEXTS: [&str; 9] = [
    "time",
    "principal",
    "action",
    "outcome",
    "namespace",
    "subject",
    "detail",
    "address",
    "client",
];

impl AuditFormat {
    /// What comes before the entries.
    pub fn heading(self) -> String {
        match self {
            Self::Csv => csv::line(TEXTS.into_iter().chain(["repeats"]).map(str::to_owned)),
            Self::JsonLines => String::new(),
        }
    }

    /// An entry, with the end of its line.
    pub fn line(self, entry: &AuditEntry) -> String {
        // With all digits, so that times can be sorted as text.
        let time = time(entry.time.as_ref()).map(|time| format!("{time:.9}")).unwrap_or_default();
        let outcome = if entry.outcome() == AuditOutcome::Refused { "refused" } else { "done" };
        let AuditEntry { principal, action, namespace, subject, detail, address, client, .. } =
            entry;
        let texts: [&str; 9] =
            [&time, principal, action, outcome, namespace, subject, detail, address, client];
        match self {
            Self::Csv => {
                csv::line(texts.into_iter().map(str::to_owned).chain([entry.repeats.to_string()]))
            }
            Self::JsonLines => {
                let field = |(name, text)| format!("\"{name}\":{},", json!(text));
                let fields: String = TEXTS.into_iter().zip(texts).map(field).collect();
                format!("{{{fields}\"repeats\":{}}}\n", entry.repeats)
            }
        }
    }
}
