//! The log of a job: page by page, live, and as a file. Addresses count entries, which may have several lines.

use crate::kit::api::Failure;
use crate::kit::component::job::style_of_job;
use crate::kit::component::payload::attachment;
use crate::kit::component::{icon, name, st};
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use maud::{Html, html};
use proto::steadfast::jobs::v1::{Job, JobState, ListLogs, Logs};
use serde_json::json;
use text::log::{on_screen, plain};

use super::calls::{JOB_ID, job_address, job_of_page, queue_address, queue_name, this_queue};
use crate::frame::{MenuItem, Page};

const PAGE_BYTES: usize = 100_000;
/// How much of the end the job's own page has.
const EXCERPT_LINES: u32 = 20;
const EXCERPT_LINE_MAX: usize = 500;

/// The entries of one page.
struct Part {
    entries: Vec<String>,
    /// The number of the first entry, and that of the entry after the last.
    start: u64,
    end: u64,
}

impl Part {
    /// As much of the answer to `list` as fits on a page, and at least one entry.
    fn of(list: &ListLogs, logs: &Logs) -> Self {
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for entry in &logs.lines {
            bytes += entry.len();
            if bytes > PAGE_BYTES && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        let from = list.from.unwrap_or_default().clamp(logs.removed(), logs.end());
        let count = entries.len() as u64;
        if list.reverse {
            entries.reverse();
            return Self { entries, start: from.saturating_sub(count), end: from };
        }
        Self { entries, start: from, end: from + count }
    }
}

async fn entries(view: &View, list: ListLogs) -> Result<Logs, Failure> {
    this_queue(view).logs(list).await
}

fn address(view: &View) -> String {
    job_address(view, &queue_name(view), &view.part(JOB_ID)) + "/log"
}

fn address_of_more(view: &View, from: u64) -> String {
    format!("{}.json?from={from}", address(view))
}

/// Callers read the job before its log, so that no last entry can come between the two.
fn is_open(job: &Job) -> bool {
    !matches!(job.state(), JobState::Completed | JobState::Failed)
}

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let job = job_of_page(&view, true).await?;
    let list = match values.parsed("from") {
        Some(from) => ListLogs::starting_at(&job.id, from),
        None => ListLogs::before(&job.id, values.parsed("before").unwrap_or(u64::MAX)),
    };
    let logs = entries(&view, list.clone()).await?;
    let part = Part::of(&list, &logs);
    let (has_earlier, has_later) = (part.start > logs.removed(), part.end < logs.end());
    let follow = (is_open(&job) && !has_later).then(|| address_of_more(&view, part.end));
    let path = address(&view);
    let main = html! {
        (head(&view, &job))
        @if logs.removed() > 0 && !has_earlier { p.note { "The job has not kept the beginning of its log." } }
        @if logs.count == 0 && follow.is_none() {
            p.soft { "Its log is empty." }
        } @else {
            // Browsers leave out the first line break, so there is one more.
            pre id="log" tabindex="0" data-at-end[list.reverse] data-follow=[follow] { "\n" (on_screen(&part.entries)) }
        }
        p.row {
            @if has_earlier {
                a.btn href={ (path) "?from=0" } { "Beginning" } a.btn href={ (path) "?before=" (part.start) } { "Earlier" }
            }
            @if has_later { a.btn href={ (path) "?from=" (part.end) } { "Later" } a.btn href=(path) { "End" } }
            a.btn.end href={ (path) ".txt" } { (icon("i-get")) "Download" }
        }
    };
    let title = format!("Log · {}", text::cut(&job.id, 100));
    Ok(Page::new(MenuItem::JobQueues, title, main).show(&view).await)
}

