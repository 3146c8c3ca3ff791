//! Which entries an address asks for, and the form that changes this.

use crate::kit::component::form::Typed;
use crate::kit::view::View;
use crate::kit::words::wire_time;
use maud::{Html, html};
use proto::steadfast::api::v1::{AuditOutcome, ListAuditEntriesRequest};

/// The names of the form's fields.
pub(super) const FIELDS: [&str; 6] = ["principal", "action", "subject", "outcome", "from", "until"];

/// Suggestions. Every RPC can be an action.
const ACTIONS: [&str; 14] = [
    "SignIn",
    "GrantRole",
    "RevokeRole",
    "CreateApiKey",
    "CreateUser",
    "DeletePrincipal",
    "StartWorkflowExecution",
    "SignalWorkflowExecution",
    "TerminateWorkflowExecution",
    "ResetWorkflowExecution",
    "DeleteWorkflowExecution",
    "StartBatchOperation",
    "UpdateNamespace",
    "DeleteNamespace",
];

/// The request for the first page. What cannot be read is an error at its field.
pub(super) fn request(view: &View, typed: &mut Typed) -> ListAuditEntriesRequest {
    let outcome = typed.read("outcome", "This must be done or refused.", |text| match text {
        "done" => Some(AuditOutcome::Done),
        "refused" => Some(AuditOutcome::Refused),
        _ => None,
    });
    let is_of_namespace = view.part(0) == "namespaces";
    ListAuditEntriesRequest {
        namespace: if is_of_namespace { view.namespace.clone() } else { String::new() },
        principal: typed.get("principal").to_owned(),
        action: typed.get("action").to_owned(),
        subject: typed.get("subject").to_owned(),
        outcome: outcome.unwrap_or_default().into(),
        start_time: typed.time("from", view).map(wire_time),
        end_time: typed.time("until", view).map(wire_time),
        ..Default::default()
    }
}

pub(super) fn form(path: &str, typed: &Typed, is_filtered: bool) -> Html {
    let outcomes = [("", "Any"), ("done", "Done"), ("refused", "Refused")];
    html! {
        form.filters action=(path) {
            (typed.text("principal", "Who", ""))
            (typed.suggested("action", "Action", "actions", ""))
            datalist id="actions" { @for action in ACTIONS { option value=(action) {} } }
            (typed.text("subject", "Subject contains", ""))
            (typed.choice("outcome", "Outcome", outcomes, ""))
            (typed.moment("from", "From", ""))
            (typed.moment("until", "Until", ""))
            div.row {
                button.btn.go { "Filter" }
                @if is_filtered { a.btn.bare href=(path) { "Show all" } }
            }
        }
    }
}
