use std::sync::Arc;

use engine::Namespace;
use engine::values::level;
use engine::values::recurring::RUNS_MAX;
use proto::steadfast::api::v1::{
    DescribeRecurringWorkRequest, DescribeRecurringWorkResponse, RecurringKey, RecurringKind,
    RecurringWork,
};
use tonic::Code;

use super::judge::judge;
use super::pages::{PAGE_MAX, Pages};
use super::{checked_key, cron_functions, cron_workflows, job_schedulers, schedules, unknown_kind};
use crate::{Call, Frontend, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<DescribeRecurringWorkRequest>,
) -> Result<DescribeRecurringWorkResponse, WireError> {
    let key = checked_key(request.key, &frontend.limits)?;
    let mut work = match as_stored(&frontend, &namespace, &key).await {
        Err(error) if error.code == Code::NotFound && request.includes_removed => {
            let removed =
                frontend.node.removed_work.get(namespace.id, &key, frontend.node.clock.now());
            return Ok(DescribeRecurringWorkResponse {
                work: Some(RecurringWork::clone(&*removed.ok_or(error)?)),
            });
        }
        described => described?,
    };
    judge(&frontend, &namespace, std::slice::from_mut(&mut work), RUNS_MAX).await;
    Ok(DescribeRecurringWorkResponse { work: Some(work) })
}

/// What the machine of its kind knows.
pub(super) async fn as_stored(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    let described = match key.kind() {
        RecurringKind::Schedule => schedules::describe(frontend, namespace, key).await,
        RecurringKind::CronWorkflow => cron_workflows::describe(frontend, namespace, key).await,
        RecurringKind::JobScheduler => job_schedulers::describe(frontend, namespace, key).await,
        RecurringKind::CronFunction => cron_functions::describe(frontend, namespace, key).await,
        RecurringKind::Unspecified => Err(unknown_kind()),
    };
    let has_older_node = frontend.node.levels.check(level::RECURRING, "recurring work").is_err();
    match described {
        // The owner may not know this RPC.
        Err(error) if error.redirect.is_some() && has_older_node => {
            as_listed(frontend, namespace, key).await
        }
        described => described,
    }
}

async fn as_listed(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    let mut pages = Pages::of(key.kind(), &key.id, PAGE_MAX);
    while let Some(page) = pages.read(frontend, namespace).await? {
        if let Some(work) = page.into_iter().find(|work| work.key.as_ref() == Some(key)) {
            return Ok(work);
        }
    }
    Err(WireError::not_found(format!("there is no {} {}", key.kind().noun(), key.id)))
}
