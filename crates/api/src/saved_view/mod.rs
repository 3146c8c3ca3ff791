//! The RPCs about saved views of lists.

pub(crate) mod saved_views;
