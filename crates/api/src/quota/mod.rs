//! Quotas (docs/operate/quotas.md): their RPCs, and what each call costs ([`claim`]).
//!
//! May use the node, `access`, and what the RPCs share.

mod claim;
pub(crate) mod list_quotas;
pub(crate) mod set_quota;

pub use self::claim::Claim;
pub(super) use self::claim::Counts;
