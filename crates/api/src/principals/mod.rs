//! The RPCs about principals and their roles (docs/operate/access-control.md).
//!
//! May use the node, `access`, and what the RPCs share.

mod change;
pub(crate) mod create_api_key;
pub(crate) mod delete_principal;
pub(crate) mod describe_caller;
pub(crate) mod end_sessions;
pub(crate) mod endpoint_callers;
mod grants;
pub(crate) mod list_principals;
pub(crate) mod roles;
pub(crate) mod users;
