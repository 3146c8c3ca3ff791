//! The page that shows what an action affects, and starts it.

use crate::kit::api::Failure;
use crate::kit::component::condition::Conditions;
use crate::kit::component::form::{Typed, buttons, hidden};
use crate::kit::component::{bulk_link, condition, name, workflow_address};
use crate::kit::listing::filter::Filter;
use crate::kit::listing::in_words;
use crate::kit::listing::list::{List, NO_CHILDREN};
use crate::kit::payloads::AnyMessage as _;
use crate::kit::values::Values;
use crate::kit::view::{View, encoded};
use crate::kit::words::{number, span_text, time};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::workflowservice::v1::{
    ListActivityExecutionsRequest, ListWorkflowExecutionsRequest, StartBatchOperationRequest,
};
use uuid::Uuid;

use super::operation::{effect, is_for, is_for_open, operation};
use super::pause;
use super::selection::{ACTIVITIES, Group, Selection, WORKFLOWS, count};
use crate::frame::{MenuItem, Page};
use crate::pages::action::Action;
use crate::pages::bulk_action::{self, Asked};

const EXAMPLES: i32 = 5;
/// The server makes no more calls per second.
const RATE_MAX: f32 = 50.0;
const RATE: &str = "20";

fn asked(typed: &Typed) -> Result<(Action, Selection), Failure> {
    let selection = Selection::read(typed);
    let action = Action::read(typed.get("action"))?;
    if is_for(action, selection.about) { Ok((action, selection)) } else { Err(Action::unknown()) }
}

pub(super) async fn start(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (action, selection) = asked(&typed)?;
    if action == Action::Reset && typed.get("target") == "failed" && !typed.has("more") {
        let given =
            Values::default().with("reason", typed.get("reason")).with("request", typed.get("job"));
        let given = given.with("shown", typed.get("shown"));
        let asked = Asked::of_workflows(&selection.filter(false), given);
        return bulk_action::start_unless_fewer(&view, asked).await;
    }
    if !typed.has("more")
        && let Some(response) = try_start(&view, &mut typed).await?
    {
        return Ok(response);
    }
    show(view, typed).await
}

/// `None` if something typed is wrong, or the server refuses it.
async fn try_start(view: &View, typed: &mut Typed) -> Result<Option<Response>, Failure> {
    let (action, selection) = asked(typed)?;
    let reason =
        typed.needed("reason", "The server records a reason. Others will want to know it.");
    let shown = typed.get("shown").to_owned();
    let count = typed.get("count").replace([',', ' '], "");
    if action.is_final() && (count != shown || count.is_empty()) {
        let shown = selection.counted(shown.parse().unwrap_or_default());
        let text = match &*count {
            "" => format!("This affects {shown}. Type the number to confirm."),
            count => format!("This affects {shown}, not {}.", text::cut(count, 20)),
        };
        typed.wrong("count", text);
    }
    let Some(request) = request(view, &selection, action, typed).await else {
        if !typed.is_fine() {
            return Ok(None);
        }
        let done = pause::carry_out(view, &selection, action, &reason).await;
        return Ok(done.inspect_err(|failure| typed.refused(failure)).ok());
    };
    if !(0.1..=RATE_MAX).contains(&request.max_operations_per_second) {
        typed.wrong("rate", format!("This must be a number up to {RATE_MAX}."));
    }
    let address = view.link(["batch-operations", &request.job_id]);
    let mut is_there = false;
    let started = typed.send(view, request, |typed, failure| {
        // The button was pressed twice.
        is_there = failure.is_already_there();
        typed.refused(failure);
    });
    let is_started = started.await.is_some() || is_there;
    Ok(is_started.then(|| Redirect::to(&address).into_response()))
}

/// The batch operation; `None` if the API has none for this action.
async fn request(
    view: &View,
    selection: &Selection,
    action: Action,
    typed: &mut Typed,
) -> Option<StartBatchOperationRequest> {
    let input = if action == Action::Signal { typed.payloads(view, &[]).await } else { None };
    let operation = operation(action, selection, typed, input, view.identity())?;
    Some(StartBatchOperationRequest {
        namespace: view.namespace.clone(),
        visibility_query: selection.filter(is_for_open(action)),
        job_id: typed.get("job").to_owned(),
        reason: typed.get("reason").to_owned(),
        max_operations_per_second: typed.parsed("rate").unwrap_or_default(),
        operation: Some(operation),
        ..Default::default()
    })
}

