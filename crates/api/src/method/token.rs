//! The tokens by which workers name their tasks.

use bytes::Bytes;
use engine::execution::token::{
    ActivityTaskToken, NexusTaskToken, QueryTaskToken, WorkflowTaskToken,
};
use engine::execution::{Kind, token};
use engine::values::rejection::Rejection;
use uuid::Uuid;

use crate::about::About;

/// A decoded task token.
pub(crate) trait Token: Sized + Send + 'static {
    /// Decodes a token. Also returns the id of its namespace.
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection>;
    /// Some tokens only have a meaning for the server that waits for the answer. They have no subject here.
    fn about(&self) -> About<'_> {
        About::Nothing
    }
    /// That server, if it is a node of a cluster.
    fn node(&self) -> Option<Uuid> {
        None
    }
}

impl Token for WorkflowTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::workflow_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn about(&self) -> About<'_> {
        About::Execution(Kind::Workflow, &self.workflow_id)
    }
}

impl Token for ActivityTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::activity_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn about(&self) -> About<'_> {
        let kind = u8::try_from(self.kind).ok().and_then(Kind::of);
        About::Execution(kind.unwrap_or(Kind::Workflow), &self.id)
    }
}

impl Token for QueryTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::query_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn node(&self) -> Option<Uuid> {
        Uuid::from_slice(&self.node).ok()
    }
}

impl Token for NexusTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::nexus_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn node(&self) -> Option<Uuid> {
        Uuid::from_slice(&self.node).ok()
    }
}

fn with_id<T>(token: T, id: fn(&T) -> &Bytes) -> (T, Uuid) {
    let id = token::id(id(&token));
    (token, id)
}

/// A task that a worker got from a poll for workflow tasks.
pub(crate) enum HeldTask {
    Workflow(WorkflowTaskToken),
    Query(QueryTaskToken),
}

impl Token for HeldTask {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        match QueryTaskToken::read(bytes) {
            Ok((token, id)) => Ok((Self::Query(token), id)),
            Err(_) => WorkflowTaskToken::read(bytes).map(|(token, id)| (Self::Workflow(token), id)),
        }
    }

    fn about(&self) -> About<'_> {
        match self {
            Self::Workflow(token) => token.about(),
            Self::Query(token) => token.about(),
        }
    }

    fn node(&self) -> Option<Uuid> {
        match self {
            Self::Workflow(_) => None,
            Self::Query(token) => token.node(),
        }
    }
}
