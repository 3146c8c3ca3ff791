//! Explains a schedule, with the run that it depends on.

use engine::execution::{Execution, Kind, job_queue};
use engine::explain::{self, Surroundings};
use engine::jobs::api::JobKey;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::Explanation;
use tonic::Code;

use super::surroundings::Around;
use crate::{WireError, schedule};

/// Explains a schedule, after the workflow that it started last. `asks` allows queries to the code of this workflow.
pub(crate) async fn schedule_of(
    around: Around<'_>,
    id: &str,
    server: &Surroundings,
    asks: bool,
) -> Result<Explanation, WireError> {
    let now: Timestamp = around.frontend.node.clock.read().wall();
    let look = move |state: &Execution| {
        Some(engine::workflows::schedule::describe(state.schedule()?, now))
    };
    let shards = &around.frontend.node.shards;
    let id = schedule::id(id);
    let described = shards.read_execution(around.namespace, Kind::Schedule, id, None, look).await?;
    let described =
        described.ok_or_else(|| WireError::not_found("schedule not found".to_owned()))??;
    let info = described.info.clone().unwrap_or_default();
    let last = match explain::schedule_depends_on(&info) {
        Some(last) => {
            let why = match job_queue(&last.run_id) {
                Some(queue) => {
                    let key = JobKey { queue: queue.to_owned(), id: last.workflow_id.clone() };
                    Some(around.job(&key, server).await)
                }
                // A run that continued as new is not the last one: the question is how things stand now.
                None => {
                    around.workflows(vec![(&last.workflow_id, None, asks)], server, 1).await.pop()
                }
            };
            match why {
                Some(Err(error)) if error.code == Code::NotFound => None,
                // A run that has ended may be cold. The schedule itself knows whether it has failed.
                Some(Err(_))
                    if info.running_workflows.is_empty() && around.frontend.cold.is_some() =>
                {
                    None
                }
                // After another error, the schedule would seem to be fine.
                why => why.transpose()?,
            }
        }
        None => None,
    };
    Ok(explain::schedule(&described, last.as_ref(), server))
}
