//! The finished steps of a job.

use crate::kit::component::name;
use crate::kit::view::View;
use maud::{Html, html};
use proto::steadfast::jobs::v1::JobStep;

use super::state::moment;

/// `steadfast job show -o json` has the whole results.
const RESULT_CHARS: usize = 300;

pub(super) fn steps(view: &View, steps: &[JobStep]) -> Html {
    html! {
        @if !steps.is_empty() {
            section aria-labelledby="steps" {
                div.head { h2 id="steps" { "Finished steps" } }
                table.cards {
                    thead { tr { @for title in ["Step", "Attempt", "Ended", "Result"] { th { (title) } } } }
                    tbody { @for step in steps { (row(view, step)) } }
                }
            }
        }
    }
}

fn row(view: &View, step: &JobStep) -> Html {
    let none = if step.is_void { "" } else { "null" };
    let result = step.result.as_ref().map_or(none, |json| &json.text);
    html! {
        tr {
            td.all { (name::shown(&step.name, 200)) }
            td data-l="Attempt" { (step.attempt) }
            td data-l="Ended" { (view.when(moment(step.finished_at))) }
            td data-l="Result" { span.id { (name::shown(result, RESULT_CHARS)) } }
        }
    }
}
