//! The API as documents for tools: OpenAPI 3 as YAML, and Swagger 2 as JSON. Both are created on request, from the
//! definition that also serves requests.

use std::collections::{BTreeMap, BTreeSet};

use api::SERVER_VERSION;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value, json};

use super::definition::{Definition, Route, json_name};
use super::fields::FieldPath;

/// Query parameters may be fields of nested messages, up to this depth.
const QUERY_DEPTH_MAX: usize = 3;
const STATUS: &str = "google.rpc.Status";
const JOBS: &str = "steadfast.jobs.v1";

pub(super) fn v3(definition: &Definition) -> String {
    let mut text = String::from("# Made from the definition that this server serves.\n");
    yaml(&mut text, &Document::write(definition, Version::V3), 0);
    text
}

pub(super) fn v2(definition: &Definition) -> String {
    let document = Document::write(definition, Version::V2);
    serde_json::to_string_pretty(&document).unwrap_or_default()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    V2,
    V3,
}

struct Document<'d> {
    definition: &'d Definition,
    version: Version,
    /// The messages that the paths use. `None`: not written yet.
    messages: BTreeMap<String, Option<Value>>,
    operation_ids: BTreeSet<String>,
}

impl<'d> Document<'d> {
    fn write(definition: &'d Definition, version: Version) -> Value {
        let mut document =
            Self { definition, version, messages: BTreeMap::new(), operation_ids: BTreeSet::new() };
        let mut paths: BTreeMap<String, Map<String, Value>> = BTreeMap::new();
        for route in &definition.routes {
            let operation = document.operation(route);
            let verb = route.verb.as_str().to_ascii_lowercase();
            paths.entry(route.template()).or_default().insert(verb, operation);
        }
        for (path, operation) in document.job_operations() {
            paths.entry(path).or_default().insert("post".to_owned(), operation);
        }
        let schemas = document.schemas();
        let info = json!({"title": "Temporal API", "version": SERVER_VERSION});
        match version {
            Version::V3 => json!({
                "openapi": "3.0.3",
                "info": info,
                "paths": paths,
                "components": {"schemas": schemas},
            }),
            Version::V2 => json!({
                "swagger": "2.0",
                "info": info,
                "consumes": ["application/json"],
                "produces": ["application/json"],
                "paths": paths,
                "definitions": schemas,
            }),
        }
    }

    fn operation(&mut self, route: &Route) -> Value {
        let method = &route.method;
        let mut parameters: Vec<Value> = Vec::new();
        for path in route.fields() {
            let schema = json!({"type": "string"});
            parameters.push(self.parameter(&json_name(path), "path", true, schema));
        }
        let mut operation = Map::new();
        operation.insert("tags".to_owned(), json!([method.parent_service().name()]));
        let id = (1..)
            .map(|count| match count {
                1 => method.name().to_owned(),
                count => format!("{}{count}", method.name()),
            })
            .find(|id| self.operation_ids.insert(id.clone()));
        operation.insert("operationId".to_owned(), json!(id));
        if route.has_body {
            self.add_body(&method.input(), &mut operation, &mut parameters);
        } else {
            self.query(&method.input(), route, &mut Vec::new(), &mut parameters);
        }
        if !parameters.is_empty() {
            operation.insert("parameters".to_owned(), Value::Array(parameters));
        }
        let reply = self.reference(&method.output());
        let error = self.definition.pool.get_message_by_name(STATUS);
        let error = error.map_or(Value::Null, |status| self.reference(&status));
        let responses = json!({
            "200": self.response("OK", reply),
            "default": self.response("An error", error),
        });
        operation.insert("responses".to_owned(), responses);
        Value::Object(operation)
    }

    /// The paths of the job protocol. They have no annotations, because their JSON is not the canonical one.
    fn job_operations(&mut self) -> Vec<(String, Value)> {
        let message =
            |name: &str| self.definition.pool.get_message_by_name(&format!("{JOBS}.{name}"));
        let kinds = message("Operation")
            .into_iter()
            .flat_map(|operation| Vec::from_iter(operation.fields()));
        // Only the server sends notes.
        let messages = kinds.filter(|field| field.name() != "note").filter_map(|field| {
            let name = field.json_name().to_owned();
            Some((
                field.kind().as_message()?.clone(),
                message(job_outcome(&name))?,
                message("Refusal")?,
                name,
            ))
        });
        let operation = |(input, outcome, refusal, name): (_, _, _, String)| {
            let names = if name == "queues" { &["namespace"][..] } else { &["namespace", "queue"] };
            let path = format!("/jobs/v1/{{{}}}/{name}", names.join("}/{"));
            let in_path = names
                .iter()
                .map(|name| self.parameter(name, "path", true, json!({"type": "string"})));
            let mut parameters = Vec::from_iter(in_path);
            parameters.push(self.parameter(
                "Idempotency-Key",
                "header",
                false,
                json!({"type": "string"}),
            ));
            let mut operation = Map::from_iter([
                ("tags".to_owned(), json!(["Jobs"])),
                ("operationId".to_owned(), json!(format!("jobs.{name}"))),
            ]);
            self.add_body(&input, &mut operation, &mut parameters);
            let [outcome, refusal] = [outcome, refusal].map(|message| self.reference(&message));
            let responses = json!({"200": self.response("OK", outcome), "default": self.response("A refusal", refusal)});
            operation.extend([
                ("parameters".to_owned(), parameters.into()),
                ("responses".to_owned(), responses),
            ]);
            (path, Value::Object(operation))
        };
        Vec::from_iter(messages).into_iter().map(operation).collect()
    }

