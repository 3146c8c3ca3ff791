//! What one can do with a queue and its jobs: the effect first, then the call. Actions on all jobs that a filter finds
//! are in [`bulk_action`].

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::name;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    ChangeData, ConfigureGroup, FlowId, JobId, Json, ListGroups, Nothing, Remove, Retry,
    SchedulerId, outcome,
};
use tokio::time::{Instant, sleep};

use super::calls::{self, queue_address, queue_name, this_queue};
use crate::frame::{MenuItem, Page};
use crate::pages::action::Action;
use crate::pages::bulk_action::{self, Asked};

/// How long the page waits for the removal of a large flow.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Retry,
    StartOver,
    Promote,
    Remove,
    Terminate,
    EditData,
    RemoveScheduler,
    PauseGroup,
    ResumeGroup,
    Pause,
    Resume,
}

impl Change {
    const ALL: [Self; 11] = [
        Self::Retry,
        Self::StartOver,
        Self::Promote,
        Self::Remove,
        Self::Terminate,
        Self::EditData,
        Self::RemoveScheduler,
        Self::PauseGroup,
        Self::ResumeGroup,
        Self::Pause,
        Self::Resume,
    ];

    /// Its name in addresses, its button, and its effect.
    #[rustfmt::skip]
    fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Retry => ("retry", "Retry", "A failed job waits for a worker again, and gets one more attempt. Its finished steps do not run again."),
            Self::StartOver => ("start-over", "Start over", "A failed job loses the results of its steps, and gets one more attempt. All steps run again, with new idempotency keys, so a charge or a mail is repeated."),
            Self::Promote => ("promote", "Promote", "A delayed job waits for a worker at once."),
            Self::Remove => ("remove", "Remove", "A job is removed with its data, its log and its children. This cannot be undone."),
            Self::Terminate => ("terminate", "Terminate", "An active job fails permanently, and keeps its log. Its worker loses the lock, but may continue until it notices that."),
            Self::EditData => ("change-data", "Edit data", "The next attempt gets the new data. An attempt that runs now keeps the old data."),
            Self::RemoveScheduler => ("remove-scheduler", "Remove the scheduler", "It adds no further job, and its delayed job is removed. An app that upserts it brings it back."),
            Self::PauseGroup => ("pause-group", "Pause the group", "No job of the group begins until somebody resumes it. Its active jobs and the other groups continue."),
            Self::ResumeGroup => ("resume-group", "Resume the group", "Workers take its jobs again."),
            Self::Pause => ("pause", "Pause", "No job begins until somebody resumes the queue. Active jobs continue, and new ones can be added."),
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
        if matches!(self, Self::StartOver | Self::Remove | Self::Terminate | Self::RemoveScheduler)
        {
            "kill"
        } else {
            ""
        }
    }

    /// The parameter that names what it changes.
    fn parameter(self) -> &'static str {
        if matches!(self, Self::PauseGroup | Self::ResumeGroup) { "group" } else { "id" }
    }

    /// To its confirmation, for one job, scheduler or group, or for the queue.
    pub(super) fn link(self, view: &View, id: Option<&str>) -> Html {
        let (act, verb, _) = self.words();
        let address = Values::of([("act", act), (self.parameter(), id.unwrap_or_default())])
            .after(&(queue_address(view) + "/change"));
        html! { a.btn.(self.class()) href=(address) { (verb) "…" } }
    }

    /// For a form that selects jobs.
    pub(super) fn button(self) -> Html {
        let (act, verb, _) = self.words();
        html! { button.btn.(self.class()) name="act" value=(act) { (verb) "…" } }
    }

    fn is_of_jobs(self) -> bool {
        matches!(self, Self::Retry | Self::StartOver | Self::Promote | Self::Remove)
    }

    /// The page from which the visitor has come.
    fn back(self, view: &View, typed: &Typed) -> String {
        match self {
            Self::EditData | Self::Terminate => {
                calls::job_address(view, &queue_name(view), typed.raw("id"))
            }
            Self::RemoveScheduler => queue_address(view) + "/schedulers",
            Self::PauseGroup | Self::ResumeGroup => queue_address(view) + "/groups",
            _ => queue_address(view),
        }
    }
}

pub(super) async fn form(view: View, values: Values) -> Result<Response, Failure> {
    if let Some(asked) = Asked::of_jobs(&queue_name(&view), &values) {
        return bulk_action::form(&view, asked).await;
    }
    // A link must not choose the data.
    let (change, mut typed) = (Change::of(&values)?, Typed::from(values.without(&["data"])));
    if change == Change::EditData {
        typed.add("data", data_of(&view, values.raw("id")).await?);
    }
    Ok(confirmation(&view, change, &typed).await)
}

async fn data_of(view: &View, id: &str) -> Result<String, Failure> {
    let job = this_queue(view).job(id, false).await?;
    let job = job.ok_or_else(|| Failure::new(Failure::NOT_FOUND, "the queue has no such job"))?;
    Ok(job.data.unwrap_or_default().text)
}

