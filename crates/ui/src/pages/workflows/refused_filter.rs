//! A filter that the server refuses: what is wrong with it, and what was probably meant. Also why a filter finds nothing.

use crate::kit::api::Failure;
use crate::kit::listing::STUCK;
use crate::kit::listing::filter::{Comparison, Filter, quoted};
use crate::kit::listing::list::List;
use crate::kit::view::View;
use crate::kit::words::{number, span_text};
use maud::{Html, html};
use proto::temporal::api::workflowservice::v1::ListWorkflowExecutionsRequest;
use text::mistyped::similar;

use super::counts::{STATUSES, groups};
use crate::pages::namespaces::attributes::Attributes;
use crate::pages::namespaces::settings;

/// Attributes that every workflow has.
const SYSTEM: [&str; 12] = [
    "WorkflowId",
    "RunId",
    "WorkflowType",
    "ExecutionStatus",
    "TaskQueue",
    "StartTime",
    "ExecutionTime",
    "CloseTime",
    "ExecutionDuration",
    "HistoryLength",
    "ParentWorkflowId",
    "RootWorkflowId",
];
/// The server counts positions from here: it makes a statement of a filter.
const STATEMENT: &str = "select * from table1 where ";

/// Why the server refuses a filter.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    text: String,
    /// The filter that was probably meant.
    suggestion: Option<String>,
}

impl Refusal {
    /// `query` is the refused text, and `names` has the attributes that exist.
    fn new(message: &str, query: &str, names: &[&str]) -> Self {
        let message = message.strip_prefix("invalid query: ").unwrap_or(message);
        if let Some(unknown) = message.strip_prefix("invalid search attribute: ") {
            let text = format!("There is no search attribute {unknown}.");
            let suggestion = similar(unknown, names.iter().copied())
                .first()
                .map(|name| replaced(query, unknown, name));
            return Self { text, suggestion };
        }
        if let Some((_, word)) = message.split_once("did you forget to quote \"") {
            let word = word.split_once('"').map_or(word, |(word, _)| word);
            let text = format!("A string needs quotes: {}", quoted(word));
            return Self { text, suggestion: Some(replaced(query, word, &quoted(word))) };
        }
        if let Some((_, place)) = message.split_once("syntax error at position ") {
            let digits =
                place.find(|character: char| !character.is_ascii_digit()).unwrap_or(place.len());
            let position: usize = place[..digits].parse().unwrap_or_default();
            let position = position.saturating_sub(STATEMENT.len()).max(1);
            let text = format!("Invalid filter: error at character {position}{}", &place[digits..]);
            return Self { text, suggestion: None };
        }
        if let Some(advice) = advice(message) {
            return Self { text: advice, suggestion: None };
        }
        let mut characters = message.chars();
        let first =
            characters.next().map(|first| first.to_uppercase().to_string()).unwrap_or_default();
        Self { text: first + characters.as_str(), suggestion: None }
    }

    pub(super) fn show(&self, path: &str, list: &List) -> Html {
        html! {
            small.err id="f-err" {
                (self.text)
                @if let Some(query) = &self.suggestion {
                    @let meant = List { query: query.clone(), ..list.first_page() };
                    " Did you mean " a href=(meant.address(path)) { code { (query) } } "?"
                }
            }
        }
    }
}

/// The right form, where the server's message does not name one.
fn advice(message: &str) -> Option<String> {
    if let Some((_, time)) = message.split_once("unable to parse datetime ") {
        return Some(format!(
            "{time} is not a valid time. Compare with <, > or BETWEEN, and write '2026-03-17', '2026-03-17 02:00', \
             '3 hours ago' or 'in the last hour'."
        ));
    }
    if let Some((_, status)) = message.split_once("invalid ExecutionStatus value ") {
        let statuses = STATUSES.join(", ");
        return Some(format!(
            "There is no status {status}. There are {statuses}. For stuck workflows, write {STUCK}."
        ));
    }
    message.contains("LIKE' not supported").then(|| {
        "There is no LIKE. Write CONTAINS 'text' or STARTS_WITH 'text', without a percent sign."
            .to_owned()
    })
}