    fn add_body(
        &mut self,
        message: &MessageDescriptor,
        operation: &mut Map<String, Value>,
        parameters: &mut Vec<Value>,
    ) {
        let schema = self.reference(message);
        match self.version {
            Version::V2 => parameters
                .push(json!({"name": "body", "in": "body", "required": true, "schema": schema})),
            Version::V3 => {
                let content = json!({"application/json": {"schema": schema}});
                operation.insert(
                    "requestBody".to_owned(),
                    json!({"required": true, "content": content}),
                );
            }
        }
    }

    fn response(&self, description: &str, schema: Value) -> Value {
        match self.version {
            Version::V2 => json!({"description": description, "schema": schema}),
            Version::V3 => {
                let content = json!({"application/json": {"schema": schema}});
                json!({"description": description, "content": content})
            }
        }
    }

    fn parameter(&self, name: &str, place: &str, required: bool, schema: Value) -> Value {
        let mut parameter = json!({"name": name, "in": place, "required": required});
        if let Value::Object(parameter) = &mut parameter {
            match (self.version, schema) {
                (Version::V2, Value::Object(schema)) => parameter.extend(schema),
                (_, schema) => {
                    parameter.insert("schema".to_owned(), schema);
                }
            }
        }
        parameter
    }

    /// The fields of a message that a query may set, without those in the path.
    fn query(
        &mut self,
        message: &MessageDescriptor,
        route: &Route,
        above: &mut FieldPath,
        parameters: &mut Vec<Value>,
    ) {
        for field in message.fields() {
            above.push(field.clone());
            match field.kind() {
                _ if route.fields().contains(above) || field.is_map() => {}
                Kind::Message(inner) if !is_text(&inner) => {
                    if above.len() < QUERY_DEPTH_MAX && !field.is_list() {
                        self.query(&inner, route, above, parameters);
                    }
                }
                _ => {
                    let schema = self.field(&field);
                    parameters.push(self.parameter(&json_name(above), "query", false, schema));
                }
            }
            above.pop();
        }
    }

    /// All messages that the document uses, directly or in other messages.
    fn schemas(&mut self) -> Value {
        loop {
            let mut unwritten = self.messages.iter();
            let next = unwritten.find_map(|(name, schema)| schema.is_none().then(|| name.clone()));
            let Some(name) = next else { break };
            let message = self.definition.pool.get_message_by_name(&name);
            let schema = message.map_or(json!({}), |message| self.message(&message));
            self.messages.insert(name, Some(schema));
        }
        let written = self.messages.iter();
        let written = written.filter_map(|(name, schema)| Some((name.clone(), schema.clone()?)));
        Value::Object(written.collect())
    }

    fn message(&mut self, message: &MessageDescriptor) -> Value {
        let fields = message.fields().collect::<Vec<_>>();
        let properties =
            fields.iter().map(|field| (field.json_name().to_owned(), self.field(field)));
        let properties: Map<String, Value> = properties.collect();
        json!({"type": "object", "properties": properties})
    }

    fn field(&mut self, field: &FieldDescriptor) -> Value {
        if field.is_map() {
            let value = match field.kind() {
                Kind::Message(entry) => self.kind(&entry.map_entry_value_field().kind()),
                _ => json!({}),
            };
            return json!({"type": "object", "additionalProperties": value});
        }
        let one = match field.kind() {
            kind if field.parent_file().package_name() != JOBS => self.kind(&kind),
            Kind::Int64 | Kind::Uint64 => json!({"type": "integer", "format": "int64"}),
            Kind::Enum(known) => {
                // Each has a prefix of two words, such as `JOB_STATE_`.
                let names = known.values().filter_map(|value| {
                    Some(value.name().splitn(3, '_').nth(2)?.to_lowercase().replace('_', "-"))
                });
                json!({"type": "string", "enum": Vec::from_iter(names)})
            }
            kind => self.kind(&kind),
        };
        if field.is_list() {
            return json!({"type": "array", "items": one});
        }
        one
    }

