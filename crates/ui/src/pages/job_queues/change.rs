//! What one can do with a queue and its jobs: the effect first, then the call.

use std::time::Duration;

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    FlowId, JobId, Nothing, PromoteAll, Remove, Retry, RetryAll, outcome,
};
use tokio::time::{Instant, sleep};

use super::calls::{self, queue_address, queue_name, read};
use crate::api::Failure;
use crate::component::form::{Typed, buttons};
use crate::component::name;
use crate::frame::{Page, Place};
use crate::pages::action::Action;
use crate::values::Values;
use crate::view::View;
use crate::words::counted;

/// How long the page goes on with a change of all jobs.
const PATIENCE: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Retry,
    Promote,
    Remove,
    RetryAll,
    PromoteAll,
    Pause,
    Resume,
}

impl Change {
    const ALL: [Self; 7] = [
        Self::Retry,
        Self::Promote,
        Self::Remove,
        Self::RetryAll,
        Self::PromoteAll,
        Self::Pause,
        Self::Resume,
    ];

    /// Its name in addresses, its button, and its effect.
    #[rustfmt::skip]
    fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Retry => ("retry", "Retry", "A failed job waits for a worker again, and gets one more attempt."),
            Self::Promote => ("promote", "Run now", "A delayed job waits for a worker at once."),
            Self::Remove => ("remove", "Remove", "A job is removed with its data, its log and its children. This cannot be undone."),
            Self::RetryAll => ("retry-all", "Retry all failed", "Each failed job waits for a worker again, and gets one more attempt."),
            Self::PromoteAll => ("promote-all", "Run all delayed now", "Each delayed job waits for a worker at once, also the next job of each scheduler."),
            Self::Pause => ("pause", "Pause", "No job begins until somebody resumes the queue. Active jobs go on, and new ones can be added."),
            Self::Resume => ("resume", "Resume", "Workers take jobs again."),
        }
    }

    fn of(values: &Values) -> Result<Self, Failure> {
        Self::ALL
            .into_iter()
            .find(|change| change.words().0 == values.get("act"))
            .ok_or_else(Action::unknown)
    }

    fn class(self) -> &'static str {
        if self == Self::Remove { "kill" } else { "" }
    }

    /// To its confirmation, for one job or for the queue.
    pub(super) fn link(self, view: &View, id: Option<&str>) -> Markup {
        let (act, verb, _) = self.words();
        let address = Values::of([("act", act), ("id", id.unwrap_or_default())])
            .after(&(queue_address(view) + "/change"));
        html! { a.btn.(self.class()) href=(address) { (verb) "…" } }
    }

    /// For a form that selects jobs.
    pub(super) fn button(self) -> Markup {
        let (act, verb, _) = self.words();
        html! { button.btn.(self.class()) name="act" value=(act) { (verb) "…" } }
    }

    fn is_of_jobs(self) -> bool {
        matches!(self, Self::Retry | Self::Promote | Self::Remove)
    }

    fn operation(self, id: &str, cursor: Option<String>) -> Kind {
        let id = id.to_owned();
        match self {
            Self::Retry => Kind::Retry(Retry { id, ..Retry::default() }),
            Self::Promote => Kind::Promote(JobId { id }),
            Self::Remove => Kind::Remove(Remove { id, keep_children: false, in_steps: true }),
            Self::RetryAll => Kind::RetryAll(RetryAll { cursor, ..RetryAll::default() }),
            Self::PromoteAll => Kind::PromoteAll(PromoteAll { cursor }),
            Self::Pause => Kind::Pause(Nothing {}),
            Self::Resume => Kind::Resume(Nothing {}),
        }
    }
}

pub(super) async fn form(view: View, values: Values) -> Result<Response, Failure> {
    Ok(confirmation(&view, Change::of(&values)?, &values.into()).await)
}

async fn confirmation(view: &View, change: Change, typed: &Typed) -> Response {
    let ((_, verb, effect), back) = (change.words(), queue_address(view));
    let count = typed.all("id").count();
    let main = html! {
        h1 { (verb) ": " @if change.is_of_jobs() { (counted(count as i64, "job")) " of " } (name::shown(&queue_name(view), 200)) }
        (typed.problem())
        @if change.is_of_jobs() && count == 0 {
            p { "No job is selected. " a href=(back) { "Back to the queue" } }
        } @else {
            form.box.flow method="post" action={ (back) "/change" } {
                (typed.hidden(&["act", "id"]))
                @if change.is_of_jobs() {
                    p #jobs {
                        @for (index, id) in typed.all("id").enumerate() {
                            @if index > 0 { ", " }
                            a.id href=(calls::job_address(view, &queue_name(view), id)) { (name::shown(id, 200)) }
                        }
                    }
                }
                p { (effect) }
                (buttons(change.class(), verb, &back))
            }
        }
    };
    Page::new(Place::JobQueues, verb, main).show(view).await
}

pub(super) async fn change(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let change = Change::of(&typed)?;
    let done = if change.is_of_jobs() {
        change_jobs(&view, change, &typed).await
    } else {
        change_queue(&view, change).await
    };
    if let Err(failure) = done {
        typed.refused(&failure);
        return Ok(confirmation(&view, change, &typed).await);
    }
    Ok(Redirect::to(&queue_address(&view)).into_response())
}

async fn change_jobs(view: &View, change: Change, typed: &Typed) -> Result<(), Failure> {
    let mut outcomes =
        calls::change(view, "", typed.all("id").map(|id| change.operation(id, None)).collect())
            .await?;
    let end = Instant::now() + PATIENCE;
    for result in &mut outcomes {
        if let Ok(outcome::Kind::Changed(changed)) = result
            && let Some(id) = changed.flow.take()
            && let Err(failure) = await_removal(view, id, end).await
        {
            *result = Err(failure);
        }
    }
    let (count, done) = (outcomes.len(), outcomes.iter().flatten().count());
    match outcomes.into_iter().find_map(Result::err) {
        Some(first) => Err(Failure {
            message: format!("{done} of {count} are done, but {}", first.message),
            ..first
        }),
        None => Ok(()),
    }
}

/// The server removes a large flow in steps.
async fn await_removal(view: &View, id: String, end: Instant) -> Result<(), Failure> {
    let failure = |message: &str| Failure::new(Failure::FAILED_PRECONDITION, message.to_owned());
    while Instant::now() < end {
        let state = read!(view, Kind::Flow(FlowId { id: id.clone() }) => Flow);
        if state.is_done {
            let refusal = state.refused.into_iter().find_map(|refused| refused.refusal);
            return refusal.map_or(Ok(()), |refusal| Err(failure(&refusal.message)));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(failure("the server is still removing a large flow"))
}

async fn change_queue(view: &View, change: Change) -> Result<(), Failure> {
    let (end, mut cursor) = (Instant::now() + PATIENCE, None);
    while Instant::now() < end {
        match calls::change(view, "", vec![change.operation("", cursor)])
            .await?
            .pop()
            .transpose()?
        {
            Some(outcome::Kind::Changed(page)) if page.cursor.is_some() => cursor = page.cursor,
            _ => return Ok(()),
        }
    }
    Err(Failure::new(
        Failure::FAILED_PRECONDITION,
        "many jobs are done, but not all; send the form again to go on",
    ))
}
