//! The arguments of `steadfast retention` (docs/operate/storage.md).

use std::time::Duration;

use clap::Subcommand;

use super::span::parse_span;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show the retention, and what a shorter one is going to delete.
    Show,
    /// Set the retention. A shorter one reaches what is stored after a day.
    Set {
        /// How long closed runs are kept, such as 30d.
        #[arg(value_parser = parse_span)]
        span: Duration,
        /// Delete what is older at once. This cannot be undone.
        #[arg(long)]
        now: bool,
        /// Do not ask. Without a terminal, --now needs this.
        #[arg(short, long)]
        yes: bool,
    },
    /// Take back a shorter retention that waits.
    Undo {
        /// That of the audit log, and not of a namespace.
        #[arg(long)]
        audit_log: bool,
    },
    /// Let a shorter retention that waits delete now. This cannot be undone.
    Apply {
        /// That of the audit log, and not of a namespace.
        #[arg(long)]
        audit_log: bool,
        /// Do not ask. Without a terminal, the command needs this.
        #[arg(short, long)]
        yes: bool,
    },
}
