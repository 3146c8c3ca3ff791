//! What the pages of one queue share: its name, its actions, and the links between them.

use crate::kit::component::name;
use crate::kit::view::View;
use crate::kit::words::number;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, Explanation};
use proto::steadfast::jobs::v1::Queue;
use runbooks::Runbook;

use super::calls::{queue_address, queue_name};
use super::change::Change;
use super::state::signed;

/// `current` is the last part of the page's path, and empty for the jobs.
pub(super) fn head(view: &View, queue: &Queue, workers: usize, current: &str) -> Html {
    let path = queue_address(view);
    let pages = [
        ("", "Jobs", None),
        ("/groups", "Groups", None),
        ("/schedulers", "Schedulers", Some(queue.schedulers)),
        ("/workers", "Workers", Some(workers as u64)),
    ];
    html! {
        p.crumb { a href=(view.link(["job-queues"])) { "Job queues" } }
        div.row {
            h1 { (name::shown(&queue_name(view), 200)) }
            nav.seg.of-queue aria-label="Pages of the queue" {
                @for (ending, title, count) in pages {
                    a href={ (path) (ending) } aria-current=[(ending.trim_start_matches('/') == current).then_some("page")] {
                        (title) @if let Some(count) = count { " " (number(signed(count))) }
                    }
                }
            }
            div.row.end {
                (if queue.paused { Change::Resume } else { Change::Pause }.link(view, None))
                a.btn href={ (path) "/add" } { "Add a job…" }
            }
        }
    }
}

/// The runbook for the explanation of a job or a queue.
pub(super) fn runbook(explained: &Explanation) -> Option<Runbook> {
    let is_troubled =
        matches!(explained.condition(), Condition::Stuck | Condition::Retrying | Condition::Failed);
    let refuses =
        Runbook::for_reason(explained.reason()).filter(|runbook| *runbook == Runbook::FullDisk);
    refuses.or(is_troubled.then_some(Runbook::StuckJobs))
}
