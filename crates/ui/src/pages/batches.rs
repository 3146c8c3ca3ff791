//! Batch operations: how far has each got, and what failed?

use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{condition, name, none, st, style, workflow_address};
use crate::kit::listing::list::List;
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_between, span_text, time};
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::future::join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, DescribeBulkActionRequest, DescribeBulkActionResponse};
use proto::temporal::api::enums::v1::{BatchOperationState, BatchOperationType, ExecutionType};
use proto::temporal::api::workflowservice::v1::{
    DescribeBatchOperationRequest, DescribeBatchOperationResponse, ListBatchOperationsRequest,
    StopBatchOperationRequest,
};

use crate::frame::{MenuItem, Page};
use crate::pages::bulk_action::words as bulk_words;
use crate::routes::Routes;

const ROWS: i32 = 25;
/// A page shows this many of the executions that an operation names.
const NAMED_MAX: usize = 50;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/batch-operations", READ, list)
        .page("/namespaces/{namespace}/batch-operations/{id}", READ, operation)
        .action("/namespaces/{namespace}/batch-operations/{id}/stop", WRITE, stop)
}

/// What an operation does, and the executions that it is for.
fn words(kind: BatchOperationType) -> (&'static str, &'static str) {
    use BatchOperationType as Kind;
    match kind {
        Kind::Terminate | Kind::TerminateWorkflow => ("Terminate", "workflow"),
        Kind::Cancel | Kind::CancelWorkflow => ("Cancel", "workflow"),
        Kind::Signal | Kind::SignalWorkflow => ("Signal", "workflow"),
        Kind::Delete | Kind::DeleteWorkflow => ("Delete", "workflow"),
        Kind::Reset | Kind::ResetWorkflow => ("Reset", "workflow"),
        Kind::UpdateExecutionOptions | Kind::UpdateWorkflowExecutionOptions => {
            ("Change the options of", "workflow")
        }
        Kind::UnpauseActivity => ("Resume the activities of", "workflow"),
        Kind::UpdateActivityOptions => ("Change the activities of", "workflow"),
        Kind::ResetActivity => ("Retry the activities of", "workflow"),
        Kind::TerminateActivity => ("Terminate", "job"),
        Kind::CancelActivity => ("Cancel", "job"),
        Kind::DeleteActivity => ("Delete", "job"),
        _ => ("Change", "workflow"),
    }
}

/// A batch operation, and what only a bulk action has.
struct Described {
    batch: DescribeBatchOperationResponse,
    bulk: Option<DescribeBulkActionResponse>,
}

impl Described {
    fn title(&self) -> String {
        let total = self.batch.total_operation_count;
        match &self.bulk {
            Some(DescribeBulkActionResponse {
                action: Some(action),
                is_counted,
                skipped_count,
                ..
            }) => bulk_words::title(action, is_counted.then_some(total + skipped_count)),
            _ => {
                let (verb, what) = words(self.batch.operation_type());
                format!("{verb} {}", crate::kit::words::counted(total, what))
            }
        }
    }

    /// The queue or the function of a bulk action.
    fn source(&self) -> Option<&str> {
        let action = self.bulk.as_ref()?.action.as_ref()?;
        [&*action.job_queue, &*action.function_id].into_iter().find(|name| !name.is_empty())
    }
}

/// The state. An operation that was stopped counts as failed in the API.
fn state(state: BatchOperationState) -> Html {
    match state {
        BatchOperationState::Unspecified | BatchOperationState::Running => {
            condition::shown(Condition::Running)
        }
        BatchOperationState::Completed => condition::shown(Condition::Completed),
        BatchOperationState::Failed => st(&style(Condition::Terminated), "Stopped"),
    }
}

async fn describe(view: &View, id: &str) -> Result<Described, Failure> {
    let (namespace, job_id) = (view.namespace.clone(), id.to_owned());
    let request =
        DescribeBatchOperationRequest { namespace: namespace.clone(), job_id: job_id.clone() };
    let batch = view.call(request).await?;
    // Temporal's API has no type for a bulk action.
    let bulk = match batch.operation_type() {
        BatchOperationType::Unspecified => {
            view.call(DescribeBulkActionRequest { namespace, job_id }).await.ok()
        }
        _ => None,
    };
    Ok(Described { batch, bulk })
}

