//! The schedulers of a queue, and their next times.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::{name, none, st, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_text};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, RecurringKey, RecurringKind};
use proto::steadfast::jobs::v1::{ListSchedulers, Outlook, Scheduler, Schedulers};

use super::calls::{
    describe, job_address, queue_address, queue_name, scheduler_address, this_queue,
};
use super::change::Change;
use super::head::head;
use super::state::{moment, signed};
use crate::frame::{MenuItem, Page};
use crate::kit::component::recurring_selection::action_address;

const ROWS: u32 = 50;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let given = |name| Some(values.raw(name).to_owned()).filter(|value| !value.is_empty());
    let (id, path) = (given("id"), queue_address(&view) + "/schedulers");
    let (queue, workers) = describe(&view).await?;
    let list = ListSchedulers {
        id: id.clone(),
        cursor: given("cursor"),
        limit: ROWS,
        with_outlook: true,
        ..ListSchedulers::default()
    };
    let Schedulers { schedulers, cursor } = this_queue(&view).schedulers(list).await?;
    let main = html! {
        (head(&view, &queue, workers, "schedulers"))
        @if schedulers.is_empty() {
            (none(if id.is_some() { "No such scheduler" } else { "No schedulers" }, html! { "A scheduler adds a job on a cron pattern or at an interval. BullMQ makes one with " code { "upsertJobScheduler" } "." }))
        } @else {
            table.cards {
                thead { tr { th { "Scheduler" } th { "Job" } th { "When" } th { "Next" } th.r { "Jobs so far" } th { span.sr { "Action" } } } }
                tbody id="rows" data-live { @for scheduler in &schedulers { (row(&view, scheduler)) } }
            }
        }
        @if id.is_some() { p { a href=(path) { "All schedulers" } } }
        @if let Some(cursor) = cursor { p.row.pad { a.btn href=(Values::default().with("cursor", cursor).after(&path)) { "More" } } }
    };
    Ok(Page::new(
        MenuItem::JobQueues,
        format!("Schedulers · {}", text::cut(&queue_name(&view), 100)),
        main,
    )
    .show(&view)
    .await)
}

/// "every 5 min", or the pattern with its time zone.
fn recurrence(scheduler: &Scheduler) -> String {
    match (scheduler.every_ms, &scheduler.time_zone) {
        (Some(every), _) => {
            format!("every {}", text::duration::precise(Duration::from_millis(every)))
        }
        (None, Some(zone)) => {
            format!("{} in {}", text::cut(scheduler.pattern(), 100), text::cut(zone, 100))
        }
        (None, None) => text::cut(scheduler.pattern(), 100),
    }
}

fn row(view: &View, scheduler: &Scheduler) -> Html {
    let key = RecurringKey {
        job_queue: queue_name(view),
        ..RecurringKey::new(RecurringKind::JobScheduler, &scheduler.id)
    };
    html! {
        tr {
            td.all { a href=(scheduler_address(view, &scheduler.id)) { b { (name::shown(&scheduler.id, 200)) } } }
            td data-l="job" { (name::shown(scheduler.job.as_ref().map_or("", |job| &job.name), 200)) }
            td {
                (name::shown(&recurrence(scheduler), 250))
                @if let Some(end) = scheduler.end_at { span.soft { ", until " (view.when(moment(end))) } }
            }
            td.all { @if let Some(outlook) = &scheduler.outlook { (next(view, outlook)) } }
            td.r data-l="jobs" { (number(signed(scheduler.count))) @if let Some(limit) = scheduler.limit { " of " (number(signed(limit))) } }
            td.r.nw {
                a.btn href=(action_address(view, &key, "run")) { "Run now…" } " "
                (Change::RemoveScheduler.link(view, Some(&scheduler.id)))
            }
        }
    }
}

fn next(view: &View, outlook: &Outlook) -> Html {
    if outlook.is_paused() {
        return st(&style(Condition::Paused), "Paused");
    }
    let (Some(id), Some((first, later))) = (&outlook.job_id, outlook.next_times.split_first())
    else {
        return match outlook.has_stopped {
            true => {
                html! { (st(&style(Condition::Stuck), "Stopped")) " " span.soft { "No worker has added its next job. Upsert it again." } }
            }
            false => st(&style(Condition::Completed), "Ended"),
        };
    };
    let late = Duration::try_from(view.now.duration_since(moment(*first)))
        .ok()
        .filter(|late| late.as_secs() >= 5);
    html! {
        a href=(job_address(view, &queue_name(view), id)) { (view.when(moment(*first))) }
        @if let Some(late) = late { " " span.c.is-warn { "due for " (span_text(late)) } }
        @if !later.is_empty() { span.soft { ", then " (Vec::from_iter(later.iter().map(|at| view.when(moment(*at)))).join(", ")) } }
    }
}
