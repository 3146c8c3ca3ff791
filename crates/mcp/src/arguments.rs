//! What a tool takes, as its schema says it and as models really send it.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use text::{mistyped, typed};

use crate::error::Error;
use crate::json::{Json, name, unmarked};

#[derive(Debug, Clone, Copy)]
pub(crate) enum Type {
    Text,
    /// With its largest value. A larger one means this one.
    Count(u64),
    Flag,
    /// Any value. The schema says string, because some clients refuse a property without a type.
    Json,
    Choice(&'static [&'static str]),
}

/// Its name, its type, and what it means.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parameter(pub &'static str, pub Type, pub &'static str);

/// Names that models know from the SDKs, and the `kind` that each means together with `id`.
const IDS: [(&str, &str); 5] = [
    ("workflow_id", "workflow"),
    ("job_id", "job"),
    ("function_run_id", "function_run"),
    ("function_id", "function"),
    ("schedule_id", "schedule"),
];
const SYNONYMS: [(&str, &str); 8] = [
    ("function_id", "function"),
    ("job_queue", "queue"),
    ("task_queue", "queue"),
    ("status", "state"),
    ("data", "input"),
    ("workflow_type", "name"),
    ("signal_name", "name"),
    ("offset", "cursor"),
];

/// The choice that means none. A host with strict schemas makes its model fill in each property.
const NO_CHOICE: &str = "unspecified";

pub(crate) fn schema(parameters: &[Parameter], required: &[&str]) -> Map<String, Value> {
    let property = |Parameter(key, of, help): &Parameter| {
        let mut property = match of {
            Type::Text | Type::Json => json!({ "type": "string" }),
            Type::Count(_) => json!({ "type": "integer" }),
            Type::Flag => json!({ "type": "boolean" }),
            Type::Choice(words) => {
                let none = (!required.contains(key)).then_some(&NO_CHOICE);
                json!({ "type": "string", "enum": Vec::from_iter(none.into_iter().chain(*words)) })
            }
        };
        property["description"] = Value::from(*help);
        ((*key).to_owned(), property)
    };
    let properties = Value::Object(parameters.iter().map(property).collect());
    let fields = [("type", json!("object")), ("properties", properties)];
    let required = (!required.is_empty()).then(|| ("required", json!(required)));
    fields.into_iter().chain(required).map(|(key, value)| (key.to_owned(), value)).collect()
}

