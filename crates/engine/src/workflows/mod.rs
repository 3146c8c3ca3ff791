//! The machines behind Temporal's API.
//!
//! - [`workflow`]: the largest one. [`activity`], [`nexus_operation`]: an activity or an operation without a workflow.
//! - [`schedule`]: when to start which workflow. [`batch`]: one operation on many executions.
//! - [`nexus`]: endpoints, callbacks, and the protocol's failures and links.
//! - [`workflow_stream`]: no machine, but how to read what a workflow publishes with Temporal's Workflow Streams.
//!
//! May use `machine` and all below it.

pub mod activity;
pub mod batch;
pub mod continuation;
pub mod nexus;
pub mod nexus_operation;
pub mod schedule;
pub mod workflow;
pub mod workflow_stream;
