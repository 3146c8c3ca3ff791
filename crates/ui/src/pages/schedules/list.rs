//! All schedules, with their past and upcoming runs, and whatever else recurs.

mod recurring;

use std::collections::BTreeMap;

use axum::response::Response;
use futures_util::future::{join, join_all};
use jiff::{SignedDuration, Timestamp};
use maud::{Markup, html};
use proto::temporal::api::workflowservice::v1::{CountSchedulesRequest, ListSchedulesRequest};
use ui_kit::account::WRITE;
use ui_kit::api::Failure;
use ui_kit::component::chart::strip_key;
use ui_kit::component::form::Typed;
use ui_kit::component::{icon, none};
use ui_kit::listing::filter::quoted;
use ui_kit::listing::{from_hex, to_hex};
use ui_kit::values::Values;
use ui_kit::view::View;
use ui_kit::words::{counted, number};

use super::State;
use super::row::{self, Row};
use super::runs::retention;
use crate::frame::{Page, Place};

const PAGE_SIZE: i32 = 25;
const PAUSED: &str = "TemporalSchedulePaused = true";

/// The names of the ranges in addresses and on the page, and how many hours the strips cover before and after now.
const RANGES: [(&str, &str, i64); 3] =
    [("day", "Day", 12), ("week", "Week", 84), ("month", "Month", 360)];

/// Actions on the selected schedules.
const ACTIONS: [(&str, &str, &str); 4] = [
    ("pause", "Pause…", "btn"),
    ("resume", "Resume…", "btn"),
    ("run", "Run now…", "btn"),
    ("delete", "Delete…", "btn kill"),
];

/// What the visitor has chosen to see. It is part of the address.
struct Choice<'a> {
    path: String,
    range: &'static str,
    show: &'a str,
    /// A part of ids.
    find: &'a str,
    /// The begin of the strips, now, and their end.
    times: [Timestamp; 3],
}

impl<'a> Choice<'a> {
    fn read(view: &View, typed: &'a Typed) -> Self {
        let known = RANGES.into_iter().find(|(name, ..)| *name == typed.get("range"));
        let (range, _, hours) = known.unwrap_or(RANGES[0]);
        let half = SignedDuration::from_hours(hours);
        let begin = view.now.checked_sub(half).unwrap_or(Timestamp::MIN);
        let end = view.now.checked_add(half).unwrap_or(Timestamp::MAX);
        Self {
            path: view.link(["schedules"]),
            range,
            show: typed.get("show"),
            find: typed.get("find"),
            times: [begin, view.now, end],
        }
    }

    /// The filter for the server. It does not know which schedules have missed runs.
    fn filter(&self) -> String {
        let paused = (self.show == "paused").then(|| PAUSED.to_owned());
        let find = format!("ScheduleId CONTAINS {}", quoted(self.find));
        let find = (!self.find.is_empty()).then_some(find);
        paused.into_iter().chain(find).collect::<Vec<_>>().join(" AND ")
    }

    fn has(&self, row: &Row) -> bool {
        match self.show {
            "missed" => matches!(row.state, State::Missed(_)),
            "failed" => row.state == State::LastFailed,
            _ => true,
        }
    }

    /// The address of the same list with another choice.
    fn address(&self, name: &str, value: &str) -> String {
        let mut pairs =
            BTreeMap::from([("range", self.range), ("show", self.show), ("find", self.find)]);
        pairs.insert(name, value);
        pairs.retain(|name, value| !value.is_empty() && (*name, *value) != ("range", RANGES[0].0));
        Values::of(pairs).after(&self.path)
    }
}

