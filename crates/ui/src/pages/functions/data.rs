//! The JSON of a run on its page: results, errors with their stack traces, and the ids that it mentions.

use std::collections::BTreeMap;

use crate::kit::component::payload::{self, Room};
use crate::kit::component::{coloured_icon, name};
use crate::kit::values::Values;
use crate::kit::view::View;
use maud::{Html, html};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::kit::component::found;

/// What a page shows of all results together, and of one stack trace.
const PAGE_BYTES: usize = 40_000;
const PART_BYTES: usize = 4_000;
const MESSAGE_CHARACTERS: usize = 1000;
const CAUSES_MAX: usize = 5;
const ID_BYTES_MAX: usize = 200;

/// Shows the parts of one page. Each has a key, by which the parameter `download` names it.
pub(super) struct Data<'d> {
    path: &'d str,
    room: Room,
}

/// The value in a step's result, which is an object with the field `data` or `error`.
pub(super) fn unwrapped(result: &str) -> &str {
    let fields: BTreeMap<&str, &RawValue> = serde_json::from_str(result).unwrap_or_default();
    match fields.get("error").or(fields.get("data")) {
        Some(&value) if fields.len() == 1 => value.get(),
        _ => result,
    }
}

impl<'d> Data<'d> {
    pub(super) fn new(path: &'d str) -> Self {
        Self { path, room: Room::new(PAGE_BYTES) }
    }

    pub(super) fn figure(&self, title: &str, key: &str, json: &str) -> Html {
        let download = Values::of([("download", key)]).after(self.path);
        payload::figures(title, &[payload::json(json)], &download, &self.room)
    }

    /// An error as the SDKs write it, with its causes. `is_open`: whether its stack trace shows at once.
    pub(super) fn error(&self, json: &str, is_open: bool) -> Html {
        let parsed = payload::small_json(Some(&payload::json(json)));
        let causes = std::iter::successors(Some(&parsed), |error| {
            error.get("cause").filter(|cause| !cause.is_null())
        });
        html! {
            @if parsed["message"].is_string() || parsed.is_string() {
                ul.tree { @for (index, error) in causes.take(CAUSES_MAX).enumerate() {
                    li {
                        (coloured_icon("s-bad", "is-bad")) " " @if index > 0 { span.soft { "caused by " } }
                        (self.one_error(error, is_open && index == 0))
                    }
                } }
            } @else {
                code { (text::cut(json, self.room.take(MESSAGE_CHARACTERS, &payload::json(json)))) }
            }
        }
    }

    fn one_error(&self, error: &Value, is_open: bool) -> Html {
        let message = error["message"]
            .as_str()
            .or(error.as_str())
            .map_or_else(|| error.to_string(), str::to_owned);
        let stack = error["stack"].as_str().filter(|stack| !stack.trim().is_empty());
        html! {
            @if let Some(kind) = error["name"].as_str() { b.c.is-bad { (name::shown(kind, 100)) } " " }
            span.lines { (name::shown(&message, self.room.take(MESSAGE_CHARACTERS, &payload::json(&message)))) }
            @if let Some(stack) = stack {
                @let shown = self.room.take(PART_BYTES, &payload::json(stack));
                details open[is_open] { summary.soft { "Stack trace" } pre tabindex="0" { (text::cut(stack, shown)) } }
            }
        }
    }
}

/// The values in a JSON text that may be ids, each with the name of its field. The text itself is most likely one.
fn possible_ids(json: &str) -> Vec<(String, String)> {
    let parsed = serde_json::from_str(json).unwrap_or(Value::Null);
    let (mut todo, mut found) = (vec![("id", &parsed)], Vec::new());
    while let Some((field, value)) = todo.pop() {
        match value {
            Value::String(text)
                if (1..=ID_BYTES_MAX).contains(&text.len())
                    && !text.contains(char::is_whitespace) =>
            {
                found.push((field.to_owned(), text.clone()))
            }
            Value::Number(number) if field.to_lowercase().contains("job") => {
                found.push((field.to_owned(), number.to_string()))
            }
            Value::Array(items) => todo.extend(items.iter().map(|item| (field, item))),
            Value::Object(fields) => {
                todo.extend(fields.iter().map(|(field, value)| (field.as_str(), value)))
            }
            _ => {}
        }
    }
    found
}

/// Links to the workflows, jobs, runs and events whose ids are in these JSON texts, apart from `own` ones.
pub(crate) async fn mentioned(view: &View, texts: Vec<&str>, own: &[&str]) -> Html {
    let mut ids = Vec::from_iter(
        texts.into_iter().filter(|json| json.len() <= PAGE_BYTES).flat_map(possible_ids),
    );
    ids.retain(|(_, id)| !own.contains(&id.as_str()));
    // Only the first few are looked up.
    ids.sort_by_cached_key(|(field, _)| {
        !["id", "workflow", "job"].iter().any(|part| field.to_lowercase().contains(part))
    });
    let links = found::links::linked_by_keys(view, ids).await;
    html! {
        @if !links.is_empty() {
            p id="mentioned" { span.soft { "Mentioned in its data: " } @for (index, (_, link)) in links.iter().enumerate() { @if index > 0 { ", " } (link) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_shown_without_its_wrapping() {
        assert_eq!(unwrapped(r#"{"data":{"n": 9007199254740993}}"#), r#"{"n": 9007199254740993}"#);
        for whole in ["null", r#"{"name":"paid","data":{}}"#] {
            assert_eq!(unwrapped(whole), whole);
        }
    }

    #[test]
    fn an_error_has_its_lines_and_its_cause_as_text() {
        let error = r#"{"name":"E","message":"<b>","stack":"E: x\n  at pay","cause":{"message":"refused"}}"#;
        let shown = Data::new("/").error(error, true).into_string();
        assert!(
            shown.contains("E: x\n  at pay")
                && shown.contains("refused")
                && shown.contains("&lt;b&gt;"),
            "{shown}"
        );
    }
}
