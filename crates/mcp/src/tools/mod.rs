//! The tools. Their texts are written for a model, which pays for each word in each conversation.

mod attention;
mod overview;
mod pause;
mod read_run;
mod read_stream;
mod retry;
mod runbook;
mod search;
mod signal;
mod start;
mod stop;
mod why;
mod workflow;

use rmcp::model::ToolAnnotations;
use serde_json::{Map, Value};

use crate::arguments::{Arguments, Parameter, Type, schema};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Cut, Json, name, object};
use crate::{BoxFuture, Service, Writes};

const ALL: [Tool; 12] = [
    overview::TOOL,
    attention::TOOL,
    why::TOOL,
    search::TOOL,
    read_run::TOOL,
    read_stream::TOOL,
    runbook::TOOL,
    start::TOOL,
    signal::TOOL,
    retry::TOOL,
    pause::TOOL,
    stop::TOOL,
];

const NAMESPACE: Parameter = Parameter("namespace", Type::Text, "Only if not the default.");
const ID: Parameter = Parameter("id", Type::Text, "Its whole id or name.");
const QUEUE: Parameter = Parameter("queue", Type::Text, "The queue of a job.");
const RUN_ID: Parameter = Parameter("run_id", Type::Text, "Only for an earlier run of a workflow.");
const ACTIVITY_ID: Parameter = Parameter("activity_id", Type::Text, "An activity of the workflow.");
const REASON: Parameter = Parameter("reason", Type::Text, "Why, for the people who look later.");
const INPUT: Parameter = Parameter("input", Type::Json, r#"One JSON value, such as {"order": 7}."#);
const INPUTS: Parameter = Parameter(
    "arguments",
    Type::Json,
    "For a workflow, in place of input: a JSON list of several.",
);
const LIMIT: Parameter = Parameter("limit", Type::Count(100), "At most 100. Default: 25.");
const CURSOR: Parameter =
    Parameter("cursor", Type::Text, "From the last result. Repeat the other arguments.");
const TEXT_FROM: Parameter =
    Parameter("text_from", Type::Count(1 << 31), "Show long texts from this byte on.");
const TEXT_BYTES: Parameter = Parameter(
    "text_bytes",
    Type::Count(16_000),
    "Cut each text after so many bytes, at most 16000.",
);
const TOO_LARGE: &str = r#"{"error":"The result is too large. Ask for less."}"#;

const fn kind(kinds: &'static [&'static str]) -> Parameter {
    Parameter("kind", Type::Choice(kinds), "Only needed if several things have the id.")
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Reads,
    /// It makes something new, or can be taken back.
    Adds,
    Destroys,
}

struct Tool {
    name: &'static str,
    title: &'static str,
    description: &'static str,
    effect: Effect,
    parameters: &'static [Parameter],
    required: &'static [&'static str],
    run: fn(&Call) -> BoxFuture<'_, Answer>,
}

impl Tool {
    fn is_offered(&self, writes: Writes) -> bool {
        writes.are_allowed || self.effect == Effect::Reads
    }

    fn listed(&self) -> rmcp::model::Tool {
        let annotations = ToolAnnotations::new()
            .read_only(self.effect == Effect::Reads)
            .destructive(self.effect == Effect::Destroys)
            .idempotent(self.effect == Effect::Reads)
            .open_world(false);
        rmcp::model::Tool::new(self.name, self.description, schema(self.parameters, self.required))
            .with_title(self.title)
            .with_annotations(annotations)
    }
}

pub(crate) fn listed(writes: Writes) -> Vec<rmcp::model::Tool> {
    ALL.iter().filter(|tool| tool.is_offered(writes)).map(Tool::listed).collect()
}

/// The text of the result, or that of the error.
pub(crate) async fn call(
    service: &Service,
    tool: &str,
    arguments: Map<String, Value>,
) -> Result<String, String> {
    let refused = |Error(json)| json.result(Cut::default()).unwrap_or(TOO_LARGE.to_owned());
    let tool = named(tool, service.writes).map_err(refused)?;
    let arguments = Arguments::read(arguments, tool.parameters, tool.required).map_err(refused)?;
    let mut call = Call::new(service, arguments);
    let mut place = Json::Absent;
    if tool.parameters.iter().any(|parameter| parameter.0 == NAMESPACE.0) {
        call.identify().await.map_err(refused)?;
        place = object! { "namespace": name(&call.namespace) };
    }
    if tool.name == read_stream::TOOL.name && !call.arguments.has(TEXT_BYTES.0) {
        call.cut.bytes_max = read_stream::TEXT_DEFAULT;
    }
    match (tool.run)(&call).await {
        Ok(json) => place.and(json).result(call.cut).ok_or(TOO_LARGE.to_owned()),
        Err(error) => Err(refused(error.and(place))),
    }
}

fn named(wanted: &str, writes: Writes) -> Result<Tool, Error> {
    match ALL.into_iter().find(|tool| tool.name == wanted) {
        Some(tool) if tool.is_offered(writes) => Ok(tool),
        Some(_) => Err(Error::own(format!(
            "This MCP server only reads, so nothing was changed. The operator can allow actions with `{}`.",
            writes.command
        ))),
        None => {
            let offered = ALL.into_iter().filter(|tool| tool.is_offered(writes));
            let names = Vec::from_iter(offered.map(|tool| tool.name)).join(", ");
            let rest = Json::Own(format!(". The tools are: {names}."));
            Err(Error::said(["There is no tool ".into(), name(wanted), rest]))
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::steadfast::api::v1::WorkKind;

    use super::*;
    use crate::target::kind_of;

    #[test]
    fn the_list_is_short_and_its_words_exist() {
        let all = listed(Writes { are_allowed: true, command: "" });
        let bytes = serde_json::to_string(&all).unwrap().len();
        assert!(bytes < 15_000, "{bytes}");
        for tool in ALL {
            let has = |key: &&str| tool.parameters.iter().any(|it| it.0 == *key);
            assert!(tool.required.iter().all(has), "{}", tool.name);
            for parameter in tool.parameters {
                if let Parameter("kind", Type::Choice(kinds), _) = parameter {
                    assert!(kinds.iter().all(|kind| kind_of(kind) != WorkKind::Unspecified));
                }
            }
        }
    }
}
