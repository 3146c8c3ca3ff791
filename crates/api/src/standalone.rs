//! What the RPCs about standalone activities and Nexus operations have in common: their checks, with the API's own
//! error texts, and how they are described (docs/reference/behaviour.md#standalone-activities).

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Execution, Kind};
use engine::values::limits::Limits;
use node::shard::When;
use prost::Message;
use proto::temporal::api::sdk::v1::UserMetadata;
use rpc::error::WireError;
use uuid::Uuid;

use super::call::Metadata;
use super::{Frontend, validate};

/// The size limits of a user's summary and details, in bytes.
const SUMMARY_MAX: usize = 400;
const DETAILS_MAX: usize = 20_000;

/// The words for the error texts of one kind.
pub(crate) struct Words {
    pub id: &'static str,
    pub request_id: &'static str,
    pub(crate) no_run_id: &'static str,
}

pub(crate) const ACTIVITY: Words = Words {
    id: "activity ID",
    request_id: "request ID",
    no_run_id: "invalid run id: must be a valid UUID",
};
pub(crate) const OPERATION: Words =
    Words { id: "operation_id", request_id: "request_id", no_run_id: "run_id is not a valid UUID" };

impl Words {
    /// The execution and the run that a request names. Without a run id, it is the current run.
    pub(crate) fn target(
        &self,
        id: &str,
        run_id: &str,
        limits: &Limits,
    ) -> Result<Option<Uuid>, WireError> {
        self.id(id, limits)?;
        self.run_id(run_id)
    }

    pub(crate) fn id(&self, id: &str, limits: &Limits) -> Result<(), WireError> {
        required(self.id, id)?;
        length(self.id, id, limits)
    }

    pub(crate) fn run_id(&self, run_id: &str) -> Result<Option<Uuid>, WireError> {
        validate::run_id(run_id, self.no_run_id)
    }

    /// Creates a request id if the caller sends none.
    pub(crate) fn request_id(&self, id: &mut String, limits: &Limits) -> Result<(), WireError> {
        if id.is_empty() {
            *id = Uuid::new_v4().to_string();
        }
        length(self.request_id, id, limits)
    }
}

pub(crate) fn required(name: &str, text: &str) -> Result<(), WireError> {
    if text.is_empty() {
        return Err(WireError::invalid(format!("{name} is required")));
    }
    Ok(())
}

/// Refuses texts that are longer than ids may be.
pub(crate) fn length(name: &str, text: &str, limits: &Limits) -> Result<(), WireError> {
    let (length, max) = (text.len(), limits.id_length_max);
    if length > max {
        return Err(WireError::invalid(format!(
            "{name} exceeds length limit. Length={length} Limit={max}"
        )));
    }
    Ok(())
}

pub(crate) fn user_metadata(metadata: Option<&UserMetadata>) -> Result<(), WireError> {
    let Some(metadata) = metadata else {
        return Ok(());
    };
    let parts =
        [("summary", &metadata.summary, SUMMARY_MAX), ("details", &metadata.details, DETAILS_MAX)];
    for (name, payload, max) in parts {
        let size = payload.as_ref().map_or(0, Message::encoded_len);
        if size > max {
            return Err(WireError::invalid(format!(
                "user_metadata.{name} exceeds size limit. Length={size} Limit={max}"
            )));
        }
    }
    Ok(())
}

/// Sets the defaults of id policies, and refuses unknown ones.
pub(crate) fn id_policies<R, C>(
    (reuse, reuse_default): (&mut i32, R),
    (conflict, conflict_default): (&mut i32, C),
) -> Result<(), WireError>
where
    R: Into<i32> + TryFrom<i32>,
    C: Into<i32> + TryFrom<i32>,
{
    if *reuse == 0 {
        *reuse = reuse_default.into();
    }
    if *conflict == 0 {
        *conflict = conflict_default.into();
    }
    if R::try_from(*reuse).is_err() {
        return Err(WireError::invalid(format!("unsupported ID reuse policy: {reuse}")));
    }
    if C::try_from(*conflict).is_err() {
        return Err(WireError::invalid(format!("unsupported ID conflict policy: {conflict}")));
    }
    Ok(())
}

/// Reads an execution, at once or when it has more than this many records. If the wait ends without news, the answer is
/// empty.
pub(crate) async fn describe<T: Default + Send + 'static>(
    frontend: &Frontend,
    metadata: &Metadata,
    namespace: &Arc<Namespace>,
    (kind, id, run_id): (Kind, String, Option<Uuid>),
    records: Option<u64>,
    extract: impl Fn(&Execution) -> Option<T> + Send + 'static,
) -> Result<T, WireError> {
    let shards = &frontend.node.shards;
    let seen = match records {
        None => shards.read_execution(namespace, kind, id, run_id, extract).await?,
        Some(records) => {
            let (when, until) = (When::RecordsAfter(records), frontend.waits_until(metadata));
            let which = (kind, id.into(), run_id);
            shards.read_execution_when(namespace, which, when, until, extract).await?.flatten()
        }
    };
    Ok(seen.unwrap_or_default())
}
