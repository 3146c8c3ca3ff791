//! The name of a task queue, with its kind.

use std::sync::Arc;

use proto::temporal::api::enums::v1::TaskQueueType;

use super::words::{Target, Words};

/// A task queue, as an execution names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueName {
    /// The number of a [`TaskQueueType`].
    pub kind: i32,
    pub name: Arc<str>,
}

impl QueueName {
    /// Its name, with a link to its page.
    pub(super) fn link(&self) -> Words {
        Words::default().code(&*self.name).link(Target::TaskQueue(self.name.to_string()))
    }

    pub fn workflow(name: &str) -> Self {
        Self { kind: TaskQueueType::Workflow.into(), name: name.into() }
    }

    pub fn activity(name: &str) -> Self {
        Self { kind: TaskQueueType::Activity.into(), name: name.into() }
    }

    pub fn is_activity(&self) -> bool {
        self.kind == TaskQueueType::Activity as i32
    }
}
