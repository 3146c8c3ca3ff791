//! The server's records of crontabs: where each file is, who runs it, and its lines.

use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, Crontab, ListCrontabsRequest, Problem};

use crate::frame::{MenuItem, Page};
use crate::kit::api::Failure;
use crate::kit::component::{code_block, name, none, st, style, text};
use crate::kit::view::View;
use crate::pages::failed_call::not_found;

/// How many lines a page has.
const LINES_MAX: usize = 1000;

async fn read(view: &View, name: String) -> Result<Vec<Crontab>, Failure> {
    let request =
        ListCrontabsRequest { namespace: view.namespace.clone(), name, includes_runners: true };
    Ok(view.call(request).await?.crontabs)
}

fn problems_of<'p>(all: &'p [Problem], crontab: &Crontab) -> Vec<&'p Problem> {
    all.iter().filter(|problem| problem.crontab == crontab.name).collect()
}

pub(super) async fn list(view: View) -> Result<Response, Failure> {
    let all = read(&view, String::new()).await?;
    let problems = &view.problems().await?.problems;
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } }
        h1 { "Crontabs" }
        @if all.is_empty() {
            (none("No crontab has run yet", code_block("steadfast cron FILE --classic")))
        } @else {
            table.cards {
                thead { tr { @for title in ["Name", "State", "File", "Lines", "Runners"] { th { (title) } } } }
                tbody id="crontabs" data-live { @for crontab in &all { (row(&view, crontab, &problems_of(problems, crontab))) } }
            }
        }
    };
    Ok(Page::new(MenuItem::Schedules, "Crontabs", main).show(&view).await)
}

fn row(view: &View, crontab: &Crontab, problems: &[&Problem]) -> Html {
    html! {
        tr {
            td { a href=(view.link(["crontabs", &crontab.name])) { b { (name::short(&crontab.name, 60)) } } }
            td.all { (state(crontab, problems)) }
            td.all { (files(crontab)) }
            td data-l="lines" { (crontab.lines.len()) }
            td data-l="runners" { (crontab.runners.len()) }
        }
    }
}

fn state(crontab: &Crontab, problems: &[&Problem]) -> Html {
    html! {
        @if !problems.is_empty() { (st(&style(Condition::Stuck), "Has a problem")) }
        @else if crontab.runners.is_empty() { (st(&style(Condition::Waiting), "No runner")) }
        @else { span.soft { "OK" } }
    }
}

fn files(crontab: &Crontab) -> Html {
    html! {
        @for file in &crontab.files {
            p {
                code { (name::shown(&file.path, 200)) } " " (name::shown(&file.account(), 120))
                @if file.is_classic { " " small.from { "classic" } }
            }
        }
    }
}

pub(super) async fn show(view: View) -> Result<Response, Failure> {
    let wanted = view.part(3);
    let Some(crontab) = read(&view, wanted.clone()).await?.pop() else {
        return Ok(not_found(&view, "crontab", &wanted, &[]).await);
    };
    let problems = problems_of(&view.problems().await?.problems, &crontab);
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } " / " a href=(view.link(["crontabs"])) { "Crontabs" } }
        div.flow id="crontab" data-live {
            div.row { h1 { span.id { (crontab.name) } } " " (state(&crontab, &problems)) }
            @for problem in &problems {
                p.note.is-warn { (text(&view, problem.sentence.as_ref())) " " (text(&view, problem.detail.as_ref())) }
            }
            dl.list {
                dt { "File" } dd { (files(&crontab)) }
                dt { "Runners" } dd { @if crontab.runners.is_empty() { "none is connected" } @else { (name::shown(&crontab.runners.join(", "), 1000)) } }
            }
            (lines(&view, &crontab))
        }
    };
    Ok(Page::new(MenuItem::Schedules, format!("{}, crontab", crontab.name), main).show(&view).await)
}

fn lines(view: &View, crontab: &Crontab) -> Html {
    html! {
        h2.head { "Lines" }
        @if crontab.lines.is_empty() { p.soft { "None." } } @else {
            table.cards {
                thead { tr { @for title in ["Line", "Name", "Schedule"] { th { (title) } } } }
                tbody {
                    @for line in crontab.lines.iter().take(LINES_MAX) {
                        tr {
                            td data-l="line" { (line.number) }
                            td { (name::shown(&line.name, 100)) }
                            td.all { a href=(view.link(["schedules", &line.schedule_id])) { (name::shown(&line.schedule_id, 200)) } }
                        }
                    }
                }
            }
        }
        @if crontab.lines.len() > LINES_MAX { p.soft { "The list of schedules has the further lines." } }
    }
}