/// Finds out what the server refuses. `None` if it is neither the filter nor the order.
pub(super) async fn explain(
    view: &View,
    list: &List,
    failure: Failure,
    custom: &Attributes,
) -> Option<Refusal> {
    let refused = async |query: String| {
        let namespace = view.namespace.clone();
        let request =
            ListWorkflowExecutionsRequest { namespace, page_size: 1, query, ..Default::default() };
        view.call(request).await.err()
    };
    // The page adds conditions of its own, which would confuse the message.
    let message = match refused(list.query.clone()).await {
        Some(failure) => failure.message,
        None => refused(list.request()).await.map(|_| failure.message)?,
    };
    let names: Vec<&str> = SYSTEM.into_iter().chain(custom.keys().map(String::as_str)).collect();
    Some(Refusal::new(&message, &list.query, &names))
}

/// The text with one of its words replaced, the first time that it stands alone.
fn replaced(query: &str, word: &str, other: &str) -> String {
    let of_word = |character: char| character.is_alphanumeric() || character == '_';
    let place = query.match_indices(word).map(|(start, _)| start).find(|start| {
        let (before, after) = (&query[..*start], &query[start + word.len()..]);
        !before.ends_with(of_word) && !after.starts_with(of_word)
    });
    match place {
        Some(start) => format!("{}{other}{}", &query[..start], &query[start + word.len()..]),
        None => query.to_owned(),
    }
}

/// Names the right type if the filter has one that does not exist.
pub(super) async fn other_type(view: &View, list: &List, filter: &Filter) -> Option<Html> {
    let asked = filter.conditions.iter().enumerate().find_map(|(index, condition)| {
        let comparison = Comparison::read(condition)?;
        (comparison.name == "WorkflowType" && comparison.operator == "=")
            .then_some((index, comparison.value))
    });
    let (index, asked) = asked?;
    let types = groups(view, "", "WorkflowType").await?;
    if types.iter().any(|(name, _)| *name == asked) {
        return None;
    }
    let meant = similar(&asked, types.iter().map(|(name, _)| name.as_str())).first().copied();
    let count =
        types.iter().find(|(name, _)| Some(name.as_str()) == meant).map_or(0, |(_, count)| *count);
    let address = |name: &str| {
        let filter = filter.without(index).and(format!("WorkflowType = {}", quoted(name)));
        list.filtered(&filter).address(&view.link(["workflows"]))
    };
    Some(html! {
        "There is no type " (text::cut(&asked, 60)) ". "
        @if let Some(name) = meant {
            "Did you mean " a href=(address(name)) { (text::cut(name, 60)) } "? It has " (number(count)) ". "
        }
    })
}

/// "Closed workflows are deleted after 30 days."
pub(super) async fn retention(view: &View) -> String {
    match settings::retention(view).await {
        Ok(retention) if !retention.is_zero() => {
            format!("Closed workflows are deleted after {}.", span_text(retention))
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(message: &str, query: &str) -> (String, Option<String>) {
        let refusal = Refusal::new(message, query, &["WorkflowType", "Country"]);
        (refusal.text, refusal.suggestion)
    }

    #[test]
    fn a_refusal_says_what_was_meant() {
        assert_eq!(
            refusal(
                "invalid query: invalid search attribute: WorkflwType",
                "NotWorkflwType = 1 OR WorkflwType = 'x'"
            ),
            (
                "There is no search attribute WorkflwType.".to_owned(),
                Some("NotWorkflwType = 1 OR WorkflowType = 'x'".to_owned())
            )
        );
        let message = "invalid query: operation is not supported: column name on the right side of comparison \
                       expression (did you forget to quote \"hello\"?)";
        assert_eq!(
            refusal(message, "Country = hello"),
            ("A string needs quotes: 'hello'".to_owned(), Some("Country = 'hello'".to_owned()))
        );
        assert_eq!(
            refusal(
                "invalid query: malformed SQL query: syntax error at position 38 near '1'",
                "Country IN 1"
            ),
            ("Invalid filter: error at character 11 near '1'".to_owned(), None)
        );
        assert_eq!(
            refusal("invalid query: invalid expression: incomplete expression", "Country"),
            ("Invalid expression: incomplete expression".to_owned(), None)
        );
        assert_eq!(refusal("invalid query: invalid search attribute: Xyz", "Xyz = 1").1, None);
    }
}
