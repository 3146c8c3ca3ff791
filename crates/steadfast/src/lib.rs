//! The program, and a server for other programs to embed ([`server`]).
//!
//! This crate has the flags, the commands, the process around a server, and the list of what other programs may use. It may use all
//! other crates. `docs/internals/architecture.md` is the map.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

pub mod cli;
mod config;
mod error;
mod notice;
mod output;
mod run;
pub mod server;
mod stop;
mod storage;
pub mod store;

/// Where a server gets its time from.
pub mod clock {
    pub use ::clock::{Clock, SystemClock, Waits};
}

/// The buckets and the settings of a cold store, for [`server::ColdOptions`].
pub mod cold {
    pub use ::cold::{BucketUrl, Buckets, Credentials, Settings, object_store};
}

/// Settings with the names of Temporal's dynamic configuration.
pub mod dynamic_config {
    pub use ::server::dynamic_config::{SettingError, Settings};
}

/// A namespace, as the registry stores it.
pub mod namespaces {
    pub use node::registry::namespaces::{Entry, Record};
}

/// The settings that all nodes share.
pub mod registry {
    pub use node::registry::Entry;
}

/// Which shard has an execution.
pub mod shard {
    pub use node::shard::{slot_of, slot_of_kind};
}

/// A clock for tests of workflows.
pub mod time_skipping {
    pub use node::time_skipping::TimeSkipping;
}