async fn confirmation(view: &View, change: Change, typed: &Typed) -> Response {
    let ((_, verb, effect), back) = (change.words(), change.back(view, typed));
    let (count, queue) = (typed.all("id").count() as i64, queue_name(view));
    let is_of_many = change.is_of_jobs() && count > 1;
    let button =
        if is_of_many { format!("{verb} {}", counted(count, "job")) } else { verb.to_owned() };
    let main = html! {
        h1 {
            (verb) ": "
            @match change {
                Change::Pause | Change::Resume => {}
                _ if change.is_of_jobs() => { (counted(count, "job")) " of " }
                _ => { span.id { (name::shown(typed.raw(change.parameter()), 200)) } " of " }
            }
            (name::shown(&queue, 200))
        }
        (typed.problem())
        @if change.is_of_jobs() && count == 0 {
            p { "No job is selected. " a href=(back) { "Back to the queue" } }
        } @else {
            form.box.flow method="post" action={ (queue_address(view)) "/change" } {
                @if change.is_of_jobs() {
                    p #jobs {
                        @for (index, id) in typed.all("id").enumerate() {
                            @if index > 0 { ", " }
                            a.id href=(calls::job_address(view, &queue, id)) { (name::shown(id, 200)) }
                        }
                    }
                }
                p { (effect) }
                @if change == Change::EditData { (typed.area("data", "Data", 12, "JSON.")) }
                (buttons(change.class(), &button, &back))
                (typed.hidden(&["act", change.parameter()]))
            }
        }
    };
    Page::new(MenuItem::JobQueues, verb, main).show(view).await
}

pub(super) async fn change(view: View, mut typed: Typed) -> Result<Response, Failure> {
    if let Some(asked) = Asked::of_jobs(&queue_name(&view), &typed) {
        return bulk_action::start(&view, asked).await;
    }
    let change = Change::of(&typed)?;
    if let Err(failure) = carry_out(&view, change, &mut typed).await {
        typed.refused(&failure);
    }
    if !typed.is_fine() {
        return Ok(confirmation(&view, change, &typed).await);
    }
    Ok(Redirect::to(&change.back(&view, &typed)).into_response())
}

async fn carry_out(view: &View, change: Change, typed: &mut Typed) -> Result<(), Failure> {
    let id = typed.raw(change.parameter()).to_owned();
    let operation = match change {
        Change::Retry => {
            return change_jobs(view, typed, |id| Kind::Retry(Retry { id, ..Retry::default() }))
                .await;
        }
        Change::StartOver => {
            let start_over = |id| Kind::Retry(Retry { id, start_over: true, ..Retry::default() });
            return change_jobs(view, typed, start_over).await;
        }
        Change::Promote => return change_jobs(view, typed, |id| Kind::Promote(JobId { id })).await,
        Change::Remove => {
            let remove = |id| Kind::Remove(Remove { id, keep_children: false, in_steps: true });
            return change_jobs(view, typed, remove).await;
        }
        Change::EditData => {
            match text::typed::json(typed.get("data")).map(|text| text.into_owned()) {
                Ok(text) => Kind::ChangeData(ChangeData { id, data: Some(Json { text }) }),
                Err(mistake) => {
                    typed.wrong("data", mistake.to_string());
                    return Ok(());
                }
            }
        }
        Change::Terminate => Kind::Terminate(JobId { id }),
        Change::RemoveScheduler => Kind::RemoveScheduler(SchedulerId { id }),
        Change::PauseGroup | Change::ResumeGroup => {
            // The operation replaces all settings of the group.
            let list = ListGroups { id: Some(id.clone()), ..ListGroups::default() };
            let limits = this_queue(view).groups(list).await?.groups.pop().and_then(|it| it.limits);
            Kind::ConfigureGroup(ConfigureGroup {
                id,
                limits,
                paused: change == Change::PauseGroup,
            })
        }
        Change::Pause => Kind::Pause(Nothing {}),
        Change::Resume => Kind::Resume(Nothing {}),
    };
    match this_queue(view).change(operation).await? {
        outcome::Kind::Changed(changed) if changed.count == 0 => {
            Err(Failure::new(Failure::NOT_FOUND, "the queue has no such scheduler"))
        }
        _ => Ok(()),
    }
}

async fn change_jobs(
    view: &View,
    typed: &Typed,
    operation: fn(String) -> Kind,
) -> Result<(), Failure> {
    let operations = typed.all("id").map(str::to_owned).map(operation).collect();
    let mut outcomes = this_queue(view).change_all(operations).await?;
    let end = Instant::now() + REMOVAL_TIMEOUT;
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
        let state = this_queue(view).flow(FlowId { id: id.clone() }).await?;
        if state.is_done {
            let refusal = state.refused.into_iter().find_map(|refused| refused.refusal);
            return refusal.map_or(Ok(()), |refusal| Err(failure(&refusal.message)));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(failure("the server is still removing a large flow"))
}
