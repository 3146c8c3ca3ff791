//! What the engine stores, sends to other executions and gives to clients as tokens. `build.rs` generates these types
//! from the schemas in `proto/` (docs/internals/stored-formats.md). Their methods are where the rules are.

#![allow(clippy::all, rustdoc::all, unreachable_pub, unused_qualifications, unused_variables)]

use super::level::{Marked, Marks, if_set};

include!(concat!(env!("OUT_DIR"), "/formats.rs"));
include!(concat!(env!("OUT_DIR"), "/marks.rs"));

pub use steadfast::*;
