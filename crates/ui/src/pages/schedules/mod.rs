//! All that recurs: what ran, what was missed and why, and what comes next.
//!
//! [`list`], [`work`], [`last_runs`] and [`change`] serve all four kinds. The other modules have what only a schedule has.

mod change;
mod crontabs;
mod form;
mod last_runs;
mod list;
mod month;
mod page;
mod rules;
mod runs;
mod work;

use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::count;
use crate::kit::view::View;
use crate::kit::words::time;
use maud::{Html, html};
use proto::steadfast::api::v1::{DescribeRecurringWorkRequest, RecurringKey, RecurringWork};
use proto::temporal::api::schedule::v1::Schedule;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    DescribeScheduleRequest, DescribeScheduleResponse,
};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/schedules", READ, list::list)
        .page("/namespaces/{namespace}/schedules/{id}", READ, page::show)
        .page("/namespaces/{namespace}/crontabs", READ, crontabs::list)
        .page("/namespaces/{namespace}/crontabs/{name}", READ, crontabs::show)
        .page("/namespaces/{namespace}/cron-workflows/{id}", READ, work::cron_workflow)
        .page("/namespaces/{namespace}/cron-functions/{id}", READ, work::cron_function)
        .page("/namespaces/{namespace}/job-queues/{name}/schedulers/{id}", READ, work::scheduler)
        .form("/namespaces/{namespace}/schedules/{id}/change", WRITE, form::change, form::save)
        // The address in Temporal's web UI.
        .form("/namespaces/{namespace}/schedules/{id}/edit", WRITE, form::change, form::save)
        .form("/namespaces/{namespace}/new-schedule", WRITE, form::new, form::create)
        .form("/namespaces/{namespace}/change-schedules", WRITE, change::show, change::change)
}

pub(crate) async fn describe(view: &View, id: &str) -> Result<DescribeScheduleResponse, Failure> {
    let (namespace, schedule_id) = (view.namespace.clone(), id.to_owned());
    view.call(DescribeScheduleRequest { namespace, schedule_id }).await
}

async fn describe_work(view: &View, key: &RecurringKey) -> Result<RecurringWork, Failure> {
    let (namespace, key) = (view.namespace.clone(), Some(key.clone()));
    Ok(view
        .call(DescribeRecurringWorkRequest { namespace, key, includes_removed: true })
        .await?
        .work
        .unwrap_or_default())
}

/// How many runs the schedule may still start by itself.
fn may_start(schedule: &Schedule) -> usize {
    match &schedule.state {
        Some(state) if state.paused => 0,
        Some(state) if state.limited_actions => {
            usize::try_from(state.remaining_actions).unwrap_or(0)
        }
        _ => usize::MAX,
    }
}

/// What the schedule starts.
fn started(schedule: &Schedule) -> Option<&NewWorkflowExecutionInfo> {
    let Action::StartWorkflow(started) = schedule.action.as_ref()?.action.as_ref()?;
    Some(started)
}

/// The next time, and how long it takes: "03:15 in 2 min".
fn next_run(view: &View, work: &RecurringWork) -> Html {
    html! {
        @if let Some(at) = time(work.next_times.first()).filter(|_| !work.is_paused) {
            span.nw { (view.when(at)) } " " small.from.nw { (count::ago(view, at)) }
        }
    }
}

fn last_success(view: &View, work: &RecurringWork) -> Html {
    let at = work.health.as_ref().and_then(|health| time(health.last_success_time.as_ref()));
    html! {
        @if let Some(at) = at { span.nw { (view.when(at)) } " " small.from.nw { (count::ago(view, at)) } }
        @else { span.soft { "none known" } }
    }
}
