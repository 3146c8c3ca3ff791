//! The page with the entries, the newest first.

use std::time::Duration;

use crate::kit::account::SERVER_ADMIN;
use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::component::{name, none, st, style};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::{View, segment};
use crate::kit::words::{number, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    AuditEntry, AuditOutcome, Condition, ListAuditEntriesRequest, ListAuditEntriesResponse, Role,
};
use tokio::time::Instant;

use super::filter::{self, FIELDS};
use crate::frame::{MenuItem, Page};
use crate::pages::access;

const ROWS: usize = 50;
/// How long a page searches for entries that match. The visitor can go on from there.
const SEARCH_MAX: Duration = Duration::from_secs(2);
/// Longer names get no link, so that the page stays small.
const LINKED_MAX: usize = 250;

pub(super) async fn show(view: View, values: Values) -> Result<Response, Failure> {
    let given = values.pairs().filter(|(name, value)| FIELDS.contains(name) && !value.is_empty());
    let filter = Values::of(given);
    let mut typed = Typed::from(filter.clone());
    let request = filter::request(&view, &mut typed);
    let namespace = request.namespace.clone();
    let list =
        List { view: &view, path: path(&namespace), is_of_all: namespace.is_empty(), filter };
    let next_page_token = from_hex(values.get("after"));
    let found = match typed.is_fine() {
        true => Some(search(&view, ListAuditEntriesRequest { next_page_token, ..request }).await),
        false => None,
    };
    let content = match found.transpose() {
        Ok(found) => html! {
            (filter::form(&list.path, &typed, list.is_filtered()))
            @if let Some(found) = found { (list.entries(&found, values.has("after"))) }
        },
        Err(failure) if failure.code == Failure::FAILED_PRECONDITION => none(
            "The audit log is off",
            html! { code { "steadfast dev --auth" } " or " code { "--audit" } " switches it on." },
        ),
        Err(failure) => return Err(failure),
    };
    let title = match list.is_of_all {
        true => "Audit log".to_owned(),
        false => format!("Audit log of {}", text::cut(&namespace, 100)),
    };
    let main = html! {
        div.row { h1 { "Access and audit" } }
        (access::tabs(&view, "Audit log"))
        @if !list.is_of_all { (list.others(&namespace)) }
        (content)
    };
    Ok(Page::new(MenuItem::Access, title, main).show(&view).await)
}

/// The page of a namespace, or that of all if the name is empty.
fn path(namespace: &str) -> String {
    match namespace {
        "" => "/audit".to_owned(),
        name => format!("/namespaces/{}/audit", segment(name)),
    }
}

/// The server looks at a limited number of entries for each call, so a rare filter needs several calls.
async fn search(
    view: &View,
    mut request: ListAuditEntriesRequest,
) -> Result<ListAuditEntriesResponse, Failure> {
    let (mut entries, end) = (Vec::new(), Instant::now() + SEARCH_MAX);
    loop {
        request.page_size = ROWS.saturating_sub(entries.len()) as i32;
        let ListAuditEntriesResponse { entries: more, next_page_token } =
            view.call(request.clone()).await?;
        entries.extend(more);
        if next_page_token.is_empty() || entries.len() >= ROWS || Instant::now() > end {
            return Ok(ListAuditEntriesResponse { entries, next_page_token });
        }
        request.next_page_token = next_page_token;
    }
}

struct List<'v> {
    view: &'v View,
    path: String,
    /// Whether it has the entries of all namespaces.
    is_of_all: bool,
    filter: Values,
}

