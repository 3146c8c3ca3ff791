//! Changes accounts for a caller.
//!
//! A call may wait between its admission and its turn at the accounts. If it relied on its admission, an admin who keeps such calls
//! waiting could give itself a revoked role again, and a thief could replace a password that an admin has just set.

use std::sync::Arc;

use access::Accounts;
use access::changes::Writes;
use engine::values::rejection::Rejection;
use node::registry::namespaces::Entry;
use proto::Request;

use crate::rule::Rule;
use crate::{About, Call, WireError};

/// Its namespace is the one in which the call changes roles, if there is only one.
pub(super) type AccountCall<R> = Call<R, Option<Arc<Entry>>>;

/// Makes the writes that a rule of [`access::changes`] decides on. `about` is the subject of a refusal.
///
/// # Errors
/// Those of the rule and of the store. PERMISSION_DENIED if the caller was revoked after its admission.
pub(super) async fn change_accounts<R: Request>(
    Call { frontend, request, metadata, namespace }: &AccountCall<R>,
    about: fn(&R) -> About<'_>,
    decide: impl Fn(&Accounts) -> Result<Writes, Rejection>,
) -> Result<(), WireError> {
    let (rule, entry) = (Rule::admin::<R>(), namespace.as_deref());
    let is_allowed = || frontend.is_still_admitted(metadata, rule, entry);
    match frontend.access.change_if(is_allowed, decide).await? {
        true => Ok(()),
        false => Err(frontend.refuse_revoked(metadata, rule, entry, &about(request))),
    }
}
