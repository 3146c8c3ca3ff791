//! Signals, updates and queries: what people can say to the workflow's code, and ask it.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, once, request_id};
use crate::kit::component::markdown;
use crate::kit::component::payload::is_json;
use crate::kit::component::payload::{empty_figure, small_json, string, text};
use crate::kit::component::{copy, execution_failure};
use crate::kit::payloads::AnyMessage;
use crate::kit::values::Values;
use crate::kit::view::{View, encoded};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{ActionKind, ExplainExecutionRequest};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::enums::v1::UpdateWorkflowExecutionLifecycleStage as Stage;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::query::v1::WorkflowQuery;
use proto::temporal::api::update::v1::{Input, Meta, Request, WaitPolicy, outcome};
use proto::temporal::api::workflowservice::v1::{
    QueryWorkflowRequest, SignalWorkflowExecutionRequest, UpdateWorkflowExecutionRequest,
};
use serde_json::Value;

use super::{done, page};
use crate::pages::workflow::load;
use crate::pages::workflow::target::Target;

const DETAILS_MAX: usize = 4_000;
const ANSWER_MAX: usize = 40_000;
const NAME_MAX: usize = 100;
const NAMES_MAX: usize = 50;
/// The field with the event whose arguments the form shows at first.
const SOURCE: &str = "source";
/// Every SDK answers these queries.
const METADATA: &str = sdk_failures::METADATA_QUERY;
const CALL_STACK: &str = sdk_failures::TRACE_QUERY;
const SILENT: &str =
    "No worker has answered in time. The workers may be busy, or the workflow's code blocks.";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Signal,
    Update,
}

impl Kind {
    fn word(self) -> &'static str {
        match self {
            Self::Signal => "signal",
            Self::Update => "update",
        }
    }

    /// The id of the list of names.
    fn list(self) -> String {
        format!("{}s", self.word())
    }
}

/// A message that the workflow has received.
struct Earlier {
    event_id: i64,
    name: String,
    input: Vec<Payload>,
}

/// Earlier messages of this kind, the latest last.
async fn earlier(view: &View, target: &Target, kind: Kind) -> Vec<Earlier> {
    let Ok(now) = load::describe(view, target).await else { return Vec::new() };
    let info = now.workflow_execution_info.unwrap_or_default();
    let events = load::events(view, &target.execution(), info.history_length, &info).await;
    let events = events.unwrap_or_default();
    let read = |attributes| match (attributes, kind) {
        (Attributes::WorkflowExecutionSignaledEventAttributes(signal), Kind::Signal)
            if signal.signal_name != sdk_failures::small::WAKE_SIGNAL =>
        {
            Some((signal.signal_name, signal.input.unwrap_or_default().payloads))
        }
        (Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(accepted), Kind::Update) => {
            let input = accepted.accepted_request?.input?;
            Some((input.name, input.args.unwrap_or_default().payloads))
        }
        _ => None,
    };
    let found = events.into_iter().filter_map(|event| {
        let (name, input) = read(event.attributes?)?;
        Some(Earlier { event_id: event.event_id, name, input })
    });
    found.collect()
}

/// The signal that the workflow waits for, if its code says so. Signals that it has received say nothing: their names may
/// have been misspelt.
async fn awaited_signal(view: &View, target: &Target) -> Option<String> {
    let (workflow_id, run_id) = (target.id.clone(), target.run_id.clone());
    let about = ExplainExecutionRequest { workflow_id, run_id, ..Default::default() };
    let actions = view.explain(about).await?.next_steps.into_iter().filter_map(|step| step.action);
    let mut signals = actions.filter(|action| action.kind() == ActionKind::SignalWorkflow);
    signals.next().map(|action| action.name)
}

/// The message whose arguments the form shows at first: the last one with the name. The form keeps its event, because the
/// visitor may type another name, and the workflow may receive more.
fn source<'a>(known: &'a [Earlier], typed: &mut Typed) -> &'a [Payload] {
    let name = typed.get("name");
    let last = known.iter().rev().find(|message| message.name == name);
    typed.preset(SOURCE, last.map_or(0, |message| message.event_id).to_string());
    let event_id = typed.parsed(SOURCE).unwrap_or(0);
    let found = known.iter().find(|message| message.event_id == event_id);
    found.map_or(&[], |message| &message.input)
}

