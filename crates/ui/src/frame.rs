//! What is around every page: the search at the top, and the navigation at the side.

use std::sync::Arc;

use crate::kit::account::{READ, WRITE};
use crate::kit::component::failed_call::full_stop;
use crate::kit::component::icon;
use crate::kit::forgery;
use crate::kit::view::{Decoding, View};
use crate::kit::words::counted;
use axum::response::{self, IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

use crate::assets::{ICON, SCRIPT, STYLE, icons};
pub(crate) use crate::navigation::MenuItem;
use crate::navigation::Navigation;
use crate::routes::Declared;
use crate::{direction, offers};

/// A page, without what is around it.
pub(crate) struct Page {
    pub(crate) place: MenuItem,
    /// Begins with the state, so that people can tell browser tabs apart.
    pub(crate) title: String,
    /// The content of `main`.
    pub(crate) main: Html,
    /// The execution that the page is about, for links into other tools: its id and run id.
    pub(crate) execution: Option<(String, String)>,
    /// Roughly how many milliseconds of a core the page needs, if it also waits for workers. For other pages, the time is
    /// measured. The script reads an open page as often as this allows.
    pub(crate) cost: Option<f64>,
}

impl Page {
    pub(crate) fn new(place: MenuItem, title: impl Into<String>, main: Html) -> Self {
        Self { place, title: title.into(), main, execution: None, cost: None }
    }

    /// The complete document.
    pub(crate) async fn show(self, view: &View) -> Response {
        let navigation = Navigation::read(view, self.place).await;
        let (id, run_id) = self.execution.clone().unzip();
        let decoding = view.decoding();
        let body = html! {
            body.app {
                (icons())
                a.sr href="#main" { "Skip to content" }
                (top(view))
                (navigation.show())
                main id="main" data-workflow-id=[id] data-run-id=[run_id] {
                    @if view.has_codec() { (undecoded(&decoding)) }
                    (read_only(view, self.place))
                    (self.main)
                }
            }
        };
        let cost = self.cost.map_or_else(|| view.cost(), |cost| cost + decoding.cost);
        let script = html! { script src=(SCRIPT.address()) defer {} };
        let timing = [("server-timing", format!("cost;dur={cost:.1}"))];
        (timing, document(view, &self.title, &script, &body)).into_response()
    }
}

fn document(view: &View, title: &str, head: &Html, body: &Html) -> response::Html<String> {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Steadfast" }
                link rel="icon" href=(ICON.address());
                link rel="stylesheet" href=(STYLE.address());
                (head)
            }
            (body)
        }
    };
    let page = direction::isolated(page.into_string());
    let routes = view.visitor().extensions.get::<Arc<Declared>>();
    let Some((account, routes)) = view.account().zip(routes) else { return response::Html(page) };
    let page = offers::only_admitted(&page, &view.address, &|method, address| {
        routes.admits(account, method, address)
    });
    response::Html(match &account.form_token {
        Some(token) => forgery::with_token(&page, token),
        None => page,
    })
}

/// A page for visitors who may not have signed in: it has no navigation, and tells nothing about the server.
pub(crate) fn plain(view: &View, title: &str, main: &Html) -> Response {
    let body = html! {
        body.plain {
            (icons())
            main id="main" { p.brand { (icon("i-mark")) "Steadfast" } (main) }
        }
    };
    document(view, title, &html! {}, &body).into_response()
}

/// Tells a visitor who can only read what the actions of a namespace's page need.
fn read_only(view: &View, place: MenuItem) -> Html {
    html! {
        @if place.is_in_namespace() && view.may(READ) && !view.may(WRITE) {
            p.note.soft id="read-only" {
                "Your role in " code { (view.namespace) } " is " b { "read" } ". Starting, changing and ending need "
                b { "write" } "."
            }
        }
    }
}

/// Says that the codec server did not decode everything, and why.
fn undecoded(decoding: &Decoding) -> Html {
    html! {
        // Always there, so that the script can add and remove the text.
        div id="codec" data-live hidden[decoding.missing == 0] {
            @if decoding.missing > 0 {
                p.note.is-warn role="status" {
                    span.c { (icon("s-stuck")) } " "
                    b { "The codec server did not decode " (counted(decoding.missing as i64, "value")) " of this page." }
                    " " (full_stop(&decoding.problem))
                }
            }
        }
    }
}

fn top(view: &View) -> Html {
    let now = view.when(view.now);
    html! {
        header.top {
            a.brand href=(view.link([])) aria-label="Steadfast, overview" { (icon("i-mark")) span { "Steadfast" } }
            form.find role="search" action=(view.link(["find"])) {
                (icon("i-find"))
                label.sr for="q" { "Find" }
                input id="q" name="q" placeholder="An id, a type, an error, or any value" autocomplete="off";
                kbd { "/" }
            }
            div.end {
                a href=(view.address) id="live" data-now=(view.now)
                    title={ "As of " (now) ". This page updates itself; press . to hold it still." } {
                    (icon("i-live")) " Live"
                }
                a.zone href="/time-zone" title="All times on all pages are in this zone" { (view.zone_name()) }
            }
            @if let Some(account) = view.account() {
                a.account href="/account" title="Your roles, your password, and sign-out" aria-label={ "Account of " (account.name) } {
                    (icon("i-user")) span.wideonly { (account.name) }
                }
            }
        }
    }
}
