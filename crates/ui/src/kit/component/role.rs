//! Roles, and where they apply.

use maud::{Html, html};
use proto::steadfast::api::v1::Grant;

use crate::kit::account::{EVERYWHERE, role_name};

/// Where a role applies.
pub(crate) fn scope(namespace: &str) -> Html {
    html! { @if namespace == EVERYWHERE { "all namespaces" } @else { code { (namespace) } } }
}

/// A role with its namespace.
pub(crate) fn grant(grant: &Grant) -> Html {
    html! { b { (role_name(grant.role())) } " in " (scope(&grant.namespace)) }
}

/// Roles in a line.
pub(crate) fn grants(all: &[Grant]) -> Html {
    html! {
        @if all.is_empty() { span.soft { "no role" } }
        @for (index, one) in all.iter().enumerate() { @if index > 0 { ", " } (grant(one)) }
    }
}
