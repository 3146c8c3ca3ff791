//! The search attributes of a namespace: lists of workflows can be filtered and sorted by them.

use std::collections::BTreeMap;

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::listing::count;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::enums::v1::IndexedValueType as Type;
use proto::temporal::api::operatorservice::v1::{
    AddSearchAttributesRequest, ListSearchAttributesRequest, RemoveSearchAttributesRequest,
};

use crate::frame::{MenuItem, Page};

/// The types with their names in the API, and what they are for.
const TYPES: [(Type, &str, &str); 7] = [
    (Type::Keyword, "Keyword", "Keyword: an id or a name, found as a whole or by its beginning"),
    (Type::Text, "Text", "Text: found by its words"),
    (Type::Int, "Int", "Int: a whole number"),
    (Type::Double, "Double", "Double: a number"),
    (Type::Bool, "Bool", "Bool: true or false"),
    (Type::Datetime, "Datetime", "Datetime: a time"),
    (Type::KeywordList, "KeywordList", "KeywordList: several keywords"),
];

fn type_name(value: i32) -> &'static str {
    let found = TYPES.iter().find(|(kind, ..)| *kind as i32 == value);
    found.map_or("unknown", |(_, name, _)| name)
}

/// Custom attributes by name, with the numbers of their types.
pub(crate) type Attributes = BTreeMap<String, i32>;

pub(crate) async fn list(view: &View) -> Result<Attributes, Failure> {
    let request = ListSearchAttributesRequest { namespace: view.namespace.clone() };
    Ok(view.call(request).await?.custom_attributes.into_iter().collect())
}

pub(super) fn table(view: &View, attributes: &Attributes) -> Html {
    html! {
        div.head {
            h2 { "Search attributes" } " "
            span.soft { "for filters and lists" }
            a.btn.end href=(view.link(["settings", "add-attribute"])) { "Add…" }
        }
        @if attributes.is_empty() { p.soft { "Only those that every namespace has." } }
        @else {
            table {
                thead { tr { th { "Name" } th { "Type" } th { span.sr { "Action" } } } }
                tbody {
                    @for (name, kind) in attributes {
                        @let remove = Values::of([("name", &name[..])]).after(&view.link(["settings", "remove-attribute"]));
                        tr {
                            td.id { (name) }
                            td { (type_name(*kind)) }
                            td.r { a.btn.kill href=(remove) { "Remove…" } }
                        }
                    }
                }
            }
        }
    }
}

pub(super) async fn new(view: View, typed: Typed) -> Response {
    let back = view.link(["settings"]);
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } " / " a.id href=(back) { (view.namespace) } }
        h1 { "Add a search attribute" }
        p.note { "Workflows can set it when they start or while they run. Those that exist do not have it yet." }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.text("name", "Name", ""))
                (typed.choice("type", "Type", TYPES.map(|(_, name, _)| (name, name)), &html! {
                    @for (_, _, help) in TYPES { (help) br; }
                }))
                (buttons("", "Add", &back))
            }
        }
    };
    Page::new(MenuItem::Namespaces, "Add a search attribute", main).show(&view).await
}

pub(super) async fn add(view: View, mut typed: Typed) -> Response {
    let name = typed.required("name");
    let kind = TYPES.iter().find(|(_, name, _)| *name == typed.get("type")).unwrap_or(&TYPES[0]).0;
    let request = AddSearchAttributesRequest {
        namespace: view.namespace.clone(),
        search_attributes: [(name, kind as i32)].into(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["settings"])).into_response(),
        None => new(view, typed).await,
    }
}

pub(super) async fn ask(view: View, typed: Typed) -> Response {
    let (name, back) = (typed.raw("name"), view.link(["settings"]));
    // The question can be asked without the number.
    let used = count(&view, format!("`{name}` IS NOT NULL")).await.ok();
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } " / " a.id href=(back) { (view.namespace) } }
        h1 { "Remove the search attribute " span.id { (name) } "?" }
        p.note.is-bad {
            "Its values are no longer shown, and filters that use it fail. Workers that set it fail, too."
            @if let Some(used) = used { " " b { (counted(used, "workflow")) " with a value." } }
        }
        (typed.problem())
        form.row method="post" {
            input type="hidden" name="name" value=(name);
            button.btn.go.kill { "Remove the attribute" }
            a.btn href=(back) { "Back" }
        }
    };
    Page::new(MenuItem::Namespaces, format!("Remove {name}?"), main).show(&view).await
}

pub(super) async fn remove(view: View, mut typed: Typed) -> Response {
    let request = RemoveSearchAttributesRequest {
        namespace: view.namespace.clone(),
        search_attributes: vec![typed.raw("name").to_owned()],
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(&view.link(["settings"])).into_response(),
        None => ask(view, typed).await,
    }
}
