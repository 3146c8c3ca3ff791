//! Generates the message types of the API from the definitions that `temporalio-protos` ships, and from our own.
//!
//! Our own generation, instead of that crate's types, for four reasons: `bytes` fields are
//! reference counted, maps iterate in one order (the journal must encode the same way twice),
//! there is no JSON code in the edit loop, and the annotations that say which path of the HTTP API
//! an RPC has are kept, which that crate's own descriptor set has lost.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type as FieldType};
use prost_types::{DescriptorProto, FileDescriptorSet, ServiceDescriptorProto};
use protox::Compiler;

/// The package that ships the definitions.
const SHIPPED_BY: &str = "temporalio-protos";
/// Where definitions are, below its folder.
const INCLUDES: [&str; 3] = ["protos/api_upstream", "protos/testsrv_upstream", "protos"];
/// Where our own definitions are.
const OWN: &str = "proto";
/// The definitions that are asked for; what they import comes along.
const FILES: [&str; 10] = [
    "temporal/api/workflowservice/v1/service.proto",
    "temporal/api/operatorservice/v1/service.proto",
    "temporal/api/testservice/v1/service.proto",
    "temporal/api/sdk/v1/workflow_metadata.proto",
    "temporal/api/nexusservices/workerservice/v1/request_response.proto",
    "temporal/api/errordetails/v1/message.proto",
    "temporal/api/streamservice/v1/request_response.proto",
    "grpc/health/v1/health.proto",
    "google/rpc/status.proto",
    "steadfast/api/v1/service.proto",
];
/// The constant lists of method names: name, package and service.
const METHODS: [(&str, &str, &str); 4] = [
    ("WORKFLOW_SERVICE_METHODS", "temporal.api.workflowservice.v1", "WorkflowService"),
    ("OPERATOR_SERVICE_METHODS", "temporal.api.operatorservice.v1", "OperatorService"),
    ("STEADFAST_SERVICE_METHODS", "steadfast.api.v1", "SteadfastService"),
    ("TEST_SERVICE_METHODS", "temporal.api.testservice.v1", "TestService"),
];
/// A getter of a trait: its name, what it gives a reference to, and where the field may be.
type Getter = (&'static str, &'static str, &'static [&'static str]);
/// Traits of requests. One has a trait if it has the fields of all its getters.
const TRAITS: &[(&str, &[Getter])] = &[
    ("NamesActivity", &[("activity_id", "str", &["activity_id"])]),
    ("NamesBatchOperation", &[("job_id", "str", &["job_id"])]),
    ("NamesFunctionRun", &[("function_run_id", "str", &["function_run_id"])]),
    ("NamesNexusOperation", &[("operation_id", "str", &["operation_id"])]),
    ("NamesSchedule", &[("schedule_id", "str", &["schedule_id"])]),
    ("NamesTaskQueue", &[("task_queue", "str", &["task_queue.name", "task_queue"])]),
    (
        "NamesWorkflow",
        &[(
            "workflow_id",
            "str",
            &[
                "workflow_id",
                "workflow_execution.workflow_id",
                "execution.workflow_id",
                "update_ref.workflow_execution.workflow_id",
            ],
        )],
    ),
    ("HasTaskToken", &[("task_token", "::prost::bytes::Bytes", &["task_token"])]),
    ("HasReason", &[("reason", "str", &["reason"])]),
    (
        "ChangesExecution",
        &[
            ("run_id", "str", &["run_id"]),
            ("identity", "str", &["identity"]),
            ("request_id_mut", "mut String", &["request_id"]),
        ],
    ),
    (
        "Lists",
        &[
            ("next_page_token", "::prost::bytes::Bytes", &["next_page_token"]),
            ("page_size", "i32", &["page_size", "maximum_page_size"]),
        ],
    ),
];
/// Enums of attributes: their package and module, and their type as an enum of numbers.
const ATTRIBUTES: [(&str, &str, &str); 2] = [
    ("temporal.api.history.v1", "history_event", "EventType"),
    ("temporal.api.command.v1", "command", "CommandType"),
];
/// The fields by which events refer to earlier ones.
const REFERENCES: [&str; 5] = [
    "initiated_event_id",
    "requested_event_id",
    "scheduled_event_id",
    "started_event_id",
    "workflow_task_completed_event_id",
];
/// What all requests have.
const REQUEST: &str = "
/// A request of the API.
pub trait Request: ::prost::Name + Default {
    /// The message that answers it.
    type Response: ::prost::Message + Default + ::std::fmt::Debug;
    /// Its service, with the package.
    const SERVICE: &'static str;
    /// Its method.
    const METHOD: &'static str;
    /// The namespace that it names; empty if it names none.
    fn namespace(&self) -> &str { \"\" }
}
";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=Cargo.toml");
    println!("cargo::rerun-if-changed={OWN}");
    let shipped = shipped()?;
    println!("cargo::rerun-if-changed={}", shipped.display());
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let encoded = compile(&shipped)?;
    let mut set = FileDescriptorSet::decode(encoded.as_slice())?;
    let descriptor_set = out.join("descriptor.bin");
    fs::write(&descriptor_set, &encoded)?;
    println!("cargo::metadata=descriptor_set={}", descriptor_set.display());
    fs::write(out.join("methods.rs"), methods(&set))?;
    fs::write(out.join("requests.rs"), requests(&set)?)?;
    fs::write(out.join("attributes.rs"), attributes(&set))?;
    fs::write(out.join("causes.rs"), leading_to_causes(&set))?;
    // Services are dispatched by a table in the server, so no service code is generated.
    for file in &mut set.file {
        file.service.clear();
    }
    with_json(&set)
        .bytes(["."])
        .btree_map(["."])
        .prost_path("crate::codec")
        .enable_type_names()
        .include_file("api.rs")
        .compile_fds(set)?;
    Ok(())
}

