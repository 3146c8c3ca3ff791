//! The arguments of `steadfast retention` (docs/operate/storage.md).

use std::time::Duration;

use clap::Subcommand;

use super::span::parse_span;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show the retention period, and what a pending reduction will delete.
    Show,
    /// Set the retention period. A reduction applies to existing data after one day.
    Set {
        /// How long to keep closed runs, such as 30d.
        #[arg(value_name = "DURATION", value_parser = parse_span)]
        span: Duration,
        /// Delete older data immediately. This cannot be undone.
        #[arg(long)]
        now: bool,
        /// Skip the confirmation prompt. Required for --now without a terminal.
        #[arg(short, long)]
        yes: bool,
    },
    /// Cancel a pending reduction of the retention period.
    Undo {
        /// Act on the audit log's retention instead of a namespace's.
        #[arg(long)]
        audit_log: bool,
    },
    /// Apply a pending reduction now, deleting older data. This cannot be undone.
    Apply {
        /// Act on the audit log's retention instead of a namespace's.
        #[arg(long)]
        audit_log: bool,
        /// Skip the confirmation prompt. Required without a terminal.
        #[arg(short, long)]
        yes: bool,
    },
}
