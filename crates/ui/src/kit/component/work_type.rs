//! How addresses and pages name a workflow type, a job queue or a function.

use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{ErrorKey, WorkType};

use super::{name, workflows_address};
use crate::kit::api::Failure;
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;

pub(crate) fn wire(work: Name) -> Option<WorkType> {
    Some(WorkType { name: Some(work) })
}

pub(crate) fn of_key(key: &ErrorKey) -> Option<&Name> {
    key.work_type.as_ref()?.name.as_ref()
}

/// The parameter that [`read`] reads.
pub(crate) fn values(work: &Name) -> Values {
    match work {
        Name::WorkflowType(name) => Values::default().with("type", name),
        Name::JobQueue(name) => Values::default().with("queue", name),
        Name::FunctionId(name) => Values::default().with("function", name),
        Name::EventName(name) => Values::default().with("event", name),
    }
}

pub(crate) fn read(values: &Values) -> Result<Name, Failure> {
    let found = values.pairs().find_map(|(parameter, name)| match parameter {
        "type" => Some(Name::WorkflowType(name.to_owned())),
        "queue" => Some(Name::JobQueue(name.to_owned())),
        "function" => Some(Name::FunctionId(name.to_owned())),
        "event" => Some(Name::EventName(name.to_owned())),
        _ => None,
    });
    let missing = "This page needs a workflow type, a job queue or a function.";
    found.ok_or_else(|| Failure::new(Failure::INVALID_ARGUMENT, missing))
}

/// "job queue mail", with a link to its jobs or runs.
pub(crate) fn link(view: &View, work: &Name) -> Html {
    let (noun, name, address) = match work {
        Name::WorkflowType(name) => {
            let query = format!("WorkflowType = {}", quoted(name));
            ("workflow type", name, workflows_address(view, &query))
        }
        Name::JobQueue(name) => ("job queue", name, view.link(["job-queues", name])),
        Name::FunctionId(name) => ("function", name, view.link(["functions", name])),
        Name::EventName(name) => {
            ("event", name, Values::of([("name", &**name)]).after(&view.link(["events"])))
        }
    };
    html! { (noun) " " a href=(address) { (name::shown(name, 200)) } }
}

/// The link to the form that marks an error as expected.
pub(crate) fn mark_link(view: &View, work: &Name, error: &str) -> Html {
    let address = values(work).with("error", error).after(&view.link(["expected-errors", "new"]));
    html! { a.action href=(address) { "Mark as expected…" } }
}
