//! Cold.
