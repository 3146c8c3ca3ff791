//! "Did last night's work run?": all that recurs, in one table.

use crate::kit::account::WRITE;
use crate::kit::api::Failure;
use crate::kit::component::form::hidden;
use crate::kit::component::{code_block, icon, name, none, recurring};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_text, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    CrontabPlace, ListRecurringWorkRequest, RecurringKind, RecurringWork, RunOutcome,
};

use super::{last_success, next_run};
use crate::frame::{MenuItem, Page};
use crate::kit::component::recurring_selection::{field_name, field_value};
use crate::navigation::recurring_problems;

const ROWS: usize = 50;
/// With a filter, the server's pages may be almost empty. So they are large, and one page of the list reads several.
const SEARCHED_AT_ONCE: i32 = 1000;
const CALLS_MAX: usize = 20;
/// How many runs the server lists for each row.
const BARS: usize = 10;

/// Actions on the selected rows.
const ACTIONS: [(&str, &str, &str); 5] = [
    ("pause", "Pause…", "btn"),
    ("resume", "Resume…", "btn"),
    ("run", "Run now…", "btn"),
    ("grace", "Grace period…", "btn"),
    ("delete", "Delete…", "btn kill"),
];

/// What the visitor has chosen to see. It is part of the address.
#[derive(Clone, Copy)]
struct Choice<'a> {
    show: &'a str,
    kind: Option<RecurringKind>,
    /// A part of ids.
    find: &'a str,
}

impl<'a> Choice<'a> {
    fn read(values: &'a Values) -> Self {
        let show = match values.get("show") {
            "problems" | "missed" | "failed" => "problems",
            "paused" => "paused",
            _ => "",
        };
        Self { show, kind: RecurringKind::named(values.get("kind")), find: values.get("find") }
    }

    fn is_search(self) -> bool {
        self.kind.is_some() || !self.find.is_empty()
    }

    fn values(self) -> Values {
        let kind = self.kind.map_or("", RecurringKind::name);
        Values::default().with("show", self.show).with("kind", kind).with("find", self.find)
    }
}

/// The rows of a page, and the query of the next one. That may begin within a page of the server.
async fn read(
    view: &View,
    choice: Choice<'_>,
    values: &Values,
) -> Result<(Vec<RecurringWork>, Option<Values>), Failure> {
    let is_filtered = !choice.show.is_empty() || !choice.find.is_empty();
    let mut request = ListRecurringWorkRequest {
        namespace: view.namespace.clone(),
        kind: choice.kind.unwrap_or_default().into(),
        search: choice.find.to_owned(),
        only_problems: choice.show == "problems",
        page_size: if is_filtered { SEARCHED_AT_ONCE } else { ROWS as i32 },
        next_page_token: from_hex(values.get("page")),
        includes_removed: true,
    };
    let (mut rows, mut skip) = (Vec::new(), values.parsed::<usize>("skip").unwrap_or(0));
    for _ in 0..CALLS_MAX {
        let mut listed = view.call(request.clone()).await?;
        listed.work.retain(|work| choice.show != "paused" || work.is_paused);
        let (found, room) = (listed.work.len().saturating_sub(skip), ROWS - rows.len());
        rows.extend(listed.work.into_iter().skip(skip).take(room));
        if found > room {
            skip += room;
            break;
        }
        if listed.next_page_token.is_empty() {
            return Ok((rows, None));
        }
        (request.next_page_token, skip) = (listed.next_page_token, 0);
        if rows.len() == ROWS {
            break;
        }
    }
    let next = choice.values().with("page", to_hex(&request.next_page_token));
    Ok((rows, Some(next.with("skip", skip.to_string()))))
}

pub(super) async fn list(view: View, values: Values) -> Result<Response, Failure> {
    let (choice, path) = (Choice::read(&values), view.link(["schedules"]));
    let (mut rows, next) = read(&view, choice, &values).await?;
    rows.sort_by_key(|work| !work.state().is_problem());
    let is_first = !values.has("page") && !values.has("skip");
    let problems = if is_first && next.is_none() && choice.show != "paused" {
        rows.iter().filter(|work| work.state().is_problem()).count() as i64
    } else if choice.is_search() {
        0
    } else {
        view.known_problems().await.map_or(0, recurring_problems)
    };
    let main = html! {
        div.row {
            h1 { "Schedules" }
            div.row.end { (search(&path, choice)) a.btn href=(view.link(["crontabs"])) { "Crontabs" } a.btn href=(view.link(["new-schedule"])) { "New schedule…" } }
        }
        (tabs(&path, choice, problems))
        @if !rows.is_empty() { (table(&view, &rows)) }
        @else if next.is_some() { (none("Nothing so far", "The search continues with the next page.")) }
        @else if is_first { div data-first-steps { (nothing(&view, choice)) } }
        @else { (none("There are no more", "")) }
        p.row {
            @if !is_first { a.btn href=(choice.values().after(&path)) { "First page" } }
            @if let Some(next) = &next { a.btn href=(next.after(&path)) { "Next page" } }
        }
    };
    let title = match problems {
        0 => "Schedules".to_owned(),
        count => format!("{} failing or overdue, schedules", number(count)),
    };
    Ok(Page::new(MenuItem::Schedules, title, main).show(&view).await)
}

