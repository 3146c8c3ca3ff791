//! The forms that cancel runs, run a function again, and pause and resume it.

use std::time::Duration;

use crate::kit::component::form::{Typed, buttons, once, request_id};
use crate::kit::component::name;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    CancelFunctionRunRequest, Cancellation, CreateCancellationRequest, Function, FunctionStep,
    PauseFunctionRequest, RerunFunctionRequest, ResumeFunctionRequest,
};

use super::{list, run, step};
use crate::frame::{MenuItem, Page};

/// How long "Rerun" waits for the new run. That includes a commit, and perhaps the move of a shard.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// A form about the run or the function in the address, which it is also sent to.
async fn confirmation(view: &View, typed: &Typed, verb: &str, class: &str, body: Html) -> Response {
    let (pages, id, action) = (view.part(2), view.part(3), view.part(4));
    let main = html! {
        h1 { (verb) ": " span.id { (name::shown(&id, 200)) } }
        form.box.flow method="post" action=(view.link([&pages, &id, &action])) {
            (typed.problem())
            (body)
            (buttons(class, verb, &view.link([&pages, &id])))
        }
    };
    Page::new(MenuItem::Functions, verb, main).show(view).await
}

pub(super) async fn confirm_cancel(view: View, typed: Typed) -> Response {
    let body = html! {
        p { "The run ends at once and begins no further step. A step that runs now is not interrupted." }
        (typed.text("reason", "Reason", "The run and the audit log keep it."))
    };
    confirmation(&view, &typed, "Cancel the run", "kill", body).await
}

pub(super) async fn cancel(view: View, mut typed: Typed) -> Response {
    let request = CancelFunctionRunRequest {
        namespace: view.namespace.clone(),
        function_run_id: view.part(3),
        reason: typed.get("reason").to_owned(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["function-runs", &view.part(3)])).into_response(),
        None => confirm_cancel(view, typed).await,
    }
}

pub(super) async fn confirm_rerun(view: View, typed: Typed) -> Response {
    /// The choice has the last steps, and the one that a link has chosen.
    const CHOICES_MAX: usize = 200;
    let run = run::read(&view, &view.part(3)).await.unwrap_or_default();
    let steps = step::all(&run);
    let is_offered = |(number, step): &(usize, &FunctionStep)| {
        !step.id.is_empty() && (number + CHOICES_MAX > steps.len() || step.id == typed.raw("step"))
    };
    let choices = (1..).zip(&steps).filter(is_offered).map(|(number, step)| {
        (step.id.clone(), format!("Step {number}: {}", text::cut(&step.name, 80)))
    });
    let choices = [(String::new(), "The beginning".to_owned())].into_iter().chain(choices);
    let body = html! {
        p { "A new run gets the same events. " b { "All steps from the chosen one on run again" } ", including those that have succeeded. This run stays as it is." }
        (once(&typed))
        (typed.choice("step", "Start from", choices, "The new run keeps the results of the steps that had ended before."))
        @if let [event] = &run.event_ids[..] {
            @let form = Values::of([("like", &**event), ("function", &run.function_id)]).after(&view.link(["events", "send"]));
            p { "If the event's data was wrong, " a href=(form) { "edit the event and invoke the function" } " instead." }
        }
    };
    confirmation(&view, &typed, "Rerun", "", body).await
}

pub(super) async fn rerun(view: View, mut typed: Typed) -> Response {
    let (from_step, request_id) = (typed.raw("step").to_owned(), request_id(&typed));
    let request = RerunFunctionRequest {
        namespace: view.namespace.clone(),
        function_run_id: view.part(3),
        from_step,
        request_id,
        ..Default::default()
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(new) => {
            let started = until_it_exists(&view, &new.function_run_id);
            // After the timeout, the page of the run says that there is none.
            let _ = tokio::time::timeout(START_TIMEOUT, started).await;
            Redirect::to(&view.link(["function-runs", &new.function_run_id])).into_response()
        }
        None => confirm_rerun(view, typed).await,
    }
}

/// The event bus starts a run a moment after its answer.
async fn until_it_exists(view: &View, id: &str) {
    while run::read(view, id).await.is_err_and(|failure| failure.is_not_found()) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// A link must not choose the condition: the field shows only its beginning.
pub(super) async fn confirm_cancel_all(view: View) -> Response {
    cancel_all_form(view, Typed::default()).await
}

async fn cancel_all_form(view: View, typed: Typed) -> Response {
    let open = counted(function(&view).await.running_count, "open run");
    let body = html! {
        p { "It has " b { (open) } ". The runs that are open now end, and begin no further step. The events that a pause holds back are canceled, too. Later events start new runs." }
        (typed.text("condition", "Only if", "An expression over the event of a run, such as event.data.shop == 'north'. Empty: all."))
    };
    confirmation(&view, &typed, "Cancel open runs", "kill", body).await
}

pub(super) async fn cancel_all(view: View, mut typed: Typed) -> Response {
    let cancellation = Some(Cancellation {
        function_id: view.part(3),
        condition: typed.get("condition").to_owned(),
        ..Cancellation::default()
    });
    let request = CreateCancellationRequest { namespace: view.namespace.clone(), cancellation };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["functions", &view.part(3)])).into_response(),
        None => cancel_all_form(view, typed).await,
    }
}

/// The function in the address, with its counts. The forms can do without them.
async fn function(view: &View) -> Function {
    let (id, all) = (view.part(3), list::read(view).await.unwrap_or_default());
    all.functions.into_iter().find(|function| function.id == id).unwrap_or_default()
}

pub(super) async fn confirm_pause(view: View, typed: Typed) -> Response {
    let open = counted(function(&view).await.running_count, "open run");
    let body = html! {
        p { "Events and invocations that would start it wait until you resume it. " b { "None is lost." } " The first missed cron run starts when you resume. The others are skipped." }
        p { "It has " (open) ". Open runs continue; cancel them if they should not." }
        (typed.text("reason", "Reason", "The function's page and the audit log show it."))
    };
    confirmation(&view, &typed, "Pause", "", body).await
}

pub(super) async fn pause(view: View, mut typed: Typed) -> Response {
    let request = PauseFunctionRequest {
        namespace: view.namespace.clone(),
        function_id: view.part(3),
        reason: typed.get("reason").to_owned(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["functions", &view.part(3)])).into_response(),
        None => confirm_pause(view, typed).await,
    }
}

pub(super) async fn confirm_resume(view: View, typed: Typed) -> Response {
    let waiting = counted(function(&view).await.held_back.unwrap_or_default().paused, "event");
    let body = html! { p { "The pause has held back " b { (waiting) } ". They start the function in their order, as fast as its flow control allows." } };
    confirmation(&view, &typed, "Resume", "", body).await
}

pub(super) async fn resume(view: View, mut typed: Typed) -> Response {
    let request =
        ResumeFunctionRequest { namespace: view.namespace.clone(), function_id: view.part(3) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["functions", &view.part(3)])).into_response(),
        None => confirm_resume(view, typed).await,
    }
}
