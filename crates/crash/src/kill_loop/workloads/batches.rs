//! Batch operations. They must continue after a crash, and call each target only once.

use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::batch::v1::BatchOperationSignal;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::BatchOperationState as State;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use proto::temporal::api::workflowservice::v1::{
    DescribeBatchOperationRequest, DescribeBatchOperationResponse, StartBatchOperationRequest,
};
use tonic::Code;

use super::decide::SLEEPER;
use super::resets::signals;
use super::{END, ended, runs_of, start_workflow};
use crate::api;
use crate::error::Error;
use crate::kill_loop::context::Context;

const PREFIX: &str = "batch-";
/// The signal that the first operation sends.
const ASKED: &str = "asked";
/// The number of targets of one operation.
const TARGETS: usize = 12;
/// This is slow enough that some operations are running when the server is killed.
const PER_SECOND: f32 = 40.0;

/// Runs one pair of operations after the other. The first one signals each target, the second one ends it.
pub(super) async fn run(context: Arc<Context>) {
    let mut number = 0;
    while context.goes_on().await {
        let ids: Vec<String> =
            (0..TARGETS).map(|target| format!("{PREFIX}{number}-{target}")).collect();
        number += 1;
        let mut targets = Vec::new();
        for id in &ids {
            if let Some(run_id) = start_workflow(&context, SLEEPER, id).await {
                targets.push(WorkflowExecution { workflow_id: id.clone(), run_id });
            }
        }
        operate(&context, targets.clone(), ASKED).await;
        context.ledger.facts().batched.extend(ids.iter().cloned());
        operate(&context, targets, END).await;
        for id in &ids {
            ended(&context, id).await;
        }
    }
}

/// Starts an operation and waits until it has ended.
async fn operate(context: &Context, executions: Vec<WorkflowExecution>, signal: &str) {
    let job = api::request_id();
    let request = StartBatchOperationRequest {
        namespace: api::NAMESPACE.to_owned(),
        job_id: job.clone(),
        reason: String::from("crash-test"),
        executions,
        max_operations_per_second: PER_SECOND,
        operation: Some(Operation::SignalOperation(BatchOperationSignal {
            signal: signal.to_owned(),
            ..Default::default()
        })),
        ..Default::default()
    };
    let (answer, repeated) = context.call_until_answered(&request).await;
    match answer {
        Ok(_) => context.ledger.acknowledged("batch operations"),
        Err(status) if repeated && status.code() == Code::AlreadyExists => {}
        Err(status) => return context.ledger.finding(format!("batch operation: {status}")),
    }
    loop {
        let request = DescribeBatchOperationRequest {
            namespace: api::NAMESPACE.to_owned(),
            job_id: job.clone(),
        };
        let (answer, _) = context.call_until_answered(&request).await;
        match answer {
            Ok(description) if description.state() == State::Running => {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            Ok(description) => {
                for problem in check_result(&description) {
                    context.ledger.finding(format!("batch operation {job}: {problem}"));
                }
                return context.ledger.count("batch operations ended");
            }
            Err(status) => {
                return context
                    .ledger
                    .finding(format!("batch operation {job} was acknowledged, but: {status}"));
            }
        }
    }
}

fn check_result(description: &DescribeBatchOperationResponse) -> Vec<String> {
    let targets = TARGETS as i64;
    let counts = (
        description.total_operation_count,
        description.complete_operation_count,
        description.failure_operation_count,
    );
    if description.state() == State::Completed && counts == (targets, targets, 0) {
        return Vec::new();
    }
    vec![format!(
        "it is {:?}, its counts (total, complete, failed) are {counts:?}",
        description.state()
    )]
}

/// Checks the histories of the targets.
pub(super) async fn verify(context: &Context) -> Result<(), Error> {
    let asked = context.ledger.facts().batched.clone();
    let runs = runs_of(context, PREFIX).await?;
    for id in &asked {
        let Some((_, run_id)) = runs.iter().find(|(other, _)| other == id) else {
            context.ledger.finding(format!("{id}: it does not exist any more"));
            continue;
        };
        let events = context.history(id, run_id).await?;
        for name in [ASKED, END] {
            let times = signals(&events, name);
            if times != 1 {
                context
                    .ledger
                    .finding(format!("{id}: a batch operation signalled it {times} times"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_must_complete_all_targets() {
        let mut description = DescribeBatchOperationResponse {
            state: State::Completed.into(),
            total_operation_count: TARGETS as i64,
            complete_operation_count: TARGETS as i64,
            ..Default::default()
        };
        assert_eq!(check_result(&description), Vec::<String>::new());
        description.complete_operation_count -= 1;
        assert_eq!(check_result(&description).len(), 1);
    }
}
