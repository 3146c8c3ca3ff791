//! Tasks and polls of the task queues of a namespace.

use std::time::Duration;

use proto::temporal::api::enums::v1::TaskQueueType;
use tokio::time::Instant;

use super::exposition::{Exposition, Labels};
use super::histogram::Histogram;
use super::names;
use super::table::Table;

/// A queue without tasks and polls loses its series after this time. A worker's poll ends every minute.
const IDLE_MAX: Duration = Duration::from_secs(10 * 60);

#[derive(Clone, Default)]
pub(super) struct Queues {
    workflow: OfType,
    activity: OfType,
    nexus: OfType,
}

/// The queues for one type of tasks.
#[derive(Clone, Default)]
struct OfType {
    queues: Table<Queue>,
    /// These sums do not fall when a queue is dropped.
    added: u64,
    started: u64,
}

#[derive(Clone, Default)]
struct Queue {
    added: u64,
    added_without_poller: u64,
    polls_succeeded: u64,
    polls_timed_out: u64,
    waits: Histogram,
}

/// The labels of a queue's gauges, which are those of its counters.
pub fn queue_labels(namespace: &Labels, (kind, name): (TaskQueueType, &str)) -> Labels {
    let queue = namespace.with("task_type", type_name(kind)).with("taskqueue", name);
    of_matching(&queue)
}

fn of_matching(queue: &Labels) -> Labels {
    queue.of("matching", "TaskQueueMgr")
}

fn type_name(kind: TaskQueueType) -> &'static str {
    match kind {
        TaskQueueType::Workflow | TaskQueueType::Unspecified => "Workflow",
        TaskQueueType::Activity => "Activity",
        TaskQueueType::Nexus => "Nexus",
    }
}

impl Queues {
    pub(super) fn task_added(&mut self, (kind, name): (TaskQueueType, &str), polled: bool) {
        let of_type = self.of_type(kind);
        of_type.added += 1;
        let queue = of_type.queues.row(&[name]);
        queue.added += 1;
        queue.added_without_poller += u64::from(!polled);
    }

    pub(super) fn poll_succeeded(
        &mut self,
        (kind, name): (TaskQueueType, &str),
        waited: Option<Duration>,
    ) {
        let of_type = self.of_type(kind);
        let queue = of_type.queues.row(&[name]);
        queue.polls_succeeded += 1;
        if let Some(waited) = waited {
            queue.waits.add(waited);
            of_type.started += 1;
        }
    }

    pub(super) fn poll_timed_out(&mut self, (kind, name): (TaskQueueType, &str)) {
        self.of_type(kind).queues.row(&[name]).polls_timed_out += 1;
    }

    fn of_type(&mut self, kind: TaskQueueType) -> &mut OfType {
        match kind {
            TaskQueueType::Workflow | TaskQueueType::Unspecified => &mut self.workflow,
            TaskQueueType::Activity => &mut self.activity,
            TaskQueueType::Nexus => &mut self.nexus,
        }
    }

    /// Drops idle queues, and returns a copy.
    pub(super) fn swept(&mut self, now: Instant) -> Self {
        for of_type in [&mut self.workflow, &mut self.activity, &mut self.nexus] {
            of_type.queues.sweep(IDLE_MAX, now);
        }
        self.clone()
    }

    pub(super) fn expose(&self, namespace: &Labels, out: &mut Exposition) {
        self.workflow.expose(type_name(TaskQueueType::Workflow), namespace, out);
        self.activity.expose(type_name(TaskQueueType::Activity), namespace, out);
        self.nexus.expose(type_name(TaskQueueType::Nexus), namespace, out);
    }
}

impl OfType {
    fn expose(&self, task_type: &str, namespace: &Labels, out: &mut Exposition) {
        let record_started = format!("Record{task_type}TaskStarted");
        if self.added > 0 {
            // These are calls between the parts of Temporal's server. Its dashboards draw them as tasks scheduled and started.
            let add = namespace.of("matching", &format!("Add{task_type}Task"));
            out.count(&names::SERVICE_REQUESTS, &add, self.added);
            let start = namespace.of("history", &record_started);
            out.count(&names::SERVICE_REQUESTS, &start, self.started);
        }
        let common = namespace.with("task_type", task_type);
        for (labels, queue) in self.queues.rows(&common, &["taskqueue"]) {
            let history = labels.of("history", &record_started);
            out.merge(&names::SCHEDULE_TO_START_LATENCY, &history, &queue.waits);
            let matching = of_matching(&labels);
            out.count(&names::TASKS_ADDED, &matching, queue.added);
            out.count(&names::NO_POLLER_TASKS, &matching, queue.added_without_poller);
            out.count(&names::POLL_SUCCESS, &matching, queue.polls_succeeded);
            out.count(&names::POLL_TIMEOUTS, &matching, queue.polls_timed_out);
        }
    }
}
