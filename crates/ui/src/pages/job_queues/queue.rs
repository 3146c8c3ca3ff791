//! One job queue: what is wrong with it, its errors, and its jobs by state and filter.

use crate::kit::api::Failure;
use crate::kit::component::job::style_of;
use crate::kit::component::problem::action_buttons;
use crate::kit::component::{icon, none, trend, why_above_list, work_filter};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use axum::response::Response;
use futures_util::future::join5;
use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{Reason, WorkFilter};
use proto::steadfast::jobs::v1::{JobState, Queue};

use super::calls::{describe, explain, queue_address, queue_name};
use super::errors::ByError;
use super::head::{head, runbook};
use super::listed::{Listed, list, table};
use super::state::{STATES, count_of};
use crate::frame::{MenuItem, Page};
use crate::pages::bulk_action::for_jobs;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (view, path) = (&view, queue_address(&view));
    let state =
        STATES.into_iter().find(|state| state.word().eq_ignore_ascii_case(values.get("state")));
    let filter = work_filter::read(view, &values);
    let (is_search, is_readable) =
        (filter != WorkFilter::default(), work_filter::is_readable(view, &values));
    let listed = async {
        if is_readable { list(view, state, &filter, &values).await } else { Ok(Listed::default()) }
    };
    let shows_errors = state == Some(JobState::Failed) && !is_search && !values.has("cursor");
    let errors = async { if shows_errors { ByError::read(view).await } else { None } };
    let charts = trend::strip(view, Name::JobQueue(queue_name(view)));
    let (described, listed, explained, errors, charts) =
        join5(describe(view), listed, explain(view, ""), errors, charts).await;
    let ((queue, workers), listed) = (described?, listed?);
    let hindrance = explained.filter(|why| match why.reason() {
        Reason::NoJobWaits => false,
        // The results of a search, or the table of errors, say the same.
        Reason::JobsFailed => !is_search && !errors.as_ref().is_some_and(ByError::has_all_failures),
        _ => true,
    });
    let chosen = Values::of(
        values
            .pairs()
            .filter(|(name, value)| work_filter::NAMES.contains(name) && !value.is_empty()),
    );
    let here = chosen.clone().with("state", state.map(JobState::word).unwrap_or_default());
    let main = html! {
        (head(view, &queue, workers, ""))
        div id="hindrance" data-live hidden[hindrance.is_none()] {
            // Beside a search, each button is for what it has found.
            @if let Some(why) = &hindrance {
                @let buttons = if is_search { Vec::new() } else { action_buttons(view, why) };
                (why_above_list(view, why, &buttons, runbook(why)))
            }
        }
        (charts)
        (tabs(&path, &queue, state, &chosen))
        @if let Some(errors) = &errors { (errors.table(view)) }
        div.toolbar {
            (work_filter::form(view, &path, &values, &["state"]))
            @if is_readable { (actions(view, &queue, state, &here, is_search)) }
        }
        @if is_readable { (results(view, &listed, &here, is_search)) }
    };
    Ok(Page::new(MenuItem::JobQueues, text::cut(&queue_name(view), 100), main).show(view).await)
}

/// The links keep the filter. The counts are those of all jobs.
fn tabs(path: &str, queue: &Queue, current: Option<JobState>, filter: &Values) -> Html {
    html! {
        nav.tabs aria-label="State" id="counts" data-live {
            a href=(filter.after(path)) aria-current=[current.is_none().then_some("page")] { "Latest" }
            @for state in STATES.into_iter().filter(|state| current == Some(*state) || count_of(queue, *state) > 0) {
                @let style = style_of(state);
                a.(style.class) href=(filter.clone().with("state", state.word()).after(path)) aria-current=[(current == Some(state)).then_some("page")] {
                    (icon(style.icon)) " " (style.word) " " (number(count_of(queue, state)))
                }
            }
        }
    }
}

/// What one can do with all jobs that the page stands for. `here` has its state and its filter.
fn actions(
    view: &View,
    queue: &Queue,
    state: Option<JobState>,
    here: &Values,
    is_search: bool,
) -> Html {
    let shows = |wanted| state.is_none_or(|state| state == wanted) && count_of(queue, wanted) > 0;
    let which = if is_search { "matching" } else { "all" };
    let link = |act, class, label: &str| {
        html! { a.btn.(class) href=(for_jobs(view, &queue_name(view), act, here)) { (label) "…" } }
    };
    html! {
        div.row id="actions" data-live {
            @if shows(JobState::Failed) { (link("retry-all", "", &format!("Retry {which} failed"))) }
            @if shows(JobState::Delayed) { (link("promote-all", "", &format!("Promote {which} delayed"))) }
            @if state.is_some_and(|state| state != JobState::Active && shows(state)) { (link("clean", "kill", "Clean")) }
            @if shows(JobState::Waiting) || shows(JobState::Prioritized) { (link("drain", "kill", "Drain")) }
        }
    }
}

fn results(
    view: &View,
    Listed { jobs, cursor, progress }: &Listed,
    here: &Values,
    is_search: bool,
) -> Html {
    let path = queue_address(view);
    let more = cursor.as_ref().map(|cursor| {
        let examined = if is_search { progress.examined.to_string() } else { String::new() };
        here.clone().with("cursor", cursor).with("examined", examined).after(&path)
    });
    html! {
        @if !jobs.is_empty() || more.is_some() {
            (table(view, jobs, is_search))
        } @else {
            (none(if is_search { "No job matches" } else { "No job here" }, html! { a href=(path) { "Show the latest jobs" } }))
        }
        @if is_search {
            (work_filter::progress(view, progress, "job", more.as_deref()))
        } @else if let Some(more) = more {
            p.row.pad { a.btn href=(more) { "More" } }
        }
    }
}
