//! What is around every page: the search at the top, and the navigation at the side.

use std::sync::Arc;

use crate::kit::account::{READ, WRITE};
use crate::kit::component::failed_call::full_stop;
use crate::kit::component::icon;
use crate::kit::component::problem::needs_attention;
use crate::kit::forgery;
use crate::kit::view::{Decoding, View};
use crate::kit::words::{counted, number};
use axum::response::{Html, IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use proto::steadfast::api::v1::{ListProblemsResponse, Problem, Reason};

use crate::assets::{ICON, SCRIPT, STYLE, icons};
use crate::offers;
use crate::routes::Declared;

/// A place in the navigation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Overview,
    Workflows,
    Activities,
    JobQueues,
    Events,
    Functions,
    Schedules,
    Batches,
    TaskQueues,
    WorkerDeployments,
    Quotas,
    LimitRules,
    Storage,
    Namespaces,
    NexusEndpoints,
    Server,
    Nodes,
    Access,
    Runbooks,
    /// The results of a search. It is not in the navigation.
    Find,
}

/// A page in the navigation: its place, its name, its path, and whether it is part of a namespace.
type Entry = (Place, &'static str, &'static str, bool);

/// The headings of the navigation, with their pages.
const NAVIGATION: [(&str, &[Entry]); 4] = [
    ("", &[(Place::Overview, "Overview", "", true)]),
    (
        "Runs",
        &[
            (Place::Workflows, "Workflows", "workflows", true),
            (Place::Activities, "Activities", "activities", true),
            (Place::JobQueues, "Job queues", "job-queues", true),
            (Place::Events, "Events", "events", true),
            (Place::Functions, "Functions", "functions", true),
            (Place::Schedules, "Schedules", "schedules", true),
            (Place::Batches, "Batches", "batch-operations", true),
        ],
    ),
    (
        "Capacity",
        &[
            (Place::TaskQueues, "Queues and workers", "task-queues", true),
            (Place::WorkerDeployments, "Deployments", "worker-deployments", true),
            (Place::Quotas, "Quotas", "quotas", true),
            (Place::LimitRules, "Limits per key", "limit-rules", true),
            (Place::Storage, "Storage", "storage", true),
        ],
    ),
    (
        "Server",
        &[
            (Place::Namespaces, "Namespaces", "/namespaces", false),
            (Place::NexusEndpoints, "Nexus endpoints", "/nexus-endpoints", false),
            (Place::Server, "Server", "/server", false),
            (Place::Nodes, "Nodes", "/nodes", false),
            (Place::Access, "Access and audit", "/access", false),
            (Place::Runbooks, "Runbooks", "/runbooks", false),
        ],
    ),
];

/// A page, without what is around it.
pub(crate) struct Page {
    pub(crate) place: Place,
    /// Begins with the state, so that people can tell browser tabs apart.
    pub(crate) title: String,
    /// The content of `main`.
    pub(crate) main: Markup,
    /// The execution that the page is about, for links into other tools: its id and run id.
    pub(crate) execution: Option<(String, String)>,
    /// Roughly how many milliseconds of a core the page needs, if it also waits for workers. For other pages, the time is
    /// measured. The script reads an open page as often as this allows.
    pub(crate) cost: Option<f64>,
}

impl Page {
    pub(crate) fn new(place: Place, title: impl Into<String>, main: Markup) -> Self {
        Self { place, title: title.into(), main, execution: None, cost: None }
    }