/// A link must not type the confirmation for the visitor, nor name a batch operation that exists.
pub(super) async fn form(view: View, typed: Typed) -> Result<Response, Failure> {
    show(view, typed.without(&["count", "job"]).into()).await
}

async fn show(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let view = &view;
    let (action, mut selection) = asked(&typed)?;
    // Without a condition on the time, the server has these numbers at hand.
    selection.until.clear();
    let groups = count(view, &selection, is_for_open(action)).await?;
    let total: i64 = groups.iter().map(|group| group.count).sum();
    let skipped = match is_for_open(action) {
        true => {
            count(view, &selection, false).await?.iter().map(|group| group.count).sum::<i64>()
                - total
        }
        false => 0,
    };
    selection.until = view.now.to_string();
    let query = selection.filter(is_for_open(action));
    let examples = match selection.about {
        ACTIVITIES => job_examples(view, query).await,
        _ => examples(view, query).await,
    };
    let now = if action == Action::Retry { " now" } else { "" };
    let button = format!("{} {}{now}", action.verb().replace(" now", ""), selection.counted(total));
    let (strong, rest) = effect(action, selection.about);
    let tone = if action.is_final() { "note is-bad" } else { "note is-run" };
    let back = list_address(view, &selection, &typed);
    let place =
        if selection.about == ACTIVITIES { MenuItem::Activities } else { MenuItem::Workflows };
    let main = html! {
        p.crumb {
            a href=(back) { @if place == MenuItem::Activities { "Activities" } @else { "Workflows" } }
            " / "
            @if selection.is_named { "selected" }
            @else {
                @for (index, condition) in Filter::read(&selection.query).conditions.iter().enumerate() {
                    @if index > 0 { ", " }
                    (in_words(view, condition))
                }
            }
        }
        h1 { (button) "?" }
        p class=(tone) {
            @if !strong.is_empty() { b { (strong) } }
            (rest)
            @if action == Action::Terminate {
                " To let their code clean up, "
                a href=(with_action(&typed, Action::Cancel).after(&view.link(["start-batch-operation"]))) { "cancel them instead" }
                "."
            }
        }
        (typed.problem())
        @if total == 0 {
            div.none {
                b { "Nothing to do" }
                @if is_for_open(action) { "None of them is open. " } @else { "None is selected. " }
                a href=(back) { "Back to the list" }
            }
        } @else {
            div.cols.main {
                section.flow {
                    (affected(view, &groups, skipped, &selection))
                    div {
                        div.head {
                            h2 { "Examples" }
                            a.end href=(shown_address(view, &selection, action)) { "Show " @if total > 1 { "all " } (number(total)) }
                        }
                        (examples)
                    }
                }
                (confirmation(view, &mut typed, action, &selection, &groups, &button, &back).await)
            }
        }
    };
    Ok(Page::new(place, format!("{button}?"), main).show(view).await)
}

/// The selection with another action, without what was typed for this one.
fn with_action(values: &Values, action: Action) -> Values {
    const KEPT: [&str; 4] = ["about", "query", "run", "all"];
    // Also empty values, because they change the selection.
    let kept = Values::of(values.pairs().filter(|(name, _)| KEPT.contains(name)));
    kept.with("action", action.name())
}

/// The list from which the visitor came.
fn list_address(view: &View, selection: &Selection, values: &Values) -> String {
    let path = view.link([match selection.about {
        ACTIVITIES => "activities",
        _ => "workflows",
    }]);
    let mut filter = Filter::read(values.get("query"));
    filter.conditions.retain(|condition| condition != NO_CHILDREN);
    Values::default().with("query", filter.text()).after(&path)
}

/// A list with exactly what the action affects.
fn shown_address(view: &View, selection: &Selection, action: Action) -> String {
    let query = selection.filter(is_for_open(action));
    match selection.about {
        ACTIVITIES => Values::of([("query", &query[..])]).after(&view.link(["activities"])),
        _ => List { query, children: true, ..List::default() }.address(&view.link(["workflows"])),
    }
}

