//! What workers report about themselves: busy slots, CPU, and when they were last seen.

use std::collections::{BTreeMap, BTreeSet};

use crate::kit::component::chart::bar;
use crate::kit::component::{icon, name, none};
use crate::kit::listing::filter::quoted;
use crate::kit::view::View;
use crate::kit::words::{number, time};
use jiff::{SignedDuration, Timestamp};
use maud::{Html, html};
use proto::steadfast::api::v1::TaskQueue;
use proto::temporal::api::enums::v1::WorkerStatus as Status;
use proto::temporal::api::worker::v1::{WorkerHeartbeat, WorkerSlotsInfo};
use proto::temporal::api::workflowservice::v1::ListWorkersRequest;

/// How many workers a page shows.
const WORKERS_MAX: usize = 100;
/// Workers report every minute. After two reports are missing, they are called silent.
const SILENT: SignedDuration = SignedDuration::from_secs(150);
/// Polls wait for a minute, so a worker that has polled within this time is there.
const POLL: SignedDuration = SignedDuration::from_secs(75);

#[derive(Debug, Clone, Default)]
pub(super) struct Worker {
    pub(super) identity: String,
    queue: String,
    build: String,
    seen: Option<Timestamp>,
    is_gone: bool,
    /// Busy slots, and all slots. `None` if the worker does not say.
    slots: Option<[i32; 2]>,
    /// From 0 to 1.
    cpu: Option<f32>,
    tasks_per_minute: Option<i32>,
    sdk: String,
}

/// The workers of a queue, or of all queues: as they report, and as they poll. Workers that are gone come last.
pub(super) async fn workers(view: &View, queue: Option<&str>, parts: &[TaskQueue]) -> Vec<Worker> {
    let request = ListWorkersRequest {
        namespace: view.namespace.clone(),
        query: queue.map_or_else(String::new, |queue| format!("TaskQueue = {}", quoted(queue))),
        ..ListWorkersRequest::default()
    };
    // Workers that do not report are still known from their polls.
    let listed = view.call(request).await.unwrap_or_default();
    let reports = listed.workers_info.into_iter().filter_map(|info| info.worker_heartbeat);
    let parts = parts.iter().filter(|part| queue.is_none_or(|queue| queue == part.name));
    merged(reports.collect(), &parts.collect::<Vec<_>>(), view.now)
}

fn merged(reports: Vec<WorkerHeartbeat>, parts: &[&TaskQueue], now: Timestamp) -> Vec<Worker> {
    let mut workers: BTreeMap<(String, String), Worker> = BTreeMap::new();
    for report in &reports {
        let worker = reported(report, now);
        let key = (worker.queue.clone(), worker.identity.clone());
        // A process that starts again reports under the same identity.
        let is_newer = workers.get(&key).is_none_or(|old| worker.seen > old.seen);
        if is_newer {
            workers.insert(key, worker);
        }
    }
    let mut pollers = BTreeSet::new();
    for part in parts {
        for poller in &part.workers {
            let key = (part.name.clone(), poller.identity.clone());
            let is_first = pollers.insert(key.clone());
            let worker = workers.entry(key).or_insert_with(|| Worker {
                identity: poller.identity.clone(),
                queue: part.name.clone(),
                build: poller.build_id.clone(),
                is_gone: true,
                ..Worker::default()
            });
            worker.seen = worker.seen.max(time(poller.last_poll_time.as_ref()));
            // A killed worker is gone at once, whatever it reported last.
            worker.is_gone |= is_first;
            // A worker polls several parts of a queue.
            worker.is_gone &= !poller.connected;
        }
    }
    let mut workers: Vec<Worker> = workers.into_values().collect();
    workers.sort_by_key(|worker| worker.is_gone);
    workers
}

fn reported(report: &WorkerHeartbeat, now: Timestamp) -> Worker {
    let slots = [&report.workflow_task_slots_info, &report.activity_task_slots_info];
    let slots: Vec<&WorkerSlotsInfo> = slots.into_iter().flatten().collect();
    let sum = |count: fn(&WorkerSlotsInfo) -> i32| {
        slots.iter().map(|slots| count(slots).max(0)).sum::<i32>()
    };
    let [busy, free] =
        [sum(|slots| slots.current_used_slots), sum(|slots| slots.current_available_slots)];
    let seen = time(report.heartbeat_time.as_ref());
    let is_silent = seen.is_none_or(|seen| now.duration_since(seen) > SILENT);
    Worker {
        identity: report.worker_identity.clone(),
        queue: report.task_queue.clone(),
        build: report.deployment_version.clone().unwrap_or_default().build_id,
        seen,
        is_gone: is_silent || report.status() == Status::Shutdown,
        slots: (!slots.is_empty()).then_some([busy, busy + free]),
        cpu: report.host_info.as_ref().map(|host| host.current_host_cpu_usage),
        tasks_per_minute: (!slots.is_empty())
            .then(|| sum(|slots| slots.last_interval_processed_tasks)),
        sdk: format!("{} {}", report.sdk_name, report.sdk_version).trim().to_owned(),
    }
}

