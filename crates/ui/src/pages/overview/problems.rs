//! The table of problems, the worst first. Each row opens to its explanation.

use std::cmp::Reverse;
use std::hash::{DefaultHasher, Hash, Hasher as _};

use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{ClusterProblem, Level, Problem};
use runbooks::Runbook;

use super::words::{fault_and_remedy, subject};
use crate::kit::component::{Style, count, problem, st, text, unlinked};
use crate::kit::view::View;
use crate::kit::words::{number, time};

const ROWS_MAX: usize = 50;
const ERROR_CHARACTERS: usize = 200;
/// From this many stuck runs or jobs on, a problem is an error, so that one failed job does not rank above an outage.
const MANY: i64 = 10;

/// In the order of the table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Critical,
    Error,
    Warning,
    Info,
}

/// How many runs, jobs or events a problem affects.
fn affected(problem: &Problem) -> i64 {
    problem.count.max(problem.failed_run_count)
}

impl Severity {
    pub(super) fn of(problem: &Problem) -> Self {
        match problem.level() {
            Level::Error => Self::Error,
            Level::Warning if affected(problem) >= MANY => Self::Error,
            Level::Warning => Self::Warning,
            _ => Self::Info,
        }
    }

    fn style(self) -> Style {
        let (class, icon, word) = match self {
            Self::Critical => ("is-bad", "s-bad", "Critical"),
            Self::Error => ("is-bad", "s-bad", "Error"),
            Self::Warning => ("is-warn", "s-stuck", "Warning"),
            Self::Info => ("is-off", "i-info", "Info"),
        };
        Style { class, icon, word }
    }
}

pub(super) struct Row {
    /// It stays the same while the problem lasts, so that an open row stays open when the page updates itself.
    id: u64,
    severity: Severity,
    count: i64,
    what: Html,
    error: String,
    since: Option<Timestamp>,
    action: Html,
    explanation: Html,
}

impl Row {
    pub(super) fn of_work(view: &View, it: &Problem) -> Self {
        let (brief, page) =
            (fault_and_remedy(it).zip(subject(it)), problem::explaining_page(view, it));
        let remedy = brief.as_ref().map_or("Open", |((_, remedy), _)| remedy);
        let sentence = text(view, it.sentence.as_ref());
        let runbook = Runbook::for_listed(it).filter(|_| problem::needs_attention(it));
        // A button begins an action. Any other remedy is the person's work, and links to its explanation.
        let action = match (problem::action_on_all(view, it), &page) {
            (Some((address, words)), _) => html! { a.btn href=(address) { (words) } },
            (None, Some(page)) => html! { a href=(page) { (remedy) } },
            (None, None) => html! {},
        };
        let recurring = it.recurring.as_ref().map(|key| &key.id);
        let names = [
            &it.query,
            &it.task_queue,
            &it.job_queue,
            &it.function_id,
            &it.event_name,
            &it.crontab,
            &it.error,
        ];
        Self {
            id: hash(&(it.reason, it.level, names, recurring)),
            severity: Severity::of(it),
            count: affected(it),
            what: match brief {
                Some(((fault, _), subject)) => html! { b { (fault) ":" } " " (subject) },
                None => unlinked(view, it.sentence.as_ref()),
            },
            error: it.error_text.clone(),
            since: time(it.since.as_ref()),
            action,
            explanation: html! {
                p { (sentence) }
                p.soft { (text(view, it.detail.as_ref())) }
                p.row {
                    @if let Some(page) = page { a href=(page) { "Why?" } }
                    @if let Some(runbook) = runbook { a href=(runbook.path()) title=(runbook.title()) { "Runbook" } }
                    (problem::mark_link(view, it))
                }
            },
        }
    }

    /// A problem of the whole server. `page` has the details.
    pub(super) fn of_server(it: &ClusterProblem, page: &str, runbook: Runbook) -> Self {
        Self {
            id: hash(&(&it.reason, &it.subject)),
            severity: if it.is_critical { Severity::Critical } else { Severity::Warning },
            count: 0,
            what: html! { b { (it.summary) } },
            error: String::new(),
            since: time(it.since.as_ref()),
            action: html! { a href=(runbook.path()) { "Runbook" } },
            explanation: html! { p { (problem::advice(it)) } p.row { a href=(page) { "Why?" } } },
        }
    }

    fn shown(&self, view: &View) -> Html {
        let style = self.severity.style();
        html! {
            tbody id={ "problem-" (self.id) } {
                tr {
                    td { (st(&style, style.word)) }
                    td.r data-l="count" { @if self.count > 0 { b { (number(self.count)) } } }
                    td.all colspan=[self.error.is_empty().then_some(2)] { details { summary { (self.what) } } }
                    @if !self.error.is_empty() { td.all.error { code title=(self.error) { (text::cut(&self.error, ERROR_CHARACTERS)) } } }
                    td.nw { @if let Some(since) = self.since { span title=(view.when(since)) { (count::ago(view, since)) } } }
                    td.r { (self.action) }
                }
                tr.more { td.all colspan="6" { (self.explanation) } }
            }
        }
    }
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The most severe come first, and among those, the ones that affect the most work.
pub(super) fn table(view: &View, label: &str, mut rows: Vec<Row>) -> Html {
    rows.sort_by_key(|row| (row.severity, Reverse(row.count)));
    html! {
        @if !rows.is_empty() {
            table.cards.problems aria-label=(label) {
                thead { tr { th { "Severity" } th.r { "Count" } th { "What" } th { "Error" } th { "Since" } th.r { "Action" } } }
                @for row in rows.iter().take(ROWS_MAX) { (row.shown(view)) }
            }
        }
        @if rows.len() > ROWS_MAX { p.soft { "The worst " (ROWS_MAX) " of " (rows.len()) "." } }
    }
}
