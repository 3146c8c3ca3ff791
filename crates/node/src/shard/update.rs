//! Updates: the shard takes them in, and tells their callers each stage that they reach once it is durable.

use std::sync::Arc;

use bytes::Bytes;
use engine::Namespace;
use engine::execution::{Input, Kind, Reply, UpdateNews, UpdateStage};
use engine::values::rejection::Rejection;
use engine::workflows::workflow::{self, UpdateWorkflow, told_outcome};
use store::Store;
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use super::answer::News;
use super::call::{Call, UpdateAnswer, UpdateCall, UpdateWhat};
use super::cell::UpdateWaiter;
use super::history::TaskHistoryPlan;
use super::release::Release;
use super::shard::Shard;
use super::shards::{Shards, target};
use super::step::left_memory;
use super::{CallError, audit};

/// An update that its caller follows.
#[derive(Debug)]
pub struct FollowedUpdate {
    pub run_id: Uuid,
    /// Its stage, with its outcome if it has one.
    pub stage: UpdateStage,
    news: Option<mpsc::UnboundedReceiver<News>>,
}

impl FollowedUpdate {
    /// Waits for the next stage.
    ///
    /// # Errors
    /// [`CallError::Unavailable`] when the server has forgotten the update. The caller must send it again.
    pub async fn advance(&mut self) -> Result<(), CallError> {
        let news = match &mut self.news {
            Some(news) => news.recv().await,
            None => None,
        };
        let aborted = || CallError::Unavailable("workflow update was aborted".to_owned());
        self.stage = news.ok_or_else(aborted)??;
        Ok(())
    }
}

impl Shards {
    /// UpdateWorkflowExecution: takes an update, unless it is known.
    pub async fn update(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        update: UpdateWorkflow,
    ) -> Result<FollowedUpdate, CallError> {
        let what = UpdateWhat::Send(Box::new(update));
        self.call_update(namespace, workflow_id.into(), run_id, what).await
    }

    /// PollWorkflowExecutionUpdate: finds a known update.
    pub(crate) async fn find_update(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        update_id: impl Into<Arc<str>>,
    ) -> Result<FollowedUpdate, CallError> {
        let what = UpdateWhat::Find { id: update_id.into(), in_chain: run_id.is_none() };
        self.call_update(namespace, workflow_id.into(), run_id, what).await
    }

    async fn call_update(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: Arc<str>,
        run_id: Option<Uuid>,
        what: UpdateWhat,
    ) -> Result<FollowedUpdate, CallError> {
        let (answer, receiver) = oneshot::channel();
        let call = UpdateCall { what, answer };
        let target = target(namespace, Kind::Workflow, workflow_id, run_id);
        self.send(target, Call::Update(Box::new(call)));
        self.receive(receiver).await?.complete(self.store()).await
    }
}

impl UpdateAnswer {
    /// Reads the outcome, if an event tells it.
    pub(super) async fn complete(self, store: &dyn Store) -> Result<FollowedUpdate, CallError> {
        let stage = match self.history {
            Some(history) => {
                let history = history.complete(store).await?;
                let outcome = told_outcome(&history.fragments.concat());
                let missing = "history does not tell the outcome of an update";
                UpdateStage::Completed(Box::new(outcome.ok_or_else(|| internal(missing))?))
            }
            None => self.stage,
        };
        Ok(FollowedUpdate { run_id: self.run_id, stage, news: self.news })
    }
}

fn internal(message: &str) -> CallError {
    CallError::Rejected(Rejection::Internal(message.to_owned()))
}

impl Shard {
    pub(super) fn update(&mut self, namespace: &Arc<Namespace>, run_id: Uuid, call: UpdateCall) {
        let UpdateCall { what, answer } = call;
        let (update_id, stage) = match what {
            UpdateWhat::Send(update) => {
                let id = update.id().into();
                let input = Input::Workflow(workflow::Input::Update(update));
                let (reply, commit) = self.handle(namespace, run_id, input);
                self.after_step(run_id, commit);
                let stage = reply.and_then(|reply| match reply {
                    Reply::Update(stage) => Ok(stage),
                    _ => Err(internal("an update was answered with something else")),
                });
                (id, stage)
            }
            UpdateWhat::Find { id, in_chain } => {
                let cell = self.cache.get(run_id).ok_or_else(left_memory);
                let stage = cell.and_then(|cell| {
                    cell.state.update_stage(&id, in_chain).map_err(CallError::Rejected)
                });
                (id, stage)
            }
        };
        let followed = stage
            .and_then(|stage| self.follow_update(run_id, update_id, stage).ok_or_else(left_memory));
        self.answer(self.last_commit(run_id), answer, followed);
    }

    /// The answer to the caller of an update at this stage.
    pub(super) fn follow_update(
        &mut self,
        run_id: Uuid,
        update_id: Arc<str>,
        stage: UpdateStage,
    ) -> Option<UpdateAnswer> {
        let cell = self.cache.get_mut(run_id)?;
        if stage == UpdateStage::Admitted {
            audit::keep_for_update(cell, &mut self.pipeline, &update_id);
        }
        let history = match stage {
            UpdateStage::CompletedAt(id) => Some(TaskHistoryPlan::of(cell, id, id, Bytes::new())),
            _ => None,
        };
        let news = matches!(stage, UpdateStage::Admitted | UpdateStage::Accepted).then(|| {
            let (news, receiver) = mpsc::unbounded_channel();
            cell.waiting_mut().updates.push(UpdateWaiter { update_id, news });
            receiver
        });
        Some(UpdateAnswer { run_id, stage, history, news })
    }

    /// Tells the callers of updates which stages a step has brought.
    pub(super) fn tell_updates(&mut self, run_id: Uuid, news: Vec<UpdateNews>) {
        for UpdateNews { update_id, stage } in news {
            let Some(cell) = self.cache.get_mut(run_id) else { return };
            let commit = cell.last_commit;
            let Some(waiting) = &mut cell.waiting else { return };
            let of_it = waiting.updates.iter().filter(|waiter| waiter.update_id == update_id);
            let callers: Vec<_> = of_it.map(|waiter| waiter.news.clone()).collect();
            if stage != UpdateStage::Accepted {
                waiting.updates.retain(|waiter| waiter.update_id != update_id);
            }
            for caller in callers {
                self.hold(commit, Release::UpdateNews(caller, stage.clone()));
            }
        }
    }
}
