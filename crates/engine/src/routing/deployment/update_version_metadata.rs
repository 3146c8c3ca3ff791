//! UpdateWorkerDeploymentVersionMetadata.

use std::collections::BTreeMap;

use prost::Message;
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::deployment::v1::VersionMetadata;

use super::Deployment;
use crate::values::rejection::Rejection;

/// The size limit of a version's metadata in bytes: every change of a deployment writes all of it.
const METADATA_MAX: usize = 64 << 10;

impl Deployment {
    /// Sets and removes entries of a version's metadata. Returns the new metadata.
    ///
    /// # Errors
    /// NOT_FOUND; INVALID_ARGUMENT when there is too much.
    pub fn update_version_metadata(
        &mut self,
        build_id: &str,
        upsert: BTreeMap<String, Payload>,
        remove: &[String],
        identity: &str,
    ) -> Result<VersionMetadata, Rejection> {
        let version = self.version_mut(build_id)?;
        let metadata = version.metadata.get_or_insert_default();
        metadata.entries.extend(upsert);
        for key in remove {
            metadata.entries.remove(key);
        }
        let size = metadata.encoded_len();
        if size > METADATA_MAX {
            return Err(Rejection::invalid(format!(
                "the metadata of a version may have at most {METADATA_MAX} bytes, not {size}"
            )));
        }
        version.last_modifier_identity = identity.to_owned();
        Ok(metadata.clone())
    }
}
