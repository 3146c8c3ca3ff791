//! Quotas with their usage, and the form that changes one.

use crate::kit::account::{EVERYWHERE, READ, SERVER_ADMIN, SERVER_READ};
use crate::kit::api::Failure;
use crate::kit::component::chart::{bar, warning};
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{none, runbook};
use crate::kit::view::{View, encoded};
use crate::kit::words::{number, time};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{ListQuotasRequest, Quota, QuotaStatus, SetQuotaRequest};
use runbooks::Runbook;

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

/// A refusal needs attention for this many seconds.
const RECENT: i64 = 300;

/// A limit: the name of its field, its label, what it means, and its value in a quota.
type Limit = (&'static str, &'static str, &'static str, fn(&Quota) -> f64);

const LIMITS: [Limit; 4] = [
    ("requests", "Requests per second", "Calls of clients.", |quota| quota.requests_per_second),
    ("starts", "Starts per second", "Calls that start a workflow or an activity.", |quota| {
        quota.starts_per_second
    }),
    ("concurrent", "Concurrent requests", "Also calls that wait for a result.", |quota| {
        quota.concurrent_requests as f64
    }),
    ("open", "Open executions", "Workflows and activities that have not ended.", |quota| {
        quota.open_executions as f64
    }),
];

pub(super) fn routes() -> Routes {
    Routes::new().page("/namespaces/{namespace}/quotas", READ, list).form(
        "/namespaces/{namespace}/quotas/change",
        SERVER_ADMIN,
        ask,
        save,
    )
}

/// Whose quotas a table or a form is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Namespace,
    Caller,
}

impl Kind {
    fn of(typed: &Typed) -> Self {
        if typed.get("of") == Self::Caller.word() { Self::Caller } else { Self::Namespace }
    }

    fn word(self) -> &'static str {
        if self == Self::Caller { "caller" } else { "namespace" }
    }

    fn label(self) -> &'static str {
        if self == Self::Caller { "Caller" } else { "Namespace" }
    }

    /// Empty for a quota of the other kind.
    fn name(self, status: &QuotaStatus) -> &str {
        if self == Self::Caller { &status.principal } else { &status.namespace }
    }

    fn limits(self) -> &'static [Limit] {
        if self == Self::Caller { &LIMITS[..3] } else { &LIMITS }
    }

    fn form_address(self, view: &View, name: &str) -> String {
        format!("{}?of={}&name={}", view.link(["quotas", "change"]), self.word(), encoded(name))
    }
}

/// All quotas that the visitor may see.
async fn quotas(view: &View) -> Result<Vec<QuotaStatus>, Failure> {
    let namespace = if view.may(SERVER_READ) { String::new() } else { view.namespace.clone() };
    Ok(view.call(ListQuotasRequest { namespace }).await?.quotas)
}

fn refuses(view: &View, status: &QuotaStatus) -> bool {
    let last = time(status.last_refusal_time.as_ref());
    last.is_some_and(|last| view.now.as_second() - last.as_second() < RECENT)
}

async fn list(view: View) -> Result<Response, Failure> {
    let (view, all) = (&view, quotas(&view).await?);
    let refusing: Vec<_> = all.iter().filter(|status| refuses(view, status)).collect();
    let main = html! {
        h1 { "Quotas" }
        div.flow id="quotas" data-live {
            @if let Some(first) = refusing.first() {
                p.note.is-warn role="status" {
                    b {
                        "The quota of " span.id { (first.namespace) (first.principal) }
                        @if refusing.len() > 1 { " and " (refusing.len() - 1) " more have" } @else { " has" }
                        " refused calls in the last five minutes."
                    }
                    " SDKs retry such calls for a while, and then give up. Workers are not held back."
                }
                (runbook(Runbook::SlowOrFailingServer))
            } @else {
                p.soft { "A quota limits the calls of clients, so that no namespace and no caller crowds out the others. Workers are not held back." }
            }
            (section(view, Kind::Namespace, &all))
            @if view.may(SERVER_READ) { (section(view, Kind::Caller, &all)) }
        }
    };
    let title = if refusing.is_empty() { "Quotas" } else { "Calls refused, quotas" };
    Ok(Page::new(MenuItem::Quotas, title, main).show(view).await)
}

fn section(view: &View, kind: Kind, all: &[QuotaStatus]) -> Html {
    let rows: Vec<_> = all.iter().filter(|status| !kind.name(status).is_empty()).collect();
    let first_name = if kind == Kind::Namespace { &*view.namespace } else { "" };
    html! {
        section {
            div.head {
                h2 { (kind.label()) "s" }
                span.end { a.btn href=(kind.form_address(view, first_name)) { "Set a quota…" } }
            }
            @if rows.is_empty() {
                (none("No quota", "Nothing is limited. A quota without limits shows the usage, and refuses nothing."))
            } @else {
                table.cards {
                    thead {
                        tr {
                            th { (kind.label()) }
                            @for (_, label, ..) in kind.limits() { th { (label) } }
                            th { "Refused" }
                            th { span.sr { "Action" } }
                        }
                    }
                    tbody { @for status in rows { (row(view, kind, status)) } }
                }
            }
        }
    }
}

