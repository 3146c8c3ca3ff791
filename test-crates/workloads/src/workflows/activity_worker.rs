//! Workers for activity tasks. They record each task, fail as planned, and sometimes drop a task as if they had
//! crashed.

use client::payload;
use proto::temporal::api::workflowservice::v1::{
    PollActivityTaskQueueResponse, RecordActivityTaskHeartbeatRequest,
    RespondActivityTaskCompletedByIdRequest, RespondActivityTaskFailedRequest,
};
use tonic::Code;

use super::context::Context;
use super::decide::QUEUE;
use super::ledger::{Attempt, Outcome};
use super::plan::Activity;
use crate::api;

pub(super) async fn run(context: &Context) {
    while let Some(task) = context.next_activity(QUEUE).await {
        tokio::spawn(handle(context.clone(), task));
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

pub(super) async fn handle(context: Context, task: PollActivityTaskQueueResponse) {
    let execution = task.workflow_execution.clone().unwrap_or_default();
    let running = RunningAttempt {
        context: &context,
        task: &task,
        workflow_id: execution.workflow_id,
        run_id: execution.run_id,
        nonce: context.mark("attempt"),
    };
    let Some(activity) = payload::to_json::<Activity>(task.input.as_ref()) else {
        return running.problem("the task has no input");
    };
    running.check_heartbeat_details();
    if !context.ledger().handed_out(
        &running.workflow_id,
        &running.run_id,
        &task.activity_id,
        task.attempt,
        &running.nonce,
    ) {
        return running.problem("it was handed out twice");
    }
    if activity.once && task.attempt > 1 {
        running.problem("a second attempt of an activity with maximum_attempts 1");
    }
    if context.takes_risk(30) {
        running.heartbeat().await;
    }
    // With this pause, some activities are running when the server is killed.
    context.sleep(context.one_of(&[1, 20, 50, 500])).await;
    if context.takes_risk(2) {
        // This worker behaves as if it had crashed.
        return context.count("activity tasks dropped");
    }
    if task.attempt <= activity.failures {
        running.fail().await;
    } else if context.takes_risk(10) {
        running.complete_by_id().await;
    } else {
        running.complete(context.percent(10)).await;
    }
}

impl RunningAttempt<'_> {
    fn problem(&self, text: &str) {
        let (id, attempt) = (&self.task.activity_id, self.task.attempt);
        self.context.problem(format!(
            "{} {}: activity {id}, attempt {attempt}: {text}",
            self.workflow_id, self.run_id
        ));
    }

    fn note(&self, change: impl FnOnce(&mut Attempt)) {
        let (run_id, id) = (&self.run_id, &self.task.activity_id);
        self.context.ledger().attempt(run_id, id, &self.nonce, change);
    }

    /// Checks that the attempt gets the last acknowledged heartbeat of earlier attempts.
    fn check_heartbeat_details(&self) {
        let shown: Option<String> = payload::to_json(self.task.heartbeat_details.as_ref());
        let problem = {
            let ledger = self.context.ledger();
            let key = (self.run_id.clone(), self.task.activity_id.clone());
            let known = ledger.activities.get(&key).map_or(&[][..], Vec::as_slice);
            heartbeat_before(self.task.attempt, known)
                .filter(|last| shown.as_deref() != Some(*last))
                .map(|last| format!("gets heartbeat {shown:?}, not {last:?}"))
        };
        if let Some(problem) = problem {
            self.problem(&problem);
        }
    }

    async fn heartbeat(&self) {
        let request = RecordActivityTaskHeartbeatRequest {
            namespace: self.context.namespace.clone(),
            task_token: self.task.task_token.clone(),
            details: Some(payload::of_json(&self.nonce)),
            identity: String::from("worker"),
            ..Default::default()
        };
        self.note(|attempt| attempt.heartbeat_unknown = true);
        let answer = self.context.attempt(&self.workflow_id, &request).await;
        if answer.is_ok() {
            self.context.count("heartbeats");
            self.note(|attempt| {
                attempt.heartbeat_unknown = false;
                attempt.heartbeat = Some(self.nonce.clone());
            });
        }
    }

    async fn complete(&self, twice: bool) {
        let request = self.context.activity_completion(self.task.task_token.clone(), &self.nonce);
        let answer = self.context.call(&self.workflow_id, &request).await;
        match answer {
            Ok(_) => self.completed(),
            // The attempt has timed out, or the server accepted an earlier try.
            Err(status) if status.code() == Code::NotFound => return,
            Err(status) => return self.problem(&format!("completion: {status}")),
        }
        if twice {
            let again = self.context.attempt(&self.workflow_id, &request);
            if again.await.is_ok() {
                self.problem("the server accepted a second completion");
            }
        }
    }

    async fn complete_by_id(&self) {
        let request = RespondActivityTaskCompletedByIdRequest {
            namespace: self.context.namespace.clone(),
            workflow_id: self.workflow_id.clone(),
            run_id: self.run_id.clone(),
            activity_id: self.task.activity_id.clone(),
            result: Some(payload::of_json(&self.nonce)),
            identity: String::from("worker"),
            ..Default::default()
        };
        self.note(|attempt| attempt.by_id = true);
        // This call is not retried: after a crash, a retry could complete another attempt.
        let answer = self.context.attempt(&self.workflow_id, &request).await;
        if answer.is_ok() {
            self.completed();
        }
    }

    fn completed(&self) {
        self.context.count("activities completed");
        self.note(|attempt| attempt.outcome = Outcome::Completed);
    }

    async fn fail(&self) {
        let request = RespondActivityTaskFailedRequest {
            namespace: self.context.namespace.clone(),
            task_token: self.task.task_token.clone(),
            failure: Some(api::application_failure("as planned")),
            identity: String::from("worker"),
            ..Default::default()
        };
        let answer = self.context.call(&self.workflow_id, &request).await;
        match answer {
            Ok(_) => {
                self.context.count("activities failed");
                self.note(|attempt| attempt.outcome = Outcome::Failed);
            }
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => self.problem(&format!("failure: {status}")),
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
