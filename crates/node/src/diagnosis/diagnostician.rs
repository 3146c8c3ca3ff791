//! What the counts must ask the API's diagnosis, so that they agree with its explanations.

use std::sync::{Arc, OnceLock};

use base::error::WireError;
use futures_util::future::BoxFuture;
use proto::steadfast::api::v1::Problem;
use uuid::Uuid;

use crate::Node;

/// The API implements it: only the API can ask the node of a job queue for its workers.
pub trait Diagnostician: Send + Sync {
    /// The ids of those jobs that are stuck or paused. Each job has its id, and whether a worker has ever taken it.
    fn stuck_jobs<'a>(
        &'a self,
        namespace: Uuid,
        queue: &'a str,
        jobs: &'a [(String, bool)],
    ) -> BoxFuture<'a, Result<Vec<String>, WireError>>;

    fn jobs_and_functions(&self, namespace: Uuid) -> BoxFuture<'_, Result<Diagnosed, WireError>>;
}

/// What the overview says about the jobs and functions of a namespace.
#[derive(Default)]
pub struct Diagnosed {
    pub problems: Vec<Problem>,
    pub stuck_function_runs: u64,
}

/// It is empty until the API has started.
pub(crate) type DiagnosticianSlot = Arc<OnceLock<Box<dyn Diagnostician>>>;

impl Node {
    /// Only the first call has an effect.
    pub fn set_diagnostician(&self, diagnostician: Box<dyn Diagnostician>) {
        self.diagnostician.get_or_init(|| diagnostician);
    }
}
