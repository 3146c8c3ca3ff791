//! Reads recurring work of one kind from the store, on any node.

use std::sync::Arc;

use engine::Namespace;
use engine::values::recurring::LISTED_RUNS_MAX;
use proto::steadfast::api::v1::{
    ListRecurringWorkRequest, ListRecurringWorkResponse, RecurringKind, RecurringWork,
};

use super::judge::judge;
use super::{cron_functions, cron_workflows, job_schedulers, schedules, unknown_kind};
use crate::{Frontend, WireError};

pub(super) const PAGE_MAX: i32 = 1000;

/// With `only_problems`, work that is fine has only its health. Of the schedules that are fine, only the next to become overdue is there.
pub(super) async fn page(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
) -> Result<ListRecurringWorkResponse, WireError> {
    let mut page = match request.kind() {
        RecurringKind::Schedule => schedules::list(frontend, namespace, request).await,
        RecurringKind::CronWorkflow => cron_workflows::list(frontend, namespace, request).await,
        RecurringKind::JobScheduler => job_schedulers::list(frontend, namespace, request).await,
        RecurringKind::CronFunction => cron_functions::list(frontend, namespace, request).await,
        RecurringKind::Unspecified => Err(unknown_kind()),
    }?;
    judge(frontend, namespace, &mut page.work, LISTED_RUNS_MAX).await;
    Ok(page)
}

/// Has the request for the next page, until the last one is read.
pub(crate) struct Pages(Option<ListRecurringWorkRequest>);

impl Pages {
    /// All whose id has `search` as a part.
    pub(crate) fn of(kind: RecurringKind, search: &str, page_size: i32) -> Self {
        let (kind, search) = (kind.into(), search.to_owned());
        Self(Some(ListRecurringWorkRequest { kind, search, page_size, ..Default::default() }))
    }

    /// At least all that is failing or overdue, and what becomes overdue next.
    pub(crate) fn with_problems(kind: RecurringKind) -> Self {
        let (kind, page_size) = (kind.into(), PAGE_MAX);
        Self(Some(ListRecurringWorkRequest {
            kind,
            page_size,
            only_problems: true,
            ..Default::default()
        }))
    }

    /// `None` after the last page.
    pub(crate) async fn read(
        &mut self,
        frontend: &Arc<Frontend>,
        namespace: &Arc<Namespace>,
    ) -> Result<Option<Vec<RecurringWork>>, WireError> {
        let Some(request) = self.0.take() else { return Ok(None) };
        // Boxed, so that each explanation does not carry the futures of all four kinds.
        let ListRecurringWorkResponse { work, next_page_token } =
            Box::pin(page(frontend, namespace, &request)).await?;
        if !next_page_token.is_empty() {
            self.0 = Some(ListRecurringWorkRequest { next_page_token, ..request });
        }
        Ok(Some(work))
    }
}
