//! What the metrics say about jobs, functions and recurring work. It comes from the searches that explain them, so that both agree.

use std::sync::Arc;

use engine::{Namespace, explain};
use proto::steadfast::api::v1::{Problem, RecurringKind};
use telemetry::metrics::RecurringGauges;
use tonic::Code;
use uuid::Uuid;

use super::functions::function_counts;
use super::problem_search::ProblemKind;
use crate::recurring::pages::Pages;
use crate::{Frontend, WireError};

/// How many problems of each kind the metrics have for a namespace.
const PROBLEMS_MAX: usize = 100;
/// How many pieces of recurring work of each kind have the time of their last success there, although they are fine.
const SUCCESSES_MAX: u8 = 100;

/// What the overview says about the jobs, functions and recurring work of a namespace.
#[derive(Default)]
pub(super) struct Gauges {
    pub(super) problems: Vec<Problem>,
    pub(super) recurring: RecurringGauges,
    pub(super) stuck_function_runs: u64,
}

impl Gauges {
    /// They are empty if the namespace is gone.
    pub(super) async fn read(frontend: &Arc<Frontend>, namespace: Uuid) -> Result<Self, WireError> {
        let namespace = frontend.namespaces.by_id(namespace).map(|it| Arc::clone(&it.namespace));
        let Some(namespace) = &namespace else { return Ok(Self::default()) };
        let mut problems = Vec::new();
        for kind in
            [ProblemKind::JobQueues, ProblemKind::StuckFunctions, ProblemKind::FailedFunctions]
        {
            let found = kind.search(frontend, namespace, PROBLEMS_MAX).await?;
            problems.extend(found.listed.into_iter().take(PROBLEMS_MAX).map(|it| it.problem));
        }
        let (_, stuck) = function_counts(&frontend.node, namespace.id).await?;
        let recurring = recurring_gauges(frontend, namespace).await?;
        Ok(Self { problems, recurring, stuck_function_runs: stuck.unsigned_abs() })
    }
}

async fn recurring_gauges(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
) -> Result<RecurringGauges, WireError> {
    let mut gauges = RecurringGauges::default();
    let (crontabs, now) = (frontend.node.crontabs.list(namespace.id), frontend.node.clock.now());
    let troubled = crontabs.iter().filter(|it| !explain::crontab::problems(it, now).is_empty());
    gauges.add_crontabs(troubled.map(|it| it.name.clone()));
    for kind in RecurringKind::ALL {
        match add_gauges_of(kind, frontend, namespace, &mut gauges).await {
            // A damaged row must not freeze all gauges of the namespace.
            Err(error) if error.code != Code::Unavailable => {
                tracing::debug!(?kind, error = error.message, "recurring work is not counted")
            }
            added => added?,
        }
    }
    Ok(gauges)
}

async fn add_gauges_of(
    kind: RecurringKind,
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    gauges: &mut RecurringGauges,
) -> Result<(), WireError> {
    let (mut pages, mut first) = (Pages::with_problems(kind), None);
    while let Some(page) = pages.read(frontend, namespace).await? {
        gauges.add_problems(&page);
        first = first.or(Some(page));
    }
    // For the other kinds, these pages also have what is fine.
    if kind == RecurringKind::Schedule {
        first = Pages::of(kind, "", SUCCESSES_MAX.into()).read(frontend, namespace).await?;
    }
    let mut first = first.unwrap_or_default();
    first.truncate(SUCCESSES_MAX.into());
    gauges.add_successes(&first);
    Ok(())
}
