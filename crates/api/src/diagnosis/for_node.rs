//! Answers what the node's counts ask about jobs and functions, with the searches that explain them.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use engine::Namespace;
use futures_util::future::BoxFuture;
use node::diagnosis::diagnostician::{Diagnosed, Diagnostician};
use uuid::Uuid;

use super::functions::function_counts;
use super::problem_search::ProblemKind;
use super::surroundings::{Around, Inquiry};
use crate::{Caller, Frontend, Metadata, WireError};

/// How many problems of each kind the metrics have for a namespace.
const PROBLEMS_MAX: usize = 100;

/// The frontend owns the node, which must not own it in turn.
struct ForNode(Weak<Frontend>);

impl Frontend {
    /// From now on, the node's filters and metrics know the problems of jobs and functions.
    pub fn diagnose_for_node(self: &Arc<Self>) {
        self.node.set_diagnostician(Box::new(ForNode(Arc::downgrade(self))));
    }
}

impl ForNode {
    /// `None` if the server stops, or the namespace is gone.
    fn open(&self, namespace: Uuid) -> Option<(Arc<Frontend>, Arc<Namespace>)> {
        let frontend = self.0.upgrade()?;
        let namespace = Arc::clone(&frontend.namespaces.by_id(namespace)?.namespace);
        Some((frontend, namespace))
    }
}

impl Diagnostician for ForNode {
    fn stuck_jobs<'a>(
        &'a self,
        namespace: Uuid,
        queue: &'a str,
        jobs: &'a [(String, bool)],
    ) -> BoxFuture<'a, Result<Vec<String>, WireError>> {
        Box::pin(async move {
            let Some((frontend, namespace)) = &self.open(namespace) else { return Ok(Vec::new()) };
            let (metadata, inquiry) =
                (&Metadata::of(Caller::Program), &Inquiry::new(frontend, false));
            let around = Around { frontend, namespace, metadata, inquiry };
            around.stuck_jobs(queue, jobs, &around.sound_server()).await
        })
    }

    fn jobs_and_functions(&self, namespace: Uuid) -> BoxFuture<'_, Result<Diagnosed, WireError>> {
        Box::pin(async move {
            let Some((frontend, namespace)) = &self.open(namespace) else {
                return Ok(Diagnosed::default());
            };
            let mut problems = Vec::new();
            for kind in
                [ProblemKind::JobQueues, ProblemKind::StuckFunctions, ProblemKind::FailedFunctions]
            {
                let found =
                    kind.search(frontend, namespace, PROBLEMS_MAX, &BTreeSet::new()).await?;
                problems.extend(found.listed.into_iter().take(PROBLEMS_MAX).map(|it| it.problem));
            }
            let (_, stuck) = function_counts(&frontend.node, namespace.id).await?;
            Ok(Diagnosed { problems, stuck_function_runs: stuck.unsigned_abs() })
        })
    }
}
