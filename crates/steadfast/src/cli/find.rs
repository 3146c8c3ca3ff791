//! `steadfast find`: finds any work by its id or its content.

use std::mem::take;

use proto::steadfast::api::v1::{FindWorkRequest, FoundWork, SearchProgress, WorkKind};

use super::context::{Context, remark};
use super::error::Result;
use super::json::{Json, given, object};
use super::listing::{Item, Listing};
use super::table::Column::{self, Cut, Whole};
use super::words::{counted, number, of_wire, rfc_3339, word};
use crate::config::work::{Find, FoundKind};

const NO_CONTENT: &str =
    "Nothing has this text. The inputs and results of workflows were not searched.";

pub(super) async fn find(context: &Context<'_>, asked: &Find) -> Result<()> {
    let mut request = FindWorkRequest {
        namespace: context.namespace.clone(),
        text: asked.text.clone(),
        is_exact: asked.exact,
        in_content: !asked.ids,
        kinds: asked.kinds.iter().map(|kind| on_the_wire(*kind).into()).collect(),
        ..Default::default()
    };
    let mut listing = Listing::new(context, asked.limit);
    // People get the results by kind, so these wait for the end of the search. A program gets each page as it arrives.
    let is_grouped = !context.is_json && listing.limit().is_some();
    let mut held = Vec::new();
    let (mut examined, mut unreadable) = (0, 0);
    loop {
        let page = context.call(request.clone()).await?;
        let progress = page.progress.unwrap_or_default();
        examined += progress.examined;
        unreadable += page.unreadable_count;
        held.extend(page.found);
        let is_last = page.next_page_token.is_empty() || held.len() >= listing.wanted();
        if is_grouped {
            let shown = held.len().min(listing.wanted());
            held[..shown].sort_by_key(|found| (!found.is_exact, found.kind));
        }
        if is_last || !is_grouped {
            listing.add(&take(&mut held))?;
        }
        if is_last || listing.wanted() == 0 {
            let none = if asked.ids || asked.exact { "No id matches." } else { NO_CONTENT };
            let has_more = !page.next_page_token.is_empty();
            listing.end(has_more, none)?;
            if has_more && is_grouped && progress.reached_time.is_some() {
                let reached = context.short_time(of_wire(progress.reached_time));
                remark(&format!(
                    "The search has looked at {} items, back to {reached}.\n",
                    number(examined)
                ));
            }
            remark_on_unreadable(unreadable);
            return Ok(());
        }
        listing.searching(SearchProgress { examined, ..progress }, held.len());
        request.next_page_token = page.next_page_token;
    }
}

fn remark_on_unreadable(count: i64) {
    if count > 0 {
        let workflows = counted(count, "workflow");
        remark(&format!("Results may be missing: the history of {workflows} could not be read.\n"));
    }
}

fn on_the_wire(kind: FoundKind) -> WorkKind {
    match kind {
        FoundKind::Workflow => WorkKind::Workflow,
        FoundKind::Activity => WorkKind::Activity,
        FoundKind::Schedule => WorkKind::Schedule,
        FoundKind::TaskQueue => WorkKind::TaskQueue,
        FoundKind::Job => WorkKind::Job,
        FoundKind::JobQueue => WorkKind::JobQueue,
        FoundKind::JobScheduler => WorkKind::JobScheduler,
        FoundKind::Function => WorkKind::Function,
        FoundKind::FunctionRun => WorkKind::FunctionRun,
        FoundKind::Event => WorkKind::Event,
        FoundKind::EventName => WorkKind::EventName,
        FoundKind::WorkflowType => WorkKind::WorkflowType,
    }
}

pub(super) fn kind_word(kind: WorkKind) -> String {
    word(kind.as_str_name(), "WORK_KIND_")
}

/// The command that explains it, or else shows it.
pub(super) fn command(context: &Context<'_>, found: &FoundWork) -> Option<String> {
    let (id, queue) = (found.id.as_str(), found.job_queue.as_str());
    let why = |flags: &[(&str, &str)]| context.command("why", &[], flags);
    match found.kind() {
        WorkKind::Workflow if found.matched_field.is_empty() => context.command("why", &[id], &[]),
        WorkKind::Workflow => context.command("why", &[id], &[("--run-id", &found.run_id)]),
        WorkKind::WorkflowType => context.command("workflow list", &[], &[("--type", id)]),
        WorkKind::Activity => why(&[("--activity-id", id)]),
        WorkKind::Schedule => why(&[("--schedule-id", id)]),
        WorkKind::Job => why(&[("--job-queue", queue), ("--job-id", id)]),
        WorkKind::JobQueue => why(&[("--job-queue", id)]),
        WorkKind::Function => why(&[("--function-id", id)]),
        WorkKind::FunctionRun => why(&[("--function-run", id)]),
        WorkKind::JobScheduler => context.command("job schedulers", &[queue], &[]),
        WorkKind::Event => context.command("event show", &[id], &[]),
        WorkKind::EventName => context.command("event list", &[], &[("--name", id)]),
        WorkKind::TaskQueue => context.command("workflow list", &[], &[("--task-queue", id)]),
        WorkKind::Unspecified => None,
    }
}

impl Item for FoundWork {
    const COLUMNS: &'static [Column] = &[
        Whole("KIND"),
        Whole("ID"),
        Whole("QUEUE"),
        Whole("STATE"),
        Cut("NAME"),
        Cut("CREATED"),
        Cut("MATCH"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let Self { id, own_id, job_queue, state, name, .. } = self.clone();
        let name = if own_id.is_empty() { name } else { format!("{own_id} ({name})") };
        let time = context.short_time(of_wire(self.create_time));
        let matched = given(&self.matched_field).map(|field| format!("{field}: {}", self.excerpt));
        vec![kind_word(self.kind()), id, job_queue, state, name, time, matched.unwrap_or_default()]
    }

    fn json(&self, context: &Context<'_>) -> Json {
        object! {
            "kind": kind_word(self.kind()), "id": self.id, "runId": given(&self.run_id),
            "ownId": given(&self.own_id), "queue": given(&self.job_queue),
            "name": given(&self.name), "state": given(&self.state),
            "createdAt": rfc_3339(of_wire(self.create_time)), "isExact": self.is_exact,
            "matchedField": given(&self.matched_field), "excerpt": given(&self.excerpt),
            "command": command(context, self),
        }
    }
}
