//! Decides the next commands of a workflow from its plan and its progress, without I/O.

use std::collections::BTreeSet;

use client::{payload, update};
use proto::temporal::api::command::v1 as wire;
use proto::temporal::api::common::v1::{Payloads, RetryPolicy, WorkflowType};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::protocol::v1::Message;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;

use super::plan::{Activity, Plan, Step};
use super::progress::{NUMBER, Progress};
use crate::api;
use crate::world::Millis;

/// The task queue of the workflows and their activities.
pub const QUEUE: &str = "workflows";
/// The timeout of a workflow task, and of an activity's attempt.
pub(super) const TASK_TIME: Millis = 3_000;

/// The answer to a workflow task.
#[derive(Debug, Default)]
pub(super) struct Decision {
    pub(super) commands: Vec<wire::Command>,
    pub(super) messages: Vec<Message>,
    /// For each query.
    pub(super) answer: Option<Payloads>,
    /// How long the worker takes, if that is not left to chance.
    pub(super) time: Option<Millis>,
    /// The errors in what the server sent.
    pub(super) problems: Vec<String>,
}

impl Decision {
    pub(super) fn add(&mut self, message: Message) {
        self.commands.push(update::place(&message));
        self.messages.push(message);
    }
}

/// The request that starts a workflow with a plan.
pub fn start(namespace: &str, plan: &Plan) -> StartWorkflowExecutionRequest {
    StartWorkflowExecutionRequest {
        namespace: namespace.to_owned(),
        workflow_task_timeout: api::millis_of(TASK_TIME),
        retry_policy: plan.fails_first.then(|| retry(3)).flatten(),
        ..api::start(QUEUE, &plan.id, Some(payload::of_json(plan)))
    }
}

/// Updates and queries get the run id, and all that the run has received.
pub(super) fn follow_plan(run_id: &str, events: &[HistoryEvent], updates: &[Message]) -> Decision {
    let mut progress = Progress::of(events);
    let mut decision = Decision::default();
    let answer = |progress: &Progress| payload::of_json(&(run_id, &progress.messages));
    for request in updates {
        progress.messages.push(request.protocol_instance_id.clone());
        decision.add(update::accept(request));
        decision.add(update::complete(&request.protocol_instance_id, answer(&progress)));
    }
    match &progress.plan {
        Some(plan) => decision.commands.extend(decide(plan, &progress)),
        None => progress.problems.push(String::from("the task has no input")),
    }
    Decision { answer: Some(answer(&progress)), problems: progress.problems, ..decision }
}

fn decide(plan: &Plan, progress: &Progress) -> Vec<wire::Command> {
    let received: BTreeSet<u64> = plan.received.union(&progress.received).copied().collect();
    let mut shapes = Vec::new();
    let mut signals_to_parent = progress.signals_to_parent.values();
    for (place, step) in plan.steps.iter().enumerate() {
        let number = plan.offset + place;
        match step {
            Step::Activities(activities) => {
                let id = |index: usize| format!("{number}.{index}");
                if !progress.activities.contains_key(&id(0)) {
                    let all = activities.iter().enumerate();
                    return all
                        .map(|(index, activity)| schedule(&id(index), *activity, plan))
                        .collect();
                }
                let ended = |index| progress.activities.get(&id(index)) == Some(&true);
                if !(0..activities.len()).all(ended) {
                    return Vec::new();
                }
                shapes.push(format!("a{}", activities.len()));
            }
            Step::Timer { millis } => match progress.timers.get(&number.to_string()) {
                None => return vec![api::start_timer(&number.to_string(), *millis)],
                Some(false) => return Vec::new(),
                Some(true) => shapes.push(String::from("t")),
            },
            Step::Signals(numbers) if !received.is_superset(numbers) => return Vec::new(),
            Step::Signals(numbers) => shapes.push(format!("s{}", numbers.len())),
            Step::Receive { count, millis } => {
                let id = number.to_string();
                let timer = progress.timers.get(&id);
                if progress.messages.len() < *count && timer != Some(&true) {
                    let unstarted = millis.filter(|_| timer.is_none());
                    return Vec::from_iter(unstarted.map(|millis| api::start_timer(&id, millis)));
                }
                shapes.push(String::from("r"));
            }
            Step::Child(child) => match progress.children.get(&child.id) {
                None => return vec![start_child(child)],
                Some(None) if progress.unsignaled.contains(&child.id) => {
                    return signal_child(child);
                }
                Some(None) => return Vec::new(),
                Some(Some(result)) => shapes.push(format!("c({result})")),
            },
            Step::SignalParent(signal) => match signals_to_parent.next() {
                None => {
                    return vec![signal_parent(
                        progress.parent.as_deref().unwrap_or_default(),
                        *signal,
                    )];
                }
                Some(false) => return Vec::new(),
                Some(true) => shapes.push(format!("p{signal}")),
            },
            Step::ContinueAsNew => {
                return vec![continue_as_new(&plan.rest(place, received))];
            }
        }
    }
    if plan.fails_first && progress.attempt == 1 {
        return vec![fail()];
    }
    let result = format!("{}:{}:{}", plan.id, plan.offset, shapes.join(","));
    vec![api::complete(Some(payload::of_json(&result)))]
}

/// The retry policy of activities, and of workflows whose first attempt fails.
pub(super) fn retry(maximum_attempts: i32) -> Option<RetryPolicy> {
    Some(RetryPolicy {
        initial_interval: api::millis_of(50),
        backoff_coefficient: 1.0,
        maximum_attempts,
        ..Default::default()
    })
}

