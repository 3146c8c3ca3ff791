//! The visitor may not do this: who they are, which role they have, which one is needed, and who can help.

use crate::kit::account::{Account, Need};
use crate::kit::api::Failure;
use crate::kit::component::failed_call::full_stop;
use crate::kit::component::role::grants;
use crate::kit::component::{coloured_icon, icon};
use crate::kit::view::{View, namespace_of};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};

use super::sign_in;
use crate::frame::{MenuItem, Page};

/// The answer to a visitor who lacks what a page needs. `reads`: the address can be opened again.
pub(super) async fn lacks(view: &View, need: Need, reads: bool, place: MenuItem) -> Response {
    let Some(account) = view.account() else { return sign_in::demand(view, reads) };
    let needed = need.text(&view.namespace);
    let path = view.address.split('?').next().unwrap_or_default();
    if let Some(sign_in) = view.sign_in() {
        let subject = format!("{} {path}", if reads { "GET" } else { "POST" });
        let namespace = namespace_of(path).unwrap_or_default();
        sign_in.record_refusal(view.visitor(), &namespace, &subject, &format!("needs {needed}"));
    }
    let sentence = html! { "You need the role " (needed) " for this." };
    let page = page(view, account, &sentence, None, place);
    (StatusCode::FORBIDDEN, page.show(view).await).into_response()
}

/// The page about a call that the server has refused.
pub(super) fn by_server(
    view: &View,
    account: &Account,
    failure: &Failure,
    place: MenuItem,
) -> Page {
    let evidence = html! { "The server's answer was: " (full_stop(&failure.message)) };
    page(view, account, &html! { "Your roles do not allow this." }, Some(&evidence), place)
}

fn page(
    view: &View,
    account: &Account,
    sentence: &Html,
    evidence: Option<&Html>,
    place: MenuItem,
) -> Page {
    let main = html! {
        section.why.is-off {
            h2 { "Not allowed" }
            p.why-say { (icon("i-key")) span { b { (sentence) } " Nothing was changed." } }
            div.why-cols {
                div {
                    h2.sr { "Details" }
                    h3 { "How we know" }
                    ul.know {
                        li {
                            (coloured_icon("i-user", "is-off"))
                            span { "You are signed in as " b { (account.name) } ", with " (grants(&account.grants)) }
                        }
                        @if let Some(evidence) = evidence { li { (coloured_icon("i-key", "is-off")) span { (evidence) } } }
                    }
                }
                div {
                    h3 { "What to do" }
                    ol.todo {
                        li { span { b { "Ask someone with that role" } " to do it for you." } }
                        li { span { b { "Need it often?" } " An admin can give you the role under Access and audit. It applies at once." } }
                    }
                }
            }
        }
        p.row {
            a.btn href="/" { "Overview" }
            a.btn.bare href=(sign_in::address(&view.address)) { "Sign in as someone else" }
        }
    };
    Page::new(place, "Not allowed", main)
}