fn row(view: &View, kind: Kind, status: &QuotaStatus) -> Html {
    let name = kind.name(status);
    html! {
        tr {
            td.all {
                @if name == EVERYWHERE {
                    b { "Default" } " " span.soft { "for each " (kind.word()) }
                } @else {
                    b.id { (name) }
                    @if status.is_default { " " span.soft { "has the default" } }
                }
            }
            @for (_, label, _, of) in kind.limits() {
                td data-l=(label.to_lowercase()) {
                    (usage(status.usage.as_ref().map(of), status.quota.as_ref().map_or(0.0, of)))
                }
            }
            td data-l=[status.usage.map(|_| "refused")] {
                @let count = number(status.refused);
                @if refuses(view, status) { (warning("Calls refused since the server started", &count)) }
                @else if status.usage.is_some() { (count) }
                @if let Some(last) = time(status.last_refusal_time.as_ref()) {
                    span.soft { ", last " (view.when(last)) }
                }
            }
            td.r { a.btn href=(kind.form_address(view, name)) { "Change…" } }
        }
    }
}

fn usage(used: Option<f64>, max: f64) -> Html {
    let text = |value: f64| {
        if value >= 100.0 { number(value.round() as i64) } else { value.to_string() }
    };
    html! {
        @match used {
            Some(used) if max > 0.0 => { (bar(used.min(max), max)) " " (text(used)) " of " (text(max)) },
            Some(used) => { (text(used)) span.soft { ", no limit" } },
            None if max > 0.0 => (text(max)),
            None => span.soft { "no limit" },
        }
    }
}

async fn ask(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (kind, all) = (Kind::of(&typed), quotas(&view).await?);
    let named = |name: &str| all.iter().find(|it| !name.is_empty() && kind.name(it) == name);
    let applying = named(typed.get("name")).or_else(|| named(EVERYWHERE));
    let quota = applying.and_then(|status| status.quota).unwrap_or_default();
    for (field, .., of) in kind.limits().iter().filter(|(.., of)| of(&quota) > 0.0) {
        typed.preset(field, of(&quota).to_string());
    }
    form(&view, &typed).await
}

async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let name = typed.required("name");
    let quota = typed.get("remove").is_empty().then(|| Quota {
        requests_per_second: typed.number("requests").unwrap_or_default(),
        starts_per_second: typed.number("starts").unwrap_or_default(),
        concurrent_requests: typed.number("concurrent").unwrap_or_default(),
        open_executions: typed.number("open").unwrap_or_default(),
    });
    let request = match Kind::of(&typed) {
        Kind::Namespace => SetQuotaRequest { namespace: name, quota, ..Default::default() },
        Kind::Caller => SetQuotaRequest { principal: name, quota, ..Default::default() },
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&view.link(["quotas"])).into_response()),
        None => form(&view, &typed).await,
    }
}

async fn form(view: &View, typed: &Typed) -> Result<Response, Failure> {
    let (kind, name, back) = (Kind::of(typed), typed.get("name"), view.link(["quotas"]));
    let all = quotas(view).await?;
    let status = all.iter().find(|status| !name.is_empty() && kind.name(status) == name);
    let is_own = status.is_some_and(|status| !status.is_default || name == EVERYWHERE);
    let help = match kind {
        Kind::Namespace => "* sets the default for each namespace without a quota of its own.",
        Kind::Caller => {
            "Such as key:ci. * sets the default for each caller without a quota of its own."
        }
    };
    let title = format!("Quota of a {}", kind.word());
    let main = html! {
        p.crumb { a href=(back) { "Quotas" } }
        h1 { (title) }
        p.note { "It applies at once. Calls above a limit are refused; what has started continues. An empty field means no limit." }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.text("name", kind.label(), help))
                @for (field, label, help, _) in kind.limits() { (typed.text(field, *label, *help)) }
                input type="hidden" name="of" value=(kind.word());
                (buttons("", "Save", &back))
            }
            @if let Some(status) = status {
                section.flow {
                    @if let Some(used) = &status.usage {
                        h2.head { "In use now" }
                        dl.list {
                            @for (_, label, _, of) in kind.limits() {
                                dt { (label) }
                                dd { (usage(Some(of(used)), status.quota.as_ref().map_or(0.0, of))) }
                            }
                        }
                    }
                    @if is_own {
                        form method="post" {
                            (typed.hidden(&["of", "name"]))
                            button.btn.kill name="remove" value="yes" { "Remove this quota" }
                        }
                    }
                }
            }
        }
    };
    Ok(Page::new(MenuItem::Quotas, title, main).show(view).await)
}
