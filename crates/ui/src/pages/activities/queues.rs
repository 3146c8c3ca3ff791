//! The task queues that have activities: how many of each status, and whether a worker is there.

use crate::kit::component::{icon, name};
use crate::kit::listing::count_of;
use crate::kit::listing::filter::quoted;
use crate::kit::listing::list::List;
use crate::kit::view::View;
use crate::kit::words::{counted, number, time};
use futures_util::future::join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::{ListTaskQueuesRequest, TaskQueue};
use proto::temporal::api::enums::v1::TaskQueueType;

use super::counts::counts;

/// This many queues are shown, those that wait longest first.
const QUEUES_MAX: usize = 20;

pub(super) struct Queue {
    queue: TaskQueue,
    /// The activities of this queue.
    list: List,
    by_status: Vec<(String, i64)>,
}

/// Empty if the server does not list its queues.
pub(super) async fn read(view: &View) -> Vec<Queue> {
    let request = ListTaskQueuesRequest { namespace: view.namespace.clone(), ..Default::default() };
    let found = view.call(request).await.map(|found| found.task_queues).unwrap_or_default();
    let of_activities =
        found.into_iter().filter(|queue| queue.task_queue_type() == TaskQueueType::Activity);
    let counted = of_activities.take(QUEUES_MAX).map(|queue| async move {
        let query = format!("TaskQueue = {}", quoted(&queue.name));
        let list = List { query, ..List::default() };
        let by_status = counts(view, &list).await.unwrap_or_default();
        Queue { queue, list, by_status }
    });
    // Other activities of workflows use queues, too.
    join_all(counted).await.into_iter().filter(|queue| !queue.by_status.is_empty()).collect()
}

impl Queue {
    fn count(&self, status: &str) -> i64 {
        count_of(&self.by_status, status)
    }
}

pub(super) fn table(view: &View, path: &str, queues: &[Queue]) -> Html {
    html! {
        table.cards {
            thead {
                tr { th { "Queue" } th { "Workers" } th.r { "Running" } th.r { "Paused" } th.r { "Failed" } th.r { "Completed" } }
            }
            tbody id="queues" data-live {
                @for queue in queues {
                    @let failed = queue.count("Failed") + queue.count("TimedOut");
                    tr {
                        td.all { a href=(queue.list.address(path)) { b { (name::shown(&queue.queue.name, 200)) } } }
                        td { (workers(view, queue)) }
                        td.r data-l="running" { (number(queue.count("Running"))) }
                        td.r data-l="paused" { (number(queue.count("Paused"))) }
                        td.r data-l="failed" { @if failed > 0 { b.c.is-bad { (number(failed)) } } @else { "0" } }
                        td.r data-l="completed" { (number(queue.count("Completed"))) }
                    }
                }
            }
        }
    }
}

/// How many workers are connected. It matters most if there is none, and activities wait.
fn workers(view: &View, queue: &Queue) -> Html {
    let connected = queue.queue.workers.iter().filter(|worker| worker.connected).count();
    let address = view.link(["task-queues", &queue.queue.name]);
    let since = time(queue.queue.abandoned_time.as_ref());
    html! {
        a href=(address) {
            @if connected > 0 {
                (counted(i64::try_from(connected).unwrap_or(i64::MAX), "worker"))
            } @else if queue.count("Running") > 0 {
                span.st.is-warn { (icon("s-stuck")) "no worker" @if let Some(since) = since { " since " (view.when(since)) } }
            } @else {
                "none"
            }
        }
    }
}
