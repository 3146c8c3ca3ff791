//! Links and small forms that add a condition or a column to a list.

use crate::kit::component::form::hidden;
use crate::kit::component::{icon, name};
use crate::kit::listing::filter::{Filter, name, quoted};
use crate::kit::listing::list::List;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use maud::{Html, html};
use proto::temporal::api::enums::v1::IndexedValueType;

use super::counts::groups;
use crate::pages::namespaces::attributes::{self, Attributes};

/// Attributes that every workflow has, and their names in the links.
const SYSTEM: [(&str, &str); 9] = [
    ("id", "WorkflowId"),
    ("type", "WorkflowType"),
    ("status", "ExecutionStatus"),
    ("step", "SteadfastProblemActivity"),
    ("error", "SteadfastProblemError"),
    ("started", "StartTime"),
    ("closed", "CloseTime"),
    ("queue", "TaskQueue"),
    ("build", "TemporalWorkerDeploymentVersion"),
];
/// The usual spans of time.
const SPANS: [&str; 5] = ["15 minutes", "hour", "24 hours", "7 days", "30 days"];
/// More of them are in a menu.
const CUSTOM_MAX: usize = 3;
/// This many values of an attribute are offered.
const VALUES_MAX: usize = 12;

/// "Add: type status started …"
pub(super) fn links(path: &str, list: &List, custom: &Attributes) -> Html {
    let address = |attribute: &str| list.first_page().values().with("add", attribute).after(path);
    let names = || custom.keys();
    html! {
        span.soft { "Add:" }
        @for (title, attribute) in SYSTEM { " " a href=(address(attribute)) { (title) } }
        @for attribute in names().take(CUSTOM_MAX) { " " a href=(address(attribute)) { (text::cut(attribute, 40)) } }
        @if custom.len() > CUSTOM_MAX {
            details.menu {
                summary { a { "more…" } }
                ul { @for attribute in names().skip(CUSTOM_MAX) { li { a href=(address(attribute)) { (text::cut(attribute, 40)) } } } }
            }
        }
    }
}

/// "Columns…": each entry adds a column or removes it.
pub(super) fn columns(path: &str, list: &List, custom: &Attributes) -> Html {
    const SYSTEM: [&str; 3] =
        ["TemporalWorkerDeploymentVersion", "TemporalScheduledById", "BuildIds"];
    let names = custom.keys().map(String::as_str).chain(SYSTEM);
    html! {
        details.menu {
            summary { a { "Columns…" } }
            ul {
                @for attribute in names {
                    @let is_shown = list.columns.iter().any(|column| column == attribute);
                    li {
                        a href=(list.toggled(attribute).address(path)) aria-current=[is_shown.then_some("true")] {
                            @if is_shown { (icon("s-ok")) " " }
                            (text::cut(attribute, 40))
                        }
                    }
                }
            }
        }
    }
}

/// The values of the attribute that the visitor wants to add, and a field for another one.
pub(super) async fn form(view: &View, list: &List, attribute: &str, custom: &Attributes) -> Html {
    let is_known =
        SYSTEM.iter().any(|(_, other)| *other == attribute) || custom.contains_key(attribute);
    if !is_known {
        return html! {};
    }
    let path = view.link(["workflows"]);
    let is_time = attribute.ends_with("Time") && !custom.contains_key(attribute)
        || custom.get(attribute) == Some(&(IndexedValueType::Datetime as i32));
    // Each workflow has an id and times of its own.
    let mut values = match is_time || attribute == "WorkflowId" {
        true => Vec::new(),
        false => groups(view, &list.conditions(), &name(attribute)).await.unwrap_or_default(),
    };
    values.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let filter = Filter::read(&list.query);
    let with = |text: &str| {
        let condition = format!("{} = {}", name(attribute), quoted(text));
        list.filtered(&filter.and(condition)).address(&path)
    };
    let within = |span: &str| {
        let condition = format!("{} > 'in the last {span}'", name(attribute));
        list.filtered(&filter.without_attribute(attribute).and(condition)).address(&path)
    };
    html! {
        form.box.flow action=(path) {
            @if is_time {
                p.row { b { "In the last" } @for span in SPANS { a.tag href=(within(span)) { (span) } } }
            }
            @if !values.is_empty() {
                p.row {
                    b { (attribute) }
                    @for (text, count) in values.iter().take(VALUES_MAX) {
                        a.tag href=(with(text)) { (name::shown(text, 60)) " " span.soft { (number(*count)) } }
                    }
                    @if values.len() > VALUES_MAX { span.soft { "and " (number((values.len() - VALUES_MAX) as i64)) " more" } }
                }
            }
            div.row {
                label for="operator" { (attribute) }
                select id="operator" name="operator" {
                    @for (operator, title) in operators(is_time) {
                        option value=(operator) selected[attribute == "WorkflowId" && *operator == "CONTAINS"] { (title) }
                    }
                }
                label.sr for="value" { "Value" }
                input id="value" name="value" size="32" autocomplete="off" autofocus
                    placeholder=[is_time.then_some("2026-03-17 02:00, or 3 hours ago")];
                button.btn { "Add" }
                a.btn.bare href=(list.address(&path)) { "Cancel" }
            }
            (hidden(list.first_page().values().pairs()))
            input type="hidden" name="add" value=(attribute);
        }
    }
}

fn operators(is_time: bool) -> &'static [(&'static str, &'static str)] {
    match is_time {
        true => &[(">", "after"), ("<", "before")],
        false => &[
            ("=", "is"),
            ("!=", "is not"),
            ("STARTS_WITH", "begins with"),
            ("CONTAINS", "contains"),
            (">", "is more than"),
            ("<", "is less than"),
            ("IS NULL", "is not set"),
            ("IS NOT NULL", "is set"),
        ],
    }
}

/// The address of the list with the condition from the form.
pub(super) async fn added(view: &View, values: &Values) -> String {
    let list = List::read(values);
    let operators = operators(true).iter().chain(operators(false));
    let asked = values.get("operator");
    let operator =
        operators.map(|(operator, _)| *operator).find(|operator| *operator == asked).unwrap_or("=");
    let attribute = name(values.get("add"));
    let typed = values.get("value");
    // Numbers and truth values have no quotes.
    let kind = attributes::list(view)
        .await
        .unwrap_or_default()
        .get(values.get("add"))
        .copied()
        .unwrap_or_default();
    let plain = [IndexedValueType::Int, IndexedValueType::Double, IndexedValueType::Bool];
    let is_plain = plain.iter().any(|plain| *plain as i32 == kind);
    let condition = match operator {
        "IS NULL" | "IS NOT NULL" => format!("{attribute} {operator}"),
        _ if is_plain => format!("{attribute} {operator} {typed}"),
        _ => format!("{attribute} {operator} {}", quoted(typed)),
    };
    list.filtered(&Filter::read(&list.query).and(condition)).address(&view.link(["workflows"]))
}
