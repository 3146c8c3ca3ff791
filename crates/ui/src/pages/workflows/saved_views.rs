//! Saved views: lists with a name, for everyone in the namespace.

use crate::kit::account::WRITE;
use crate::kit::component::form::{Typed, buttons, hidden};
use crate::kit::component::name;
use crate::kit::listing::list::{List, Sort};
use crate::kit::view::View;
use crate::kit::words::number;
use maud::{Html, html};
use proto::steadfast::api::v1::SavedView;

/// The list that a saved view shows.
fn list(saved: &SavedView) -> List {
    let sort = (!saved.order_by.is_empty())
        .then(|| Sort { column: saved.order_by.clone(), descending: saved.descending });
    List { query: saved.query.clone(), columns: saved.columns.clone(), sort, ..List::default() }
}

fn is_shown(saved: &List, list: &List) -> bool {
    List { children: list.children, ..saved.clone() } == list.first_page()
}

/// The saved views as tabs, after the one that always exists. `total` is how many workflows the list has.
pub(super) fn tabs(
    view: &View,
    path: &str,
    list: &List,
    saved: &[SavedView],
    total: Option<i64>,
) -> Html {
    let current = |view: &List| is_shown(view, list).then_some("page");
    let shown = |count: Option<i64>| html! { @if let Some(count) = count { " " span.soft { (number(count)) } } };
    let is_saved = saved.iter().any(|saved| is_shown(&self::list(saved), list));
    html! {
        nav.tabs aria-label="Saved views" {
            a href=(path) aria-current=[current(&List::default())] { "All workflows" }
            @for saved in saved {
                @let view = self::list(saved);
                a href=(view.address(path)) aria-current=[current(&view)] {
                    (name::shown(&saved.name, 60))
                    (shown(total.filter(|_| is_shown(&view, list))))
                }
            }
            @if is_saved && view.may(WRITE) {
                a href=(list.first_page().values().with("view", "delete").after(path)) { "Delete this view…" }
            } @else if *list != List::default() && view.may(WRITE) {
                a href=(list.first_page().values().with("view", "save").after(path))
                    title="A view has its own address and is shared with everyone in this namespace" {
                    "Save this view…"
                }
            }
        }
    }
}

/// The form that saves or deletes a view, if the address asks for one.
pub(super) fn forms(view: &View, list: &List, typed: &Typed, saved: &[SavedView]) -> Html {
    let path = view.link(["workflows"]);
    let kept = list.first_page().values();
    let help = "Keeps the filter, the order and the columns for everyone in this namespace. Replaces a view of the same name.";
    let saved = saved.iter().find(|saved| is_shown(&self::list(saved), list));
    match (typed.get("view"), saved) {
        ("save", _) => html! {
            form.box.flow method="post" action=(view.link(["saved-views"])) {
                (typed.problem())
                (typed.text("name", "Name of the view", help))
                (buttons("", "Save", &list.address(&path)))
                input type="hidden" name="view" value="save";
                (hidden(kept.pairs()))
            }
        },
        ("delete", Some(saved)) => html! {
            form.box.flow method="post" action=(view.link(["saved-views", "delete"])) {
                p {
                    "Delete the view " b { (name::shown(&saved.name, 200)) } " for everyone in this namespace? No workflow is changed."
                }
                (buttons("kill", "Delete the view", &list.address(&path)))
                input type="hidden" name="name" value=(saved.name);
            }
        },
        _ => html! {},
    }
}
