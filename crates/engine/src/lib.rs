//! The rules: pure machines, matching, list filters.
//!
//! May use `proto`, `sdk-failures`, `text`, `filter` and pure libraries: no tokio, no async, no I/O, no clock, no randomness, no log lines.
//! Time, random numbers and ids are arguments. Only this crate decides what an input does to an execution.
//!
//! Its layers, from the bottom. Each may use those before it, and `cargo xtask tidy` checks that.
//!
//! 1. [`values`]: times, ids, limits, and the stored formats.
//! 2. [`search`]: search attributes and filters. [`routing`]: which worker gets a task.
//! 3. `machine`: what all machines take and return. It knows none of them.
//! 4. [`owned_rows`]: what job queues and the event bus share.
//! 5. [`workflows`], [`jobs`], [`events`] and [`streams`]: the machines. None of them uses another.
//! 6. [`execution`]: one interface to executions of every kind, and how to add a kind.
//! 7. [`explain`]: why an execution is not progressing, in a sentence.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod events;
pub mod execution;
pub mod explain;
pub mod jobs;
mod machine;
pub mod owned_rows;
pub mod routing;
pub mod search;
pub mod streams;
#[cfg(test)]
mod tests;
pub mod values;
pub mod workflows;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::routing::deployment;
use crate::search::search_attributes;
use crate::values::limits;
use crate::values::rejection::Rejection;

/// What a step must know about its namespace.
#[derive(Clone, Debug)]
pub struct Namespace {
    pub id: Uuid,
    pub name: Arc<str>,
    /// How long closed runs are kept.
    pub retention: Duration,
    /// Whether an archive keeps them beyond that.
    pub is_archived: bool,
    /// The custom search attributes registered in it.
    pub search_attributes: BTreeMap<String, search_attributes::SearchAttributeType>,
}

/// The environment of a step, which the step does not change.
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