pub(super) async fn signal_form(view: View, target: Target, typed: Typed) -> Response {
    form(&view, &target, Kind::Signal, typed).await
}

pub(super) async fn update_form(view: View, target: Target, typed: Typed) -> Response {
    form(&view, &target, Kind::Update, typed).await
}

async fn form(view: &View, target: &Target, kind: Kind, mut typed: Typed) -> Response {
    let known = earlier(view, target, kind).await;
    let mut names: Vec<_> =
        known.iter().map(|message| message.name.as_str()).take(NAMES_MAX).collect();
    names.sort_unstable();
    names.dedup();
    if kind == Kind::Signal && !typed.has("name") {
        typed.preset("name", awaited_signal(view, target).await.unwrap_or_default());
    }
    let source = view.decoded(source(&known, &mut typed)).await;
    let name = typed.get("name");
    let (word, list) = (kind.word(), kind.list());
    let received =
        names.iter().map(|name| text::cut(name, NAME_MAX)).collect::<Vec<_>>().join(", ");
    let received = if names.is_empty() { received } else { format!("Received before: {received}") };
    let (article, effect) = match kind {
        Kind::Signal => (
            "a",
            "The workflow receives it at once, even if no worker runs now. It does not answer.",
        ),
        Kind::Update => (
            "an",
            "The workflow's code can refuse it. Its answer is shown with the step. This needs a running worker.",
        ),
    };
    let form = html! {
        form.flow.narrow method="post" {
            (typed.suggested("name", format!("Name of the {word}"), &list, received))
            // The script asks the workflow's code for the names that it handles.
            datalist id=(list) data-load=(target.page(view, ["query"])) {
                @for name in &names { option value=(name) {} }
            }
            @if !typed.has("input") && !source.is_empty() {
                p.soft { "The arguments are those of the last " code { (text::cut(name, NAME_MAX)) } "." }
            }
            (typed.arguments(&source))
            (buttons("", &format!("Send {word}"), &target.address(view)))
            (once(&typed))
            (typed.hidden(&[SOURCE]))
        }
    };
    let (title, effect) = (format!("Send {article} {word}"), html! { p.note { (effect) } });
    page(view, Some(target), &title, &effect, &typed, &form).await
}

/// The name and the arguments of a message.
async fn read(
    view: &View,
    target: &Target,
    kind: Kind,
    typed: &mut Typed,
) -> (String, Option<Payloads>) {
    let word = kind.word();
    let error = format!("A {word} has a name. The workflow's code says which ones it handles.");
    let name = typed.needed("name", &error);
    let known = earlier(view, target, kind).await;
    let source = source(&known, typed);
    let input = typed.payloads(view, source).await;
    (name, input)
}

pub(super) async fn signal(view: View, target: Target, mut typed: Typed) -> Response {
    if typed.has("more") {
        return form(&view, &target, Kind::Signal, typed).await;
    }
    let (signal_name, input) = read(&view, &target, Kind::Signal, &mut typed).await;
    let request = SignalWorkflowExecutionRequest {
        namespace: view.namespace.clone(),
        workflow_execution: Some(target.execution()),
        signal_name,
        input,
        identity: view.identity(),
        request_id: request_id(&typed),
        ..SignalWorkflowExecutionRequest::default()
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => done(&view, &target, "#steps"),
        None => form(&view, &target, Kind::Signal, typed).await,
    }
}

