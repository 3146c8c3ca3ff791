//! Who may do what: users, API keys, and the roles of all principals.

mod create;
mod lists;
mod principal;
mod roles;

use crate::kit::account::{ANY_ADMIN, EVERYWHERE, Need, ROLES, SERVER_ADMIN};
use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::view::{View, segment};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{Grant, ListPrincipalsRequest, Principal, Role};

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

const USERS: &str = "/access/users";
const KEYS: &str = "/access/keys";
const ROLE_LIST: &str = "/access/roles";
const PAGES: &str = "/access/pages";

pub(crate) fn routes() -> Routes {
    let one = |page: &str| format!("/access/principals/{{name}}{page}");
    Routes::new()
        .page("/access", Need::SignedIn, first)
        .page(USERS, ANY_ADMIN, lists::users)
        .page(KEYS, ANY_ADMIN, lists::keys)
        .page(ROLE_LIST, ANY_ADMIN, roles::list)
        .page(PAGES, Need::SignedIn, lists::pages)
        .form("/access/new-user", SERVER_ADMIN, create::user_form, create::user)
        .form("/access/new-key", ANY_ADMIN, create::key_form, create::key)
        .form("/access/grant", ANY_ADMIN, roles::grant_form, roles::grant)
        .form("/access/revoke", ANY_ADMIN, roles::revoke_form, roles::revoke)
        .page(&one(""), ANY_ADMIN, principal::show)
        .form(&one("/password"), SERVER_ADMIN, principal::password_form, principal::set_password)
        .action(&one("/sign-out"), SERVER_ADMIN, principal::sign_out)
        .form(&one("/delete"), ANY_ADMIN, principal::delete_form, principal::delete)
}

/// Admins get the users; everybody else gets their own roles.
async fn first(view: View) -> Response {
    Redirect::to(if view.may(ANY_ADMIN) { USERS } else { "/account" }).into_response()
}

async fn principals(view: &View) -> Result<Vec<Principal>, Failure> {
    Ok(view.call(ListPrincipalsRequest {}).await?.principals)
}

/// The page of a principal.
fn address(name: &str) -> String {
    format!("/access/principals/{}", segment(name))
}

/// The list that has a principal, and its name.
fn list_of(name: &str) -> (&'static str, &'static str) {
    match name.split_once(':') {
        Some(("user", _)) => (USERS, "Users"),
        Some(("key", _)) => (KEYS, "API keys"),
        _ => (ROLE_LIST, "Roles"),
    }
}

/// A namespace that the visitor is an admin of, unless they are one of all.
fn own_namespace(view: &View) -> Option<&str> {
    let account = view.account().filter(|_| !view.may(SERVER_ADMIN))?;
    account.namespaces(Role::Admin).min()
}

/// The audit log that the visitor may read.
fn audit_log(view: &View) -> String {
    let of_namespace = |name| format!("/namespaces/{}/audit", segment(name));
    own_namespace(view).map_or_else(|| "/audit".to_owned(), of_namespace)
}

/// The tabs of all lists about access. `current` is the name of one.
pub(super) fn tabs(view: &View, current: &str) -> Html {
    let audit = audit_log(view);
    let all = [
        ("Users", USERS),
        ("API keys", KEYS),
        ("Roles", ROLE_LIST),
        ("Audit log", &audit),
        ("Pages", PAGES),
    ];
    html! {
        nav.tabs aria-label="Access and audit" {
            @for (name, address) in all {
                a href=(address) aria-current=[(name == current).then_some("page")] { (name) }
            }
        }
    }
}

/// A list under its tab, with a button beside the heading.
async fn tab(view: &View, name: &str, button: Html, list: Html) -> Response {
    let main = html! {
        div.row { h1 { "Access and audit" } span.row.end { (button) } }
        (tabs(view, name))
        @if view.sign_in().is_none() {
            p.note.is-warn {
                b { "Access control is off." } " Everybody who reaches this server may do everything. "
                code { "steadfast dev --auth" } " switches it on."
            }
        }
        (list)
    };
    Page::new(MenuItem::Access, name, main).show(view).await
}

/// The fields `namespace` and `role`.
fn grant_fields(view: &View, typed: &mut Typed) -> Html {
    typed.preset("namespace", own_namespace(view).unwrap_or(&view.namespace));
    let roles = ROLES.map(|(_, name, meaning)| (name, format!("{name}: {meaning}")));
    let help = format!("{EVERYWHERE} means all namespaces, and the server itself.");
    html! { (typed.text("namespace", "Namespace", help)) (typed.choice("role", "Role", roles, "")) }
}

/// Reads the fields of [`grant_fields`].
fn typed_grant(typed: &mut Typed) -> Grant {
    let role = ROLES.iter().find(|(_, name, _)| *name == typed.get("role"));
    if role.is_none() {
        typed.wrong("role", "Choose a role.");
    }
    let role = role.map_or(Role::Unspecified, |(role, ..)| *role);
    Grant { namespace: typed.required("namespace"), role: role.into() }
}