fn affected(view: &View, groups: &[Group], skipped: i64, selection: &Selection) -> Html {
    let has_types = selection.about == WORKFLOWS;
    let has_activities = groups.iter().any(|group| !group.activity.is_empty());
    let has_errors = groups.iter().any(|group| !group.error.is_empty());
    html! {
        div {
            div.head {
                h2 { "What this affects" }
                " " span.soft { "as of " (view.when(view.now)) "; nothing has been changed yet" }
            }
            table.cards {
                thead {
                    tr {
                        @if has_types { th { "Type" } }
                        th { "Status" }
                        @if has_activities { th { "Activity" } }
                        @if has_errors { th { "Error" } }
                        th.r { "Number" }
                    }
                }
                tbody {
                    @for group in groups.iter().take(50) {
                        tr {
                            @if has_types { td { (name::shown(&group.kind, 200)) } }
                            td { (condition::shown(group.condition)) }
                            @if has_activities { td { (name::shown(&group.activity, 100)) } }
                            @if has_errors { td.all { code { (name::shown(&group.error, 200)) } } }
                            td.r data-l="number" { (number(group.count)) }
                        }
                    }
                }
            }
            @if groups.len() > 50 { p.soft { "and " (number(groups.len() as i64 - 50)) " more types" } }
            @if skipped > 0 {
                p.soft { (number(skipped)) " more closed already. Nothing happens to " @if skipped == 1 { "it" } @else { "them" } "." }
            }
        }
    }
}

async fn examples(view: &View, query: String) -> Html {
    let (namespace, page_size) = (view.namespace.clone(), EXAMPLES);
    let request =
        ListWorkflowExecutionsRequest { namespace, page_size, query, ..Default::default() };
    let found = view.call(request).await.unwrap_or_default().executions;
    let executions = found.iter().filter_map(|row| row.execution.clone()).collect();
    let conditions = Conditions::read(view, executions).await;
    let rows = found.into_iter().map(|row| {
        let status = row.status().as_str_name();
        let id = row.execution.unwrap_or_default();
        let address = workflow_address(view, &id.workflow_id, &id.run_id);
        example(
            view,
            &id.workflow_id,
            &address,
            conditions.of(&id.run_id, status),
            row.start_time.as_ref(),
        )
    });
    html! { table { tbody { @for row in rows { (row) } } } }
}

async fn job_examples(view: &View, query: String) -> Html {
    let (namespace, page_size) = (view.namespace.clone(), EXAMPLES);
    let request =
        ListActivityExecutionsRequest { namespace, page_size, query, ..Default::default() };
    let found = view.call(request).await.unwrap_or_default().executions;
    let rows = found.iter().map(|row| {
        let address = view.link(["activities", &row.activity_id, &row.run_id]);
        let status = row.status().as_str_name();
        example(
            view,
            &row.activity_id,
            &address,
            condition::of_status(status),
            row.schedule_time.as_ref(),
        )
    });
    html! { table { tbody { @for row in rows { (row) } } } }
}

fn example(
    view: &View,
    id: &str,
    address: &str,
    condition: Condition,
    started: Option<&proto::Timestamp>,
) -> Html {
    html! {
        tr {
            td { a.id href=(address) { (name::shown(id, 200)) } }
            td { (condition::shown(condition)) }
            td.nw.r { @if let Some(started) = time(started) { (view.when(started)) } }
        }
    }
}

