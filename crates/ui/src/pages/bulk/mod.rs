//! What one can do with many executions at once: the effect first, then the start of a batch operation.

mod operation;
mod page;
mod pause;
pub(crate) mod selection;

use crate::kit::account::WRITE;
use crate::kit::words::number;
use maud::{Html, html};

use self::operation::{is_for, is_for_open};
use crate::pages::action::Action;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new().form(
        "/namespaces/{namespace}/start-batch-operation",
        WRITE,
        page::form,
        page::start,
    )
}

/// The first thing in the form of a list. Without it, Enter on a checkbox would press the first button of the list.
pub(crate) fn no_default_button() -> Html {
    html! { button disabled hidden {} }
}

/// The actions for the selected rows of a list, inside its form. `conditions` is the filter of the whole list, and `total`
/// how many it has. `may_have_open` is false if the whole list has no open run.
pub(crate) fn bar(about: &str, conditions: &str, total: Option<i64>, may_have_open: bool) -> Html {
    let actions = Action::ALL.into_iter().filter(|action| is_for(*action, about));
    html! {
        input type="hidden" name="about" value=(about);
        input type="hidden" name="query" value=(conditions);
        div.bulk.row {
            b data-selected { "Selected" }
            label {
                input type="checkbox" name="all" value="1" data-closed[!may_have_open]; " "
                @match total {
                    Some(total) => { "all " (number(total)) " that match" },
                    None => "all that match",
                }
            }
            span.row.end {
                @for action in actions {
                    button.btn.kill[action.is_final()] name="action" value=(action.name()) data-for-open[is_for_open(action)] {
                        (action.verb()) "…"
                    }
                }
            }
        }
    }
}
