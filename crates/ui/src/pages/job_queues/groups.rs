//! The groups of a queue, and what holds each of them back.

use std::cmp::Reverse;
use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::{name, none, st, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_text};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{Group, Groups, ListGroups, Queue};

use super::calls::{describe, queue_address, queue_name, this_queue};
use super::change::Change;
use super::head::head;
use super::state::{rate, signed};
use crate::frame::{MenuItem, Page};

/// Of the groups in one answer, the page shows this many: those in which the most jobs wait.
const ROWS: usize = 200;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let given = |name| Some(values.raw(name).to_owned()).filter(|value| !value.is_empty());
    let (id, path) = (given("id"), queue_address(&view) + "/groups");
    let (queue, workers) = describe(&view).await?;
    let list = ListGroups { id: id.clone(), cursor: given("cursor") };
    let Groups { mut groups, cursor } = this_queue(&view).groups(list).await?;
    groups.sort_by_key(|group| Reverse(group.waiting));
    let skip = values.parsed("skip").unwrap_or(0_usize).min(groups.len());
    let more = match cursor {
        _ if groups.len() > skip + ROWS => {
            Some(values.without(&["skip"]).with("skip", (skip + ROWS).to_string()))
        }
        cursor => cursor.map(|cursor| Values::default().with("cursor", cursor)),
    };
    let main = html! {
        (head(&view, &queue, workers, "groups"))
        form.row action=(path) {
            label.sr for="group" { "The id of a group" }
            input id="group" name="id" size="30" value=[id.as_ref()] placeholder="The id of a group" autocomplete="off";
            button.btn { "Show" }
            @if id.is_some() { a href=(path) { "All groups" } }
        }
        @if groups.is_empty() {
            (none(if id.is_some() { "No such group" } else { "No groups" }, "A group is listed while it has jobs that wait or are active, limits of its own, or a pause."))
        } @else {
            table.cards {
                thead { tr { th { "Group" } th { "State" } th.r { "Waiting" } th.r { "Active" } th { "Limits" } th { span.sr { "Action" } } } }
                tbody id="rows" data-live { @for group in groups.iter().skip(skip).take(ROWS) { (row(&view, &queue, group)) } }
            }
        }
        @if let Some(more) = more { p.row.pad { a.btn href=(more.after(&path)) { "More" } } }
    };
    Ok(Page::new(
        MenuItem::JobQueues,
        format!("Groups · {}", text::cut(&queue_name(&view), 100)),
        main,
    )
    .show(&view)
    .await)
}

fn row(view: &View, queue: &Queue, group: &Group) -> Html {
    let of_queue = queue.settings.as_ref().and_then(|settings| settings.group_limits);
    let rate_limit =
        [group.limits, of_queue].into_iter().flatten().find_map(|limits| limits.rate_limit);
    let concurrency = group.concurrency.map(|max| format!("{} at a time", number(signed(max))));
    let limits = Vec::from_iter(concurrency.into_iter().chain(rate_limit.map(rate)));
    html! {
        tr {
            td.all { b { (name::shown(&group.id, 200)) } }
            td { (state(group)) }
            td.r data-l="waiting" { (number(signed(group.waiting))) }
            td.r data-l="active" { (number(signed(group.active))) }
            td { (limits.join(", ")) }
            td.r { (if group.paused { Change::ResumeGroup } else { Change::PauseGroup }.link(view, Some(&group.id))) }
        }
    }
}

fn state(group: &Group) -> Html {
    let rest = span_text(Duration::from_millis(group.limited_ms));
    let (condition, word) = match group {
        Group { paused: true, .. } => (Condition::Paused, "Paused".to_owned()),
        Group { limited_ms: 1.., .. } => {
            (Condition::Waiting, format!("At its rate limit for {rest}"))
        }
        Group { is_at_concurrency: true, .. } => {
            (Condition::Waiting, "At its concurrency limit".to_owned())
        }
        Group { active: 1.., .. } => (Condition::Running, "Active".to_owned()),
        Group { waiting: 1.., .. } => (Condition::Waiting, "Waits for its turn".to_owned()),
        _ => (Condition::Waiting, "Idle".to_owned()),
    };
    st(&style(condition), word)
}
