//! What a node does because it is one of several (docs/operate/cluster.md). [`peers`] is how it reaches the others.
//!
//! - [`member`]: joins, runs the tasks below, and leaves.
//! - [`plan`]: decides whom to fence and which shards move. [`ownership`]: carries that out.
//! - [`pings`]: finds out which peers answer. [`sightings`]: when their shards last served.
//! - [`trouble`]: sends clients to other nodes while this one cannot serve them.
//! - [`follow`]: applies what other nodes have changed in the registry.
//! - Reports: the cluster's [`state`], the [`events`] that led to it, its [`sites`], and its [`problems`].
//!
//! May use `shard`, `registry`, `deployments`, `peers` and the store.

pub mod events;
pub mod follow;
mod member;
mod ownership;
mod pings;
mod plan;
mod problem;
pub mod problems;
mod sightings;
pub mod sites;
pub mod state;
mod trouble;

pub use self::member::Cluster;
pub use self::sightings::Sightings;
