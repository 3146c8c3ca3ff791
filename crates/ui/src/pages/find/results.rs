//! The results of a search, by kind.

use crate::kit::component::condition::Conditions;
use crate::kit::component::found::{KINDS, address, conditions, is_counter, is_of_one_run, state};
use crate::kit::component::name;
use crate::kit::view::View;
use crate::kit::words::time;
use maud::{Html, html};
use proto::steadfast::api::v1::FoundWork;

const ID_MAX: usize = 120;

/// A table for each kind. The empty ones are there for the script, which adds what later pages find.
pub(super) async fn tables(view: &View, found: &[FoundWork], text: &str) -> Html {
    let conditions = conditions(view, found).await;
    let mut kinds = KINDS;
    // An exact match must not be below a hundred others. The number of a job may be one by chance.
    let is_meant = |work: &FoundWork| work.is_exact && !is_counter(work);
    kinds
        .sort_by_key(|(kind, ..)| !found.iter().any(|work| work.kind() == *kind && is_meant(work)));
    html! {
        @for (kind, heading, _) in kinds {
            @let rows = Vec::from_iter(found.iter().filter(|work| work.kind() == kind));
            section hidden[rows.is_empty()] {
                h2 { (heading) }
                table.cards.found aria-label=(heading) {
                    tbody id={ "found-" (i32::from(kind)) } data-found {
                        @for work in rows { (row(view, work, text, conditions.as_ref())) }
                    }
                }
            }
        }
    }
}

fn row(view: &View, work: &FoundWork, text: &str, conditions: Option<&Conditions>) -> Html {
    let has_run_id = work.matched_field.is_empty() && is_of_one_run(work, text);
    let details = [
        ("in queue ", work.job_queue.as_str()),
        ("the sender’s id is ", work.own_id.as_str()),
        ("run ", if has_run_id { work.run_id.as_str() } else { "" }),
    ];
    html! {
        tr {
            td.all {
                a.id href=(address(view, work, text)) { (name::id(&work.id, ID_MAX)) }
                @if work.is_exact { " " span.soft.nw { "exact match" } }
            }
            td {
                @if !work.name.is_empty() { (name::shown(&work.name, 60)) }
                @for (label, value) in details.into_iter().filter(|(_, value)| !value.is_empty()) {
                    " " span.soft { (label) (name::shown(value, ID_MAX)) }
                }
                @if !work.matched_field.is_empty() {
                    " " span.from { span.soft { (name::shown(&work.matched_field, 60)) } " " code { (work.excerpt) } }
                }
            }
            td { (state(work, conditions)) }
            td.nw.soft { @if let Some(time) = time(work.create_time.as_ref()) { (view.when(time)) } }
        }
    }
}
