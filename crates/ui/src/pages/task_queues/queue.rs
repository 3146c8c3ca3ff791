//! A task queue with all its parts: a queue for workflow tasks, one for activities and one for Nexus requests share a
//! name.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use crate::kit::words::{number, span, time};
use jiff::Timestamp;
use proto::steadfast::api::v1::{TaskQueue, TaskQueueWorker};
use proto::temporal::api::enums::v1::TaskQueueType;

/// Queues that grow by less than this in a minute are not called growing.
const GROWTH_MIN: f32 = 1.0;
/// A shorter wait for a worker is normal in a burst.
const WAIT_LONG: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    pub(crate) name: String,
    pub(super) parts: Vec<TaskQueue>,
}

/// What tasks a part of a queue has.
pub(super) fn tasks(kind: TaskQueueType) -> &'static str {
    match kind {
        TaskQueueType::Workflow | TaskQueueType::Unspecified => "workflow tasks",
        TaskQueueType::Activity => "activities",
        TaskQueueType::Nexus => "Nexus requests",
    }
}

/// The queues of a namespace: first those without a worker for their tasks, then those with the longest wait.
pub(crate) fn queues(parts: Vec<TaskQueue>) -> Vec<Queue> {
    let mut queues: Vec<Queue> = Vec::new();
    for part in parts {
        match queues.iter_mut().find(|queue| queue.name == part.name) {
            Some(queue) => queue.parts.push(part),
            None => queues.push(Queue { name: part.name.clone(), parts: vec![part] }),
        }
    }
    let order = |queue: &Queue| {
        (Reverse(queue.unserved().is_some()), Reverse(queue.oldest()), Reverse(queue.backlog()))
    };
    queues.sort_by(|one, other| {
        order(one).cmp(&order(other)).then_with(|| one.name.cmp(&other.name))
    });
    queues
}

fn is_waiting(part: &&TaskQueue) -> bool {
    part.backlog_count > 0
}

impl Queue {
    pub(crate) fn backlog(&self) -> i64 {
        self.parts.iter().map(|part| part.backlog_count).sum()
    }

    /// How long the oldest task has waited.
    pub(crate) fn oldest(&self) -> Duration {
        let waiting = self.parts.iter().filter(is_waiting);
        waiting.map(|part| span(part.backlog_age.as_ref())).max().unwrap_or_default()
    }

    /// The part whose tasks wait although no worker is there for them.
    pub(crate) fn unserved(&self) -> Option<&TaskQueue> {
        let parts = self.parts.iter().filter(|part| part.unserved);
        parts.max_by_key(|part| span(part.backlog_age.as_ref()))
    }

    /// Whether tasks wait long although workers are there for them.
    pub(super) fn is_behind(&self) -> bool {
        self.unserved().is_none() && self.workers() > 0 && self.oldest() >= WAIT_LONG
    }

    fn connected(&self) -> impl Iterator<Item = &TaskQueueWorker> {
        self.parts.iter().flat_map(|part| &part.workers).filter(|worker| worker.connected)
    }

    /// How many workers are connected.
    pub(crate) fn workers(&self) -> usize {
        self.connected().map(|worker| &worker.identity).collect::<BTreeSet<_>>().len()
    }

    /// The build of its workers, or how many there are.
    pub(super) fn build(&self) -> String {
        let builds = self.connected().map(|worker| &worker.build_id[..]);
        let builds: BTreeSet<&str> = builds.filter(|build| !build.is_empty()).collect();
        match builds.len() {
            0 => String::new(),
            1 => builds.into_iter().collect(),
            count => format!("{count} builds"),
        }
    }

    /// Tasks that are added and started in a minute.
    pub(super) fn rates(&self) -> [f32; 2] {
        let sum = |rate: fn(&TaskQueue) -> f32| self.parts.iter().map(rate).sum::<f32>() * 60.0;
        [sum(|part| part.tasks_add_rate), sum(|part| part.tasks_dispatch_rate)]
    }