pub(super) fn table(view: &View, workers: &[Worker]) -> Html {
    if workers.is_empty() {
        return none("No workers", &html! { "No worker has polled within the last minutes." });
    }
    let gone = workers.iter().filter(|worker| worker.is_gone).count();
    html! {
        div.head {
            h2 { "Workers" } " "
            span.soft { (workers.len() - gone) " active" @if gone > 0 { ", " (gone) " gone" } }
        }
        table.cards {
            thead {
                tr {
                    th { "Worker" } th { "Queue" } th { "Build" } th { "Busy" } th.r { "CPU" } th.r { "Tasks/min" }
                    th.r { "Last seen" }
                }
            }
            tbody { @for worker in workers.iter().take(WORKERS_MAX) { (line(view, worker)) } }
        }
        @if workers.len() > WORKERS_MAX { p.soft { "The first " (WORKERS_MAX) " of " (workers.len()) "." } }
    }
}

fn line(view: &View, worker: &Worker) -> Html {
    let is_polling = worker.seen.is_some_and(|seen| view.now.duration_since(seen) < POLL);
    html! {
        tr {
            td.all { (name::short(&worker.identity, 40)) " " small { (name::short(&worker.sdk, 30)) } }
            td { a href=(view.link(["task-queues", &worker.queue])) { (name::short(&worker.queue, 30)) } }
            td { (name::short(&worker.build, 20)) }
            td.all {
                @if let Some([busy, all]) = worker.slots.filter(|_| !worker.is_gone) {
                    span.nw { (bar(busy.into(), all.into())) " " (number(busy.into())) " of " (number(all.into())) }
                }
            }
            td.r.nw data-l="CPU" {
                @if let Some(cpu) = worker.cpu.filter(|_| !worker.is_gone) { (format!("{:.0} %", cpu * 100.0)) }
            }
            td.r data-l="tasks/min" {
                @if let Some(tasks) = worker.tasks_per_minute.filter(|_| !worker.is_gone) { (number(tasks.into())) }
            }
            td.r.nw {
                @match worker.seen {
                    Some(seen) if worker.is_gone => {
                        span.st.is-warn { (icon("s-stuck")) "gone since " (view.when(seen)) }
                    },
                    _ if is_polling => { "now" },
                    Some(seen) => (view.when(seen)),
                    None => {},
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::steadfast::api::v1::TaskQueueWorker;
    use proto::temporal::api::worker::v1::WorkerHostInfo;

    use super::*;

    fn report(identity: &str, seen: i64, status: Status) -> WorkerHeartbeat {
        let slots = WorkerSlotsInfo {
            current_used_slots: 3,
            current_available_slots: 97,
            ..Default::default()
        };
        WorkerHeartbeat {
            worker_identity: identity.to_owned(),
            task_queue: "stock".to_owned(),
            status: status as i32,
            heartbeat_time: Some(proto::Timestamp { seconds: seen, nanos: 0 }),
            activity_task_slots_info: Some(slots),
            host_info: Some(WorkerHostInfo { current_host_cpu_usage: 0.5, ..Default::default() }),
            ..WorkerHeartbeat::default()
        }
    }

    #[test]
    fn reports_and_polls_are_one_worker() {
        let now = Timestamp::from_second(1000).unwrap();
        let poller = |identity: &str, connected| TaskQueueWorker {
            identity: identity.to_owned(),
            connected,
            last_poll_time: Some(proto::Timestamp { seconds: 999, nanos: 0 }),
            ..TaskQueueWorker::default()
        };
        let part = TaskQueue {
            name: "stock".to_owned(),
            workers: vec![poller("busy", true), poller("quiet", true), poller("left", false)],
            ..TaskQueue::default()
        };
        let reports = vec![
            report("busy", 950, Status::Running),
            report("busy", 900, Status::Shutdown),
            report("ended", 990, Status::Shutdown),
            report("silent", 800, Status::Running),
        ];
        let workers = merged(reports, &[&part], now);
        let shown: Vec<(&str, bool)> =
            workers.iter().map(|worker| (&worker.identity[..], worker.is_gone)).collect();
        let expected =
            [("busy", false), ("quiet", false), ("ended", true), ("left", true), ("silent", true)];
        assert_eq!(shown, expected);
        assert_eq!((workers[0].slots, workers[0].cpu), (Some([3, 100]), Some(0.5)));
        assert_eq!(workers[0].seen, Timestamp::from_second(999).ok());
    }
}
