//! Quotas (docs/quotas.md): their RPCs, and what each call costs ([`claim`]).

mod claim;
pub(super) mod list_quotas;
pub(super) mod set_quota;

pub(crate) use self::claim::Claim;
pub(super) use self::claim::Counts;
