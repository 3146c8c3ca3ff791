//! Scenarios with large payloads that overlap, as those of an agent do. Each reader must get each of them byte for byte.
//!
//! A payload follows from its workflow's id and its place, so a worker, a client and the last check all know what it must be.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bytes::Bytes;
use client::{parts, payload};
use futures_util::future::join;
use proto::temporal::api::command::v1::{Command, ScheduleActivityTaskCommandAttributes};
use proto::temporal::api::common::v1::{Payloads, RetryPolicy};
use proto::temporal::api::enums::v1::{EventType, WorkflowIdReusePolicy};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use crate::api;
use crate::random::Random;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis, lock};

const QUEUE: &str = "large";
const TASK_TIME: Millis = 2_000;
/// How many activities a workflow has. The first two begin together.
const STEPS: usize = 3;
/// The places of the payloads that are no inputs of activities.
const START: usize = STEPS;
const SIGNAL: usize = STEPS + 1;
const RESULTS: usize = STEPS + 2;
/// What all payloads of a workflow share, and what each place adds.
const SHARED_BYTES: usize = 18 << 10;
const ADDED_BYTES: usize = 1 << 10;
/// The signal that lets a workflow complete.
const END: &str = "end";

pub(super) struct LargePayloads {
    caller: Caller,
    /// The workflow id and the run id of each run.
    runs: Mutex<Vec<(String, String)>>,
}

impl LargePayloads {
    pub(super) fn new(caller: Caller) -> Self {
        Self { caller, runs: Mutex::default() }
    }

    pub(super) async fn work(&self) {
        join(self.poll_workflow_tasks(), self.poll_activities()).await;
    }

    pub(super) async fn play(&self, id: &str) -> Option<()> {
        let caller = &self.caller;
        let start = StartWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_task_timeout: parts::millis_of(TASK_TIME),
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..api::start(QUEUE, id, Some(large(id, START)))
        };
        let mut run_id = caller.must(id, &start).await?.run_id;
        caller.sleep(caller.one_of(&[0, 50, 300])).await;
        self.signal(id, "note", Some(large(id, SIGNAL))).await?;
        caller.sleep(caller.one_of(&[100, 500, 1_500])).await;
        if caller.percent(50) {
            run_id = self.reset(id, run_id).await?;
        }
        self.signal(id, END, None).await?;
        let mut request = GetWorkflowExecutionHistoryRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::await_close(id, &run_id, &Bytes::new())
        };
        let end = loop {
            let page = caller.must(id, &request).await?;
            match page.history.and_then(|mut history| history.events.pop()) {
                Some(event) => break event.event_type(),
                None => request.next_page_token = page.next_page_token,
            }
        };
        let is_completed = end == EventType::WorkflowExecutionCompleted;
        caller.check(is_completed, id, format_args!("it has ended with {end:?}"));
        caller.count("workflows with large payloads");
        lock(&self.runs).push((id.to_owned(), run_id));
        Some(())
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let runs = lock(&self.runs).clone();
        for (id, run_id) in runs {
            self.compare(&id, &self.history(&id, &run_id, Bytes::new()).await?);
        }
        Some(())
    }

    async fn signal(&self, id: &str, name: &str, input: Option<Payloads>) -> Option<()> {
        let request = SignalWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::signal(id, name, input)
        };
        self.caller.must(id, &request).await.map(drop)
    }

    /// Resets a run to any of its workflow tasks, if it has had one. Returns the run that is open then.
    async fn reset(&self, id: &str, run_id: String) -> Option<String> {
        let events = self.history(id, &run_id, Bytes::new()).await?;
        self.compare(id, &events);
        let tasks = events.iter().filter(|it| it.event_type() == EventType::WorkflowTaskCompleted);
        let points = Vec::from_iter(tasks.map(|event| event.event_id));
        if points.is_empty() {
            return Some(run_id);
        }
        let request = ResetWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution: parts::execution(id, &run_id),
            reason: String::from("as planned"),
            workflow_task_finish_event_id: self.caller.one_of(&points),
            request_id: parts::request_id(),
            ..Default::default()
        };
        lock(&self.runs).push((id.to_owned(), run_id));
        self.caller.count("resets of runs with large payloads");
        Some(self.caller.must(id, &request).await?.run_id)
    }

    /// The events from a page on.
    async fn history(&self, id: &str, run_id: &str, page: Bytes) -> Option<Vec<HistoryEvent>> {
        let mut request = GetWorkflowExecutionHistoryRequest {
            namespace: NAMESPACE.to_owned(),
            execution: parts::execution(id, run_id),
            maximum_page_size: self.caller.one_of(&[0, 0, 7]),
            next_page_token: page,
            ..Default::default()
        };
        let mut events = Vec::new();
        loop {
            let page = self.caller.must(id, &request).await?;
            events.extend(page.history.unwrap_or_default().events);
            if page.next_page_token.is_empty() {
                return Some(events);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    /// These runs are too small for lean histories, so workers get all payloads, too.
    fn compare(&self, id: &str, events: &[HistoryEvent]) {
        let mut steps = BTreeMap::new();
        for event in events {
            let (found, place) = match &event.attributes {
                Some(A::WorkflowExecutionStartedEventAttributes(a)) => (&a.input, START),
                Some(A::WorkflowExecutionSignaledEventAttributes(a)) if a.signal_name != END => {
                    (&a.input, SIGNAL)
                }
                Some(A::ActivityTaskScheduledEventAttributes(a)) => {
                    let step = a.activity_id.parse().unwrap_or_default();
                    steps.insert(event.event_id, step);
                    (&a.input, step)
                }
                Some(A::ActivityTaskCompletedEventAttributes(a)) => {
                    (&a.result, RESULTS + steps.get(&a.scheduled_event_id).unwrap_or(&0))
                }
                _ => continue,
            };
            let is_same = *found == Some(large(id, place));
            let event_id = event.event_id;
            self.caller.check(is_same, id, format_args!("event {event_id} has another payload"));
        }
    }

    async fn poll_workflow_tasks(&self) -> Option<()> {
        let poll = PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_workflow(parts::queue(QUEUE), "worker")
        };
        loop {
            let task = self.caller.must(QUEUE, &poll).await?;
            let Some(run) = task.workflow_execution else { continue };
            let (id, mut events) = (&run.workflow_id, task.history.unwrap_or_default().events);
            if !task.next_page_token.is_empty() {
                events.extend(self.history(id, &run.run_id, task.next_page_token).await?);
            }
            self.compare(id, &events);
            let request = RespondWorkflowTaskCompletedRequest {
                namespace: NAMESPACE.to_owned(),
                ..api::completion(task.task_token, decide(id, &events))
            };
            self.report(id, request);
        }
    }

    async fn poll_activities(&self) -> Option<()> {
        let poll = PollActivityTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_activity(QUEUE, "worker")
        };
        loop {
            let task = self.caller.must(QUEUE, &poll).await?;
            let Some(run) = task.workflow_execution else { continue };
            let (id, step) = (&run.workflow_id, task.activity_id.parse().unwrap_or_default());
            let is_same = task.input == Some(large(id, step));
            self.caller.check(is_same, id, format_args!("activity {step} has another input"));
            let request = RespondActivityTaskCompletedRequest {
                namespace: NAMESPACE.to_owned(),
                ..api::activity_completion(task.task_token, Some(large(id, RESULTS + step)))
            };
            self.report(id, request);
        }
    }

    /// Answers a task after a while. The worker polls on meanwhile.
    fn report<R: proto::Request + Send + Sync + 'static>(&self, id: &str, request: R)
    where
        R::Response: Send,
    {
        let (caller, id) = (self.caller.clone(), id.to_owned());
        tokio::spawn(async move {
            caller.sleep(caller.one_of(&[1, 50, 300])).await;
            caller.may(&id, &request, Code::NotFound).await
        });
    }
}

