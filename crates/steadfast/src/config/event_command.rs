//! The arguments of `steadfast event`.

use clap::{Args, Subcommand};
use jiff::Timestamp;

use super::calling::{Data, Limit, parse_text, parse_time};

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum EventCommand {
    /// Send an event.
    #[command(after_help = "\
Examples:
  steadfast event send order/paid '{\"order\": 1009}'
  steadfast event send -f events.json             whole events: one, a list, or one in each line")]
    Send(SendEvent),
    /// List or search events, the newest first.
    #[command(visible_alias = "search")]
    List(ListEvents),
    /// Show an event, and what it has done.
    Show {
        /// The id that the server has given it.
        id: String,
    },
    /// Mark the events of a name as needing no listener, so that they are not reported.
    Expect {
        /// The name of the events.
        #[arg(value_parser = parse_text)]
        name: String,
        /// Why, for others.
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct SendEvent {
    /// The event's name. Without it, --file has whole events.
    #[arg(required_unless_present = "data_file", value_parser = parse_text)]
    pub name: Option<String>,

    #[command(flatten)]
    pub data: Data,

    /// Your own id for it. For a day, a repeat with this id starts no second run.
    #[arg(long, requires = "name", value_parser = parse_text)]
    pub id: Option<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ListEvents {
    /// The same as --text.
    #[arg(value_name = "TEXT", conflicts_with = "text", value_parser = parse_text)]
    pub sought: Option<String>,

    /// Only events of this name.
    #[arg(long, value_parser = parse_text)]
    pub name: Option<String>,

    /// A part of the name or the data, in any letter case.
    #[arg(long, alias = "search", value_parser = parse_text)]
    pub text: Option<String>,

    /// A part of the server's id or of the sender's.
    #[arg(long, value_name = "TEXT", value_parser = parse_text)]
    pub id: Option<String>,

    /// A CEL expression, such as `event.data.total > 100`.
    #[arg(long = "if", value_name = "CONDITION", value_parser = parse_text)]
    pub condition: Option<String>,

    /// From this time on, such as 2h, yesterday or 2026-03-17.
    #[arg(long, alias = "since", value_name = "TIME")]
    #[arg(allow_hyphen_values = true, value_parser = parse_time)]
    pub after: Option<Timestamp>,

    /// Before this time.
    #[arg(long, alias = "until", value_name = "TIME")]
    #[arg(allow_hyphen_values = true, value_parser = parse_time)]
    pub before: Option<Timestamp>,

    /// Also the server's own events, such as inngest/function.finished.
    #[arg(long)]
    pub internal: bool,

    #[command(flatten)]
    pub limit: Limit,
}
