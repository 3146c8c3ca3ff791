//! Lists of runs, with their filter: those of one function, of all, and of the durable endpoints.

use crate::kit::api::Failure;
use crate::kit::component::condition::of_status;
use crate::kit::component::count::since;
use crate::kit::component::{Style, icon, name, none, st, style, work_filter};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span_between, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    Condition, Function, FunctionRun, FunctionRunStatus as Status, ListFunctionRunsRequest,
    ListFunctionRunsResponse, WorkFilter,
};

use super::list;
use crate::frame::{MenuItem, Page};

const ROWS: i32 = 50;
/// The status of each tab, and whether it has only the runs that are stuck.
const TABS: [(Status, bool); 5] = [
    (Status::Running, false),
    (Status::Running, true),
    (Status::Failed, false),
    (Status::Canceled, false),
    (Status::Completed, false),
];

/// A list does not know whether an open run runs or waits.
pub(crate) fn style_of(status: Status, is_stuck: bool) -> Style {
    match status {
        Status::Unspecified | Status::Running if is_stuck => style(Condition::Stuck),
        Status::Unspecified | Status::Running => {
            Style { word: "Open", ..style(Condition::Running) }
        }
        ended => style(of_status(ended.as_str_name())),
    }
}

/// A page of a list.
pub(super) struct Runs<'r> {
    view: &'r View,
    values: &'r Values,
    path: String,
    /// `None` for all runs.
    pub(super) tab: Option<(Status, bool)>,
    pub(super) is_filtered: bool,
    has_names: bool,
    pub(super) found: ListFunctionRunsResponse,
}

impl<'r> Runs<'r> {
    /// `selected` has the function, or asks for the endpoints.
    pub(super) async fn read(
        view: &'r View,
        values: &'r Values,
        path: String,
        selected: ListFunctionRunsRequest,
    ) -> Result<Self, Failure> {
        let asked = match values.get("status").to_lowercase().as_str() {
            "running" => "open".to_owned(),
            "cancelled" => "canceled".to_owned(),
            other => other.to_owned(),
        };
        let tab = TABS.into_iter().find(|(status, is_stuck)| {
            style_of(*status, *is_stuck).word.eq_ignore_ascii_case(&asked)
        });
        let ((status, only_stuck), filter) =
            (tab.unwrap_or_default(), work_filter::read(view, values));
        let (is_filtered, has_names) =
            (filter != WorkFilter::default(), selected.function_id.is_empty());
        let request = ListFunctionRunsRequest {
            namespace: view.namespace.clone(),
            status: status.into(),
            only_stuck,
            filter: Some(filter),
            page_size: ROWS,
            next_page_token: from_hex(values.get("page")),
            ..selected
        };
        // The form shows the mistake.
        let found = if work_filter::is_readable(view, values) {
            view.call(request).await?
        } else {
            ListFunctionRunsResponse::default()
        };
        Ok(Self { view, values, path, tab, is_filtered, has_names, found })
    }

    /// The tabs have the counts of these functions, unless a filter makes the lists shorter.
    pub(super) fn tabs(&self, functions: &[Function]) -> Html {
        let counts = |it: &Function| {
            [
                it.running_count,
                it.stuck_count,
                it.failed_count,
                it.canceled_count,
                it.completed_count,
            ]
        };
        let to = |word: &str| {
            self.values
                .without(&["status", "page", "examined"])
                .with("status", word)
                .after(&self.path)
        };
        html! {
            nav.tabs id="tabs" data-live aria-label="Status" {
                a href=(to("")) aria-current=[self.tab.is_none().then_some("page")] { "All" }
                @for (index, tab) in TABS.into_iter().enumerate() {
                    @let style = style_of(tab.0, tab.1);
                    a.(style.class) href=(to(style.word)) aria-current=[(self.tab == Some(tab)).then_some("page")] {
                        (icon(style.icon)) " " (style.word)
                        @if !self.is_filtered && !functions.is_empty() { " " (number(functions.iter().map(|it| counts(it)[index]).sum::<i64>())) }
                    }
                }
            }
        }
    }

