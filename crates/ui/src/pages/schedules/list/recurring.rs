//! What recurs without being a schedule: cron workflows, cron functions and job schedulers.

use futures_util::future::{join, join_all, join3};
use jiff::Timestamp;
use maud::{Markup, html};
use prose::search::Needle;
use proto::steadfast::api::v1::ListFunctionsRequest;
use proto::steadfast::jobs::v1::{Queue, Scheduler};
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, ListWorkflowExecutionsRequest,
};
use ui_kit::component::{count, name, workflow_address};
use ui_kit::listing::filter::quoted;
use ui_kit::view::View;
use ui_kit::words::time;

use crate::pages::job_queues;

/// How many rows the page has, and how many workflows and job queues it reads for them.
const ROWS_MAX: usize = 100;
const WORKFLOWS_MAX: i32 = 50;
const QUEUES_MAX: usize = 50;

#[derive(Default)]
pub(super) struct Recurring {
    /// The next one first.
    rows: Vec<Row>,
    /// Whether there may be more.
    is_cut: bool,
}

struct Row {
    id: String,
    address: String,
    kind: String,
    when: String,
    next: Option<Timestamp>,
    /// Why there is no next time.
    state: &'static str,
}

/// Those with `find` in their id. The page is useful without a kind that cannot be read in time.
pub(super) async fn read(view: &View, find: &str) -> Recurring {
    let needle = Needle::new(find);
    let (workflows, functions, schedulers) = join3(
        view.in_time(workflows(view, find)),
        view.in_time(functions(view)),
        view.in_time(schedulers(view)),
    )
    .await;
    let mut all = Recurring::default();
    for kind in [workflows, functions, schedulers] {
        let kind = kind.unwrap_or(Recurring { rows: Vec::new(), is_cut: true });
        all.is_cut |= kind.is_cut;
        all.rows.extend(kind.rows.into_iter().filter(|row| needle.is_in(&row.id)));
    }
    all.rows.sort_by_key(|row| (row.next.is_none(), row.next));
    all.is_cut |= all.rows.len() > ROWS_MAX;
    all.rows.truncate(ROWS_MAX);
    all
}

async fn workflows(view: &View, find: &str) -> Recurring {
    let list = async |condition: String| {
        let mut query = format!("ExecutionStatus = 'Running' AND {condition}");
        if !find.is_empty() {
            query += &format!(" AND WorkflowId CONTAINS {}", quoted(find));
        }
        let request = ListWorkflowExecutionsRequest {
            namespace: view.namespace.clone(),
            page_size: WORKFLOWS_MAX,
            query,
            ..Default::default()
        };
        view.call(request).await.unwrap_or_default()
    };
    // A run that an earlier version has started lacks the attribute. While it waits for its time, it is among the delayed ones.
    let delayed = format!("ExecutionTime > '{}' AND SteadfastCron IS NULL", view.now);
    let (known, delayed) = join(list("SteadfastCron = true".to_owned()), list(delayed)).await;
    let rows = join_all(
        known.executions.iter().chain(&delayed.executions).map(|run| cron_workflow(view, run)),
    )
    .await;
    Recurring {
        rows: rows.into_iter().flatten().collect(),
        is_cut: !known.next_page_token.is_empty(),
    }
}

/// `None` if the run has no cron schedule. Only its first event says so.
async fn cron_workflow(view: &View, run: &WorkflowExecutionInfo) -> Option<Row> {
    let request = GetWorkflowExecutionHistoryRequest {
        namespace: view.namespace.clone(),
        execution: run.execution.clone(),
        maximum_page_size: 1,
        ..Default::default()
    };
    let first = view.call(request).await.ok()?.history?.events.into_iter().next()?;
    let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = first.attributes
    else {
        return None;
    };
    let id = run.execution.as_ref()?.workflow_id.clone();
    Some(Row {
        address: workflow_address(view, &id, ""),
        id,
        kind: "Cron workflow".to_owned(),
        when: Some(started.cron_schedule.clone()).filter(|cron| !cron.is_empty())?,
        next: time(run.execution_time.as_ref()).filter(|at| *at > view.now),
        state: "after the run that is open now",
    })
}

async fn functions(view: &View) -> Recurring {
    let request = ListFunctionsRequest { namespace: view.namespace.clone(), ..Default::default() };
    let listed = view.call(request).await;
    let (is_cut, mut rows) = (listed.is_err(), Vec::new());
    for function in listed.unwrap_or_default().functions {
        rows.extend(function.crons.iter().map(|cron| Row {
            id: function.id.clone(),
            address: view.link(["functions", &function.id]),
            kind: "Cron function".to_owned(),
            when: cron.expression.clone(),
            next: time(cron.next_time.as_ref()).filter(|_| !function.is_paused),
            state: if function.is_paused { "paused" } else { "never" },
        }));
    }
    Recurring { rows, is_cut }
}

async fn schedulers(view: &View) -> Recurring {
    let listed = job_queues::all_queues(view).await;
    let mut is_cut = listed.is_err();
    let mut queues = listed.unwrap_or_default();
    queues.retain(|queue| queue.schedulers > 0);
    is_cut |= queues.len() > QUEUES_MAX;
    let found = join_all(
        queues.iter().take(QUEUES_MAX).map(|queue| job_queues::schedulers_of(view, &queue.name)),
    )
    .await;
    let mut rows = Vec::new();
    for (queue, schedulers) in queues.iter().zip(found) {
        let schedulers = schedulers.unwrap_or_default();
        is_cut |= (schedulers.len() as u64) < queue.schedulers;
        rows.extend(schedulers.iter().map(|it| scheduler(view, queue, it)));
    }
    Recurring { rows, is_cut }
}

fn scheduler(view: &View, queue: &Queue, scheduler: &Scheduler) -> Row {
    let state = match &scheduler.outlook {
        Some(outlook) if outlook.has_stopped => "it has stopped",
        Some(outlook) if outlook.has_ended => "it has ended",
        _ if queue.paused => "its queue is paused",
        _ => "",
    };
    let next = scheduler.next_at.and_then(|at| Timestamp::from_millisecond(at).ok());
    Row {
        id: scheduler.id.clone(),
        address: view.link(["job-queues", &queue.name, "schedulers"]),
        kind: format!("Job scheduler of {}", prose::cut(&queue.name, 40)),
        when: job_queues::recurrence(scheduler),
        next: next.filter(|_| state.is_empty()),
        state,
    }
}

impl Recurring {
    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn shown(&self, view: &View) -> Markup {
        html! {
            section id="recurring" data-live {
                div.head { h2 { "Cron workflows, cron functions and job schedulers" } " " span.soft { "the next one first" } }
                table.cards {
                    thead { tr { th { "Id" } th { "Kind" } th { "When" } th { "Next run" } } }
                    tbody { @for row in &self.rows { (row.shown(view)) } }
                }
                @if self.is_cut { p.soft { "There may be more. The pages of job queues and functions have all of theirs." } }
            }
        }
    }
}

impl Row {
    fn shown(&self, view: &View) -> Markup {
        html! {
            tr {
                td.all { a href=(self.address) { b { (name::short(&self.id, 40)) } } }
                td { bdi { (self.kind) } }
                td { code { (prose::cut(&self.when, 100)) } }
                td.all {
                    @match self.next {
                        Some(at) if at > view.now => { (view.when(at)) " " span.soft { (count::until(view, at)) } }
                        Some(at) => { "due since " (view.when(at)) }
                        None => { span.soft { (self.state) } }
                    }
                }
            }
        }
    }
}
