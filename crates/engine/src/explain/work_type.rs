//! A workflow type, a job queue or a function: what trends and expected errors belong to.

use proto::steadfast::api::v1::{self as own, work_type::Name};
use smol_str::SmolStr;

use crate::values::rejection::Rejection;

/// The numbers are part of stored keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Category {
    WorkflowType = 0,
    JobQueue = 1,
    Function = 2,
    /// Only for expected errors: the events of a name that needs no listener.
    Event = 3,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkType {
    pub category: Category,
    pub name: SmolStr,
}

impl Category {
    pub fn named(self, name: impl Into<SmolStr>) -> WorkType {
        WorkType { category: self, name: name.into() }
    }
}

impl WorkType {
    /// # Errors
    /// It has no name.
    pub fn from_proto(wire: Option<&own::WorkType>) -> Result<Self, Rejection> {
        let read = wire.and_then(|wire| wire.name.as_ref()).map(|name| match name {
            Name::WorkflowType(name) => Category::WorkflowType.named(name),
            Name::JobQueue(name) => Category::JobQueue.named(name),
            Name::FunctionId(name) => Category::Function.named(name),
            Name::EventName(name) => Category::Event.named(name),
        });
        read.filter(|it| !it.name.is_empty()).ok_or_else(|| {
            Rejection::invalid("workType needs a workflowType, a jobQueue or a functionId.")
        })
    }

    pub fn to_proto(&self) -> own::WorkType {
        let variant = match self.category {
            Category::WorkflowType => Name::WorkflowType,
            Category::JobQueue => Name::JobQueue,
            Category::Function => Name::FunctionId,
            Category::Event => Name::EventName,
        };
        own::WorkType { name: Some(variant(self.name.to_string())) }
    }

    /// Stands for it in keys of the store, where a name with any length and any characters does not fit.
    pub fn key(&self) -> String {
        format!("{}-{}", self.category as u8, digest(&self.name))
    }
}

pub(super) fn digest(text: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    digest.as_ref()[..12].iter().map(|byte| format!("{byte:02x}")).collect()
}
