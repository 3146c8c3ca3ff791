//! Workers for activity tasks. They record each task, fail as planned, and sometimes drop a task as if they had
//! crashed.

use std::sync::Arc;
use std::time::Duration;

use client::payload;
use proto::temporal::api::workflowservice::v1::{
    PollActivityTaskQueueResponse, RecordActivityTaskHeartbeatRequest,
    RespondActivityTaskCompletedByIdRequest, RespondActivityTaskFailedRequest,
};
use tokio::task::JoinSet;
use tonic::Code;

use super::context::Context;
use super::decide::ActivityInput;
use super::ledger::{Attempt, Outcome};
use crate::api;
use crate::random::Random;

pub(super) fn start(context: &Arc<Context>, name: &str, pollers: usize, tasks: &mut JoinSet<()>) {
    for poller in 0..pollers {
        let random = Random::named(context.seed, &format!("{name}/{poller}"));
        tasks.spawn(poll(Arc::clone(context), name.to_owned(), random));
    }
}

async fn poll(context: Arc<Context>, name: String, mut random: Random) {
    loop {
        let request = api::poll_activity(&context.queue, &name);
        let polled = context.call_once(request).await;
        if let Some(task) = polled.ok().filter(|task| !task.task_token.is_empty()) {
            handle(&context, task, Random::new(random.draw())).await;
        }
    }
}

/// An attempt that this worker executes now.
struct RunningAttempt<'a> {
    context: &'a Context,
    task: &'a PollActivityTaskQueueResponse,
    workflow_id: String,
    run_id: String,
    nonce: String,
}

pub(super) async fn handle(
    context: &Context,
    task: PollActivityTaskQueueResponse,
    mut random: Random,
) {
    context.ledger.count("activity tasks handed out");
    let execution = task.workflow_execution.clone().unwrap_or_default();
    let running = RunningAttempt {
        context,
        task: &task,
        workflow_id: execution.workflow_id,
        run_id: execution.run_id,
        nonce: format!("{:016x}", random.draw()),
    };
    let Some(input) = payload::to_json::<ActivityInput>(task.input.as_ref()) else {
        return running.finding("the task has no input");
    };
    running.check_heartbeat_details();
    if !context.ledger.handed_out(
        &running.workflow_id,
        &running.run_id,
        &task.activity_id,
        task.attempt,
        &running.nonce,
    ) {
        return;
    }
    if input.activity.once && task.attempt > 1 {
        running.finding("a second attempt of an activity with maximum_attempts 1");
    }
    if random.percent(30) {
        running.heartbeat().await;
    }
    // With this pause, some activities are running when the server is killed.
    tokio::time::sleep(Duration::from_millis(random.below(40))).await;
    if random.percent(2) {
        // This worker behaves as if it had crashed.
        return context.ledger.count("activity tasks dropped");
    }
    if task.attempt <= input.activity.failures {
        running.fail().await;
    } else if random.percent(10) {
        running.complete_by_id().await;
    } else {
        running.complete(random.percent(10)).await;
    }
}