fn decide(id: &str, events: &[HistoryEvent]) -> Vec<Command> {
    let (mut scheduled, mut completed, mut may_end) = (0, 0, false);
    for event in events {
        match &event.attributes {
            Some(A::ActivityTaskScheduledEventAttributes(_)) => scheduled += 1,
            Some(A::ActivityTaskCompletedEventAttributes(_)) => completed += 1,
            Some(A::WorkflowExecutionSignaledEventAttributes(a)) => may_end |= a.signal_name == END,
            _ => {}
        }
    }
    let schedule = |step: usize| {
        let retry_policy = RetryPolicy {
            initial_interval: parts::millis_of(100),
            backoff_coefficient: 1.0,
            ..Default::default()
        };
        parts::command(ScheduleActivityTaskCommandAttributes {
            retry_policy: Some(retry_policy),
            ..parts::activity(&step.to_string(), QUEUE, Some(large(id, step)), TASK_TIME)
        })
    };
    match scheduled {
        0 => vec![schedule(0), schedule(1)],
        _ if completed < scheduled => Vec::new(),
        1..STEPS => vec![schedule(scheduled)],
        _ => Vec::from_iter(may_end.then(|| parts::complete(None))),
    }
}

/// The payload of a place. It has the shared text, something of its own in the middle, and a longer end than those before it.
fn large(id: &str, place: usize) -> Payloads {
    let mut random = Random::named(0, id);
    let mut bytes = vec![0; SHARED_BYTES + place * ADDED_BYTES];
    for word in bytes.as_chunks_mut().0 {
        // Letters, so that they compress.
        *word = (random.draw() & 0x0f0f_0f0f_0f0f_0f0f | 0x6060_6060_6060_6060).to_le_bytes();
    }
    let (head, tail) = bytes.split_at(SHARED_BYTES / 2);
    payload::of_bytes([head, &vec![b'#'; place], tail].concat().into())
}
