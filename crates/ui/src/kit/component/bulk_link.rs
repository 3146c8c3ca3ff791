//! The addresses of the actions on many jobs or function runs.

use super::work_filter;
use crate::kit::values::Values;
use crate::kit::view::View;

/// The address of the confirmation for the jobs that a list shows. `act` is `retry-all`, `promote-all`, `clean` or `drain`, and
/// `list` has the parameters of the list.
pub(crate) fn for_jobs(view: &View, queue: &str, act: &str, list: &Values) -> String {
    parameters(act, "state", list).after(&view.link(["job-queues", queue, "change"]))
}

/// The same for runs, with `cancel` or `replay`. Without a function, it is for the runs of all.
pub(crate) fn for_runs(view: &View, function_id: &str, act: &str, list: &Values) -> String {
    let parameters = parameters(act, "status", list).with("function", function_id);
    parameters.after(&view.link(["start-bulk-action"]))
}

/// The same for a replay from the failed steps.
pub(crate) fn to_continue_runs(view: &View, function_id: &str, list: &Values) -> String {
    let parameters = parameters("replay", "status", list).with("function", function_id);
    parameters.with("from", "failed").after(&view.link(["start-bulk-action"]))
}

/// The filter of a list, and its tab if the act can apply to that.
fn parameters(act: &str, tab: &str, list: &Values) -> Values {
    let state = list.get(tab).to_lowercase();
    let fits = tabs_for(act).contains(&&*state);
    let first = Values::of([("act", act)]).with(tab, if fits { state } else { String::new() });
    work_filter::NAMES.into_iter().fold(first, |all, name| all.with(name, list.get(name)))
}

/// The tabs of a list to which an act can apply.
fn tabs_for(act: &str) -> &'static [&'static str] {
    match act {
        "retry-all" => &["failed", "completed"],
        "promote-all" => &["delayed"],
        "clean" | "drain" => {
            &["waiting", "prioritized", "delayed", "waiting-children", "completed", "failed"]
        }
        "cancel" => &["running", "open", "stuck"],
        "replay" => &["failed", "canceled", "completed"],
        _ => &[],
    }
}

/// The address of the confirmation for the continuation of the workflows that match a filter.
pub(crate) fn for_workflows(view: &View, query: &str) -> String {
    Values::of([("act", "continue")]).with("query", query).after(&view.link(["start-bulk-action"]))
}