/// A configuration in which the messages of job queues have serde's derives. Their JSON is the hot path of their protocol, and
/// the reflection that serves all other messages is too slow for it.
fn with_json(set: &FileDescriptorSet) -> prost_build::Config {
    const JOBS: &str = "steadfast.jobs.v1";
    const BOTH: &str = "#[derive(serde::Serialize, serde::Deserialize)]";
    let mut config = prost_build::Config::new();
    config.enum_attribute(
        format!(".{JOBS}.Operation.kind"),
        "#[derive(serde::Deserialize)] #[serde(rename_all = \"camelCase\")]",
    );
    config.enum_attribute(
        format!(".{JOBS}.Outcome.kind"),
        "#[derive(serde::Serialize)] #[serde(untagged)]",
    );
    // Few jobs have these, and each job is moved many times.
    for field in ["NewJob.then", "NewJob.history", "Job.then", "Job.requester", "Batch.requester"] {
        config.boxed(format!(".{JOBS}.{field}"));
    }
    for file in set.file.iter().filter(|file| file.package() == JOBS) {
        for known in &file.enum_type {
            config.enum_attribute(
                format!(".{JOBS}.{}", known.name()),
                format!("{BOTH} #[serde(rename_all = \"kebab-case\")]"),
            );
        }
        let is_derived = |message: &&DescriptorProto| {
            !["Batch", "Operation", "Outcome", "Json"].contains(&message.name())
        };
        for message in file.message_type.iter().filter(is_derived) {
            let path = format!(".{JOBS}.{}", message.name());
            config.message_attribute(
                &path,
                format!(
                    "{BOTH} #[serde(default, deny_unknown_fields, rename_all = \"camelCase\")]"
                ),
            );
            for field in &message.field {
                let of_type = field.type_name().rsplit('.').next().unwrap_or_default();
                let named = format!("with = \"crate::json::Named::<{of_type}>\"");
                let attribute = match field.r#type() {
                    _ if matches!(
                        (message.name(), field.name()),
                        ("AddMany" | "StageFlow", "jobs")
                            | ("Extend", "locks")
                            | ("History", "logs" | "stack_traces")
                    ) =>
                    {
                        "deserialize_with = \"crate::json::bounded\"".to_owned()
                    }
                    _ if field.label() == Label::Repeated => continue,
                    FieldType::Enum if of_type == "JobState" => {
                        format!("{named}, skip_serializing_if = \"crate::json::is_unspecified\"")
                    }
                    FieldType::Enum => named,
                    FieldType::Bytes => "skip".to_owned(),
                    kind if kind == FieldType::Message || field.proto3_optional() => {
                        "skip_serializing_if = \"Option::is_none\"".to_owned()
                    }
                    _ => continue,
                };
                config.field_attribute(
                    format!("{path}.{}", field.name()),
                    format!("#[serde({attribute})]"),
                );
            }
        }
    }
    config
}

/// The folder of the package with the definitions. Cargo downloads the package if it is missing.
fn shipped() -> Result<PathBuf, Box<dyn Error>> {
    let metadata = Command::new(env::var("CARGO")?)
        .args(["metadata", "--format-version", "1", "--locked"])
        .args(["--filter-platform", &env::var("TARGET")?, "--features", SHIPPED_BY])
        .output()?;
    if !metadata.status.success() {
        return Err(String::from_utf8_lossy(&metadata.stderr).into());
    }
    let metadata: serde_json::Value = serde_json::from_slice(&metadata.stdout)?;
    let packages = metadata["packages"].as_array().ok_or("no packages")?;
    let manifest = packages
        .iter()
        .find(|package| package["name"] == SHIPPED_BY)
        .and_then(|package| package["manifest_path"].as_str())
        .ok_or("the package with the API's definitions is not among the dependencies")?;
    let folder = Path::new(manifest).parent();
    Ok(folder.ok_or("a manifest without a folder")?.to_owned())
}

