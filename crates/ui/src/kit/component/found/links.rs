//! Links for the ids that a page finds in data.

use crate::kit::component::name;
use crate::kit::view::View;
use futures_util::future::join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::{FindWorkRequest, FoundWork, WorkKind};

use super::{address, conditions, is_counter, noun, state};

const KINDS: [WorkKind; 4] =
    [WorkKind::Workflow, WorkKind::Job, WorkKind::FunctionRun, WorkKind::Event];
/// Each text takes a call.
const TEXTS_MAX: usize = 12;
const ID_MAX: usize = 1000;
const LINKS_MAX: usize = 3;

/// Those of the first few texts that are exactly the id of a workflow, a job, a function run or an event, each with its links.
/// What would make the page late is left out.
pub(crate) async fn linked(
    view: &View,
    texts: impl IntoIterator<Item = String>,
) -> Vec<(String, Html)> {
    linked_by_keys(view, texts.into_iter().map(|text| (String::new(), text)).collect()).await
}

/// As [`linked`], for values with their keys. A number is the id of some job in most queues, so it is only taken for one if its
/// key says so, as `jobId` does.
pub(crate) async fn linked_by_keys(
    view: &View,
    values: Vec<(String, String)>,
) -> Vec<(String, Html)> {
    let mut asked: Vec<(String, String)> = Vec::new();
    for (key, text) in values {
        let is_new = asked.iter().all(|(_, other)| *other != text);
        if asked.len() < TEXTS_MAX && (1..=ID_MAX).contains(&text.len()) && is_new {
            asked.push((key, text));
        }
    }
    let found = join_all(asked.iter().map(|(key, text)| with_id(view, key, text))).await;
    let conditions = conditions(view, &found.concat()).await;
    let both = asked.into_iter().zip(found).filter(|(_, found)| !found.is_empty());
    let links = both.map(|((_, text), found)| {
        let links = html! {
            @for work in &found {
                span.row {
                    span {
                        a href=(address(view, work, &text)) { (name::id(&text, 100)) } " "
                        span.soft { (noun(work)) @if !work.job_queue.is_empty() { " in " (name::shown(&work.job_queue, 60)) } }
                    }
                    (state(work, conditions.as_ref()))
                }
            }
        };
        (text, links)
    });
    links.collect()
}

async fn with_id(view: &View, key: &str, text: &str) -> Vec<FoundWork> {
    let request = FindWorkRequest {
        namespace: view.namespace.clone(),
        text: text.to_owned(),
        is_exact: true,
        kinds: KINDS.map(i32::from).into(),
        ..FindWorkRequest::default()
    };
    let mut found =
        view.in_time(view.call(request)).await.and_then(Result::ok).unwrap_or_default().found;
    found.retain(|work| !is_counter(work) || key.to_ascii_lowercase().contains("job"));
    found.truncate(LINKS_MAX);
    found
}
