//! How people find executions: [`search_attributes`], list filters ([`visibility`]), and the lists that they save ([`saved_view`]).
//!
//! May use `values`.

pub mod saved_view;
pub mod search_attributes;
pub mod visibility;
