//! Jobs: starts, executes and checks standalone activities in a closed loop. There are no workflows.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::payload;

use super::measure;
use crate::context::Context;
use crate::error::Error;
use crate::meter::Phase;
use crate::script::Script;
use crate::worker::Worker;

pub(crate) async fn run(context: &Arc<Context>) -> Result<Vec<Phase>, Error> {
    let _worker = Worker::start(context);
    let options = &context.options;
    let once = |context: Arc<Context>, _| async move { run_job(&context).await };
    let (costs, latencies) =
        measure(options, options.processes(), &context.client, context, once).await?;
    Ok(vec![costs.timed_phase("start to result", "job", &latencies)])
}

/// Runs one job and checks its result. Returns the time from start to result. If the result is wrong, the ledger
/// records an anomaly, and there is no time.
async fn run_job(context: &Context) -> Option<Duration> {
    let (id, plan) = context.new_workflow(Script::Sequential { activities: 1 });
    let begun = Instant::now();
    let outcome = async {
        let run_id = context.client.start_job(&context.queue, &id, &plan).await?;
        await_outcome(context, &id, &run_id).await
    };
    let outcome = outcome.await;
    let latency = begun.elapsed();
    context.ledger.check_executions(&id, 1);
    // The worker returns its input.
    let problem = match outcome {
        Ok(result) if result == payload::of_json(&plan) => return Some(latency),
        Ok(result) => format!("the result is {result:?}"),
        Err(error) => error.to_string(),
    };
    context.ledger.anomaly(format!("{id}: {problem}"));
    None
}

async fn await_outcome(
    context: &Context,
    id: &str,
    run_id: &str,
) -> Result<proto::temporal::api::common::v1::Payloads, Error> {
    let timeout = Duration::from_secs(context.options.result_timeout);
    let wait = async {
        loop {
            match context.client.await_job(id, run_id).await {
                Ok(Some(result)) => return Ok(result),
                Ok(None) => {}
                // The long poll ended without a result: poll again.
                Err(error) if error.code() == Some(tonic::Code::DeadlineExceeded) => {}
                Err(error) => return Err(error),
            }
        }
    };
    let timed_out = |_| Error::Timeout { what: format!("the outcome of {id}"), waited: timeout };
    tokio::time::timeout(timeout, wait).await.map_err(timed_out)?
}
