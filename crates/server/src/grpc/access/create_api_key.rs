//! CreateApiKey. The key of a namespace's admin belongs to that namespace, and is called `key:NAMESPACE/NAME`. So the admins
//! of two namespaces never see each other's names.

use engine::time::{duration, is_negative};
use proto::steadfast::api::v1::{CreateApiKeyRequest, CreateApiKeyResponse, KeyPurpose};

use super::change::{AccountCall, change_accounts};
use super::grants::{author, created, stored};
use crate::access::changes::{self, KEY};
use crate::access::{Role, Secret, Target};
use crate::call_context::CallContext;
use crate::grpc::about::new_key;
use crate::grpc::{Call, WireError};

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
    let owner = namespace.as_ref().filter(|_| !metadata.principal.has(Role::Admin, Target::Server));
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