pub(super) async fn update(view: View, target: Target, mut typed: Typed) -> Response {
    if typed.has("more") {
        return form(&view, &target, Kind::Update, typed).await;
    }
    let (name, args) = read(&view, &target, Kind::Update, &mut typed).await;
    let update_id = request_id(&typed);
    let request = UpdateWorkflowExecutionRequest {
        namespace: view.namespace.clone(),
        workflow_execution: Some(target.execution()),
        wait_policy: Some(WaitPolicy { lifecycle_stage: Stage::Completed as i32 }),
        request: Some(Request {
            meta: Some(Meta { update_id: update_id.clone(), identity: view.identity() }),
            input: Some(Input { name, args, ..Input::default() }),
            ..Request::default()
        }),
        ..UpdateWorkflowExecutionRequest::default()
    };
    let Some(mut answer) = typed.send(&view, request, Typed::refused).await else {
        return form(&view, &target, Kind::Update, typed).await;
    };
    view.decode([&mut answer as &mut dyn AnyMessage]).await;
    let stage = answer.stage();
    match answer.outcome.and_then(|outcome| outcome.value) {
        // A refused update leaves no trace in the history, so only this page can say why.
        Some(outcome::Value::Failure(failure)) => {
            // It is over: with the same id, it would only be refused again.
            typed = Typed::from(typed.without(&["request"]));
            let cause = &execution_failure::root(&failure).message;
            typed.wrong("name", format!("The workflow's code refused it or failed: {cause}"));
        }
        None if stage == Stage::Admitted => {
            typed.wrong(
                "",
                "No worker has taken the update yet. Send it again to continue waiting.",
            );
        }
        _ => {
            let place = format!("?step=update-{0}#update-{0}", encoded(&update_id));
            return done(&view, &target, &place);
        }
    }
    form(&view, &target, Kind::Update, typed).await
}

async fn ask(
    view: &View,
    target: &Target,
    name: &str,
    query_args: Option<Payloads>,
) -> Result<Vec<Payload>, Failure> {
    let request = QueryWorkflowRequest {
        namespace: view.namespace.clone(),
        execution: Some(target.execution()),
        query: Some(WorkflowQuery { query_type: name.to_owned(), query_args, header: None }),
        ..QueryWorkflowRequest::default()
    };
    let answer = view.call(request).await?;
    match answer.query_rejected {
        Some(_) => {
            let message = "a paused workflow answers no queries";
            Err(Failure::new(Failure::FAILED_PRECONDITION, message))
        }
        None => Ok(view.decoded(&answer.query_result.unwrap_or_default().payloads).await),
    }
}

/// What the workflow's code says about itself.
#[derive(Debug, Default, PartialEq, Eq)]
struct Metadata {
    details: String,
    /// Names and descriptions.
    queries: Vec<(String, String)>,
    signals: Vec<(String, String)>,
    updates: Vec<(String, String)>,
}

impl Metadata {
    fn read(payload: Option<&Payload>) -> Self {
        let read = small_json(payload);
        let string = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let defined = |kind: &str| {
            let definitions = read["definition"][kind].as_array().into_iter().flatten();
            let named = definitions.map(|definition| {
                (
                    string(&definition["name"]),
                    text::cut(&string(&definition["description"]), NAME_MAX),
                )
            });
            // A handler that takes every name has none.
            let named = named.filter(|(name, _)| !name.is_empty() && !name.starts_with("__"));
            named.filter(|(name, _)| name.len() <= NAME_MAX).take(NAMES_MAX).collect()
        };
        Self {
            details: string(&read["currentDetails"]),
            queries: defined("queryDefinitions"),
            signals: defined("signalDefinitions"),
            updates: defined("updateDefinitions"),
        }
    }
}

/// The task queue of a workflow, if no worker is there to answer.
async fn queue_without_worker(view: &View, target: &Target) -> Option<String> {
    let queue = load::describe(view, target).await.ok()?.workflow_execution_info?.task_queue;
    (load::workers(view, &queue).await.ok()? == 0).then_some(queue)
}