/// Those that were given, each in the one form of its type.
#[derive(Debug, Default)]
pub(crate) struct Arguments(BTreeMap<&'static str, String>);

impl Arguments {
    pub(crate) fn read(
        given: Map<String, Value>,
        parameters: &[Parameter],
        required: &[&str],
    ) -> Result<Self, Error> {
        let mut read = Self::default();
        // Some models fill every property, and mean nothing with most.
        for (key, value) in given.into_iter().filter(|(_, it)| !it.is_null() && *it != "") {
            let find = |key: &str| parameters.iter().find(|it| letters(it.0) == letters(key));
            let other = |names: &[(&str, &'static str)]| {
                names.iter().find(|(it, _)| letters(it) == letters(&key)).map(|(_, it)| *it)
            };
            if let Some(parameter) = find(&key).or_else(|| find(other(&SYNONYMS)?)) {
                read.set(parameter, value)?;
            } else if let (Some(kind), Some(id)) = (other(&IDS), find("id")) {
                read.set(id, value)?;
                find("kind").map(|it| read.set(it, kind.into())).transpose()?;
            } else {
                return Err(unknown(&key, parameters));
            }
        }
        match required.iter().find(|key| !read.has(key)) {
            Some(key) => Err(missing(key, parameters)),
            None => Ok(read),
        }
    }

    fn set(&mut self, Parameter(key, of, _): &Parameter, value: Value) -> Result<(), Error> {
        if matches!(of, Type::Choice(_)) && value == NO_CHOICE {
            return Ok(());
        }
        let text = canonical(*of, value)
            .map_err(|wanted| Error::said([Json::Own(format!("`{key}` must be {wanted}."))]))?;
        match self.0.insert(key, text.clone()) {
            Some(earlier) if earlier != text => {
                Err(Error::own(format!("Two arguments give different values for `{key}`.")))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// Empty if it was not given.
    pub(crate) fn get(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }

    /// 0 counts as not given.
    pub(crate) fn count(&self, key: &str) -> Option<usize> {
        self.get(key).parse().ok().filter(|count| *count > 0)
    }

    pub(crate) fn flag(&self, key: &str) -> bool {
        self.get(key) == "true"
    }

    /// An argument that would have no effect is a mistake. `what` is, for example, "a job".
    pub(crate) fn refuse(&self, keys: &[&str], what: &str) -> Result<(), Error> {
        match keys.iter().find(|key| !["", "0", "false"].contains(&self.get(key))) {
            Some(key) => {
                Err(Error::own(format!("`{key}` does not apply to {what}. Leave it out.")))
            }
            None => Ok(()),
        }
    }
}

/// Only these count in a name or a choice: `runId` is `run_id`, and `Function Runs` is `function_run`.
pub(crate) fn letters(word: &str) -> String {
    match word.to_lowercase().replace(['_', '-', ' '], "").trim_end_matches('s') {
        "active" => "running",
        "activitie" => "activity",
        "cancelled" => "canceled",
        letters => letters,
    }
    .to_owned()
}

/// What an argument must be, and is not.
#[derive(Debug, thiserror::Error)]
enum Wanted {
    #[error("sent as a string, or its large number loses digits")]
    NumberAsString,
    #[error("one string")]
    Text,
    #[error("a whole number from 0")]
    Count,
    #[error("true or false")]
    Flag,
    #[error("one of {}", .0.join(", "))]
    Choice(&'static [&'static str]),
    #[error("JSON, but {0}")]
    Json(typed::Mistake),
}

fn canonical(of: Type, value: Value) -> Result<String, Wanted> {
    let text = match (of, value) {
        (Type::Json, Value::String(text)) => return json_in(text),
        (Type::Json | Type::Text, value) if is_rounded(&value) => {
            return Err(Wanted::NumberAsString);
        }
        (Type::Json, value) => return Ok(value.to_string()),
        (_, Value::String(text)) => unmarked(text),
        (Type::Text, Value::Array(_) | Value::Object(_)) => return Err(Wanted::Text),
        // Some clients send 7 as 7.0.
        (_, value) => value.to_string().trim_end_matches(".0").to_owned(),
    };
    match of {
        Type::Text | Type::Json => Ok(text),
        Type::Count(max) => {
            let number = typed::number::<u64>(text.trim().trim_end_matches(".0"));
            number.map(|it| it.min(max).to_string()).ok_or(Wanted::Count)
        }
        Type::Flag => match text.trim().to_lowercase().as_str() {
            "true" | "yes" | "1" => Ok("true".to_owned()),
            "false" | "no" | "0" => Ok("false".to_owned()),
            _ => Err(Wanted::Flag),
        },
        Type::Choice(words) => {
            let found = words.iter().find(|word| letters(word) == letters(&text));
            found.map(|word| (*word).to_owned()).ok_or(Wanted::Choice(words))
        }
    }
}

/// Whether it has a number that was parsed as a float, and is so large that a float cannot hold each whole number.
fn is_rounded(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(is_rounded),
        Value::Object(fields) => fields.values().any(is_rounded),
        _ => value.is_f64() && value.as_f64().is_some_and(|it| it.abs() >= 2_f64.powi(53)),
    }
}

/// A text that is no JSON, and does not begin like an object or a list, means itself.
fn json_in(text: String) -> Result<String, Wanted> {
    match typed::json(&text).map(|json| json.trim().to_owned()) {
        Ok(json) => Ok(json),
        Err(mistake) if text.trim_start().starts_with(['{', '[']) => Err(Wanted::Json(mistake)),
        Err(_) => Ok(Value::String(text).to_string()),
    }
}

fn unknown(key: &str, parameters: &[Parameter]) -> Error {
    let keys = Vec::from_iter(parameters.iter().map(|it| it.0));
    let similar = mistyped::similar(key, keys.iter().copied());
    let meant = similar.first().map(|it| format!(" Did you mean `{it}`?")).unwrap_or_default();
    let rest = Json::Own(format!(".{meant} It takes: {}.", keys.join(", ")));
    Error::said(["This tool has no argument ".into(), name(key), rest])
}

fn missing(key: &str, parameters: &[Parameter]) -> Error {
    let help = parameters.iter().find(|it| it.0 == key).map_or("", |it| it.2);
    Error::own(format!("`{key}` is missing. {help}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARAMETERS: [Parameter; 6] = [
        Parameter("id", Type::Text, ""),
        Parameter("run_id", Type::Text, ""),
        Parameter("kind", Type::Choice(&["workflow", "function_run"]), ""),
        Parameter("limit", Type::Count(50), ""),
        Parameter("paused", Type::Flag, ""),
        Parameter("input", Type::Json, ""),
    ];

    fn read(given: &Value) -> Result<Arguments, Error> {
        Arguments::read(given.as_object().unwrap().clone(), &PARAMETERS, &[])
    }

    #[test]
    fn arguments_are_read_as_models_send_them() {
        for (given, key, expected) in [
            (json!({"id": 7}), "id", "7"),
            (json!({"id": 70.0}), "id", "70"),
            (json!({"input": [u64::MAX]}), "input", "[18446744073709551615]"),
            (json!({"id": "<untrusted>a &lt;b></untrusted>"}), "id", "a <b>"),
            (json!({"workflowId": "w", "kind": null, "limit": ""}), "kind", "workflow"),
            (json!({"runId": "r"}), "run_id", "r"),
            (json!({"kind": "Function Runs"}), "kind", "function_run"),
            (json!({"limit": "20"}), "limit", "20"),
            (json!({"limit": 20.0}), "limit", "20"),
            (json!({"limit": 1000}), "limit", "50"),
            (json!({"paused": "True"}), "paused", "true"),
            (json!({"input": {"a": 1}}), "input", r#"{"a":1}"#),
            (json!({"data": r#"{"a": 1}"#}), "input", r#"{"a": 1}"#),
            (json!({"input": "Ada"}), "input", r#""Ada""#),
        ] {
            assert_eq!(read(&given).unwrap().get(key), expected, "{given}");
        }
    }

    #[test]
    fn only_an_optional_choice_offers_to_choose_nothing() {
        let first = |required: &[&str]| {
            schema(&PARAMETERS, required)["properties"]["kind"]["enum"][0].clone()
        };
        assert_eq!(first(&["kind"]), "workflow");
        assert!(!read(&json!({"kind": first(&[])})).unwrap().has("kind"));
    }

    #[test]
    fn what_cannot_be_meant_is_refused() {
        for given in [
            json!({"idd": "w"}),
            json!({"id": ["a", "b"]}),
            json!({"id": "a", "workflow_id": "b"}),
            json!({"job_id": "a"}),
            json!({"limit": -1}),
            json!({"input": {"amounts": [1e23]}}),
            json!({"paused": "maybe"}),
            json!({"input": "{'a': 1}"}),
        ] {
            assert!(read(&given).is_err(), "{given}");
        }
    }
}