/// The encoded descriptor set. It is kept as bytes: decoded into types, it would lose the
/// annotations, which are extensions. Comments are left out: they would be a megabyte of text that
/// nobody reads here.
fn compile(shipped: &Path) -> Result<Vec<u8>, Box<dyn Error>> {
    let shipped = INCLUDES.map(|folder| shipped.join(folder));
    let mut compiler = Compiler::new(shipped.into_iter().chain([PathBuf::from(OWN)]))?;
    compiler.include_imports(true).include_source_info(false);
    compiler.open_files(FILES)?;
    Ok(compiler.encode_file_descriptor_set())
}

/// The messages through which one leads to another of its own type, and by which fields.
fn leading_to_causes(set: &FileDescriptorSet) -> String {
    let mut types = BTreeMap::new();
    for file in set.file.iter().filter(|file| file.package().starts_with("temporal.")) {
        collect(file.package(), "", &file.message_type, &mut types);
    }
    // A message stays if one of its fields leads to itself, or to a message that stays.
    let mut leading = BTreeSet::new();
    let leads = |(name, (_, fields)): (&String, &Type), leading: &BTreeSet<String>| {
        fields.iter().any(|(_, to)| to == name || leading.contains(to))
    };
    while let Some((name, _)) = types
        .iter()
        .find(|(name, entry)| !leading.contains(*name) && leads((name, entry), &leading))
    {
        leading.insert(name.clone());
    }
    types.retain(|name, _| leading.contains(name));
    let mut sorted: Vec<_> = types.iter().collect();
    sorted.sort_by_key(|(_, (name, _))| name);
    let places: BTreeMap<_, _> = (0..).zip(&sorted).map(|(at, (name, _))| (*name, at)).collect();
    let mut text = "/// Messages that lead to one that holds another of its own type (a cause): package, name, and the \
                    number of each field that leads there with the place of its type in this list. Sorted.\n\
                    pub const LEADING_TO_CAUSES: &[(&str, &str, &[(u32, usize)])] = &[\n"
        .to_owned();
    for (_, ((package, name), fields)) in &sorted {
        let fields: Vec<(i32, i32)> =
            fields.iter().filter_map(|(number, to)| Some((*number, *places.get(to)?))).collect();
        text += &format!("({package:?}, {name:?}, &{fields:?}),\n");
    }
    text + "];\n"
}

/// Package and name of a message, and its fields that are messages: their numbers and full names.
type Type = ((String, String), Vec<(i32, String)>);

/// Collects messages and those defined inside them, by their full names.
fn collect(
    package: &str,
    outer: &str,
    messages: &[DescriptorProto],
    types: &mut BTreeMap<String, Type>,
) {
    for message in messages {
        let name = format!("{outer}{}", message.name());
        let fields = message.field.iter().filter_map(|field| {
            let to = field.type_name().strip_prefix('.')?;
            Some((field.number(), to.to_owned()))
        });
        let entry = ((package.to_owned(), name.clone()), fields.collect());
        types.insert(format!("{package}.{name}"), entry);
        collect(package, &format!("{name}."), &message.nested_type, types);
    }
}

fn find_service<'s>(
    set: &'s FileDescriptorSet,
    package: &str,
    name: &str,
) -> Option<&'s ServiceDescriptorProto> {
    let mut files = set.file.iter().filter(|file| file.package() == package);
    files.find_map(|file| file.service.iter().find(|service| service.name() == name))
}

/// One constant list of method names per service: what the dispatch table must cover.
fn methods(set: &FileDescriptorSet) -> String {
    let list = |package: &str, name: &str| -> Vec<&str> {
        let service = find_service(set, package, name);
        service.map_or_else(Vec::new, |s| s.method.iter().map(|m| m.name()).collect())
    };
    let mut text = String::new();
    for (constant, package, name) in METHODS {
        text +=
            &format!("/// Every method of `{package}.{name}`, in the order of its definition.\n");
        text += &format!("pub const {constant}: &[&str] = &{:?};\n", list(package, name));
    }
    text
}