    /// What else there is to know.
    pub(super) fn note(&self) -> String {
        let mut notes = Vec::new();
        if let Some(part) = self.unserved() {
            notes.push(format!("no worker for {}", tasks(part.task_queue_type())));
        }
        let [added, started] = self.rates();
        if self.backlog() > 0 && added - started >= GROWTH_MIN {
            notes.push(format!("growing by {} per minute", rate(added - started)));
        }
        let limit = self.parts.iter().filter_map(|part| part.rate_limit).reduce(f32::min);
        if let Some(limit) = limit {
            notes.push(format!("rate limit: {} per second", rate(limit)));
        }
        notes.join(", ")
    }
}

/// A rate with a decimal only if it is small.
pub(crate) fn rate(value: f32) -> String {
    if value >= 10.0 {
        return number(value.round() as i64);
    }
    let text = format!("{value:.1}");
    text.strip_suffix(".0").map(str::to_owned).unwrap_or(text)
}

/// Since when no worker has been there for a part, and the last one that was.
pub(super) fn left(part: &TaskQueue) -> (Option<Timestamp>, Option<&TaskQueueWorker>) {
    let last = part.workers.iter().max_by_key(|worker| time(worker.last_poll_time.as_ref()));
    (time(part.abandoned_time.as_ref()), last)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(
        name: &str,
        kind: TaskQueueType,
        backlog: i64,
        age: i64,
        workers: &[(&str, bool)],
    ) -> TaskQueue {
        let worker = |(identity, connected): &(&str, bool)| TaskQueueWorker {
            identity: (*identity).to_owned(),
            connected: *connected,
            build_id: format!("build of {identity}"),
            ..TaskQueueWorker::default()
        };
        TaskQueue {
            name: name.to_owned(),
            task_queue_type: kind as i32,
            backlog_count: backlog,
            backlog_age: Some(proto::Duration { seconds: age, nanos: 0 }),
            workers: workers.iter().map(worker).collect(),
            unserved: backlog > 0 && workers.iter().all(|(_, is_connected)| !is_connected),
            ..TaskQueue::default()
        }
    }

    #[test]
    fn queues_without_a_worker_come_first_then_the_longest_wait() {
        use TaskQueueType::{Activity, Workflow};
        let all = vec![
            part("idle", Workflow, 0, 0, &[("a", true)]),
            part("slow", Workflow, 5, 60, &[("b", true)]),
            part("slow", Activity, 3, 90, &[("b", true), ("c", true)]),
            part("alone", Workflow, 0, 0, &[("d", true)]),
            part("alone", Activity, 1, 2, &[("d", false)]),
            part("unused", Workflow, 0, 0, &[]),
        ];
        let queues = queues(all);
        let names: Vec<&str> = queues.iter().map(|queue| &queue.name[..]).collect();
        assert_eq!(names, ["alone", "slow", "idle", "unused"]);
        assert_eq!(queues[0].note(), "no worker for activities");
        let behind: Vec<bool> = queues.iter().map(Queue::is_behind).collect();
        assert_eq!(behind, [false, true, false, false]);
        assert_eq!(
            (queues[1].backlog(), queues[1].oldest().as_secs(), queues[1].workers()),
            (8, 90, 2)
        );
        assert_eq!((&queues[1].build()[..], &queues[2].build()[..]), ("2 builds", "build of a"));
    }

    #[test]
    fn growth_and_limits_are_noted() {
        let mut busy = part("busy", TaskQueueType::Activity, 9, 9, &[("a", true)]);
        (busy.tasks_add_rate, busy.tasks_dispatch_rate, busy.rate_limit) = (51.0, 50.0, Some(50.0));
        assert_eq!(
            queues(vec![busy])[0].note(),
            "growing by 60 per minute, rate limit: 50 per second"
        );
        assert_eq!([0.0, 1.5, 12.4, 2460.0].map(rate), ["0", "1.5", "12", "2,460"]);
    }
}