async fn list(view: View, values: Values) -> Result<Response, Failure> {
    let request = ListBatchOperationsRequest {
        namespace: view.namespace.clone(),
        page_size: ROWS,
        next_page_token: from_hex(values.get("after")),
    };
    let found = view.call(request).await?;
    let details =
        join_all(found.operation_info.iter().map(|info| describe(&view, &info.job_id))).await;
    let path = view.link(["batch-operations"]);
    let main = html! {
        div.row { h1 { "Bulk actions" } }
        @if found.operation_info.is_empty() {
            (none("No bulk actions yet", &html! {
                "Select several " a href=(view.link(["workflows"])) { "workflows" }
                " to retry, signal, cancel, reset or terminate them at once. Actions on many "
                a href=(view.link(["job-queues"])) { "jobs" } " or "
                a href=(view.link(["functions"])) { "function runs" } " show here, too."
            }))
        } @else {
            table.cards {
                thead { tr { th { "State" } th { "Operation" } th { "Reason" } th.r { "Done" } th.r { "Failed" } th { "Started" } th.r { "Took" } } }
                tbody id="rows" data-live {
                    @for (info, details) in found.operation_info.iter().zip(&details) {
                        @let started = time(info.start_time.as_ref());
                        @let ended = time(info.close_time.as_ref()).unwrap_or(view.now);
                        tr {
                            td { (state(info.state())) }
                            td.all {
                                a href=(view.link(["batch-operations", &info.job_id])) {
                                    @match details {
                                        Ok(details) => {
                                            (details.title())
                                            @if let Some(source) = details.source() { " of " (name::shown(source, 100)) }
                                        }
                                        Err(_) => { (words(info.operation_type()).0) " " (name::shown(&info.job_id, 100)) },
                                    }
                                }
                            }
                            @match details {
                                Ok(Described { batch: details, .. }) => {
                                    td.all { (text::cut(&details.reason, 200)) }
                                    td.r data-l="done" { (number(details.complete_operation_count)) }
                                    td.r data-l="failed" { (failed(details.failure_operation_count)) }
                                },
                                Err(_) => { td {} td {} td {} },
                            }
                            td.nw data-l="started" { @if let Some(started) = started { (view.when(started)) } }
                            td.r.nw data-l="took" { @if let Some(started) = started { (span_between(started, ended)) } }
                        }
                    }
                }
            }
            @if values.has("after") || !found.next_page_token.is_empty() {
                p.row {
                    span.row.end {
                        @if values.has("after") { a.btn href=(path) { "Newest" } }
                        @if !found.next_page_token.is_empty() {
                            a.btn href=(Values::default().with("after", to_hex(&found.next_page_token)).after(&path)) { "Older" }
                        }
                    }
                }
            }
        }
    };
    Ok(Page::new(MenuItem::Batches, "Bulk actions", main).show(&view).await)
}

fn failed(count: i64) -> Html {
    if count > 0 {
        html! { b.c.is-bad { (number(count)) } }
    } else {
        html! { "0" }
    }
}

async fn operation(
    view: View,
    Path((_, id)): Path<(String, String)>,
    typed: Typed,
) -> Result<Response, Failure> {
    show(&view, &id, &typed).await
}

async fn show(view: &View, id: &str, typed: &Typed) -> Result<Response, Failure> {
    let described = describe(view, id).await?;
    let (found, bulk) = (&described.batch, described.bulk.as_ref());
    let address = view.link(["batch-operations", id]);
    let (total, done, bad) = (
        found.total_operation_count,
        found.complete_operation_count,
        found.failure_operation_count,
    );
    let processed = done + bad;
    let is_running = found.state() == BatchOperationState::Running;
    let stopping = typed.has("stop");
    let heading = described.title();
    let tab = if is_running {
        format!("{} of {}: {heading}", number(processed), number(total))
    } else {
        heading.clone()
    };
    let main = html! {
        p.crumb { a href=(view.link(["batch-operations"])) { "Bulk actions" } }
        div.row id="state" data-live {
            h1 { (heading) } " " (state(found.state()))
            @if is_running && !stopping && view.may(WRITE) { span.row.end { a.btn href={ (address) "?stop=1" } { "Stop…" } } }
        }
        @if is_running && stopping {
            form.box.flow method="post" action={ (address) "/stop" } {
                p {
                    "The " (number(processed)) " that were processed stay as they are now. "
                    "Nothing happens to the others. The operation cannot be continued, but a new one can be started."
                }
                (typed.problem())
                (typed.text("reason", "Reason", ""))
                (typed.hidden(&["stop"]))
                (buttons("kill", "Stop it", &address))
            }
        }
        (progress(view, &described))
        @if let Some(bulk) = bulk {
            (bulk_targets(view, bulk, bad))
        } @else {
            @if bad > 0 {
                p.note.is-bad { "The server does not record which ones failed. Its log names them at the level debug." }
            }
            (targets(view, found))
        }
    };
    Ok(Page::new(MenuItem::Batches, tab, main).show(view).await)
}