pub(super) async fn list(view: View, values: Values) -> Result<Response, Failure> {
    let typed = Typed::from(values);
    let choice = Choice::read(&view, &typed);
    let request = ListSchedulesRequest {
        namespace: view.namespace.clone(),
        maximum_page_size: PAGE_SIZE,
        next_page_token: from_hex(typed.get("page")),
        query: choice.filter(),
    };
    let listed = view.call(request).await?;
    let kept = retention(&view).await?;
    let [begin, _, end] = choice.times;
    let entries = listed.schedules.into_iter();
    let rows = entries.map(|entry| row::read(&view, entry, [begin, end], kept));
    let is_first_page = choice.show.is_empty() && typed.get("page").is_empty();
    let others = async {
        if is_first_page { recurring::read(&view, choice.find).await } else { Default::default() }
    };
    let (rows, others) = join(join_all(rows), others).await;
    let (all, paused) = (count(&view, "").await, count(&view, PAUSED).await);
    let shown: Vec<&Row> = rows.iter().filter(|row| choice.has(row)).collect();
    let missed = rows.iter().filter(|row| matches!(row.state, State::Missed(_))).count();
    let main = html! {
        div.row {
            h1 { "Schedules" }
            div.row.end {
                form.row action=(choice.path) {
                    label.sr for="find" { "Part of an id" }
                    input id="find" name="find" value=(choice.find) placeholder="Part of an id" autocomplete="off";
                    button.btn { "Find" }
                }
                a.btn href=(view.link(["new-schedule"])) { "New schedule…" }
            }
        }
        @if all > 0 || others.is_empty() { (tabs(&choice, &rows, all, paused)) }
        @if !shown.is_empty() { (table(&view, &choice, &shown)) } @else if others.is_empty() { (nothing(&view, all)) }
        @if !listed.next_page_token.is_empty() {
            p { a.btn href=(choice.address("page", &to_hex(&listed.next_page_token))) { "Next " (PAGE_SIZE) } }
        }
        @if !shown.is_empty() { (strip_key()) }
        @if !others.is_empty() { (others.shown(&view)) }
    };
    let title = match missed {
        0 => "Schedules".to_owned(),
        missed => format!("{missed} missed a run, schedules"),
    };
    Ok(Page::new(Place::Schedules, title, main).show(&view).await)
}

async fn count(view: &View, query: &str) -> i64 {
    let request =
        CountSchedulesRequest { namespace: view.namespace.clone(), query: query.to_owned() };
    // The list is useful without the numbers.
    view.call(request).await.map_or(0, |counted| counted.count)
}

fn tabs(choice: &Choice<'_>, rows: &[Row], all: i64, paused: i64) -> Markup {
    let of_page = |is: fn(&Row) -> bool| {
        i64::try_from(rows.iter().filter(|row| is(row)).count()).unwrap_or(i64::MAX)
    };
    let missed = of_page(|row| matches!(row.state, State::Missed(_)));
    let failed = of_page(|row| row.state == State::LastFailed);
    let tabs = [
        ("", "All", all, "", ""),
        ("missed", "Missed a run", missed, "is-warn", "s-stuck"),
        ("failed", "Last run failed", failed, "is-bad", "s-bad"),
        ("paused", "Paused", paused, "is-off", "s-pause"),
    ];
    html! {
        div.row {
            nav.tabs aria-label="Show" {
                @for (name, text, count, class, shape) in tabs {
                    @let is_current = name == choice.show;
                    @if count > 0 || name.is_empty() || is_current {
                        a class=(class) href=(choice.address("show", name)) aria-current=[is_current.then_some("page")] {
                            @if !shape.is_empty() { (icon(shape)) " " } (text) " " (number(count))
                        }
                    }
                }
            }
            span.seg.end {
                @for (name, text, _) in RANGES {
                    @let is_current = name == choice.range;
                    a href=(choice.address("range", name)) aria-current=[is_current.then_some("true")] { (text) }
                }
            }
        }
    }
}

fn table(view: &View, choice: &Choice<'_>, rows: &[&Row]) -> Markup {
    let [begin, _, end] = choice.times.map(|time| {
        let format = if choice.range == "day" { "%H:%M" } else { "%-d %b" };
        time.to_zoned(view.zone.clone()).strftime(format).to_string()
    });
    html! {
        form action=(view.link(["change-schedules"])) {
            table.cards {
                thead {
                    tr {
                        th { input type="checkbox" aria-label="Select all" data-select-all; }
                        th { "Schedule" }
                        th { "When" }
                        th.span { span.ends { span { (begin) } span { "now" } span { (end) } } }
                        th { "Next run" }
                        th { "State" }
                    }
                }
                tbody id="schedules" data-live { @for row in rows { (row.line(view, choice.times)) } }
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

fn nothing(view: &View, all: i64) -> Markup {
    if all > 0 {
        let explanation = html! {
            "There are " (counted(all, "schedule")) " in all. " a href=(view.link(["schedules"])) { "Show them" }
        };
        return none("No schedule matches", &explanation);
    }
    let explanation = html! {
        "A schedule starts a workflow at certain times. "
        @if view.may(WRITE) { a href=(view.link(["new-schedule"])) { "Create one" } }
    };
    none("No schedules yet", &explanation)
}
