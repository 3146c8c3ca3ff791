//! The lists of users, of API keys, and of pages with the roles that they need.

use std::sync::Arc;

use crate::kit::api::Failure;
use crate::kit::component::role::grants;
use crate::kit::component::{icon, none};
use crate::kit::view::View;
use crate::kit::words::time;
use axum::Extension;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::Principal;

use super::{address, principals, tab};
use crate::routes::{Declared, Route};

/// The principals whose names begin with `kind`.
async fn of_kind(view: &View, kind: &str) -> Result<Vec<Principal>, Failure> {
    let mut all = principals(view).await?;
    all.retain(|principal| principal.name.starts_with(kind));
    Ok(all)
}

pub(super) async fn users(view: View) -> Result<Response, Failure> {
    let users = of_kind(&view, "user:").await?;
    let list = html! {
        @if users.is_empty() {
            (none("No users yet", "A user signs in with a password. People who use single sign-on only need a role."))
        } @else {
            table.cards {
                thead { tr { th { "User" } th { "Roles" } th { "Created" } } }
                tbody {
                    @for user in &users {
                        tr {
                            td.all { a.id href=(address(&user.name)) { b { (user.name) } } }
                            td.all { (grants(&user.grants)) }
                            td data-l="created" { (created(&view, user)) }
                        }
                    }
                }
            }
        }
    };
    let button = html! { a.btn href="/access/new-user" { "New user…" } };
    Ok(tab(&view, "Users", button, list).await)
}

pub(super) async fn keys(view: View) -> Result<Response, Failure> {
    let keys = of_kind(&view, "key:").await?;
    let list = html! {
        @if keys.is_empty() {
            (none("No API keys yet", "Workers, clients and scripts send a key with each call."))
        } @else {
            table.cards {
                thead { tr { th { "Key" } th { "Roles" } th { "Expires" } th { "Last used" } th { "Created" } th { span.sr { "Action" } } } }
                tbody {
                    @for key in &keys {
                        tr {
                            td.all { a.id href=(address(&key.name)) { b { (key.name) } } }
                            td.all { (grants(&key.grants)) }
                            td data-l="expires" { (expiry(&view, key)) }
                            td data-l="last used" { (last_use(&view, key)) }
                            td data-l="created" { (created(&view, key)) }
                            td.r { a.btn.kill href={ (address(&key.name)) "/delete" } { "Revoke…" } }
                        }
                    }
                }
            }
        }
    };
    Ok(tab(&view, "API keys", html! { a.btn href="/access/new-key" { "New API key…" } }, list)
        .await)
}

pub(super) fn created(view: &View, principal: &Principal) -> Html {
    html! {
        @if let Some(at) = time(principal.create_time.as_ref()) { (view.when(at)) }
        @if !principal.creator.is_empty() { " by " span.id { (principal.creator) } }
    }
}

pub(super) fn expiry(view: &View, key: &Principal) -> Html {
    html! {
        @match time(key.expire_time.as_ref()) {
            Some(at) if at <= view.now => span.st.is-bad { (icon("s-late")) "Expired " (view.when(at)) },
            Some(at) => (view.when(at)),
            None => "never",
        }
    }
}

pub(super) fn last_use(view: &View, key: &Principal) -> Html {
    html! {
        @match time(key.last_use_time.as_ref()) {
            Some(at) => (view.when(at)),
            None => span.soft { "not since the server started" },
        }
    }
}

pub(super) async fn pages(view: View, Extension(routes): Extension<Arc<Declared>>) -> Response {
    let mut routes: Vec<&Route> = routes.list.iter().collect();
    routes.sort_by_key(|route| &route.path);
    let list = html! {
        p.soft { "Each page (GET) and each form (POST) of the web UI. The server also checks each call that they make." }
        table.cards id="routes" {
            thead { tr { th { "Method" } th { "Address" } th { "Needs" } } }
            tbody {
                @for route in routes {
                    tr {
                        td { (route.method) }
                        td { code { (route.path) } }
                        td.all data-l="needs" { (route.need.text("the namespace")) }
                    }
                }
            }
        }
    };
    tab(&view, "Pages", html! {}, list).await
}