/// The answer to a query, and buttons for others. A reload asks again.
pub(super) async fn query(view: View, target: Target, values: Values) -> Response {
    // A query changes nothing, so its address may have indented JSON.
    let mut typed = Typed::from(values);
    let name = typed.get("name").to_owned();
    let is_asked = !name.is_empty() && !typed.has("more");
    let arguments = if is_asked { typed.payloads(&view, &[]).await } else { None };
    let is_asked = is_asked && typed.is_fine();
    let (mut metadata, mut answer) = (Vec::new(), None);
    if let Some(queue) = queue_without_worker(&view, &target).await {
        let queue = text::cut(&queue, NAME_MAX);
        typed.wrong("", format!("No worker polls the task queue {queue}, so nobody can answer."));
    } else {
        let named = async {
            match is_asked {
                true => ask(&view, &target, &name, arguments).await.map(Some),
                false => Ok(None),
            }
        };
        // Both wait for the same worker.
        let (about, named) = tokio::join!(ask(&view, &target, METADATA, None), named);
        let failure = match (&about, &named) {
            (_, Err(failure)) => Some(failure),
            (Err(failure), Ok(None)) => Some(failure),
            _ => None,
        };
        match failure {
            Some(failure) if failure.code == Failure::DEADLINE_EXCEEDED => typed.wrong("", SILENT),
            Some(failure) => typed.refused(failure),
            None => {}
        }
        (metadata, answer) = (about.unwrap_or_default(), named.unwrap_or_default());
    }
    let metadata = Metadata::read(metadata.first());
    let shown = if name == CALL_STACK { "Call stack" } else { &name };
    let title = if name.is_empty() { "Query the workflow" } else { shown };
    // The call stack has a button of its own.
    let fields = if name == CALL_STACK { Typed::default() } else { typed.clone() };
    let effect =
        html! { p.note { "A worker runs the workflow's code to answer. This changes nothing." } };
    let form = html! {
        @if let Some(answer) = &answer { (answered(&view, shown, answer)) }
        (section(&target.page(&view, ["query"]), &metadata))
        @for (kind, known) in [(Kind::Signal, &metadata.signals), (Kind::Update, &metadata.updates)] {
            datalist id=(kind.list()) {
                @for (name, description) in known { option value=(name) { (description) } }
            }
        }
        form.box.flow {
            (fields.text("name", "Query", ""))
            (fields.arguments(&[]))
            (buttons("", "Ask", &target.address(&view)))
        }
    };
    page(&view, Some(&target), &text::cut(title, NAME_MAX), &effect, &typed, &form).await
}

/// The part that the page of the workflow shows, too.
fn section(page: &str, metadata: &Metadata) -> Html {
    html! {
        section id="queries" {
            h2 { "Queries" }
            p.row {
                @for (name, description) in &metadata.queries {
                    a.btn href=(Values::of([("name", &name[..])]).after(page)) title=(description) {
                        (text::cut(name, NAME_MAX))
                    }
                }
                a.btn href={ (page) "?name=" (CALL_STACK) } { "Call stack" }
                a.btn href=(page) { "Query the workflow…" }
            }
            @if !metadata.details.is_empty() {
                figure.pad { figcaption { b { "Current details" } } (markdown::shown(&text::cut(&metadata.details, DETAILS_MAX))) }
            }
        }
    }
}

fn answered(view: &View, name: &str, answer: &[Payload]) -> Html {
    let note = format!("answered at {}", view.when(view.now));
    let Some(payload) = answer.first() else {
        return empty_figure(&text::cut(name, NAME_MAX), &note, "It answered nothing.");
    };
    // Call stacks are strings with line ends; as JSON nobody could read them.
    let text = string(payload).or_else(|| text(payload).map(ToOwned::to_owned)).unwrap_or_default();
    let text = text::cut(&text, ANSWER_MAX);
    html! {
        figure id="answer" {
            figcaption { b { (text::cut(name, NAME_MAX)) } " " (note) " " (copy(&text, "answer")) }
            pre tabindex="0" data-json[is_json(&text)] { (text) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_names_the_queries_of_the_code() {
        let data = r#"{"definition":{"type":"Loan","queryDefinitions":[{"name":"status","description":"Where"},
            {"name":"__stack_trace"}]},"currentDetails":"Score 0.83"}"#;
        let payload = Payload { data: data.into(), ..Payload::default() };
        let read = Metadata::read(Some(&payload));
        assert_eq!(read.details, "Score 0.83");
        assert_eq!(read.queries, [("status".to_owned(), "Where".to_owned())]);
        assert_eq!(Metadata::read(None), Metadata::default());
    }
}
