//! One job queue: its jobs by state, and a search in them.

use axum::response::Response;
use maud::{Markup, html};
use proto::steadfast::api::v1::Reason;
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Job, JobState, Jobs, List, Queue, Search};

use super::calls::{describe, explain, job_address, queue_address, queue_name, read};
use super::change::Change;
use super::state::{STATES, count_of, detail, look_of, look_of_job, when};
use crate::api::Failure;
use crate::component::{icon, name, none, st, why};
use crate::frame::{Page, Place};
use crate::runbook::Runbook;
use crate::values::Values;
use crate::view::View;
use crate::words::{counted, number};

const ROWS: u32 = 50;
/// One call searches a thousand jobs. The page makes so many calls at most.
const SEARCHES_MAX: usize = 20;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (name, path, text) = (queue_name(&view), queue_address(&view), values.get("q"));
    let state = STATES.into_iter().find(|state| state.word() == values.get("state"));
    let cursor = values.has("cursor").then(|| values.get("cursor").to_owned());
    let (queue, workers) = describe(&view).await?;
    let Jobs { jobs, cursor, .. } = find(&view, state, text, cursor).await?;
    let hindrance = explain(&view, "").await.filter(|why| why.reason() != Reason::NoJobWaits);
    let of_state = state.map(JobState::word).unwrap_or_default();
    let more = cursor.map(|cursor| {
        Values::of([("state", &*of_state), ("q", text), ("cursor", &cursor)]).after(&path)
    });
    let main = html! {
        div.row {
            h1 { (name::shown(&name, 200)) }
            span.soft { (counted(workers.try_into().unwrap_or(i64::MAX), "worker")) }
            div.row.end {
                (if queue.paused { Change::Resume } else { Change::Pause }.link(&view, None))
                a.btn href={ (path) "/add" } { "Add a job…" }
            }
        }
        div id="hindrance" data-live hidden[hindrance.is_none()] {
            @if let Some(hindrance) = &hindrance { (why(&view, hindrance, &[], Runbook::for_reason(hindrance.reason()))) }
        }
        (tabs(&path, &queue, state))
        form action=(path) {
            input type="hidden" name="state" value=(of_state);
            div.row.pad {
                label.sr for="jf" { "Find a job" }
                input id="jf" name="q" size="36" value=(text) placeholder="An id, a name, or any text in the data" autocomplete="off";
                button.btn { "Find" }
                span.row.end {
                    @if count_of(&queue, JobState::Failed) > 0 { (Change::RetryAll.link(&view, None)) }
                    @if count_of(&queue, JobState::Delayed) > 0 { (Change::PromoteAll.link(&view, None)) }
                }
            }
        }
        @if !jobs.is_empty() {
            (table(&view, &jobs))
        } @else if more.is_some() {
            (none("No job matches so far", html! { "The search has not reached the oldest jobs yet." }))
        } @else {
            (none("No such job", html! { a href=(path) { "Show the latest jobs" } }))
        }
        @if let Some(more) = more { p.row.pad { a.btn href=(more) { "More" } } }
    };
    Ok(Page::new(Place::JobQueues, prose::cut(&name, 100), main).show(&view).await)
}

async fn find(
    view: &View,
    state: Option<JobState>,
    text: &str,
    cursor: Option<String>,
) -> Result<Jobs, Failure> {
    if let Some(state) = state.filter(|_| text.is_empty()) {
        let reverse = matches!(state, JobState::Completed | JobState::Failed);
        return Ok(
            read!(view, Kind::List(List { state: state.into(), reverse, limit: ROWS, cursor, ..List::default() }) => Jobs),
        );
    }
    let mut found = Jobs { cursor, ..Jobs::default() };
    for _ in 0..SEARCHES_MAX {
        let search = Search {
            text: text.to_owned(),
            state: state.unwrap_or_default().into(),
            limit: ROWS,
            cursor: found.cursor,
        };
        found = read!(view, Kind::Search(search) => Jobs);
        if !found.jobs.is_empty() || found.cursor.is_none() {
            break;
        }
    }
    Ok(found)
}

fn tabs(path: &str, queue: &Queue, current: Option<JobState>) -> Markup {
    html! {
        nav.tabs aria-label="State" id="counts" data-live {
            a href=(path) aria-current=[current.is_none().then_some("page")] { "Latest" }
            @for state in STATES.into_iter().filter(|state| current == Some(*state) || count_of(queue, *state) > 0) {
                @let look = look_of(state);
                a.(look.class) href={ (path) "?state=" (state.word()) } aria-current=[(current == Some(state)).then_some("page")] {
                    (icon(look.icon)) " " (look.word) " " (number(count_of(queue, state)))
                }
            }
        }
    }
}

fn table(view: &View, jobs: &[Job]) -> Markup {
    html! {
        form action={ (queue_address(view)) "/change" } {
            table.cards {
                thead { tr {
                    th { input type="checkbox" aria-label="Select all on this page" data-select-all; }
                    th { "State" } th { "Job" } th { "What to know" } th.r { "When" }
                } }
                tbody id="rows" data-live {
                    @for job in jobs {
                        @let look = look_of_job(job);
                        tr {
                            td { input type="checkbox" name="id" value=(job.id) aria-label={ "Select " (prose::cut(&job.id, 60)) }; }
                            td { (st(&look, look.word)) }
                            td.all {
                                a href=(job_address(view, &queue_name(view), &job.id)) {
                                    b { (name::shown(&job.name, 200)) } " " span.id { (name::id(&job.id, 300)) }
                                }
                            }
                            td.all { (detail(job)) }
                            td.r.nw { (when(view, job)) }
                        }
                    }
                }
            }
            div.bulk.row {
                b { "Selected" }
                span.row.end { @for change in [Change::Retry, Change::Promote, Change::Remove] { (change.button()) } }
            }
        }
    }
}
