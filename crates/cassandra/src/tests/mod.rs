//! Whole stores on simulated tables, in simulated time. The crate `conformance` has the cases that all stores share.

mod cluster;
mod copies;
mod crashes;
mod format;
mod lists;
mod outages;
mod zombies;
