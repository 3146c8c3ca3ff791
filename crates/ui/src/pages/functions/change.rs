//! The forms that cancel runs, and run a function again.

use std::time::Duration;

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use proto::steadfast::api::v1::{
    CancelFunctionRunRequest, Cancellation, CreateCancellationRequest, DescribeFunctionRunRequest,
    RerunFunctionRequest,
};

use crate::api::Failure;
use crate::component::form::{Typed, buttons};
use crate::component::name;
use crate::frame::{Page, Place};
use crate::view::View;

/// A form about the run or the function in the address, which it is also sent to.
async fn confirmation(
    view: &View,
    typed: &Typed,
    verb: &str,
    class: &str,
    body: Markup,
) -> Response {
    let (pages, id, action) = (view.part(2), view.part(3), view.part(4));
    let main = html! {
        h1 { (verb) ": " span.id { (name::shown(&id, 200)) } }
        form.box.flow method="post" action=(view.link([&pages, &id, &action])) {
            (typed.problem())
            (body)
            (buttons(class, verb, &view.link([&pages, &id])))
        }
    };
    Page::new(Place::Functions, verb, main).show(view).await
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
    let body = html! { p { "A new run gets the same events. " b { "All its steps run again" } ", also those that have succeeded." } };
    confirmation(&view, &typed, "Run again", "", body).await
}

pub(super) async fn rerun(view: View, mut typed: Typed) -> Response {
    let request =
        RerunFunctionRequest { namespace: view.namespace.clone(), function_run_id: view.part(3) };
    match typed.send(&view, request, Typed::refused).await {
        Some(new) => {
            view.in_time(until_it_exists(&view, &new.function_run_id)).await;
            Redirect::to(&view.link(["function-runs", &new.function_run_id])).into_response()
        }
        None => confirm_rerun(view, typed).await,
    }
}

/// The event bus starts a run a moment after its answer.
async fn until_it_exists(view: &View, id: &str) {
    let request = DescribeFunctionRunRequest {
        namespace: view.namespace.clone(),
        function_run_id: id.to_owned(),
    };
    while view.call(request.clone()).await.is_err_and(|failure| failure.code == Failure::NOT_FOUND)
    {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// A link must not choose the condition: the field shows only its beginning.
pub(super) async fn confirm_cancel_all(view: View) -> Response {
    cancel_all_form(view, Typed::default()).await
}

async fn cancel_all_form(view: View, typed: Typed) -> Response {
    let body = html! {
        p { "The runs that are open now end, and begin no further step. Later events start new runs." }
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
