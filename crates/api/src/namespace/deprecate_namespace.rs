//! DeprecateNamespace: the namespace accepts no new runs.

use node::registry::namespaces::Record;
use proto::temporal::api::enums::v1::NamespaceState;

use super::Named;
use crate::{WireError, api};

pub(crate) async fn handle(
    call: Named<api::DeprecateNamespaceRequest>,
) -> Result<api::DeprecateNamespaceResponse, WireError> {
    let frontend = call.frontend;
    let entry = super::required(call.namespace, "")?;
    let name = &entry.record.name;
    super::check_unprotected(&frontend, name, "deprecation")?;
    let deprecate = |record: &mut Record| {
        record.set_state(NamespaceState::Deprecated);
        Ok(())
    };
    frontend.namespaces.change(name, deprecate).await?;
    Ok(api::DeprecateNamespaceResponse {})
}
