//! Other work that belongs to a workflow: the event that has started it, and what the ids in its input and result stand for.

use crate::kit::component::{name, payload};
use crate::kit::view::View;
use maud::{Html, html};
use proto::steadfast::api::v1::DescribeEventRequest;
use proto::temporal::api::history::v1::history_event::Attributes;
use serde_json::Value;

use super::Workflow;
use crate::kit::component::found;

/// This many values of the data may be ids.
const VALUES_MAX: usize = 50;

/// Nothing if there is no such work.
pub(super) async fn section(view: &View, workflow: &Workflow) -> Html {
    let (rule, event_id) = starter(workflow).unzip();
    let event = async {
        let request =
            DescribeEventRequest { namespace: view.namespace.clone(), id: event_id??.to_owned() };
        view.in_time(view.call(request)).await?.ok()?.event
    };
    let (event, links) =
        tokio::join!(event, found::links::linked_by_keys(view, possible_ids(workflow)));
    html! {
        @if rule.is_some() || !links.is_empty() {
            section id="related" {
                h2 { "Related work" }
                dl.list {
                    @if let Some(rule) = rule {
                        dt { "Started by" }
                        dd {
                            @if let Some(event) = &event {
                                "the event " a href=(view.link(["events", &event.id])) { (name::shown(&event.name, 100)) } ", through "
                            }
                            "the rule " a href=(view.link(["event-rules"])) { (name::shown(rule, 100)) }
                        }
                    }
                    @if !links.is_empty() { dt { "In its data" } dd { @for (_, link) in &links { (link) } } }
                }
            }
        }
    }
}

/// The rule that has started it, and the id of the event.
fn starter(workflow: &Workflow) -> Option<(&str, Option<&str>)> {
    let rule = workflow.started()?.identity.strip_prefix("event rule ")?;
    Some(match rule.rsplit_once(", for the event ") {
        Some((rule, event_id)) => (rule, Some(event_id)),
        // Older histories name only the rule. Unless that has an expression for it, the workflow id ends with the event's.
        None => {
            (rule, workflow.target.id.strip_prefix(rule).and_then(|rest| rest.strip_prefix('-')))
        }
    })
}

/// The values in the result and the input that look like ids, with their keys. Those whose keys say so come first.
fn possible_ids(workflow: &Workflow) -> Vec<(String, String)> {
    let result = match workflow.last_event().and_then(|event| event.attributes.as_ref()) {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(done)) => done.result.as_ref(),
        _ => None,
    };
    let input = workflow.started().and_then(|started| started.input.as_ref());
    let mut found = Vec::new();
    for data in result.into_iter().chain(input).flat_map(|all| all.payloads.iter().take(4)) {
        collect("", &payload::small_json(Some(data)), &mut found);
    }
    found.retain(|(_, text)| *text != workflow.target.id && *text != workflow.target.run_id);
    found.sort_by_key(|(key, _)| !names_id(key));
    found
}

fn names_id(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    ["id", "job", "run", "event", "workflow"]
        .iter()
        .any(|word| key.trim_end_matches('s').ends_with(word))
}

fn collect(key: &str, value: &Value, found: &mut Vec<(String, String)>) {
    let has_signs = |text: &str| text.contains(|it: char| !it.is_alphabetic());
    match value {
        _ if found.len() >= VALUES_MAX => {}
        Value::String(text)
            if names_id(key) || (has_signs(text) && !text.contains(char::is_whitespace)) =>
        {
            found.push((key.to_owned(), text.clone()));
        }
        Value::Array(items) => items.iter().for_each(|item| collect(key, item, found)),
        Value::Object(fields) => fields.iter().for_each(|(key, field)| collect(key, field, found)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_sentences_are_no_ids_unless_their_key_says_so() {
        let data = serde_json::json!({"a": ["mail-7", "red", "a b 1"], "b": {"jobIds": ["welcome"], "total": 7}});
        let mut found = Vec::new();
        collect("", &data, &mut found);
        assert_eq!(found, [("a".into(), "mail-7".into()), ("jobIds".into(), "welcome".into())]);
    }
}