    fn kind(&mut self, kind: &Kind) -> Value {
        match kind {
            Kind::String => json!({"type": "string"}),
            Kind::Bytes => json!({"type": "string", "format": "byte"}),
            Kind::Bool => json!({"type": "boolean"}),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 | Kind::Uint32 | Kind::Fixed32 => {
                json!({"type": "integer", "format": "int32"})
            }
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => {
                json!({"type": "string", "format": "int64"})
            }
            Kind::Uint64 | Kind::Fixed64 => json!({"type": "string", "format": "uint64"}),
            Kind::Float => json!({"type": "number", "format": "float"}),
            Kind::Double => json!({"type": "number", "format": "double"}),
            Kind::Enum(known) => {
                let names: Vec<_> = known.values().map(|value| value.name().to_owned()).collect();
                json!({"type": "string", "enum": names})
            }
            Kind::Message(message) => self.reference(message),
        }
    }

    /// A reference to a message from another place of the document.
    fn reference(&mut self, message: &MessageDescriptor) -> Value {
        match message.full_name() {
            "google.protobuf.Timestamp" => json!({"type": "string", "format": "date-time"}),
            "google.protobuf.Duration" => {
                json!({"type": "string", "pattern": "^-?(?:0|[1-9][0-9]{0,11})(?:\\.[0-9]{1,9})?s$"})
            }
            "google.protobuf.FieldMask" => json!({"type": "string", "format": "field-mask"}),
            "google.protobuf.Any" => {
                let kind = json!({"@type": {"type": "string"}});
                json!({"type": "object", "properties": kind, "additionalProperties": true})
            }
            // Any JSON, or the long form with metadata and data.
            "temporal.api.common.v1.Payload" | "steadfast.jobs.v1.Json" => json!({}),
            name if name.starts_with("google.protobuf.") => json!({}),
            name => {
                self.messages.entry(name.to_owned()).or_insert(None);
                let place = match self.version {
                    Version::V2 => "definitions",
                    Version::V3 => "components/schemas",
                };
                json!({"$ref": format!("#/{place}/{name}")})
            }
        }
    }
}

/// The message that an operation of the job protocol answers with.
#[rustfmt::skip]
fn job_outcome(operation: &str) -> &'static str {
    match operation {
        "add" => "JobId",
        "addMany" | "extend" | "recoverStalled" | "deduplication" => "Ids",
        "remove" | "removeChildren" | "detach" | "drain" | "clean" | "retryAll" | "promoteAll" | "obliterate" | "holdBack"
        | "removeScheduler" | "trimEvents" | "awaitChildren" | "endDeduplication" => "Changed",
        "log" | "count" => "Counted",
        "take" | "release" => "Taken",
        "complete" | "fail" => "Ended",
        "upsertScheduler" | "advanceScheduler" | "changeScheduler" => "Scheduled",
        "get" | "list" | "search" => "Jobs",
        "publish" | "events" | "attend" => "Events",
        "describe" => "Queue",
        "errors" => "Errors",
        "queues" => "Queues",
        "groups" => "Groups",
        "logs" => "Logs",
        "beginStep" => "BegunStep",
        "steps" => "Steps",
        "children" => "Children",
        "schedulers" => "Schedulers",
        "metrics" => "Metrics",
        "clients" => "Clients",
        "flow" => "FlowState",
        _ => "Nothing",
    }
}

/// Whether a message is a string in JSON, so that it can be in a query.
fn is_text(message: &MessageDescriptor) -> bool {
    matches!(
        message.full_name(),
        "google.protobuf.Timestamp" | "google.protobuf.Duration" | "google.protobuf.FieldMask"
    )
}

/// Writes a value as YAML: blocks for lists and objects, JSON for the rest.
fn yaml(text: &mut String, value: &Value, depth: usize) {
    let indent = "  ".repeat(depth);
    let part = |text: &mut String, part: &Value| {
        let is_empty = match part {
            Value::Object(fields) => fields.is_empty(),
            Value::Array(list) => list.is_empty(),
            _ => true,
        };
        if is_empty {
            *text += &format!(" {part}\n");
        } else {
            text.push('\n');
            yaml(text, part, depth + 1);
        }
    };
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                *text += &format!("{indent}{}:", Value::from(name.as_str()));
                part(text, value);
            }
        }
        Value::Array(list) => {
            for value in list {
                *text += &format!("{indent}-");
                part(text, value);
            }
        }
        single => *text += &format!("{indent}{single}\n"),
    }
}