fn head(view: &View, job: &Job) -> Html {
    let (queue, style) = (queue_name(view), style_of_job(job));
    html! {
        p.crumb {
            a href=(view.link(["job-queues"])) { "Job queues" } " / " a href=(queue_address(view)) { (name::shown(&queue, 200)) }
            " / " a href=(job_address(view, &queue, &job.id)) { "job " (name::id(&job.id, 100)) }
        }
        div.row id="head" data-state=(style.word) {
            h1 { "Log" @if !job.name.is_empty() { " of " (name::shown(&job.name, 200)) } } " " (st(&style, style.word))
            @if job.state() == JobState::Failed { span.soft { (name::shown(job.error(), 200)) } }
        }
    }
}

/// What the script adds to an open page.
pub(super) async fn more(view: View, values: Values) -> Result<Response, Failure> {
    let job = job_of_page(&view, true).await?;
    let from = values.parsed("from").unwrap_or(0);
    let logs = entries(&view, ListLogs::starting_at(&job.id, from)).await?;
    let next = logs.next_after(from);
    let next = (is_open(&job) || next < logs.end()).then(|| address_of_more(&view, next));
    let gap = if from < logs.removed() { "[lines that the job has not kept]\n" } else { "" };
    let text = format!("{gap}{}", on_screen(&logs.lines));
    let answer = json!({ "text": text, "state": style_of_job(&job).word, "next": next });
    Ok(([(CONTENT_TYPE, "application/json")], answer.to_string()).into_response())
}

/// Sends page after page, so a long log needs little memory.
pub(super) async fn download(view: View) -> Result<Response, Failure> {
    let id = job_of_page(&view, true).await?.id;
    let end = entries(&view, ListLogs { limit: 1, ..ListLogs::starting_at(&id, 0) }).await?.end();
    let headers = [
        (CONTENT_TYPE, "text/plain; charset=utf-8".to_owned()),
        (CONTENT_DISPOSITION, attachment(&format!("{}.log", text::cut(&id, 80)))),
    ];
    let parts = stream::try_unfold((view, id, 0_u64), move |(view, id, from)| async move {
        if from >= end {
            return Ok(None);
        }
        let logs = entries(&view, ListLogs::starting_at(&id, from)).await;
        let logs = logs.map_err(|failure| failure.message)?;
        if logs.end() < end {
            return Err("the job was removed during the download".to_owned());
        }
        Ok::<_, String>(Some((plain(&logs.lines), (view, id, logs.next_after(from)))))
    });
    Ok((headers, Body::from_stream(parts)).into_response())
}

/// The last lines, for the page of the job.
pub(super) async fn excerpt(view: &View, job: &Job) -> Result<Html, Failure> {
    let list = ListLogs { limit: EXCERPT_LINES, ..ListLogs::before(&job.id, u64::MAX) };
    let logs = entries(view, list.clone()).await?;
    let part = Part::of(&list, &logs);
    let text = on_screen(&part.entries);
    let earlier = text.lines().count().saturating_sub(EXCERPT_LINES as usize);
    let path = address(view);
    Ok(html! {
        @if logs.count > 0 {
            figure {
                figcaption {
                    b { "Log" } " " @if earlier > 0 || part.start > 0 { "the last lines " }
                    a href=(path) { @if is_open(job) { "Follow" } @else { "Read all" } } " " a href={ (path) ".txt" } { "Download" }
                }
                pre tabindex="0" { @for line in text.lines().skip(earlier) { (text::cut(line, EXCERPT_LINE_MAX)) "\n" } }
            }
        } @else if job.state() == JobState::Active {
            p.soft { "Its log is still empty. " a href=(path) { "Follow" } }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_knows_its_place_in_a_log_that_has_lost_its_beginning() {
        let place = |list: ListLogs, entry_bytes: usize| {
            let logs = Logs { lines: vec!["x".repeat(entry_bytes); 3], count: 3, removed: Some(7) };
            let part = Part::of(&list, &logs);
            part.start..part.end
        };
        assert_eq!(place(ListLogs::starting_at("1", 0), PAGE_BYTES / 2), 7..9);
        assert_eq!(place(ListLogs::before("1", u64::MAX), PAGE_BYTES / 2), 8..10);
        assert_eq!(place(ListLogs::before("1", u64::MAX), 2 * PAGE_BYTES), 9..10);
    }
}
