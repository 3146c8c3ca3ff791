//! The rules: pure machines, matching, list filters.
//!
//! May depend on `proto` and on pure libraries: no tokio, no async, no I/O, no clock, no randomness, no log lines.
//! Time, random numbers and ids are arguments. Only this crate decides what an input does to an execution.
//!
//! - [`execution`]: one interface to executions of every kind, and how to add a kind.
//! - `machine`: what all machines take and return. It knows none of them.
//! - `formats`: what is stored and sent, generated from schemas.
//! - [`workflow`]: the workflow machine, the largest part. [`activity`]: standalone activities.
//! - [`jobs`]: job queues. [`event_bus`]: events, and the flow control of functions. [`owned_rows`]: what these two share.
//! - [`function_run`]: one run of a function with steps. [`functions`]: their settings, events and expressions.
//! - [`permits`]: limits per key for workflows and activities.
//! - [`schedule`]: the schedule machine: when to start which workflow.
//! - [`deployment`]: worker deployments: their versions, and which of them a task goes to.
//! - [`matching`]: pairs ready tasks with waiting pollers.
//! - [`nexus`]: endpoints, callbacks, and the protocol's failures and links.
//! - [`visibility`]: list filters, from text to a tree.
//! - [`explain`]: why an execution is not progressing, in a sentence.
//! - [`batch`]: one operation on many executions.
//! - [`causes`]: limits chains of causes in all messages from outside.
//! - `earlier_starts`: recognises starts that are repeated after the id was used again.
//! - `downtime`: timeouts of attempts whose worker could not report.
//! - [`retry`], [`cron`], [`search_attributes`], [`limits`]: rules that several verbs share.
//! - [`saved_view`]: which views of lists a namespace may save.
//! - [`statistics`]: counts and latencies over time.
//! - [`steady_time`]: keeps time steady when the wall clock is set.
//! - [`time`], [`ids`], [`rejection`], [`spelling`]: values.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod activity;
pub mod batch;
pub mod causes;
pub mod cron;
pub mod deployment;
mod downtime;
mod earlier_starts;
pub mod event_bus;
pub mod execution;
pub mod explain;
mod formats;
pub mod function_run;
pub mod functions;
pub mod ids;
pub mod jobs;
pub mod json_tree;
pub mod limits;
mod machine;
pub mod matching;
pub mod nexus;
pub mod nexus_operation;
pub mod owned_rows;
pub mod permits;
pub mod rejection;
pub mod retry;
pub mod saved_view;
pub mod schedule;
pub mod search_attributes;
pub mod spelling;
pub mod statistics;
pub mod steady_time;
#[cfg(test)]
mod tests;
pub mod time;
pub mod visibility;
pub mod workflow;
mod zone;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::rejection::Rejection;

/// What a step must know about its namespace.
#[derive(Clone, Debug)]
pub struct Namespace {
    pub id: Uuid,
    pub name: Arc<str>,
    /// How long closed runs are kept.
    pub retention: Duration,
    /// The custom search attributes registered in it.
    pub search_attributes: BTreeMap<String, search_attributes::SearchAttributeType>,
}

/// The surroundings of a step, which the step does not change.
#[derive(Clone, Copy, Debug)]
pub struct Env<'a> {
    pub namespace: &'a Namespace,
    pub limits: &'a limits::Limits,
    /// Which versions the namespace's tasks go to.
    pub routing: &'a deployment::Routing,
    /// The namespace has reached its limit for what waits in memory for workers.
    pub memory_is_full: bool,
}

impl Env<'_> {
    /// Whether a client may add to what waits in memory for workers.
    pub(crate) fn check_memory(&self) -> Result<(), Rejection> {
        if !self.memory_is_full {
            return Ok(());
        }
        Err(Rejection::ConcurrentLimit(
            "too many updates and signals of the namespace wait for workers".to_owned(),
        ))
    }

    /// Search attributes that a client or a worker sets, checked and in the form that is stored.
    ///
    /// # Errors
    /// As [`search_attributes::validate`].
    pub fn checked_search_attributes(
        &self,
        given: &proto::temporal::api::common::v1::SearchAttributes,
    ) -> Result<
        proto::temporal::api::common::v1::SearchAttributes,
        search_attributes::SearchAttributeError,
    > {
        let custom = |name: &str| self.namespace.search_attributes.get(name).copied();
        let limits = search_attributes::Limits {
            key_count_max: self.limits.search_attributes_keys_max,
            value_bytes_max: self.limits.search_attribute_value_max,
            total_bytes_max: self.limits.search_attributes_total_max,
        };
        search_attributes::validate(given, &self.namespace.name, &custom, limits)?;
        Ok(search_attributes::with_types(given, &custom))
    }
}