fn schedule(id: &str, activity: Activity, plan: &Plan) -> wire::Command {
    let input = payload::of_json(&activity);
    let mut attributes = api::activity(id, QUEUE, Some(input), TASK_TIME);
    attributes.retry_policy = retry(i32::from(activity.once));
    attributes.request_eager_execution = plan.eager;
    api::command(attributes)
}

fn start_child(child: &Plan) -> wire::Command {
    api::command(wire::StartChildWorkflowExecutionCommandAttributes {
        workflow_id: child.id.clone(),
        workflow_type: Some(WorkflowType { name: String::from("CrashTest") }),
        task_queue: api::queue(QUEUE),
        input: Some(payload::of_json(child)),
        workflow_task_timeout: api::millis_of(TASK_TIME),
        ..Default::default()
    })
}

fn signal_child(child: &Plan) -> Vec<wire::Command> {
    let signal = |number: usize| wire::SignalExternalWorkflowExecutionCommandAttributes {
        execution: api::execution(&child.id, ""),
        signal_name: number.to_string(),
        ..Default::default()
    };
    (0..child.signals_from_parent()).map(signal).map(api::command).collect()
}

fn signal_parent(parent: &str, number: u64) -> wire::Command {
    api::command(wire::SignalExternalWorkflowExecutionCommandAttributes {
        execution: api::execution(parent, ""),
        signal_name: NUMBER.to_owned(),
        input: Some(payload::of_json(&number)),
        ..Default::default()
    })
}

fn continue_as_new(rest: &Plan) -> wire::Command {
    api::command(wire::ContinueAsNewWorkflowExecutionCommandAttributes {
        workflow_type: Some(WorkflowType { name: String::from("CrashTest") }),
        task_queue: api::queue(QUEUE),
        input: Some(payload::of_json(rest)),
        workflow_task_timeout: api::millis_of(TASK_TIME),
        ..Default::default()
    })
}

fn fail() -> wire::Command {
    api::command(wire::FailWorkflowExecutionCommandAttributes {
        failure: Some(api::application_failure("the first attempt fails")),
    })
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::command::v1::command::Attributes;
    use proto::temporal::api::enums::v1::CommandType;

    use super::*;

    fn plan(steps: Vec<Step>) -> Plan {
        Plan::new("w", steps)
    }

    fn kinds(plan: &Plan, progress: &Progress) -> Vec<CommandType> {
        let commands = decide(plan, progress);
        commands.iter().map(wire::Command::command_type).collect()
    }

    fn result(plan: &Plan, progress: &Progress) -> Option<String> {
        match decide(plan, progress).remove(0).attributes {
            Some(Attributes::CompleteWorkflowExecutionCommandAttributes(a)) => {
                payload::to_json(a.result.as_ref())
            }
            _ => None,
        }
    }

    #[test]
    fn the_steps_lead_to_the_planned_result() {
        let child = plan(vec![Step::SignalParent(100)]);
        let steps = vec![
            Step::Activities(vec![Activity { failures: 0, once: true }; 2]),
            Step::Timer { millis: 5 },
            Step::Child(Box::new(child.clone())),
            Step::Signals(BTreeSet::from([0, 100])),
        ];
        let plan = plan(steps);
        let mut progress = Progress { attempt: 1, ..Progress::default() };
        assert_eq!(kinds(&plan, &progress), [CommandType::ScheduleActivityTask; 2]);
        progress.activities.insert("0.0".to_owned(), true);
        progress.activities.insert("0.1".to_owned(), false);
        assert_eq!(kinds(&plan, &progress), []);
        progress.activities.insert("0.1".to_owned(), true);
        assert_eq!(kinds(&plan, &progress), [CommandType::StartTimer]);
        progress.timers.insert("1".to_owned(), true);
        assert_eq!(kinds(&plan, &progress), [CommandType::StartChildWorkflowExecution]);
        progress.children.insert(child.id.clone(), None);
        assert_eq!(kinds(&plan, &progress), []);
        progress.children.insert(child.id.clone(), Some(child.result()));
        assert_eq!(kinds(&plan, &progress), []);
        progress.received.extend([0, 100]);
        assert_eq!(result(&plan, &progress), Some(plan.result()));
    }

    #[test]
    fn a_continued_run_begins_where_the_first_one_ended() {
        let whole =
            plan(vec![Step::Timer { millis: 5 }, Step::ContinueAsNew, Step::SignalParent(100)]);
        let mut progress = Progress { attempt: 1, ..Progress::default() };
        progress.timers.insert("0".to_owned(), true);
        assert_eq!(kinds(&whole, &progress), [CommandType::ContinueAsNewWorkflowExecution]);
        let rest = whole.rest(1, BTreeSet::new());
        let mut progress = Progress { attempt: 1, ..Progress::default() };
        assert_eq!(kinds(&rest, &progress), [CommandType::SignalExternalWorkflowExecution]);
        progress.signals_to_parent.insert(5, true);
        assert_eq!(result(&rest, &progress), Some(whole.result()));
    }

    #[test]
    fn the_second_attempt_of_a_failed_workflow_completes() {
        let plan = Plan { fails_first: true, ..plan(vec![]) };
        let at = |attempt| Progress { attempt, ..Progress::default() };
        assert_eq!(kinds(&plan, &at(1)), [CommandType::FailWorkflowExecution]);
        assert_eq!(kinds(&plan, &at(2)), [CommandType::CompleteWorkflowExecution]);
    }
}