impl List<'_> {
    fn is_filtered(&self) -> bool {
        self.filter.pairs().next().is_some()
    }

    /// Says whose entries these are, and leads to the other logs that the visitor may read.
    fn others(&self, namespace: &str) -> Html {
        let own =
            self.view.account().into_iter().flat_map(|account| account.namespaces(Role::Admin));
        let address = |name| self.filter.after(&path(name));
        html! {
            p.row {
                span { "The entries of the namespace " b { (name::shown(namespace, 100)) } "." }
                @if self.view.may(SERVER_ADMIN) {
                    a href=(address("")) { "All namespaces and the server" }
                } @else {
                    @for other in own.filter(|name| *name != namespace) { a href=(address(other)) { (name::shown(other, 40)) } }
                }
            }
        }
    }

    fn entries(&self, found: &ListAuditEntriesResponse, is_later_page: bool) -> Html {
        let has_older = !found.next_page_token.is_empty();
        let older = self.filter.clone().with("after", to_hex(&found.next_page_token));
        let file = |ending: &str| self.filter.after(&format!("{}.{ending}", self.path));
        html! {
            p.row {
                span.soft { "Download all that match:" }
                a href=(file("csv")) download { "CSV" }
                a href=(file("jsonl")) download { "JSON lines" }
            }
            @if !found.entries.is_empty() {
                table.cards {
                    thead {
                        tr {
                            th { "When" } th { "Who" } th { "Action" } th { "Outcome" }
                            @if self.is_of_all { th { "Namespace" } }
                            th.subject { "Subject and detail" }
                        }
                    }
                    tbody id="rows" { @for entry in &found.entries { (self.row(entry)) } }
                }
            } @else if has_older {
                (none("No entry matches so far", "The search has not reached the oldest entry. “Older” continues with it."))
            } @else if is_later_page {
                (none("No older entries", "This is the end of the log."))
            } @else if self.is_filtered() {
                (none("No entry matches", html! {
                    "“Who” needs a whole name, such as " code { "user:alice" } " or " code { "key:ci" } "."
                }))
            } @else {
                (none("No entries yet", "Changes and refusals appear here. Reads and the work of workers do not."))
            }
            @if is_later_page || has_older {
                p.row.pad {
                    span.row.end {
                        @if is_later_page { a.btn href=(self.filter.after(&self.path)) { "Newest" } }
                        @if has_older { a.btn href=(older.after(&self.path)) { "Older" } }
                    }
                }
            }
        }
    }

    fn row(&self, entry: &AuditEntry) -> Html {
        let outcome = match entry.outcome() {
            AuditOutcome::Refused => st(&style(Condition::Failed), "Refused"),
            AuditOutcome::Done | AuditOutcome::Unspecified => {
                st(&style(Condition::Completed), "Done")
            }
        };
        html! {
            tr {
                td.nw {
                    @if let Some(time) = time(entry.time.as_ref()) {
                        time datetime=(time) title=(time) { (self.view.when(time)) }
                    }
                }
                td {
                    (self.narrowed("principal", &entry.principal))
                    " " small.from { (entry.address) " " (name::shown(&entry.client, 30)) }
                }
                td.all { (self.narrowed("action", &entry.action)) }
                td.nw {
                    (outcome)
                    @if entry.repeats > 0 { " " small.from { (number(entry.repeats + 1)) " times" } }
                }
                @if self.is_of_all {
                    td data-l="in" { @if !entry.namespace.is_empty() { (self.namespace(&entry.namespace)) } }
                }
                td.all {
                    (subject(entry))
                    @if !entry.detail.is_empty() { div.soft { (name::shown(&entry.detail, 500)) } }
                }
            }
        }
    }

    fn namespace(&self, name: &str) -> Html {
        let shown = name::short(name, 40);
        match name != "*" && name.len() <= LINKED_MAX {
            true => html! { a href=(self.filter.after(&path(name))) { (shown) } },
            false => shown,
        }
    }

    /// A value that leads to the entries that have it.
    fn narrowed(&self, field: &str, value: &str) -> Html {
        let address = self.filter.without(&[field]).with(field, value).after(&self.path);
        html! {
            @if value.len() > LINKED_MAX { (name::shown(value, 60)) } @else { a href=(address) { (words(value)) } }
        }
    }
}

/// A name that may break before its capital letters, such as that of an RPC.
fn words(text: &str) -> Html {
    match text.len() <= 60 && text.chars().all(|letter| letter.is_ascii_alphabetic()) {
        true => {
            html! { @for letter in text.chars() { @if letter.is_ascii_uppercase() { wbr; } (letter) } }
        }
        false => name::short(text, 60),
    }
}

/// The subject, with a link if the UI has a page about it.
fn subject(entry: &AuditEntry) -> Html {
    let Some((kind, id)) = entry.subject.split_once(' ') else {
        return name::shown(&entry.subject, 100);
    };
    let folder = match kind {
        "Workflow" => Some("workflows"),
        "Activity" => Some("activities"),
        "Schedule" => Some("schedules"),
        "BatchOperation" => Some("batch-operations"),
        "TaskQueue" => Some("task-queues"),
        "WorkerDeployment" => Some("worker-deployments"),
        _ => None,
    };
    // The entry has an escaped or shortened form of such ids.
    let is_whole = !id.is_empty() && !id.contains(['\\', '…']) && id.len() <= LINKED_MAX;
    let folder = folder.filter(|_| is_whole && !entry.namespace.is_empty());
    let shown = html! { span.id { (name::id(id, 200)) } };
    html! {
        (name::shown(kind, 30)) " "
        @match folder {
            Some(folder) => a href={ "/namespaces/" (segment(&entry.namespace)) "/" (folder) "/" (segment(id)) } { (shown) },
            None => (shown),
        }
    }
}
