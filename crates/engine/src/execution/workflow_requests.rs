//! Requests that only workflows support: queries, updates, and messages for another run of the same workflow. An id
//! leads only to executions of its own kind, so no other kind gets them.

use std::sync::Arc;

use bytes::Bytes;
use prost::{DecodeError, Message as _};
use uuid::Uuid;

use super::existing::of_another_kind;
use super::{Execution, Input, Stub};
use crate::machine::{
    AddressedMessage, Effect, JournalError, Kind, Message, NexusCompletion, UpdateStage,
};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow::query::{QueryTask, Route};
use crate::workflows::workflow::{self, Unstored, query};

impl Execution {
    /// Folds one more record of a workflow, or of its stub.
    ///
    /// # Errors
    /// The record is damaged, or the execution is of another kind.
    pub fn with_record(self, record: Bytes) -> Result<Self, JournalError> {
        let (id, run_id) = (Arc::clone(self.id()), self.run_id());
        match self {
            Self::Workflow(state) => {
                workflow::state::journal::fold(id, run_id, Some(state), [record])
                    .map(Self::Workflow)
            }
            Self::Stub(stub) => Ok(Self::Stub(Box::new(Stub(stub.0.with_record(record)?)))),
            other => Err(JournalError::Kind { run_id, kind: other.kind().number() }),
        }
    }

    pub fn workflow_mut(&mut self) -> Option<&mut workflow::State> {
        if let Self::Workflow(state) = self { Some(state) } else { None }
    }

    /// Whether a worker has a workflow task. The journal does not have its start yet.
    pub fn has_started_workflow_task(&self) -> bool {
        let task = self.workflow().and_then(|state| state.core.workflow_task.as_ref());
        task.is_some_and(|task| task.started.is_some())
    }

    /// Tells an execution when the database may last have lost commits.
    pub fn note_lost_commits(&mut self, at: Option<Timestamp>) {
        if let Self::Workflow(state) = self {
            workflow::note_lost_commits(state, at);
        }
    }

    /// See [`query::route`].
    ///
    /// # Errors
    /// The run cannot be queried now.
    pub fn route_query(
        &self,
        reject_condition: i32,
        deadline: Timestamp,
        one_waits: bool,
    ) -> Result<Route, Rejection> {
        query::route(self.whole_workflow()?, reject_condition, deadline, one_waits)
    }

    /// Tells a run where a query has gone.
    pub fn note_query(&mut self, route: &Route) {
        if let (Self::Workflow(state), Route::Direct(direct)) = (self, route) {
            state.volatile.had_sticky_query |= direct.sticky.is_some();
        }
    }

    /// Whether the next workflow task can include a query.
    pub fn has_task_for_query(&self) -> bool {
        self.workflow().is_some_and(query::goes_with_task)
    }

    /// The content of a task that has only a query.
    ///
    /// # Errors
    /// The execution is not a workflow, or is a stub.
    pub fn query_task(&self, sticky: bool) -> Result<QueryTask, Rejection> {
        Ok(query::task(self.whole_workflow()?, sticky))
    }

    fn whole_workflow(&self) -> Result<&workflow::State, Rejection> {
        if self.is_stub() {
            return Err(Rejection::NeedsJournal);
        }
        self.workflow().ok_or_else(of_another_kind)
    }

    /// The stage of an update in this run. With `in_chain`, earlier runs count, too.
    ///
    /// # Errors
    /// [`Rejection::UpdateNotFound`]
    pub fn update_stage(&self, update_id: &str, in_chain: bool) -> Result<UpdateStage, Rejection> {
        let find = if in_chain { workflow::update_stage_in_chain } else { workflow::update_stage };
        let stage = self.workflow_or_stub().and_then(|state| find(state, update_id));
        stage.ok_or_else(|| Rejection::UpdateNotFound { update_id: update_id.to_owned() })
    }

    /// The events that the journal does not have yet.
    pub fn unstored_events(&self) -> Unstored {
        self.workflow().map(workflow::unstored_events).unwrap_or_default()
    }

    /// The run that gets a message instead of this one.
    pub fn forwards(&self, message: &Message) -> Option<Uuid> {
        self.workflow_or_stub()?.forwards(message)
    }

    /// The run that gets the result of a Nexus operation instead of this one.
    pub fn forwards_result(&self, completion: &NexusCompletion) -> Option<Uuid> {
        self.workflow_or_stub()?.forwards_result(completion)
    }
}

impl Input {
    /// Whether it names the first run of a workflow. It is then for the current run.
    pub fn names_chain(&self) -> bool {
        let first_run = match self {
            Self::Workflow(workflow::Input::RequestCancel(request)) => {
                &request.first_execution_run_id
            }
            Self::Workflow(workflow::Input::Terminate(request)) => &request.first_execution_run_id,
            _ => return false,
        };
        !first_run.is_empty()
    }

    /// Whether it starts a workflow task. The journal does not have that start yet.
    pub fn starts_workflow_task(&self) -> bool {
        matches!(self, Self::Workflow(workflow::Input::StartWorkflowTask(_)))
    }

    /// If it completes a workflow task, the next one goes to its queue, and not back to the worker with the answer.
    pub fn decline_next_workflow_task(&mut self) {
        if let Self::Workflow(workflow::Input::WorkflowTaskCompleted(completed)) = self {
            completed.request.return_new_workflow_task = false;
        }
    }

    /// The result of a workflow's Nexus operation.
    pub fn nexus_completion(&self) -> Option<&NexusCompletion> {
        match self {
            Self::Workflow(workflow::Input::NexusOperationCompleted(completion)) => {
                Some(completion)
            }
            _ => None,
        }
    }
}

/// Tells the parent of a workflow that its child is deleted. The server sends this if the child's journal cannot be
/// read.
pub fn child_deleted(namespace_id: Uuid, parent: &str, child: &str) -> Effect {
    Effect::Send(AddressedMessage {
        // The child no longer exists when the answer comes, so the number does not matter.
        seq: 0,
        namespace_id,
        kind: Kind::Workflow,
        id: parent.to_owned(),
        run_id: None,
        message: Message::ChildDeleted(child.to_owned()),
    })
}

/// The encoded history events of a record. Only workflows have any.
///
/// # Errors
/// The record does not decode.
pub fn history_of(kind: u8, record: Bytes) -> Result<Bytes, DecodeError> {
    if Kind::of(kind) != Some(Kind::Workflow) {
        return Ok(Bytes::new());
    }
    workflow::Record::decode(record).map(|record| record.history)
}
