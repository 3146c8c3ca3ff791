//! The RPCs about the server as a whole.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod describe_cluster;
pub(crate) mod describe_server;
pub(crate) mod get_cluster_info;
pub(crate) mod get_system_info;
pub(crate) mod list_clusters;