fn search(path: &str, choice: Choice<'_>) -> Html {
    html! {
        form.row action=(path) {
            @if !choice.show.is_empty() { (hidden([("show", choice.show)])) }
            select name="kind" aria-label="Kind" {
                option value="" { "all kinds" }
                @for kind in RecurringKind::ALL { option value=(kind.name()) selected[choice.kind == Some(kind)] { (kind.noun()) "s" } }
            }
            label.sr for="find" { "Part of an id" }
            input id="find" name="find" value=(choice.find) placeholder="Part of an id" autocomplete="off";
            button.btn { "Find" }
        }
    }
}

fn tabs(path: &str, choice: Choice<'_>, problems: i64) -> Html {
    let tab = |show: &'static str, text: Html| {
        let address = Choice { show, ..choice }.values().after(path);
        html! { a.is-warn href=(address) aria-current=[(show == choice.show).then_some("page")] { (text) } }
    };
    html! {
        nav.tabs id="tabs" data-live aria-label="Show" {
            (tab("", html! { "All" }))
            (tab("problems", html! { "Failing or overdue" @if problems > 0 { " " (icon("s-stuck")) b.c { (number(problems)) } } }))
            (tab("paused", html! { "Paused" }))
        }
    }
}

fn table(view: &View, rows: &[RecurringWork]) -> Html {
    html! {
        form action=(view.link(["change-schedules"])) {
            table.cards {
                thead {
                    tr {
                        th { input type="checkbox" aria-label="Select all" data-select-all; }
                        @for title in ["Id", "State", "Last run", "Last success", "Durations", "When", "Next run"] { th { (title) } }
                    }
                }
                tbody id="schedules" data-live { @for work in rows { (row(view, work)) } }
            }
            div.bulk.row {
                b data-selected { "Selected" }
                span.row.end {
                    @for (name, text, class) in ACTIONS { button class=(class) name="do" value=(name) { (text) } }
                }
            }
        }
    }
}

fn row(view: &View, work: &RecurringWork) -> Html {
    let key = work.key.clone().unwrap_or_default();
    let address = recurring::address(view, &key);
    let last = work.health.as_ref().and_then(|health| health.last_run.as_ref());
    let origin = work.place.as_ref().map_or_else(|| key.kind_in_words(), CrontabPlace::in_words);
    let is_open = work.runs.iter().any(|run| run.outcome() == RunOutcome::Open);
    html! {
        tr {
            td {
                @if work.remove_time.is_none() { input type="checkbox" name=(field_name(key.kind())) value=(field_value(&key)) aria-label={ "Select " (key.id) }; }
            }
            td { a href=(address) { b { (name::short(&key.id, 40)) } } " " small.from { (name::shown(&origin, 120)) } }
            td.all { (recurring::state(work)) @if is_open { " " small.from { "a run is open" } } }
            td data-l="last run" {
                @if let Some(run) = last {
                    span title=[Some(&run.error).filter(|error| !error.is_empty())] { (recurring::outcome(run)) }
                    @if let Some(due) = time(run.due_time.as_ref()) { " " small.from.nw { (view.when(due)) } }
                }
            }
            td.all data-l="last success" { (last_success(view, work)) }
            td.chart.spark {
                @if let Some((_, chart)) = recurring::durations(&work.runs, BARS) { (chart) }
                @if let Some(took) = last.and_then(|run| run.duration()) { small.nw { "last " (span_text(took)) } }
            }
            td.all {
                (name::shown(&work.when, 120))
                @if let Some(warning) = work.warnings.first() {
                    " " a.c.is-warn href={ (address) "#warnings" } title=(warning) aria-label="Warning" { (icon("i-info")) }
                }
            }
            td data-l="next" { (next_run(view, work)) }
        }
    }
}

fn nothing(view: &View, choice: Choice<'_>) -> Html {
    let all = html! { a href=(view.link(["schedules"])) { "Show all" } };
    match choice.show {
        _ if choice.is_search() => none("Nothing matches", all),
        "problems" => none("Nothing is failing or overdue", all),
        "paused" => none("Nothing is paused", all),
        _ => none(
            "No schedules yet",
            html! {
                p { "Schedules, cron workflows, job schedulers and cron functions appear here. To run the commands of a crontab:" }
                (code_block("steadfast cron FILE --classic"))
                @if view.may(WRITE) { p { "Or " a href=(view.link(["new-schedule"])) { "create a schedule" } " that starts a workflow." } }
            },
        ),
    }
}
