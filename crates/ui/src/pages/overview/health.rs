//! One tile for each kind of work: whether it is well, how much is open, and what has ended in the last hours.

use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, ListProblemsResponse, Problem, StatisticsPoint};

use super::problems::Severity;
use crate::kit::component::chart::{Column, columns};
use crate::kit::component::problem::needs_attention;
use crate::kit::component::{st, style};
use crate::kit::view::View;
use crate::kit::words::{counted, number};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Workflows,
    Jobs,
    Functions,
}

impl Kind {
    fn has(self, problem: &Problem) -> bool {
        match self {
            Self::Workflows => {
                [&problem.query, &problem.task_queue, &problem.schedule_id]
                    .iter()
                    .any(|it| !it.is_empty())
                    || problem.example.is_some()
            }
            Self::Jobs => !problem.job_queue.is_empty(),
            Self::Functions => !problem.function_id.is_empty() || !problem.event_name.is_empty(),
        }
    }

    /// How many have completed, and how many have failed.
    fn ended(self, point: &StatisticsPoint) -> (i64, i64) {
        match self {
            Self::Workflows => (point.completed_count, point.failed_count),
            Self::Jobs => (point.jobs_completed_count, point.jobs_failed_count),
            Self::Functions => {
                (point.function_runs_completed_count, point.function_runs_failed_count)
            }
        }
    }

    fn title_and_path(self) -> (&'static str, &'static str) {
        match self {
            Self::Workflows => ("Workflows", "workflows"),
            Self::Jobs => ("Jobs", "job-queues"),
            Self::Functions => ("Functions", "functions"),
        }
    }
}

pub(super) struct Tile {
    pub(super) kind: Kind,
    /// What is open now, such as `(12, "running")`.
    pub(super) counts: [(i64, &'static str); 2],
}

impl Tile {
    /// `points` are those of the last three hours.
    pub(super) fn shown(
        &self,
        view: &View,
        found: &ListProblemsResponse,
        points: &[StatisticsPoint],
    ) -> Html {
        let (title, path) = self.kind.title_and_path();
        let ended = Vec::from_iter(points.iter().map(|point| self.kind.ended(point)));
        let total = in_words(ended.iter().fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1)));
        let mut bars = Vec::from_iter(ended.into_iter().map(column));
        if bars.is_empty() {
            bars.push(column((0, 0)));
        }
        html! {
            div.box {
                p.head { a href=(view.link([path])) { b { (title) } } span.end { (self.state(found)) } }
                p.head { @for (count, what) in self.counts { span { span.big { (number(count)) } " " (what) } } }
                div.chart.low.wideonly { (columns(&format!("{title}, last three hours: {total}"), &bars)) }
                small { "3 hours: " (total) }
            }
        }
    }

    fn state(&self, found: &ListProblemsResponse) -> Html {
        let problems = Vec::from_iter(
            found.problems.iter().filter(|it| needs_attention(it) && self.kind.has(it)),
        );
        let words = counted(problems.len() as i64, "problem");
        match problems.iter().any(|it| Severity::of(it) == Severity::Error) {
            true => st(&style(Condition::Failed), words),
            false if problems.is_empty() => st(&style(Condition::Completed), "No problems"),
            false => st(&style(Condition::Stuck), words),
        }
    }
}

fn in_words((completed, failed): (i64, i64)) -> String {
    format!("{} completed, {} failed", number(completed), number(failed))
}

fn column((completed, failed): (i64, i64)) -> Column {
    let all = [("", completed + failed), ("is-bad", failed)].into_iter();
    let bars = all.filter(|(_, count)| *count > 0).map(|(class, count)| (class, count as f64));
    Column { text: in_words((completed, failed)), bars: bars.collect() }
}
