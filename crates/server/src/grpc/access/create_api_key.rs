//! CreateApiKey. The key of a namespace's admin belongs to that namespace, and is called `key:NAMESPACE/NAME`. So the admins
//! of two namespaces never see each other's names.

use std::sync::Arc;

use engine::time::{duration, is_negative};
use proto::steadfast::api::v1::{CreateApiKeyRequest, CreateApiKeyResponse, KeyPurpose};

use super::grants::{author, created, stored};
use crate::access::changes::{self, KEY};
use crate::access::{Role, Secret, Target};
use crate::call_context::CallContext;
use crate::grpc::{Call, WireError};
use crate::namespaces::Entry;

/// `namespace` is the one in which the key gets roles, if there is only one.
pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<CreateApiKeyRequest, Option<Arc<Entry>>>,
) -> Result<CreateApiKeyResponse, WireError> {
    changes::check_name(&request.name)?;
    let lifetime = request.lifetime.as_ref();
    if lifetime.is_some() && (is_negative(lifetime) || duration(lifetime).is_zero()) {
        return Err(WireError::invalid("The lifetime of a key must be greater than zero."));
    }
    let grants = request.grants.iter().map(|grant| stored(&frontend, grant));
    let grants = grants.collect::<Result<Vec<_>, _>>()?;
    let owner = namespace.filter(|_| !metadata.principal.has(Role::Admin, Target::Server));
    let name = match &owner {
        Some(owner) => format!("{KEY}{}/{}", owner.record.name, request.name),
        None => format!("{KEY}{}", request.name),
    };
    if let Some(entry) = CallContext::current().audit {
        entry.set_subject(format!("Principal {name}"));
    }
    let (author, mut key) = (author(&metadata), Secret::api_key());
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
    frontend.access.change(|all| changes::create(all, record.clone())).await?;
    let principal = created(&frontend, &metadata, &record.name);
    Ok(CreateApiKeyResponse { principal, key: key.expose().to_owned() })
}