    /// The complete document.
    pub(crate) async fn show(self, view: &View) -> Response {
        // The page is useful without the counts.
        let nothing = ListProblemsResponse::default();
        let problems = view.known_problems().await.unwrap_or(&nothing);
        let (id, run_id) = self.execution.clone().unzip();
        let decoding = view.decoding();
        let body = html! {
            body.app {
                (icons())
                a.sr href="#main" { "Skip to content" }
                (top(view))
                (navigation(view, self.place, problems))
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

fn document(view: &View, title: &str, head: &Markup, body: &Markup) -> Html<String> {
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
    let routes = view.visitor().extensions.get::<Arc<Declared>>();
    let Some((account, routes)) = view.account().zip(routes) else { return Html(page.0) };
    let page = offers::only_admitted(&page.0, &view.address, &|method, address| {
        routes.admits(account, method, address)
    });
    Html(match &account.form_token {
        Some(token) => forgery::with_token(&page, token),
        None => page,
    })
}

/// A page for visitors who may not have signed in: it has no navigation, and tells nothing about the server.
pub(crate) fn plain(view: &View, title: &str, main: &Markup) -> Response {
    let body = html! {
        body.plain {
            (icons())
            main id="main" { p.brand { (icon("i-mark")) "Steadfast" } (main) }
        }
    };
    document(view, title, &html! {}, &body).into_response()
}

/// Tells a visitor who can only read what the actions of a namespace's page need.
fn read_only(view: &View, place: Place) -> Markup {
    let mut entries = NAVIGATION.iter().flat_map(|(_, pages)| *pages);
    let in_namespace = entries.any(|(found, .., in_namespace)| *found == place && *in_namespace);
    html! {
        @if in_namespace && view.may(READ) && !view.may(WRITE) {
            p.note.soft id="read-only" {
                "Your role in " code { (view.namespace) } " is " b { "read" } ". Starting, changing and ending need "
                b { "write" } "."
            }
        }
    }
}

/// Says that the codec server did not decode everything, and why.
fn undecoded(decoding: &Decoding) -> Markup {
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

fn top(view: &View) -> Markup {
    let now = view.when(view.now);
    html! {
        header.top {
            a.brand href=(view.link([])) aria-label="Steadfast, overview" { (icon("i-mark")) span { "Steadfast" } }
            form.find role="search" action=(view.link(["find"])) {
                (icon("i-find"))
                label.sr for="q" { "Find" }
                input id="q" name="q" placeholder="Any id, or a part of one" autocomplete="off";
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

/// Whether tasks wait in a task queue that no worker polls.
pub(crate) fn lacks_worker(problem: &Problem) -> bool {
    let reason = problem.reason();
    matches!(reason, Reason::NoWorker | Reason::NeverAWorker | Reason::NoWorkerOfBuild)
}

/// How many pieces of recurring work are failing or overdue. A problem whose key has no id stands for many.
pub(crate) fn recurring_problems(found: &ListProblemsResponse) -> i64 {
    let count = |problem: &Problem| match &problem.recurring {
        Some(key) if key.id.is_empty() => problem.count,
        key => i64::from(key.is_some()),
    };
    found.problems.iter().filter(|problem| needs_attention(problem)).map(count).sum()
}

/// How many things of a page need attention, and what they are.
fn attention(found: &ListProblemsResponse, place: Place) -> (i64, &'static str) {
    let count = |is_there: fn(&&Problem) -> bool| {
        let problems = found.problems.iter().filter(|problem| needs_attention(problem));
        i64::try_from(problems.filter(is_there).count()).unwrap_or(i64::MAX)
    };
    match place {
        Place::Workflows => (found.stuck_count, "not progressing"),
        Place::Schedules => (recurring_problems(found), "failing or overdue"),
        Place::JobQueues => (count(|problem| !problem.job_queue.is_empty()), "stuck or failed"),
        Place::Functions => (count(|problem| !problem.function_id.is_empty()), "stuck or failed"),
        Place::TaskQueues => (
            count(|problem| lacks_worker(problem) || problem.reason() == Reason::NoJobWorker),
            "without a worker",
        ),
        _ => (0, ""),
    }
}

fn badge(count: i64, what: &str) -> Markup {
    html! {
        @if count > 0 { span.n.is-warn title={ (number(count)) " " (what) } { (icon("s-stuck")) (number(count)) } }
    }
}

/// On a phone, the button opens the list of pages. A popover needs no script.
fn navigation(view: &View, current: Place, problems: &ListProblemsResponse) -> Markup {
    let mut entries = NAVIGATION.iter().flat_map(|(_, pages)| *pages);
    let name = entries.find(|(place, ..)| *place == current).map(|(_, name, ..)| *name);
    let count = problems.problems.iter().filter(|problem| needs_attention(problem)).count();
    html! {
        nav.nav aria-label="Pages" {
            button type="button" popovertarget="pages" {
                (icon("i-menu")) "Menu" @if let Some(name) = name { " " b { (name) } }
                (badge(i64::try_from(count).unwrap_or(i64::MAX), "to look at"))
            }
            div id="pages" popover {
                @for (heading, pages) in NAVIGATION {
                    @if !heading.is_empty() { h2 { (heading) } }
                    ul {
                        @if heading.is_empty() {
                            li {
                                a href="/namespaces" title="Choose another namespace" {
                                    span.soft { "Namespace" } " " b { (view.namespace) }
                                }
                            }
                        }
                        @for entry in pages { li { (link(view, entry, current, problems)) } }
                    }
                }
            }
        }
    }
}

fn link(view: &View, entry: &Entry, current: Place, problems: &ListProblemsResponse) -> Markup {
    let (place, name, path, in_namespace) = *entry;
    let address = match (in_namespace, path) {
        (false, path) => path.to_owned(),
        (true, "") => view.link([]),
        (true, path) => view.link([path]),
    };
    let (count, what) = attention(problems, place);
    html! { a href=(address) aria-current=[(place == current).then_some("page")] { (name) (badge(count, what)) } }
}
