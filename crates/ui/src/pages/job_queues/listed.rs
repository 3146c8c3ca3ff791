//! The jobs that the page of a queue lists: those of a state, or what a filter finds.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::job::style_of_job;
use crate::kit::component::{name, st};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::wire_time;
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{SearchProgress, WorkFilter};
use proto::steadfast::jobs::v1::{Job, JobState, Jobs, List, Search};
use tokio::time::Instant;

use super::calls::{job_address, queue_address, queue_name, this_queue};
use super::change::Change;
use super::state::{detail, moment, signed, when};

const ROWS: u32 = 50;
/// After this time, a search answers with what it has.
const SEARCH_TIME: Duration = Duration::from_millis(60);

#[derive(Default)]
pub(super) struct Listed {
    pub(super) jobs: Vec<Job>,
    pub(super) cursor: Option<String>,
    /// Of a search, with its earlier pages.
    pub(super) progress: SearchProgress,
}

pub(super) async fn list(
    view: &View,
    state: Option<JobState>,
    filter: &WorkFilter,
    values: &Values,
) -> Result<Listed, Failure> {
    let cursor = values.has("cursor").then(|| values.get("cursor").to_owned());
    if let Some(state) = state.filter(|_| *filter == WorkFilter::default()) {
        let reverse = matches!(state, JobState::Completed | JobState::Failed);
        let list = List { state: state.into(), reverse, limit: ROWS, cursor, ..List::default() };
        let Jobs { jobs, cursor, .. } = this_queue(view).list(list).await?;
        return Ok(Listed { jobs, cursor, ..Listed::default() });
    }
    let progress = SearchProgress {
        examined: values.parsed("examined").unwrap_or(0),
        ..SearchProgress::default()
    };
    let (mut listed, end) =
        (Listed { jobs: Vec::new(), cursor, progress }, Instant::now() + SEARCH_TIME);
    loop {
        let limit = ROWS.saturating_sub(listed.jobs.len().try_into().unwrap_or(ROWS));
        let search = Search { limit, cursor: listed.cursor.take(), ..search_of(filter, state) };
        let found = this_queue(view).search(search).await?;
        listed.progress = SearchProgress {
            examined: listed.progress.examined.saturating_add(signed(found.examined())),
            total: signed(found.total()),
            reached_time: found
                .reached_at
                .map(|at| wire_time(moment(at)))
                .or(listed.progress.reached_time),
        };
        let is_exact =
            found.jobs.first().is_some_and(|job| [&filter.text, &filter.id].contains(&&job.id));
        listed.jobs.extend(found.jobs);
        listed.cursor = found.cursor;
        if is_exact
            || listed.cursor.is_none()
            || listed.jobs.len() >= ROWS as usize
            || Instant::now() >= end
        {
            return Ok(listed);
        }
    }
}

fn search_of(filter: &WorkFilter, state: Option<JobState>) -> Search {
    let millis = |time: &str| time.parse().ok().map(Timestamp::as_millisecond);
    Search {
        text: filter.text.clone(),
        state: state.unwrap_or_default().into(),
        name: filter.name.clone(),
        error: filter.error.clone(),
        is_exact_error: filter.is_exact_error,
        id_part: filter.id.clone(),
        after: millis(&filter.after),
        before: millis(&filter.before),
        ..Search::default()
    }
}

/// The script adds the further rows of a search to those that it has. Other lists are read again.
pub(super) fn table(view: &View, jobs: &[Job], is_search: bool) -> Html {
    html! {
        form action={ (queue_address(view)) "/change" } {
            table.cards {
                thead { tr {
                    th { input type="checkbox" aria-label="Select all on this page" data-select-all; }
                    th { "State" } th { "Job" } th { "Details" } th.r { "When" }
                } }
                tbody id="rows" data-live[!is_search] data-found[is_search] {
                    @for job in jobs {
                        @let style = style_of_job(job);
                        tr {
                            td { input type="checkbox" name="id" value=(job.id) aria-label={ "Select " (text::cut(&job.id, 60)) }; }
                            td { (st(&style, style.word)) }
                            td.all { (job_link(view, &queue_name(view), job)) }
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

pub(super) fn job_link(view: &View, queue: &str, job: &Job) -> Html {
    html! {
        a href=(job_address(view, queue, &job.id)) { b { (name::shown(&job.name, 200)) } " " span.id { (name::id(&job.id, 300)) } }
    }
}
