//! A short help for writing filters.

use crate::kit::listing::list::List;
use maud::{Html, html};

/// Examples, and what each finds.
const EXAMPLES: [(&str, &str); 15] = [
    (
        "WorkflowType = 'OrderPayment' AND ExecutionStatus = 'Failed'",
        "Both must hold. Strings need quotes.",
    ),
    (
        "WorkflowType = 'Refund' OR WorkflowType = 'OrderPayment'",
        "One of them must hold. Use parentheses to mix AND and OR.",
    ),
    ("ExecutionStatus IN ('Failed', 'TimedOut')", "One of several values."),
    ("WorkflowId STARTS_WITH 'order-48'", "The beginning of a text."),
    ("WorkflowId CONTAINS '1009'", "A part of a text, in any letter case."),
    ("StartTime > 'in the last hour'", "Also '-15m', '2 days ago' or 'yesterday'."),
    ("StartTime > '2026-03-17 02:00'", "A date, or a date and a time, in your time zone."),
    ("StartTime > '2026-03-17T02:00:00+01:00'", "A time in another zone."),
    ("CloseTime BETWEEN '2026-03-17T00:00:00Z' AND '2026-03-18T00:00:00Z'", "Between two values."),
    ("ExecutionDuration > '1h30m'", "Spans: 90s, 10m, 1h30m, 10d."),
    ("CloseTime IS NULL", "Those that have not ended. IS NOT NULL is the opposite."),
    ("NOT TaskQueue = 'payments'", "The opposite of a condition."),
    ("SteadfastStuck = true", "Those that do not progress by themselves."),
    ("SteadfastProblemQueue = 'payments'", "Those that wait for a worker of this task queue."),
    (
        "ExecutionStatus = 'Running' ORDER BY StartTime",
        "Sorted by any column; add DESC for the largest first.",
    ),
];

/// Each example leads to its list.
pub(super) fn help(path: &str, list: &List) -> Html {
    html! {
        section.box.flow id="syntax" {
            div.row {
                h2 { "Filter syntax" }
                a.btn.bare.end href=(list.address(path)) { "Close" }
            }
            p { "A filter compares search attributes with values: those that every workflow has, and those of this namespace." }
            table.cards {
                tbody {
                    @for (query, meaning) in EXAMPLES {
                        @let example = List { query: query.to_owned(), ..List::default() };
                        tr { td.all { a href=(example.address(path)) { code { (query) } } } td.all { (meaning) } }
                    }
                }
            }
        }
    }
}
