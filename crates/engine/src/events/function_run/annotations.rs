//! Metadata and tracing spans that an app attaches to a run; scores are one kind of metadata
//! (docs/guides/defer-and-scores.md). Annotations do not affect execution, so an invalid one is
//! refused or dropped and never fails the run.

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::steadfast::api::v1::FunctionSpan;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Number, Value};
use text::cut;

use super::prices;
use super::state::{ChangeKind, Step, size_of_entry};
use crate::events::functions::json::{quoted, well_formed};
use crate::values::formats::function_run::{FunctionStep, Metadata, MetadataChanged};
use crate::values::rejection::Rejection;

/// The size limit in bytes for one metadata update or one span. The next two constants limit the
/// total bytes of a run's metadata updates and of its spans.
pub const ENTRY_MAX: u64 = 64 << 10;
const METADATA_MAX: u64 = if cfg!(test) { 128 << 10 } else { 4 << 20 };
const SPANS_MAX: u64 = 8 << 20;
/// The maximum length in bytes of a score's name, and of a span's or step's id.
const NAME_MAX: usize = 128;
/// The maximum length in bytes of a metadata kind. Since version 4.26, the TypeScript SDK sends each
/// score as a kind of its own, `inngest.score.NAME`, so a kind has room for a prefix and a name.
const KIND_MAX: usize = 2 * NAME_MAX;
const WARNINGS_MAX: usize = 20;

const SCORE: &str = "inngest.score";
const AI: &str = "inngest.ai";
const EXPERIMENT: &str = "inngest.experiment";

/// Why metadata or a span is refused. An `Operation` can contain this error and must be `Clone`, so
/// the JSON errors, which are not, are in an `Arc`.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AnnotationError {
    #[error("the metadata cannot be read: {0}")]
    Body(Arc<serde_json::Error>),
    #[error("it cannot be read: {0}")]
    OfStep(Arc<serde_json::Error>),
    #[error("{0:?} is not the id of a span")]
    TargetSpan(String),
    #[error("metadata needs a kind of at most {KIND_MAX} bytes")]
    Kind,
    #[error("an update of metadata has {size} bytes, and may have {ENTRY_MAX}")]
    UpdateTooLarge { size: usize },
    #[error("all updates of a run's metadata may have {METADATA_MAX} bytes together")]
    MetadataFull,
    #[error(
        r#"a score needs a name of at most {NAME_MAX} bytes, and a number or a boolean as in {{"value": 1}}"#
    )]
    Score,
    #[error("a span needs an id of at most {NAME_MAX} letters and digits")]
    SpanId,
    #[error("a span may have {ENTRY_MAX} bytes")]
    SpanTooLarge,
    #[error("the attributes of a span cannot be read: {0}")]
    Attributes(Arc<serde_json::Error>),
}

/// The values of one kind of metadata: a map from each value's name to its JSON text.
type Values = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Verb {
    #[default]
    Merge,
    Set,
    Delete,
    Add,
}

/// One metadata update from the SDK: `op` merges, sets, deletes or adds `values` in the metadata of
/// the given `kind`.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Update {
    kind: String,
    #[serde(default)]
    op: Verb,
    #[serde(deserialize_with = "values")]
    values: Values,
    /// For an update that arrives with a step's operation: "run" attaches the update to the whole
    /// run, and any other value to that step.
    #[serde(default)]
    scope: String,
}

fn values<'d, D: serde::Deserializer<'d>>(from: D) -> Result<Values, D::Error> {
    let raw = Option::<BTreeMap<String, Box<RawValue>>>::deserialize(from)?;
    Ok(raw.into_iter().flatten().map(|(name, value)| (name, value.get().to_owned())).collect())
}

/// The validated metadata updates and spans that one API request adds to a run.
#[derive(Clone, Debug, Default)]
pub struct Annotations {
    /// The step and span to which `updates` apply. Only `step_id` and `span_id` are set.
    target: Metadata,
    updates: Vec<Update>,
    spans: Vec<FunctionSpan>,
}

#[derive(Default, Deserialize)]
struct Target {
    /// The step's id as the app's code spells it, before the SDK hashes it.
    step_id: Option<String>,
    /// Which occurrence is meant if several steps use the same `step_id`, counted from 0.
    step_index: Option<u32>,
    span_id: Option<String>,
}

