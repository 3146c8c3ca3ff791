//! The stream that a workflow has through Temporal's Workflow Streams (docs/internals/workflow-streams.md). The rules are in
//! [`engine::workflows::workflow_stream`].
//!
//! - [`chain`]: which run a read is about. [`read`](mod@read), [`describe`](mod@describe): the calls.
//! - [`follower`]: the task that reads a run for all of its readers. [`followers`]: those of this node.

mod chain;
mod describe;
mod follower;
mod followers;
mod read;

pub(crate) use self::describe::{describe, listed};
pub(crate) use self::followers::Followers;
pub(crate) use self::read::read;

const CONTENT_TYPE: &str = "application/json";
