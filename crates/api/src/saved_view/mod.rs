//! The RPCs about saved views of lists.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod saved_views;