async fn confirmation(
    view: &View,
    typed: &mut Typed,
    action: Action,
    selection: &Selection,
    groups: &[Group],
    button: &str,
    back: &str,
) -> Html {
    let total: i64 = groups.iter().map(|group| group.count).sum();
    typed.preset("rate", RATE);
    typed.preset("job", Uuid::now_v7().to_string());
    if action == Action::Retry {
        typed.preset("activity", failing_activity(groups));
    }
    if action == Action::Reset {
        let has_failed = |it: &Group| {
            matches!(it.condition, Condition::Failed | Condition::TimedOut | Condition::Terminated)
        };
        typed.preset("target", if groups.iter().all(has_failed) { "failed" } else { "last" });
    }
    let rate = typed.parsed::<f64>("rate").filter(|rate| *rate > 0.0);
    let seconds = rate.map(|rate| total as f64 / rate).filter(|seconds| *seconds < 1e9);
    let takes = seconds.map_or_else(String::new, |seconds| {
        format!("Takes about {}. ", span_text(std::time::Duration::from_secs_f64(seconds)))
    });
    let per_second = if selection.about == ACTIVITIES {
        "Activities per second"
    } else {
        "Workflows per second"
    };
    let is_batch = !matches!(action, Action::Pause | Action::Unpause);
    html! {
        form.box.flow method="post" action=(view.link(["start-batch-operation"])) {
            (own_fields(typed, action, &bulk_link::for_workflows(view, &selection.filter(false))))
            (typed.text("reason", "Reason", "Recorded with the operation."))
            @if is_batch { (typed.digits("rate", per_second, format!("{takes}You can stop it halfway."))) }
            @if action.is_final() {
                (typed.digits("count", html! { "Type " code { (total) } " to confirm" }, ""))
            }
            (buttons(action.class(), button, back))
            (api_call(view, selection, action, typed).await)
            (hidden(with_action(typed, action).pairs()))
            (typed.hidden(&["job"]))
            input type="hidden" name="shown" value=(total);
            input type="hidden" name="until" value=(selection.until);
        }
    }
}

/// The activity that fails in all of these workflows, if there is one.
fn failing_activity(groups: &[Group]) -> &str {
    let mut activities = groups.iter().map(|group| group.activity.as_str());
    let first = activities.next().unwrap_or_default();
    if activities.all(|activity| activity == first) { first } else { "" }
}

/// The fields that only this action has. `continuation` is the address of the preview for the failed steps.
fn own_fields(typed: &Typed, action: Action, continuation: &str) -> Html {
    match action {
        Action::Signal => html! {
            (typed.text("signal", "Name of the signal", ""))
            (typed.arguments(&[]))
        },
        Action::Retry => {
            let help = "Leave it empty for all activities that wait for another attempt.";
            typed.text("activity", "Type of the activity", help)
        }
        Action::Reset => {
            let target = typed.get("target");
            html! {
                fieldset.field {
                    legend { "Continue from" }
                    label.opt {
                        input type="radio" name="target" value="failed" checked[target == "failed"];
                        span { "the failed step" }
                        small {
                            "Keeps the steps that have succeeded, and leaves out the runs in which work began after the failure. "
                            a href=(continuation) { "Show what runs again" }
                        }
                    }
                    label.opt {
                        input type="radio" name="target" value="last" checked[target == "last"];
                        span { "the last workflow task" }
                        small { "Repeats what the code began there. A step that had failed before stays failed." }
                    }
                    label.opt {
                        input type="radio" name="target" value="first" checked[target == "first"];
                        span { "the beginning" }
                        small { "Repeats all steps with the same input." }
                    }
                }
            }
        }
        _ => html! {},
    }
}

/// What a script would send.
async fn api_call(view: &View, selection: &Selection, action: Action, typed: &Typed) -> Html {
    if action == Action::Reset && typed.get("target") == "failed" {
        return html! {};
    }
    let namespace = encoded(&view.namespace);
    let mut typed = Typed::from(typed.without(&[]));
    let text = match request(view, selection, action, &mut typed).await {
        Some(request) => {
            let body = StartBatchOperationRequest {
                // The address has both.
                namespace: String::new(),
                job_id: String::new(),
                ..request
            };
            let body = body.reflected().and_then(|body| serde_json::to_string_pretty(&body).ok());
            format!(
                "POST /api/v1/namespaces/{namespace}/batch-operations/{{id}}\n{}",
                body.unwrap_or_default()
            )
        }
        None => format!(
            "For each of them:\nPOST /api/v1/namespaces/{namespace}/workflows/{{workflow id}}/{}\n{}",
            action.name(),
            serde_json::json!({"runId": "…", "reason": typed.get("reason")})
        ),
    };
    // Without it, a field is not filled yet.
    html! { @if typed.is_fine() { details { summary.soft { "As an API call" } pre { (text) } } } }
}