fn progress(view: &View, Described { batch: found, bulk }: &Described) -> Html {
    let total = found.total_operation_count;
    let processed = found.complete_operation_count + found.failure_operation_count;
    let (started, ended) = (time(found.start_time.as_ref()), time(found.close_time.as_ref()));
    let is_counting = ended.is_none() && bulk.as_ref().is_some_and(|bulk| !bulk.is_counted);
    html! {
        div.flow id="progress" data-live {
            p.row {
                progress value=[(!is_counting).then_some(processed)] max=(total.max(1)) aria-label={ (number(processed)) " of " (number(total)) } {
                    (number(processed)) " of " (number(total))
                }
            }
            dl.facts {
                (fact("Done", &html! { (number(found.complete_operation_count)) }))
                (fact("Failed", &failed(found.failure_operation_count)))
                @if let Some(bulk) = bulk { (fact("Skipped", &html! { (number(bulk.skipped_count)) })) }
                @if is_counting { (fact("Left", &html! { "still counting" })) }
                @else if ended.is_none() { (fact("Left", &left(view, started, processed, total))) }
                @if let Some(started) = started {
                    (fact("Started", &html! { (view.when(started)) @if !found.identity.is_empty() { " by " (text::cut(&found.identity, 100)) } }))
                    @if let Some(ended) = ended { (fact("Took", &html! { (span_between(started, ended)) })) }
                }
                @if !found.reason.is_empty() { (fact("Reason", &html! { (text::cut(&found.reason, 1000)) })) }
                @if let Some(bulk) = bulk.as_ref().filter(|bulk| !bulk.stop_reason.is_empty()) {
                    (fact("Why it was stopped", &html! { (text::cut(&bulk.stop_reason, 1000)) }))
                }
            }
        }
    }
}

/// The jobs or runs that a bulk action is for, and the first of those that have failed.
fn bulk_targets(view: &View, bulk: &DescribeBulkActionResponse, failed: i64) -> Html {
    let action = bulk.action.clone().unwrap_or_default();
    html! {
        section.flow id="targets" data-live {
            div.head {
                h2 { "For" }
                @if let Some(at) = time(bulk.snapshot_time.as_ref()) { span.soft { "as of " (view.when(at)) } }
            }
            p { (bulk_words::selection(view, &action)) }
            @if bulk.skipped_count > 0 {
                p.soft {
                    "A " (bulk_words::noun(&action)) " is skipped if it has left its state before its turn"
                    @if !action.job_queue.is_empty() { ", or if a scheduler needs it" } "."
                }
            }
            p { a href=(bulk_words::list_address(view, &action)) { "Show those that match now" } }
            @if !bulk.failures.is_empty() {
                h2 { @if failed > bulk.failures.len() as i64 { "The first that failed" } @else { "What failed" } }
                (bulk_words::table(view, &action, &bulk.failures))
            }
        }
    }
}

fn fact(name: &str, text: &Html) -> Html {
    html! { div { dt { (name) } dd { (text) } } }
}

/// What is left to do, and how long it takes at the present speed.
fn left(view: &View, started: Option<jiff::Timestamp>, processed: i64, total: i64) -> Html {
    let left = (total - processed).max(0);
    let elapsed = started.map_or(0.0, |started| view.now.duration_since(started).as_secs_f64());
    let seconds = elapsed / processed.max(1) as f64 * left as f64;
    html! {
        (number(left))
        @if processed > 0 && left > 0 && seconds < 1e9 && seconds > 0.0 {
            ", about " (span_text(std::time::Duration::from_secs_f64(seconds)))
        }
    }
}

/// The executions that the operation is for.
fn targets(view: &View, found: &DescribeBatchOperationResponse) -> Html {
    let about_jobs = words(found.operation_type()).1 == "job";
    let list = match about_jobs {
        true => Values::of([("query", &found.query[..])]).after(&view.link(["activities"])),
        false => List { query: found.query.clone(), children: true, ..List::default() }
            .address(&view.link(["workflows"])),
    };
    html! {
        section {
            div.head { h2 { "For" } }
            @if !found.query.is_empty() {
                p { code { (text::cut(&found.query, 1000)) } }
                p { a href=(list) { "Show those that match now" } }
            }
            @if !found.executions.is_empty() {
                table {
                    tbody {
                        @for target in found.executions.iter().take(NAMED_MAX) {
                            @let address = match target.r#type() {
                                ExecutionType::Activity => view.link(["activities", &target.business_id]),
                                _ => workflow_address(view, &target.business_id, &target.run_id),
                            };
                            tr { td { a.id href=(address) { (name::shown(&target.business_id, 200)) } } }
                        }
                    }
                }
                @if found.executions.len() > NAMED_MAX {
                    p.soft { "and " (number((found.executions.len() - NAMED_MAX) as i64)) " more" }
                }
            }
        }
    }
}

async fn stop(
    view: View,
    Path((_, id)): Path<(String, String)>,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let request = StopBatchOperationRequest {
        namespace: view.namespace.clone(),
        job_id: id.clone(),
        reason: typed.needed("reason", "The server records a reason."),
        identity: view.identity(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&view.link(["batch-operations", &id])).into_response()),
        // If it has ended in the meantime, the page shows that.
        None => show(&view, &id, &typed).await,
    }
}