impl RunningAttempt<'_> {
    fn finding(&self, text: &str) {
        let (id, attempt) = (&self.task.activity_id, self.task.attempt);
        self.context.ledger.finding(format!(
            "{} {}: activity {id}, attempt {attempt}: {text}",
            self.workflow_id, self.run_id
        ));
    }

    fn note(&self, change: impl FnOnce(&mut Attempt)) {
        let (run_id, id) = (&self.run_id, &self.task.activity_id);
        self.context.ledger.attempt(run_id, id, &self.nonce, change);
    }

    /// Checks that the attempt gets the last acknowledged heartbeat of earlier attempts.
    fn check_heartbeat_details(&self) {
        let shown: Option<String> = payload::to_json(self.task.heartbeat_details.as_ref());
        let problem = {
            let facts = self.context.ledger.facts();
            let key = (self.run_id.clone(), self.task.activity_id.clone());
            let known = facts.activities.get(&key).map_or(&[][..], Vec::as_slice);
            heartbeat_before(self.task.attempt, known)
                .filter(|last| shown.as_deref() != Some(*last))
                .map(|last| format!("gets heartbeat {shown:?}, not {last:?}"))
        };
        if let Some(problem) = problem {
            self.finding(&problem);
        }
    }

    async fn heartbeat(&self) {
        let request = RecordActivityTaskHeartbeatRequest {
            namespace: api::NAMESPACE.to_owned(),
            task_token: self.task.task_token.clone(),
            details: Some(payload::of_json(&self.nonce)),
            identity: String::from("worker"),
            ..Default::default()
        };
        self.note(|attempt| attempt.heartbeat_unknown = true);
        let answer = self.context.call_once(request).await;
        if answer.is_ok() {
            self.context.ledger.acknowledged("heartbeats");
            self.note(|attempt| {
                attempt.heartbeat_unknown = false;
                attempt.heartbeat = Some(self.nonce.clone());
            });
        }
    }

    async fn complete(&self, twice: bool) {
        let result = Some(payload::of_json(&self.nonce));
        let request = api::activity_completion(self.task.task_token.clone(), result);
        let (answer, _) = self.context.call_until_answered(&request).await;
        match answer {
            Ok(_) => self.completed(),
            // The attempt has timed out, or the server accepted an earlier try.
            Err(status) if status.code() == Code::NotFound => return,
            Err(status) => return self.finding(&format!("completion: {status}")),
        }
        if twice {
            let again = self.context.call_once(request);
            if again.await.is_ok() {
                self.finding("the server accepted a second completion");
            }
        }
    }

    async fn complete_by_id(&self) {
        let request = RespondActivityTaskCompletedByIdRequest {
            namespace: api::NAMESPACE.to_owned(),
            workflow_id: self.workflow_id.clone(),
            run_id: self.run_id.clone(),
            activity_id: self.task.activity_id.clone(),
            result: Some(payload::of_json(&self.nonce)),
            identity: String::from("worker"),
            ..Default::default()
        };
        self.note(|attempt| attempt.by_id = true);
        // This call is not retried: after a crash, a retry could complete another attempt.
        let answer = self.context.call_once(request).await;
        if answer.is_ok() {
            self.completed();
        }
    }

    fn completed(&self) {
        self.context.ledger.acknowledged("activities completed");
        self.note(|attempt| attempt.outcome = Outcome::Completed);
    }

    async fn fail(&self) {
        let request = RespondActivityTaskFailedRequest {
            namespace: api::NAMESPACE.to_owned(),
            task_token: self.task.task_token.clone(),
            failure: Some(api::application_failure("as planned")),
            identity: String::from("worker"),
            ..Default::default()
        };
        let (answer, _) = self.context.call_until_answered(&request).await;
        match answer {
            Ok(_) => {
                self.context.ledger.acknowledged("activities failed");
                self.note(|attempt| attempt.outcome = Outcome::Failed);
            }
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => self.finding(&format!("failure: {status}")),
        }
    }
}

/// The heartbeat that an attempt must get, if that is certain. A cluster may deliver an attempt after a later one, so the
/// order of `known` means nothing.
fn heartbeat_before(attempt: i32, known: &[Attempt]) -> Option<&str> {
    let earlier = known.iter().filter(|other| other.attempt < attempt);
    let last = earlier
        .filter(|other| other.heartbeat.is_some() || other.heartbeat_unknown)
        .max_by_key(|other| other.attempt)?;
    last.heartbeat.as_deref().filter(|_| !last.heartbeat_unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_earlier_attempts_count_in_whatever_order_they_came() {
        let known =
            [(3, None), (2, Some("two")), (1, Some("one"))].map(|(attempt, heartbeat)| Attempt {
                attempt,
                nonce: String::new(),
                outcome: Outcome::Unknown,
                by_id: false,
                heartbeat: heartbeat.map(str::to_owned),
                heartbeat_unknown: heartbeat.is_none(),
            });
        let wanted = [1, 2, 3, 4].map(|attempt| heartbeat_before(attempt, &known));
        assert_eq!(wanted, [None, Some("one"), Some("two"), None]);
    }
}