impl Annotations {
    /// Parses and validates a request's metadata and spans. `metadata_json` is the request body
    /// from the SDK, or empty if there is no metadata.
    ///
    /// # Errors
    /// If the body is too large or malformed, or any update or span is invalid.
    pub fn read(metadata_json: &str, spans: Vec<FunctionSpan>) -> Result<Self, AnnotationError> {
        #[derive(Default, Deserialize)]
        struct Body {
            #[serde(default)]
            target: Target,
            metadata: Vec<Update>,
        }
        if metadata_json.len() as u64 > METADATA_MAX {
            return Err(AnnotationError::MetadataFull);
        }
        let Body { target, metadata: updates } = match metadata_json {
            "" => Body::default(),
            json => serde_json::from_str(&well_formed(json))
                .map_err(|error| AnnotationError::Body(error.into()))?,
        };
        let step_id = target.step_id.map(|id| hashed(&id, target.step_index.unwrap_or_default()));
        let span_id = target.span_id.unwrap_or_default();
        if !is_id(&span_id) {
            return Err(AnnotationError::TargetSpan(cut(&span_id, 100)));
        }
        updates.iter().try_for_each(Update::check)?;
        spans.iter().try_for_each(check_span)?;
        let target =
            Metadata { step_id: step_id.unwrap_or_default(), span_id, ..Metadata::default() };
        Ok(Self { target, updates, spans })
    }
}

