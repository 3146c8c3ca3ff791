//! Who has which role in each namespace.

use std::collections::BTreeMap;

use crate::kit::account::role_name;
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{none, role};
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{Grant, GrantRoleRequest, RevokeRoleRequest};

use super::{ROLE_LIST, address, grant_fields, principals, tab, typed_grant};
use crate::frame::{MenuItem, Page};

const KINDS: [(&str, &str); 6] = [
    ("user:alice", "signs in with a password"),
    ("key:billing-worker", "has an API key"),
    ("sso:alice@example.com", "uses single sign-on"),
    ("group:platform-team", "everybody whose token lists this group"),
    ("jwt:4711", "has a JWT with this subject"),
    ("cert:worker.internal", "has a client certificate with this name"),
];

pub(super) async fn list(view: View) -> Result<Response, Failure> {
    let principals = principals(&view).await?;
    let mut by_namespace: BTreeMap<&str, Vec<(&str, &Grant)>> = BTreeMap::new();
    for principal in &principals {
        for grant in &principal.grants {
            by_namespace.entry(&grant.namespace).or_default().push((&principal.name, grant));
        }
    }
    let list = html! {
        @if by_namespace.is_empty() {
            (none("No roles yet", "A role lets somebody read or change a namespace."))
        } @else {
            table.cards {
                thead { tr { th { "Namespace" } th { "Principal" } th { "Role" } th { span.sr { "Action" } } } }
                tbody {
                    @for (name, grant) in by_namespace.values().flatten() {
                        tr {
                            td.all { (role::scope(&grant.namespace)) }
                            td { a.id href=(address(name)) { (name) } }
                            td { b { (role_name(grant.role())) } }
                            td.r { (revoke_button(name, grant)) }
                        }
                    }
                }
            }
        }
        p.soft { "Tokens can bring more roles in their claims. Those are not listed here." }
    };
    Ok(tab(&view, "Roles", html! { a.btn href="/access/grant" { "Grant a role…" } }, list).await)
}

pub(super) fn revoke_button(principal: &str, grant: &Grant) -> Html {
    let role = role_name(grant.role());
    let values = [("principal", principal), ("namespace", &grant.namespace), ("role", role)];
    html! { a.btn href=(Values::of(values).after("/access/revoke")) { "Revoke…" } }
}

pub(super) async fn grant_form(view: View, mut typed: Typed) -> Response {
    let grant = grant_fields(&view, &mut typed);
    let main = html! {
        p.crumb { a href=(ROLE_LIST) { "Roles" } }
        h1 { "Grant a role" }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.text("principal", "Principal", "Its kind, a colon, and its name."))
                (grant)
                (buttons("", "Grant", ROLE_LIST))
            }
            section {
                h2.head { "Kinds of principals" }
                dl.list { @for (name, meaning) in KINDS { dt { code { (name) } } dd { (meaning) } } }
            }
        }
    };
    Page::new(MenuItem::Access, "Grant a role", main).show(&view).await
}

pub(super) async fn grant(view: View, mut typed: Typed) -> Response {
    let principal = typed.required("principal");
    let request = GrantRoleRequest { principal, grant: Some(typed_grant(&mut typed)) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(ROLE_LIST).into_response(),
        None => grant_form(view, typed).await,
    }
}

pub(super) async fn revoke_form(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (name, grant) = (typed.get("principal").to_owned(), typed_grant(&mut typed));
    let found = principals(&view).await?.into_iter().find(|principal| principal.name == name);
    let Some(mut rest) = found.map(|found| found.grants).filter(|all| all.contains(&grant)) else {
        return Ok(Redirect::to(ROLE_LIST).into_response());
    };
    rest.retain(|other| *other != grant);
    let is_own = view.account().is_some_and(|account| account.name == name);
    let main = html! {
        p.crumb { a href=(ROLE_LIST) { "Roles" } }
        h1 { "Take " (role::grant(&grant)) " from " span.id { (name) } "?" }
        p.note.is-warn {
            "It applies to the next call, also of workers that run now."
            @if is_own { " " b { "This is your own role." } }
        }
        (typed.problem())
        p { "What stays: " (role::grants(&rest)) "." }
        form.flow method="post" {
            (typed.hidden(&["principal", "namespace", "role"]))
            (buttons("kill", "Revoke the role", ROLE_LIST))
        }
    };
    Ok(Page::new(MenuItem::Access, "Revoke a role?", main).show(&view).await)
}

pub(super) async fn revoke(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let principal = typed.required("principal");
    let request = RevokeRoleRequest { principal, grant: Some(typed_grant(&mut typed)) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(ROLE_LIST).into_response()),
        None => revoke_form(view, typed).await,
    }
}
