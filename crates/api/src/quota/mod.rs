//! Quotas (docs/operate/quotas.md): their RPCs, and what each call costs ([`cost`]).
//!
//! May use the node, `access`, and what the RPCs share.

mod cost;
pub(crate) mod list_quotas;
pub(crate) mod set_quota;

pub use self::cost::CallCost;
pub(super) use self::cost::Counts;
