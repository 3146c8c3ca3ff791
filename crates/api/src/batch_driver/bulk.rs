//! The driver of a bulk action. A page of jobs is one call, and each function run or workflow is one.

use std::convert::Infallible;

use engine::workflows::batch::{Bulk, ChangeKind, Job, Listed, Page, Position, Progress, Target};
use futures_util::{StreamExt, stream};
use prost::Message as _;
use proto::steadfast::api::v1::BulkTarget;
use rpc::error::WireError;
use tokio::sync::Mutex;
use tokio::time::Interval;

use super::journal::{BACKOFF, Journal, pace};
use crate::bulk::{Calls, Effect, Selection};

/// The jobs on a page share a commit, and the workers of their queue wait for it.
const JOBS_PAGE: usize = 200;
const RUNS_PAGE: usize = 25;
/// A page is recorded after this many searches, even if it is empty.
const SEARCHES_MAX: usize = 50;

pub(super) struct Driver {
    journal: Journal,
    selection: Selection,
    /// What a canceled run says.
    reason: String,
    pace: Mutex<Interval>,
}

impl Driver {
    pub(super) fn new(journal: Journal, job: &Job, bulk: &Bulk) -> Self {
        let (frontend, namespace) = (journal.frontend.clone(), journal.namespace.clone());
        let pace = Mutex::new(pace(0.0, frontend.limits.batch_rate_max));
        let calls = Calls::of_driver(frontend, namespace, &bulk.identity);
        let selection = Selection::new(calls, bulk.action.clone(), bulk.snapshot.clone());
        let given = job.request.as_ref().map_or("", |request| &request.reason);
        let reason =
            format!("{} (bulk action {})", text::cut(given, 120), text::cut(job.id(), 100));
        Self { journal, selection, reason: reason.trim().to_owned(), pace }
    }

    pub(super) async fn drive(&self) -> Infallible {
        self.journal.drive(|| self.next_page()).await
    }

    /// Handles one page of targets. Returns whether there may be more.
    async fn next_page(&self) -> Result<bool, WireError> {
        let mut progress = self.journal.progress().await?;
        if progress.is_closed() {
            return Ok(false);
        }
        let Some(total) = progress.total else {
            let total = self.selection.total().await?;
            return Ok(self.journal.record(vec![ChangeKind::Counted(total)]).await);
        };
        // Whatever has happened since the preview, the action never changes more than it has shown.
        let left = total - progress.completed - progress.failed;
        let at = Position::decode(progress.cursor.clone()).unwrap_or_default();
        let Some(listed) = progress.under_way.take() else {
            return self.list(at, left, &progress).await;
        };
        let effects = match self.selection.is_about_jobs() {
            true => self.change_jobs(&at, &listed.targets, progress.listed).await?,
            false => self.change_runs(&listed.targets).await,
        };
        Ok(self.end_page(page_of(listed, effects), left, &progress).await)
    }

    /// Records the next page of targets. Returns whether there may be more.
    async fn list(
        &self,
        mut at: Position,
        left: i64,
        progress: &Progress,
    ) -> Result<bool, WireError> {
        let size = if self.selection.is_about_jobs() { JOBS_PAGE } else { RUNS_PAGE };
        let limit = usize::try_from(left).unwrap_or(0).min(size);
        let (mut targets, mut next) = (Vec::new(), None);
        for _ in 0..if limit > 0 { SEARCHES_MAX } else { 0 } {
            let found = self.selection.find(&at, limit).await?;
            (targets, next) = (found.targets, found.next);
            match &next {
                // The position before a page says in which state its jobs are.
                Some(next) if targets.is_empty() && next.state == at.state => at = next.clone(),
                _ => break,
            }
        }
        let cursor = next.map(|next| next.encode_to_vec().into()).unwrap_or_default();
        if targets.is_empty() {
            return Ok(self.end_page(Page { cursor, ..Page::default() }, left, progress).await);
        }
        let targets =
            targets.into_iter().map(|found| Target { id: found.id, run_id: found.run_id });
        let listed = Listed { targets: targets.collect(), cursor };
        Ok(self.journal.record(vec![ChangeKind::Listed(listed)]).await)
    }

    /// Records the results of a page, before which `left` targets were left. Returns whether there may be more.
    async fn end_page(&self, mut page: Page, left: i64, progress: &Progress) -> bool {
        let left = left - page.completed - page.failed;
        let is_whole = page.completed + page.failed + page.passed_over == page.listed as i64;
        if left > 0 && !(page.cursor.is_empty() && is_whole) {
            return self.journal.record(vec![ChangeKind::Page(page)]).await;
        }
        // No search has found the targets that had left their state before it.
        page.passed_over = page.passed_over.max(left - progress.passed_over);
        self.journal.record(vec![ChangeKind::Page(page), ChangeKind::Completed(true)]).await;
        false
    }

    async fn change_jobs(
        &self,
        at: &Position,
        targets: &[Target],
        done: u64,
    ) -> Result<Vec<Option<Effect>>, WireError> {
        self.pace.lock().await.tick().await;
        let effects = self.selection.change_jobs(at, targets, (self.journal.run_id, done)).await?;
        Ok(effects.into_iter().map(Some).collect())
    }

    async fn change_runs(&self, targets: &[Target]) -> Vec<Option<Effect>> {
        let concurrency = self.journal.frontend.limits.batch_concurrency.max(1);
        let calls: Vec<_> = targets.iter().map(|target| self.change_run(target)).collect();
        stream::iter(calls).buffered(concurrency).collect().await
    }

    /// Tries again as long as a limit or an outage is in the way. `None` if the action is stopped before.
    async fn change_run(&self, target: &Target) -> Option<Effect> {
        let mut backoff = BACKOFF;
        loop {
            self.pace.lock().await.tick().await;
            if self.journal.progress().await.is_ok_and(|progress| progress.is_stopping()) {
                return None;
            }
            match self.selection.change_run(target, (self.journal.run_id, &self.reason)).await {
                Ok(effect) => return Some(effect),
                Err(error) => {
                    tracing::debug!(id = target.id, error = error.message, "a bulk action waits")
                }
            }
            backoff.sleep().await;
        }
    }
}

fn page_of(listed: Listed, effects: Vec<Option<Effect>>) -> Page {
    let Listed { targets, cursor } = listed;
    let mut page = Page { cursor, listed: targets.len() as u64, ..Page::default() };
    for (target, effect) in targets.into_iter().zip(effects) {
        match effect {
            None => {}
            Some(Effect::Done) => page.completed += 1,
            Some(Effect::Skipped) => page.passed_over += 1,
            Some(Effect::Failed(error)) => {
                page.failed += 1;
                let error = text::cut(&error, 300);
                page.failures.push(BulkTarget { id: target.id, error, ..BulkTarget::default() });
            }
        }
    }
    page
}
