//! Decides whether the new code can take the pending activities of a run, without running one.

mod probe;

use std::cell::RefCell;
use std::collections::HashMap;

use proto::temporal::api::history::v1::ActivityTaskScheduledEventAttributes;
use tokio::time::Instant;

use crate::api;
use crate::error::Result;
use crate::gaps::Gap;
use crate::history::Run;
use crate::obstacle::{Fit, Obstacle};
use crate::sdk::Barrier;
use crate::source::{ActivityWorkers, Deployed};
use crate::stand_in::{ActivityQueue, Queue, StandIn};
use crate::worker::Witness;

/// The check of activities for the runs of one task queue.
pub(crate) struct Activities<'a> {
    stand_in: &'a StandIn,
    queue: &'a Queue,
    deployed: &'a Deployed<'a>,
    witness: Option<&'a Witness>,
    /// Until then, the program may still start the worker for a task queue.
    deadline: Instant,
    /// The result of the canary, by task queue.
    refuses_poison: RefCell<HashMap<String, bool>>,
}

impl<'a> Activities<'a> {
    pub(crate) fn new(
        stand_in: &'a StandIn,
        queue: &'a Queue,
        deployed: &'a Deployed<'a>,
        witness: Option<&'a Witness>,
        deadline: Instant,
    ) -> Self {
        Self { stand_in, queue, deployed, witness, deadline, refuses_poison: RefCell::default() }
    }

    /// The result for each pending activity of an open run, with its name.
    pub(crate) async fn check(&self, run: &Run) -> Result<Vec<(String, Fit)>> {
        let mut fits = Vec::new();
        for activity in run.pending_activities() {
            let name = activity.activity_type.clone().unwrap_or_default().name;
            let fit = self.check_one(run, activity, &name).await?;
            fits.push((name, fit));
        }
        Ok(fits)
    }

    async fn check_one(
        &self,
        run: &Run,
        activity: &ActivityTaskScheduledEventAttributes,
        name: &str,
    ) -> Result<Fit> {
        let queue_name = activity.task_queue.as_ref().map_or("", |queue| &queue.name);
        let workers = || self.deployed.activity_workers(queue_name, &self.queue.name);
        let polled = self.stand_in.activity_queue(&self.queue.namespace, queue_name, self.deadline);
        let Some(queue) = polled.await else {
            return Ok(match workers().await {
                ActivityWorkers::ThisProgram => {
                    Fit::No(Obstacle::NoActivity(name.to_owned()), None)
                }
                ActivityWorkers::Others | ActivityWorkers::Unknown => {
                    Fit::Unknown(Gap::OtherWorker)
                }
            });
        };
        let Some(barrier) = queue.sdk.barrier else { return Ok(Fit::Unknown(Gap::NoBarrier)) };
        if let Some(gap) = probe::omission(activity, barrier) {
            return Ok(Fit::Unknown(gap));
        }
        let task = probe::task(run, activity, barrier);
        if barrier == Barrier::ConvertedInput && !self.passes_canary(&queue, &task).await? {
            return Ok(Fit::Unknown(Gap::NoBarrier));
        }
        let lacks_hook = queue.sdk.has_hook && !self.witness.is_some_and(Witness::is_hooked);
        Ok(match probe::fit(name, &queue.send(task).await?, barrier) {
            Fit::No(Obstacle::NoActivity(_), _) if workers().await == ActivityWorkers::Others => {
                Fit::Unknown(Gap::OtherWorker)
            }
            Fit::Yes if lacks_hook => Fit::Unknown(Gap::ArgumentCount),
            fit => fit,
        })
    }

    async fn passes_canary(
        &self,
        queue: &ActivityQueue,
        task: &api::PollActivityTaskQueueResponse,
    ) -> Result<bool> {
        if let Some(known) = self.refuses_poison.borrow().get(&queue.name) {
            return Ok(*known);
        }
        let refuses = probe::refuses_poison(&queue.send(probe::canary(task.clone())).await?);
        self.refuses_poison.borrow_mut().insert(queue.name.clone(), refuses);
        Ok(refuses)
    }
}
