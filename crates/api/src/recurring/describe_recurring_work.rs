use std::sync::Arc;

use engine::Namespace;
use engine::values::level;
use proto::steadfast::api::v1::{
    DescribeRecurringWorkRequest, DescribeRecurringWorkResponse, RecurringKey, RecurringKind,
    RecurringWork,
};

use super::pages::{PAGE_MAX, Pages};
use super::{checked_key, cron_functions, cron_workflows, job_schedulers, schedules, unknown_kind};
use crate::{Call, Frontend, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<DescribeRecurringWorkRequest>,
) -> Result<DescribeRecurringWorkResponse, WireError> {
    let key = checked_key(request.key, &frontend.limits)?;
    let described = match key.kind() {
        RecurringKind::Schedule => schedules::describe(&frontend, &namespace, &key).await,
        RecurringKind::CronWorkflow => cron_workflows::describe(&frontend, &namespace, &key).await,
        RecurringKind::JobScheduler => job_schedulers::describe(&frontend, &namespace, &key).await,
        RecurringKind::CronFunction => cron_functions::describe(&frontend, &namespace, &key).await,
        RecurringKind::Unspecified => Err(unknown_kind()),
    };
    let has_older_node = frontend.node.levels.check(level::RECURRING, "recurring work").is_err();
    let work = match described {
        // The owner may not know this RPC.
        Err(error) if error.redirect.is_some() && has_older_node => {
            as_listed(&frontend, &namespace, &key).await?
        }
        described => described?,
    };
    Ok(DescribeRecurringWorkResponse { work: Some(work) })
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
