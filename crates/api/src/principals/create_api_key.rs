//! CreateApiKey. The key of a namespace's admin belongs to that namespace, and is called `key:NAMESPACE/NAME`. So the admins
//! of two namespaces never see each other's names.

use access::changes::KEY;
use access::{Role, Target, changes};
use base::secret::Secret;
use engine::values::time::{duration, is_negative};
use proto::steadfast::api::v1::{CreateApiKeyRequest, CreateApiKeyResponse, KeyPurpose};
use telemetry::call_context::CallContext;

use super::change::{AccountCall, change_accounts};
use super::grants::{author, created, stored};
use crate::about::{new_key, one_namespace};
use crate::{Call, WireError};

pub(crate) async fn handle(
    call: AccountCall<CreateApiKeyRequest>,
) -> Result<CreateApiKeyResponse, WireError> {
    let Call { frontend, request, metadata, namespace } = &call;
    changes::check_name(&request.name)?;
    let lifetime = request.lifetime.as_ref();
    if lifetime.is_some() && (is_negative(lifetime) || duration(lifetime).is_zero()) {
        return Err(WireError::invalid("The lifetime of a key must be greater than zero."));
    }
    let grants = request.grants.iter().map(|grant| stored(frontend, grant));
    let grants = grants.collect::<Result<Vec<_>, _>>()?;
    let owner = match namespace {
        _ if metadata.principal.has(Role::Admin, Target::Server) => None,
        Some(namespace) => Some(namespace),
        // A token may have a role for a name, whose namespace has come after the admission. The key must not belong to the server.
        None => return Err(WireError::namespace_not_found(one_namespace(&request.grants))),
    };
    let name = match &owner {
        Some(owner) => format!("{KEY}{}/{}", owner.record.name, request.name),
        None => format!("{KEY}{}", request.name),
    };
    if let Some(entry) = CallContext::current().audit {
        entry.set_subject(format!("Principal {name}"));
    }
    let (author, mut key) = (author(metadata), Secret::api_key());
    let mut record = author.key(name, &grants, &key);
    match request.purpose() {
        KeyPurpose::Unspecified if request.secret.is_empty() => {}
        KeyPurpose::Unspecified => {
            return Err(WireError::invalid("Only the key of an app can have a given secret."));
        }
        purpose => key = record.give_purpose(purpose, &request.secret)?,
    }
    record.owner = owner.map(|owner| owner.namespace.id.as_bytes().to_vec());
    record.expire_time = lifetime.map(|_| author.now.after(duration(lifetime)).0);
    change_accounts(&call, new_key, |all| changes::create(all, record.clone())).await?;
    let principal = created(frontend, metadata, &record.name);
    Ok(CreateApiKeyResponse { principal, key: key.expose().to_owned() })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use access::{Grant, Place, Principal};
    use proto::steadfast::api::v1 as own;
    use tonic::Code;

    use super::*;
    use crate::{Caller, Metadata};

    #[tokio::test]
    async fn the_admin_of_a_name_gets_no_key_of_the_server_if_the_namespace_comes_late() {
        let (env, name, role) = (crate::tests::env().await, "default", Role::Admin);
        let principal =
            Principal::known("jwt:a".into(), vec![Grant { place: Place::Name(name.into()), role }]);
        let grants = vec![own::Grant { namespace: name.into(), role: role.into() }];
        let call = Call {
            frontend: Arc::clone(&env.frontend),
            request: CreateApiKeyRequest { name: "ci".into(), grants, ..Default::default() },
            metadata: Arc::new(Metadata { principal, ..Metadata::of(Caller::Program) }),
            // The admission has not found it.
            namespace: None,
        };
        assert!(env.frontend.namespaces.by_name(name).is_some());
        assert_eq!(handle(call).await.unwrap_err().code, Code::NotFound);
    }
}