/// Computes the id under which the SDK reports a step: the SHA-1, in hex, of the id in the app's
/// code. Repeated uses of that id are hashed with the suffix `:index`.
fn hashed(id: &str, index: u32) -> String {
    let indexed = if index == 0 { id.to_owned() } else { format!("{id}:{index}") };
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, indexed.as_bytes());
    hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn is_id(text: &str) -> bool {
    text.len() <= NAME_MAX && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// # Errors
/// If one of the span's ids is invalid, the span is too large, or its attributes are not a JSON
/// object.
pub fn check_span(span: &FunctionSpan) -> Result<(), AnnotationError> {
    if span.id.is_empty() || ![&span.id, &span.parent_id, &span.step_id].iter().all(|id| is_id(id))
    {
        return Err(AnnotationError::SpanId);
    }
    if size_of_entry(span) > ENTRY_MAX {
        return Err(AnnotationError::SpanTooLarge);
    }
    let attributes = Some(&*span.attributes_json).filter(|json| !json.is_empty()).unwrap_or("{}");
    serde_json::from_str::<BTreeMap<String, &RawValue>>(attributes)
        .map(drop)
        .map_err(|error| AnnotationError::Attributes(error.into()))
}

/// Parses the metadata updates that arrive with a step's operation. If the step runs in an
/// experiment, `variant` is the update that records the chosen variant, and is returned first.
pub(super) fn read_of_step(
    json: Option<&RawValue>,
    variant: Option<Update>,
) -> Result<Vec<Update>, AnnotationError> {
    let Some(json) = json.map(RawValue::get) else { return Ok(Vec::from_iter(variant)) };
    if json.len() as u64 > METADATA_MAX {
        return Err(AnnotationError::MetadataFull);
    }
    let updates: Vec<Update> =
        serde_json::from_str(json).map_err(|error| AnnotationError::OfStep(error.into()))?;
    Ok(variant.into_iter().chain(updates).collect())
}

impl Update {
    pub(super) fn of_variant(name: &str, variant: Option<&str>, strategy: Option<&str>) -> Self {
        let given = [("name", Some(name)), ("variant", variant), ("selection_strategy", strategy)];
        let values =
            given.into_iter().filter_map(|(name, it)| Some((name.to_owned(), quoted(it?))));
        Self {
            kind: EXPERIMENT.to_owned(),
            op: Verb::Merge,
            values: values.collect(),
            scope: String::new(),
        }
    }

    fn check(&self) -> Result<(), AnnotationError> {
        if !(1..=KIND_MAX).contains(&self.kind.len()) {
            return Err(AnnotationError::Kind);
        }
        let size = self.values.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        if size as u64 > ENTRY_MAX {
            return Err(AnnotationError::UpdateTooLarge { size });
        }
        let is_score = |(name, json): (&String, &String)| {
            let score: Value = serde_json::from_str(json).unwrap_or_default();
            name.len() <= NAME_MAX && matches!(score["value"], Value::Bool(_) | Value::Number(_))
        };
        if self.kind == SCORE
            && !matches!(self.op, Verb::Delete)
            && !self.values.iter().all(is_score)
        {
            return Err(AnnotationError::Score);
        }
        Ok(())
    }

    /// Computes the values that this update sets and removes, given the `old` values of the same
    /// kind. Returns `None` if nothing would change, so that nothing is journaled.
    fn difference(mut self, target: &Metadata, old: &Values) -> Option<MetadataChanged> {
        if self.kind == AI {
            add_cost(&mut self.values);
        }
        let mut removed = Vec::new();
        match self.op {
            Verb::Merge => {}
            Verb::Set => {
                removed.extend(old.keys().filter(|name| !self.values.contains_key(*name)).cloned())
            }
            Verb::Delete => {
                removed.extend(
                    std::mem::take(&mut self.values)
                        .into_keys()
                        .filter(|name| old.contains_key(name)),
                );
            }
            Verb::Add => {
                self.values.iter_mut().for_each(|(name, value)| add_to(value, old.get(name)))
            }
        }
        self.values.retain(|name, value| old.get(name) != Some(&*value));
        let set = Metadata { kind: self.kind, values: self.values, ..target.clone() };
        (!set.values.is_empty() || !removed.is_empty()).then_some(MetadataChanged { set, removed })
    }
}

/// Adds the `old` number to `value`, both as JSON text. If `old` is absent or not a number, `value`
/// is left as it is and replaces it. Otherwise a `value` that is not a number counts as 0.
fn add_to(value: &mut String, old: Option<&String>) {
    if let Some(old) = old.and_then(|old| old.parse::<f64>().ok()) {
        let sum = old + value.parse::<f64>().unwrap_or_default();
        *value = if sum.is_finite() { sum.to_string() } else { "null".to_owned() };
    }
}

/// Adds `estimated_cost` to the metadata of a model call, from the model's name and token counts.
/// An `estimated_cost` that the app has reported itself is not overwritten.
fn add_cost(values: &mut Values) {
    let text = |name| serde_json::from_str::<String>(values.get(name)?).ok();
    let tokens = |name| values.get(name).and_then(|count: &String| count.parse::<f64>().ok());
    let (input, output) = (tokens("input_tokens"), tokens("output_tokens"));
    let model = text("response_model").or_else(|| text("request_model"));
    let cost = model.filter(|_| input.or(output).is_some()).and_then(|model| {
        prices::estimate(&model, input.unwrap_or_default(), output.unwrap_or_default())
    });
    if let Some(cost) = cost.and_then(Number::from_f64) {
        values.entry("estimated_cost".to_owned()).or_insert_with(|| cost.to_string());
    }
}

/// Stores the given metadata and spans atomically, even if the run has closed. Spans whose ids are
/// already stored are skipped, so a retried request does not duplicate them.
///
/// # Errors
/// If the run's size limit for spans or for metadata would be exceeded. Nothing is stored then.
pub(super) fn add(step: &mut Step<'_>, given: Annotations) -> Result<(), Rejection> {
    let Annotations { target, updates, mut spans } = given;
    let stored = &step.state.stored;
    spans.retain(|span| !stored.spans.contains_key(&span.id));
    if stored.spans_size + spans.iter().map(size_of_entry).sum::<u64>() > SPANS_MAX {
        let why = format!("the spans of a run may have {SPANS_MAX} bytes together");
        return Err(Rejection::InvalidArgument(why));
    }
    if !has_room(step, &target, &updates) {
        return Err(Rejection::invalid(AnnotationError::MetadataFull.to_string()));
    }
    spans.into_iter().for_each(|span| step.change(ChangeKind::Span(Box::new(span))));
    updates.into_iter().for_each(|update| apply(step, &target, update));
    Ok(())
}

fn has_room(step: &Step<'_>, target: &Metadata, updates: &[Update]) -> bool {
    let size = |update: &Update| {
        let values = update.values.iter().map(|(name, value)| name.len() + value.len());
        size_of_entry(target) + (update.kind.len() + values.sum::<usize>()) as u64
    };
    updates.is_empty()
        || step.state.stored.metadata_size + updates.iter().map(size).sum::<u64>() <= METADATA_MAX
}

fn apply(step: &mut Step<'_>, target: &Metadata, update: Update) {
    let target = Metadata { kind: update.kind.clone(), time: step.time().0, ..target.clone() };
    let (old, none) = (step.state.stored.metadata.get(&target.key()), Values::new());
    if let Some(changed) = update.difference(&target, old.map_or(&none, |old| &old.values)) {
        step.change(ChangeKind::MetadataChanged(Box::new(changed)));
    }
}

/// Stores the metadata updates that arrived with the operation of the step `of`. They are part of
/// the app's response, so no error can be returned to the app: an invalid or oversized update is
/// dropped, and the run records a warning.
pub(super) fn attach_to_step(
    step: &mut Step<'_>,
    of: &FunctionStep,
    updates: Result<Vec<Update>, AnnotationError>,
) {
    let lost =
        |why: AnnotationError| format!("Metadata of the step {} is not stored: {why}.", of.name);
    let updates = match updates {
        Ok(updates) => updates,
        Err(why) => return warn(step, lost(why)),
    };
    for update in updates {
        let step_id = if update.scope == "run" { String::new() } else { of.id.clone() };
        let target = Metadata { step_id, ..Metadata::default() };
        match update.check() {
            Ok(()) if has_room(step, &target, std::slice::from_ref(&update)) => {
                apply(step, &target, update)
            }
            Ok(()) => warn(
                step,
                format!("Some metadata is not stored: {}.", AnnotationError::MetadataFull),
            ),
            Err(why) => warn(step, lost(why)),
        }
    }
}

/// Records a user-visible warning on the run, for data from the app that had to be dropped.
/// Duplicates, and warnings beyond `WARNINGS_MAX`, are ignored.
pub(super) fn warn(step: &mut Step<'_>, warning: String) {
    let (warning, known) = (cut(&warning, 1000), &step.state.stored.warnings);
    if known.len() < WARNINGS_MAX && !known.contains(&warning) {
        step.change(ChangeKind::Warning(warning));
    }
}
