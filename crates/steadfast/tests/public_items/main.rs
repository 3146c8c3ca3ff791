//! Uses every public item that a release of this crate has, so this test stops compiling when a program for that release would.
//!
//! Add the items of each new release, and never change or remove one: an item that is renamed keeps a deprecated alias.
//!
//! The modules `indirect_*` have the types that this crate does not export, but that its fields and signatures lead to. A program can
//! use their fields and methods, but cannot name them. So their names and paths here may follow the code.

#![allow(deprecated)]
#![allow(dead_code, reason = "the compiler does the checks, and nothing runs")]
#![allow(clippy::type_complexity, reason = "each signature is written out")]

#[macro_use]
mod checks;

mod clock;
mod cold;
mod indirect_access;
mod indirect_cold;
mod indirect_values;
mod namespaces;
mod server;
mod store_backends;
mod store_cluster;
mod store_expiry;
mod store_filters;
mod store_interface;
mod store_packs;
mod store_site;
mod store_usage;

same_type!(::steadfast::store::Bytes, bytes::Bytes);
same_type!(::steadfast::store::Uuid, uuid::Uuid);
