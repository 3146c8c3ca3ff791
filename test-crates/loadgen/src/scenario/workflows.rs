//! Starts, executes and checks workflows with one script in a closed loop.

use std::sync::Arc;

use super::measure;
use crate::context::Context;
use crate::error::Error;
use crate::meter::Phase;
use crate::script::Script;
use crate::starter::run_workflow;
use crate::worker::Worker;

pub(crate) async fn run(context: &Arc<Context>, script: Script) -> Result<Vec<Phase>, Error> {
    let worker = Arc::new(Worker::start(context));
    let options = &context.options;
    let once = move |context: Arc<Context>, _| {
        let worker = Arc::clone(&worker);
        async move { run_workflow(&context, &worker, script).await }
    };
    let (costs, latencies) =
        measure(options, options.processes(), &context.client, context, once).await?;
    Ok(vec![costs.timed_phase("start to result", "workflow", &latencies)])
}
