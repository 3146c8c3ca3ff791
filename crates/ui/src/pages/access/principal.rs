//! One principal: its roles, its password, its sessions, and its deletion.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::role;
use crate::kit::values::Values;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    DeletePrincipalRequest, EndSessionsRequest, Principal, SetPasswordRequest,
};

use super::lists::{created, expiry, last_use};
use super::roles::revoke_button;
use super::{address, audit_log, list_of, principals};
use crate::frame::{MenuItem, Page};

async fn read(view: &View) -> Result<Principal, Failure> {
    let name = view.part(2);
    let found = principals(view).await?.into_iter().find(|principal| principal.name == name);
    found.ok_or_else(|| Failure::new(Failure::NOT_FOUND, format!("there is no principal {name}")))
}

fn is_key(principal: &Principal) -> bool {
    principal.name.starts_with("key:")
}

fn crumb(name: &str) -> Html {
    let (list, title) = list_of(name);
    html! { p.crumb { a href=(list) { (title) } " / " a.id href=(address(name)) { (name) } } }
}

fn facts(view: &View, principal: &Principal) -> Html {
    html! {
        dl.facts {
            @if principal.create_time.is_some() { div { dt { "Created" } dd { (created(view, principal)) } } }
            @if is_key(principal) {
                div { dt { "Expires" } dd { (expiry(view, principal)) } }
                div { dt { "Last used" } dd { (last_use(view, principal)) } }
            }
        }
    }
}

pub(super) async fn show(view: View, values: Values) -> Result<Response, Failure> {
    let principal = read(&view).await?;
    let (name, page) = (&*principal.name, address(&principal.name));
    let about = Values::of([("principal", name)]);
    let signs_in = ["user:", "key:", "sso:"].iter().any(|kind| name.starts_with(kind));
    let (list, title) = list_of(name);
    let main = html! {
        p.crumb { a href=(list) { (title) } }
        div.row {
            h1 { span.id { (name) } }
            div.row.end {
                a.btn href=(about.after(&audit_log(&view))) { "What it did" }
                @if name.starts_with("user:") {
                    a.btn href={ (page) "/password" } { "Set password…" }
                }
                @if signs_in {
                    form method="post" action={ (page) "/sign-out" } { button.btn { "Sign out in all browsers" } }
                }
                a.btn.kill href={ (page) "/delete" } { @if is_key(&principal) { "Revoke…" } @else { "Delete…" } }
            }
        }
        @if values.has("signed-out") { p.note.is-ok role="status" { "All its sessions have ended." } }
        (facts(&view, &principal))
        section {
            div.head { h2 { "Roles" } a.btn.end href=(about.after("/access/grant")) { "Grant a role…" } }
            @if principal.grants.is_empty() { p.soft { "It has no role." } }
            table {
                tbody {
                    @for grant in &principal.grants {
                        tr { td { (role::grant(grant)) } td.r { (revoke_button(name, grant)) } }
                    }
                }
            }
        }
    };
    Ok(Page::new(MenuItem::Access, name, main).show(&view).await)
}

pub(super) async fn sign_out(view: View) -> Result<Redirect, Failure> {
    view.call(EndSessionsRequest { principal: view.part(2) }).await?;
    Ok(Redirect::to(&(address(&view.part(2)) + "?signed-out")))
}

pub(super) async fn password_form(view: View, typed: Typed) -> Result<Response, Failure> {
    let name = read(&view).await?.name;
    if view.account().is_some_and(|account| account.name == name) {
        return Ok(Redirect::to("/account/password").into_response());
    }
    let main = html! {
        (crumb(&name))
        h1 { "Set the password of " span.id { (name) } }
        p.note { "The old password stops working, and the user is signed out in all browsers." }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.new_password_fields())
                (buttons("", "Set the password", &address(&name)))
            }
        }
    };
    Ok(Page::new(MenuItem::Access, format!("Password of {name}"), main).show(&view).await)
}

pub(super) async fn set_password(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let principal = view.part(2);
    let Some(name) = principal.strip_prefix("user:").map(str::to_owned) else {
        return Err(Failure::new(Failure::INVALID_ARGUMENT, "only users have a password"));
    };
    let request = SetPasswordRequest { name, password: typed.new_password(), ..Default::default() };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&(address(&principal) + "?signed-out")).into_response()),
        None => password_form(view, typed).await,
    }
}

pub(super) async fn delete_form(view: View, typed: Typed) -> Result<Response, Failure> {
    let principal = read(&view).await?;
    let name = &*principal.name;
    let (verb, effect) = match name.split_once(':') {
        Some(("key", _)) => (
            "Revoke",
            "Each worker and each script with this key is refused from its next call on, and browsers that signed in \
             with it are signed out. This cannot be undone: they need a new key.",
        ),
        Some(("user", _)) => (
            "Delete",
            "The user is signed out at once, and cannot sign in again. This cannot be undone.",
        ),
        _ => (
            "Delete",
            "It loses these roles at once. It keeps those that a token or a group gives it.",
        ),
    };
    let is_own = view.account().is_some_and(|account| account.name == name);
    let main = html! {
        (crumb(name))
        h1 { (verb) " " span.id { (name) } "?" }
        p.note.is-bad { (effect) @if is_own { " " b { "You are signed in with it." } } }
        (typed.problem())
        p { "It has " (role::grants(&principal.grants)) ". What it has started continues." }
        (facts(&view, &principal))
        form method="post" { (buttons("kill", verb, &address(name))) }
    };
    Ok(Page::new(MenuItem::Access, format!("{verb} {name}?"), main).show(&view).await)
}

pub(super) async fn delete(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let request = DeletePrincipalRequest { principal: view.part(2) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(list_of(&view.part(2)).0).into_response()),
        None => delete_form(view, typed).await,
    }
}