    pub(super) fn form(&self) -> Html {
        work_filter::form(self.view, &self.path, self.values, &["status"])
    }

    /// The table, and the way to the next page.
    pub(super) fn table(&self) -> Html {
        let Self { view, values, found, .. } = self;
        let mut progress = found.progress.unwrap_or_default();
        progress.examined +=
            values.parsed::<i64>("examined").unwrap_or_default().clamp(0, i64::from(u32::MAX));
        let is_cut = !found.next_page_token.is_empty();
        // Also to find a few runs among very many may take several calls.
        let is_search = self.is_filtered || is_cut && found.runs.len() < ROWS as usize;
        let next =
            values.without(&["page", "examined"]).with("page", to_hex(&found.next_page_token));
        let next =
            if is_search { next.with("examined", progress.examined.to_string()) } else { next };
        let more = is_cut.then(|| next.after(&self.path));
        html! {
            div.flow id="runs" data-live[!is_search] {
                @if found.runs.is_empty() && !is_cut {
                    (self.nothing())
                } @else {
                    table.cards.runs {
                        thead { tr { th { "Status" } th { "Run" } th { "Event" } th { "Error" } th { "Created" } th.r { "Duration" } } }
                        tbody id="found" data-found { @for run in &found.runs { (row(view, run, self.has_names)) } }
                    }
                }
            }
            @if is_search {
                (work_filter::progress(view, &progress, "run", more.as_deref()))
            } @else if let Some(more) = more {
                p.row.pad { a.btn href=(more) { "More" } }
            }
        }
    }

    fn nothing(&self) -> Html {
        match self.is_filtered {
            true => none("No run matches", html! { a href=(self.path) { "Show all runs" } }),
            false => none(
                "No such runs",
                "Finished runs are deleted after the retention period of the namespace.",
            ),
        }
    }
}

fn row(view: &View, run: &FunctionRun, has_name: bool) -> Html {
    let (style, created) =
        (style_of(run.status(), run.is_stuck), time(run.create_time.as_ref()).unwrap_or(view.now));
    html! {
        tr {
            td { (st(&style, style.word)) }
            td.all {
                @if has_name { div { b { (name::shown(&run.function_id, 100)) } " " span.soft { (text::cut(&run.app, 100)) } } }
                a.id href=(view.link(["function-runs", &run.id])) { (run.id) }
            }
            td.all {
                @if !run.event_id.is_empty() {
                    a href=(view.link(["events", &run.event_id])) { (name::shown(&run.event_name, 100)) }
                    " " code.soft { (text::cut(&run.event_summary, 100)) }
                }
            }
            td.all { (name::shown(&run.error, 160)) }
            td.nw { (view.when(created)) }
            td.r.nw {
                @match time(run.close_time.as_ref()) {
                    Some(closed) => (span_between(created, closed)),
                    None => (since(view, created)),
                }
            }
        }
    }
}

async fn page(title: &str, runs: Runs<'_>, functions: &[Function]) -> Response {
    let view = runs.view;
    let main = html! {
        p.crumb { a href=(view.link(["functions"])) { "Functions" } }
        h1 { (title) }
        (runs.tabs(functions))
        (runs.form())
        (runs.table())
    };
    Page::new(MenuItem::Functions, title, main).show(view).await
}

pub(super) async fn of_all(view: View, values: Values) -> Result<Response, Failure> {
    let runs = Runs::read(
        &view,
        &values,
        view.link(["function-runs"]),
        ListFunctionRunsRequest::default(),
    )
    .await?;
    Ok(page("Runs of all functions", runs, &list::read(&view).await?.functions).await)
}

pub(super) async fn of_endpoints(view: View, values: Values) -> Result<Response, Failure> {
    let selected =
        ListFunctionRunsRequest { only_endpoints: true, ..ListFunctionRunsRequest::default() };
    let runs = Runs::read(&view, &values, view.link(["durable-endpoints"]), selected).await?;
    Ok(page("Durable endpoints", runs, &[]).await)
}
