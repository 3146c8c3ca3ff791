//! Batch operations. They must continue after a crash, and call each target only once.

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
use super::{END, ended, start_workflow};
use crate::api;
use crate::workflows::Histories;
use crate::workflows::context::Context;

const PREFIX: &str = "batch-";
/// The signal that the first operation sends.
const ASKED: &str = "asked";
/// How many seconds an operation takes at least, so that faults hit some.
const DURATION: f32 = 0.3;

/// Runs a pair of operations. The first one signals each target, the second one ends it.
pub(super) async fn play(context: &Context, mark: &str, count: usize) -> Option<()> {
    let ids = Vec::from_iter((0..count).map(|target| format!("{PREFIX}{mark}-{target}")));
    let mut targets = Vec::new();
    for id in &ids {
        let run_id = start_workflow(context, SLEEPER, id).await?;
        targets.push(WorkflowExecution { workflow_id: id.clone(), run_id });
    }
    operate(context, &targets, ASKED).await;
    context.ledger().batched.extend(ids.iter().cloned());
    operate(context, &targets, END).await;
    for id in &ids {
        ended(context, id).await?;
    }
    Some(())
}

/// Starts an operation and waits until it has ended.
async fn operate(context: &Context, targets: &[WorkflowExecution], signal: &str) {
    let job = api::request_id();
    let request = StartBatchOperationRequest {
        namespace: context.namespace.clone(),
        job_id: job.clone(),
        reason: String::from("workload"),
        executions: targets.to_vec(),
        max_operations_per_second: targets.len() as f32 / DURATION,
        operation: Some(Operation::SignalOperation(BatchOperationSignal {
            signal: signal.to_owned(),
            ..Default::default()
        })),
        ..Default::default()
    };
    let (answer, repeated) = context.call_until_answered(&job, &request).await;
    match answer {
        Ok(_) => context.count("batch operations"),
        Err(status) if repeated && status.code() == Code::AlreadyExists => {}
        Err(status) => return context.problem(format!("batch operation: {status}")),
    }
    let mut backoff = context.backoff();
    loop {
        let request = DescribeBatchOperationRequest {
            namespace: context.namespace.clone(),
            job_id: job.clone(),
        };
        let answer = context.call(&job, &request).await;
        match answer {
            Ok(description) if description.state() == State::Running => {
                backoff.wait().await;
            }
            Ok(description) => {
                for problem in check_result(&description, targets.len() as i64) {
                    context.problem(format!("batch operation {job}: {problem}"));
                }
                return context.count("batch operations ended");
            }
            Err(status) => {
                return context
                    .problem(format!("batch operation {job} was acknowledged, but: {status}"));
            }
        }
    }
}

fn check_result(description: &DescribeBatchOperationResponse, targets: i64) -> Vec<String> {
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
pub(super) fn verify(context: &Context, histories: &Histories) {
    for id in &context.ledger().batched {
        let Some(events) = histories.get(id).and_then(|runs| runs.values().next()) else {
            context.problem(format!("{id}: it does not exist any more"));
            continue;
        };
        for name in [ASKED, END] {
            let times = signals(events, name);
            if times != 1 {
                context.problem(format!("{id}: a batch operation signalled it {times} times"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_must_complete_all_targets() {
        let mut description = DescribeBatchOperationResponse {
            state: State::Completed.into(),
            total_operation_count: 12,
            complete_operation_count: 12,
            ..Default::default()
        };
        assert_eq!(check_result(&description, 12), Vec::<String>::new());
        description.complete_operation_count -= 1;
        assert_eq!(check_result(&description, 12).len(), 1);
    }
}