/// The service of each request and what it names, as traits.
fn requests(set: &FileDescriptorSet) -> Result<String, Box<dyn Error>> {
    let messages: BTreeMap<String, &DescriptorProto> = set
        .file
        .iter()
        .flat_map(|file| file.message_type.iter().map(move |message| (file.package(), message)))
        .map(|(package, message)| (format!(".{package}.{}", message.name()), message))
        .collect();
    let signature = |(name, kind, _): &Getter| match kind.strip_prefix("mut ") {
        Some(kind) => format!("fn {name}(&mut self) -> &mut {kind}"),
        None => format!("fn {name}(&self) -> &{kind}"),
    };
    let mut text = REQUEST.to_owned();
    for (name, getters) in TRAITS {
        let getters: Vec<_> = getters.iter().map(signature).collect();
        text += &format!("pub trait {name}: Request {{ {}; }}\n", getters.join("; "));
    }
    // TestService takes some of its requests from elsewhere.
    for (_, package, service) in &METHODS[..3] {
        for method in find_service(set, package, service).iter().flat_map(|found| &found.method) {
            let input = method.input_type();
            let message = messages.get(input).ok_or(input)?;
            let path = |name: &str| name.trim_start_matches('.').replace('.', "::");
            let (path, response) = (path(input), path(method.output_type()));
            let implement = |getter: &Getter| {
                let mut fields = getter.2.iter();
                let get = fields.find_map(|field| getter_of(&messages, message, field))?;
                let get =
                    if getter.1.starts_with("mut ") { get.replace('&', "&mut ") } else { get };
                Some(format!("{} {{ {get} }}", signature(getter)))
            };
            let namespace = implement(&("namespace", "str", &["namespace"])).unwrap_or_default();
            text += &format!(
                "impl Request for {path} {{
                    type Response = {response};
                    const SERVICE: &'static str = \"{package}.{service}\";
                    const METHOD: &'static str = \"{}\";
                    {namespace}
                }}\n",
                method.name()
            );
            for (name, getters) in TRAITS {
                let getters: Option<Vec<_>> = getters.iter().map(implement).collect();
                if let Some(getters) = getters {
                    text += &format!("impl {name} for {path} {{ {} }}\n", getters.join(" "));
                }
            }
        }
    }
    Ok(text)
}

/// For the attributes of events and commands: conversions from and to each kind, its type, and the references of events
/// to earlier ones.
fn attributes(set: &FileDescriptorSet) -> String {
    let mut text = String::new();
    for (package, module, number) in ATTRIBUTES {
        let files = set.file.iter().filter(|file| file.package() == package);
        let suffix = number.replace("Type", "Attributes");
        let kinds: Vec<_> = files
            .flat_map(|file| &file.message_type)
            .filter(|message| message.name().ends_with(&suffix))
            .collect();
        let path = package.replace('.', "::");
        let each = |write: &dyn Fn(&str) -> String| -> String {
            kinds.iter().map(|kind| write(kind.name()) + "\n").collect()
        };
        let types = each(&|kind| {
            let name = kind.trim_end_matches(&suffix);
            format!("Self::{kind}(_) => temporal::api::enums::v1::{number}::{name},")
        });
        text += &each(&|kind| {
            format!(
                "impl From<{path}::{kind}> for {path}::{module}::Attributes {{
                    fn from(attributes: {path}::{kind}) -> Self {{ Self::{kind}(attributes) }}
                }}
                impl From<{path}::{module}::Attributes> for Option<{path}::{kind}> {{
                    fn from(attributes: {path}::{module}::Attributes) -> Self {{
                        match attributes {{
                            {path}::{module}::Attributes::{kind}(attributes) => Some(attributes),
                            _ => None,
                        }}
                    }}
                }}"
            )
        });
        text += &format!(
            "impl {path}::{module}::Attributes {{
                pub fn kind(&self) -> temporal::api::enums::v1::{number} {{ match self {{ {types} }} }}\n"
        );
        for name in REFERENCES {
            let has = |kind: &&&DescriptorProto| kind.field.iter().any(|f| f.name() == name);
            let arms = |value: &str| -> String {
                let kinds = kinds.iter().filter(has).map(|kind| kind.name());
                kinds.map(|kind| format!("Self::{kind}(a) => Some({value}a.{name}),\n")).collect()
            };
            text += &format!(
                "pub fn {name}(&self) -> Option<i64> {{ match self {{ {} _ => None }} }}
                pub fn {name}_mut(&mut self) -> Option<&mut i64> {{ match self {{ {} _ => None }} }}\n",
                arms(""),
                arms("&mut ")
            );
        }
        text += "}\n";
    }
    text
}

/// The expression that gives a text of a message, or of one inside it; `None` if there is no such field.
fn getter_of(
    messages: &BTreeMap<String, &DescriptorProto>,
    message: &DescriptorProto,
    path: &str,
) -> Option<String> {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let field = message.field.iter().find(|field| field.name() == name)?;
    let inner = messages.get(field.type_name());
    match (inner, rest) {
        _ if field.label() == Label::Repeated => None,
        (None, "") => Some(format!("&self.{name}")),
        (Some(inner), rest) if !rest.is_empty() => {
            let get = getter_of(messages, inner, rest)?.replace("self", "inner");
            Some(format!("self.{name}.as_ref().map_or(\"\", |inner| {get})"))
        }
        _ => None,
    }
}
