//! The steps on a time axis. Positions are SVG attributes in percent, so they fit any width without a script.

use std::collections::BTreeSet;

use crate::kit::component::chart::percent;
use crate::kit::component::payload::{Room, first_value, text};
use crate::kit::component::run_log::RunLog;
use crate::kit::component::{count, execution_failure, icon, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span_text, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{ActivityAttempt, Condition};

use super::attempts::{Attempts, key as attempts_key, took};
use super::axis::{Axis, LabelKind};
use super::steps::{CodeRuns, Kind, Row, Step};
use super::target::Target;

/// Names and ids may have any length.
pub(super) const NAME_MAX: usize = 100;
const HINT_MAX: usize = 40;
/// The columns of a row that stands for many steps.
const COLUMNS: usize = 60;
/// Marks that are closer than this, in percent, are one.
const MARK: f64 = 0.1;

/// Everything that the steps need to be shown.
pub(crate) struct Timeline<'a> {
    pub(crate) view: &'a View,
    pub(crate) target: &'a Target,
    pub(crate) options: &'a Values,
    /// The attempt at which a worker runs the workflow's code, or should. 0 if there is nothing to run.
    pub(crate) code_attempt: i32,
    pub(crate) rows: &'a [Row<'a>],
    pub(crate) code: &'a CodeRuns<'a>,
    pub(crate) attempts: &'a Attempts,
    pub(crate) log: &'a RunLog,
    /// When the workflow started and closed.
    pub(crate) start: Timestamp,
    pub(crate) close: Option<Timestamp>,
    pub(crate) room: Room,
}

pub(super) fn span_of(step: &Step<'_>) -> Option<std::time::Duration> {
    std::time::Duration::try_from(step.end?.duration_since(step.start)).ok()
}

/// A shape at one moment.
pub(crate) fn mark(x: f64, class: &str, path: &str, path_class: &str, title: &str) -> Html {
    html! {
        svg x=(percent(x)) y="16" overflow="visible" class=(class) {
            path class=[(!path_class.is_empty()).then_some(path_class)] d=(path) {}
            @if !title.is_empty() { title { (title) } }
        }
    }
}

pub(crate) const CROSS: &str = "m-3.5-3.5 7 7m0-7-7 7";
const DIAMOND: &str = "M0-5 5 0 0 5-5 0z";
pub(crate) const HOURGLASS: &str = "M-4-5H4L-4 5H4z";

pub(crate) fn bar(from: f64, to: f64, class: &str, title: &str) -> Html {
    html! {
        rect class=(class) x=(percent(from)) width=(percent((to - from).max(0.05))) y="11" height="10" {
            title { (title) }
        }
    }
}

impl Timeline<'_> {
    fn end(&self) -> Timestamp {
        self.close.unwrap_or(self.view.now)
    }

    fn axis(&self) -> Axis {
        let mut moments = vec![self.start, self.end()];
        moments.extend(self.code.completed.iter().copied());
        moments.extend(self.code.failed.iter().map(|(at, _)| *at));
        for step in self.rows.iter().flat_map(Row::steps) {
            moments.push(step.start);
            moments.extend([step.started, step.end, step.next_attempt()].into_iter().flatten());
            if step.is_pending() && self.close.is_none() {
                moments.extend(step.expires);
            }
        }
        for attempt in self.attempts.values().flatten() {
            moments.extend(
                [&attempt.started_time, &attempt.ended_time]
                    .into_iter()
                    .flat_map(|at| time(at.as_ref())),
            );
        }
        // Steps that began before the events that were read have no other place.
        moments.retain(|moment| *moment >= self.start);
        Axis::new(moments, self.end(), self.options.raw("scale") == "true")
    }

    pub(crate) fn show(&self) -> Html {
        let axis = self.axis();
        html! {
            div.tl tabindex="0" aria-label="Steps on a time axis" {
                div.tl-in {
                    (self.grid(&axis))
                    @if !self.code.completed.is_empty() || !self.code.failed.is_empty() { (self.code_row(&axis)) }
                    @for row in self.rows {
                        @match row {
                            Row::One(step) => (self.step_row(&axis, step)),
                            Row::Many(steps) => (self.group_row(&axis, steps)),
                        }
                    }
                }
            }
            (key())
            @if axis.folds().next().is_some() {
                p.key {
                    "Long waits are folded. "
                    a href=(self.options.changed(&[("scale", "true")], "steps")) { "Show to scale" }
                }
            } @else if self.options.raw("scale") == "true" {
                p.key { a href=(self.options.changed(&[("scale", "")], "steps")) { "Fold long waits" } }
            }
        }
    }

    fn grid(&self, axis: &Axis) -> Html {
        let when = self.view.when(self.end());
        let end = match self.close {
            Some(_) => format!("ended {when}"),
            None => when,
        };
        html! {
            svg.tl-grid aria-hidden="true" {
                @for fold in axis.folds() { rect.fold x=(percent(fold.x)) width=(percent(fold.width)) height="100%" {} }
                @for (label, class) in axis.labels(&self.view.zone, self.end(), end) {
                    @let (x, now) = (percent(label.x), (label.kind == LabelKind::End).then_some("now"));
                    g class=(class) {
                        @if label.kind != LabelKind::Fold { line class=[now] x1=(x) x2=(x) y1="24" y2="100%" {} }
                        text class=[now] x=(x) y="18" dx=(if label.is_before() { -3 } else { 3 })
                            text-anchor=[label.is_before().then_some("end")] { (label.text) }
                    }
                }
            }
        }
    }

    fn code_row(&self, axis: &Axis) -> Html {
        let runs = self.code.completed.len() + self.code.failed.len();
        let ran = counted(runs as i64, "time");
        let failed = !self.code.failed.is_empty();
        let place = |at: &Timestamp| (axis.x(*at) / MARK).round() as i64;
        let completed: BTreeSet<_> = self.code.completed.iter().map(place).collect();
        let failures: BTreeSet<_> = self.code.failed.iter().map(|(at, _)| place(at)).collect();
        let last = self.code.failed.last();
        // A failure that came after the last success is still there.
        let fails = last.filter(|(at, _)| {
            self.close.is_none() && self.code.completed.last().is_none_or(|ok| ok < at)
        });
        let attempts = self.code_attempt - 1;
        html! {
            details.step.pending[self.code_attempt > 0].failed[failed] id="workflow-code" open[fails.is_some()] {
                summary {
                    span class=(if fails.is_some() { "step-name is-warn" } else { "step-name" }) {
                        (icon("k-code")) span { b { "Workflow code" } }
                        em {
                            @if fails.is_some() && attempts > 0 {
                                (counted(attempts.into(), "attempt"))
                            } @else { "ran " (ran) }
                        }
                    }
                    svg.track role="img" aria-label={ "Ran " (ran) } {
                        g {
                            @for x in completed { (mark(x as f64 * MARK, "is-off", "M0-3V3", "", "")) }
                            @for x in failures { (mark(x as f64 * MARK, "is-bad", CROSS, "x", "Failed")) }
                        }
                    }
                }
                div.step-in {
                    @match last {
                        Some((at, failure)) => p {
                            "Reported failure " (count::ago(self.view, *at)) ". "
                            @if let Some(failure) = failure.map(sdk_failures::failure::origin) {
                                (execution_failure::title(failure))
                                (execution_failure::stack_trace(failure))
                            } @else { "The worker did not answer in time." }
                        },
                        None => p { "A worker ran the code " (ran) "." },
                    }
                    p { a href=(self.target.page(self.view, ["query"])) { "Call stack" } }
                }
            }
        }
    }

    fn group_row(&self, axis: &Axis, steps: &[Step<'_>]) -> Html {
        let Some(first) = steps.first() else { return html! {} };
        let last = steps.last().map_or(first.start, |step| step.start);
        let failed = steps.iter().filter(|step| step.has_failed()).count();
        let pending = steps.iter().filter(|step| step.is_pending()).count();
        let done = steps.len() - failed - pending;
        let instant = matches!(first.kind, Kind::Signal | Kind::Update);
        let times =
            if steps.len() == 2 { "twice".to_owned() } else { counted(steps.len() as i64, "time") };
        let word = match (failed, pending) {
            (1.., _) => format!("{} failed", number(failed as i64)),
            (0, 1..) => format!("{} done", number(done as i64)),
            _ if instant => times.clone(),
            _ => "all done".to_owned(),
        };
        html! {
            details.step.pending[pending > 0].failed[failed > 0] id={ "steps-" (first.event_id) } {
                summary {
                    span class=(if failed > 0 { "step-name is-bad" } else { "step-name" }) {
                        (icon(kind_icon(first.kind)))
                        span { b { (text::cut(&first.name, NAME_MAX)) } " " @if !instant { small { (times) } } }
                        em { (word) }
                    }
                    svg class=(if instant { "track" } else { "track thin" }) role="img"
                        aria-label={ (number(steps.len() as i64)) " steps, " (number(failed as i64)) " failed" } {
                        g {
                            @if instant { (self.instants(axis, steps)) } @else { (self.columns(axis, steps)) }
                        }
                    }
                }
                div.step-in {
                    p {
                        @if instant {
                            "Received " (times) ", the last " (count::ago(self.view, last)) ". "
                        } @else {
                            (number(done as i64)) " done"
                            @if pending > 0 { ", " (number(pending as i64)) " pending" }
                            @if failed > 0 { ", " (number(failed as i64)) " failed" }
                            ". "
                        }
                        a href=(self.options.changed(&[("name", &first.name), ("rows", "")], "steps")) {
                            "Show each of them"
                        }
                    }
                }
            }
        }
    }

    fn instants(&self, axis: &Axis, steps: &[Step<'_>]) -> Html {
        let places: BTreeSet<_> =
            steps.iter().map(|step| (axis.x(step.start) / MARK).round() as i64).collect();
        let update = steps.first().is_some_and(|step| step.kind == Kind::Update);
        html! { @for x in places { (mark(x as f64 * MARK, "is-run", DIAMOND, if update { "o" } else { "" }, "")) } }
    }

    /// How many ended in each part of the axis, and crosses for those that failed.
    fn columns(&self, axis: &Axis, steps: &[Step<'_>]) -> Html {
        let mut columns = [0_u32; COLUMNS];
        let mut crosses = BTreeSet::new();
        for step in steps {
            let x = axis.x(step.end.unwrap_or(self.end()));
            let column = (x / 100.0 * COLUMNS as f64) as usize;
            columns[column.min(COLUMNS - 1)] += 1;
            if step.has_failed() {
                crosses.insert((x * 5.0).round() as i64);
            }
        }
        let most = f64::from(columns.iter().copied().max().unwrap_or(1).max(1));
        let width = 100.0 / COLUMNS as f64;
        html! {
            @for (index, count) in columns.iter().enumerate().filter(|(_, count)| **count > 0) {
                @let height = (f64::from(*count) / most * 16.0).max(1.5);
                rect.is-ok x=(percent(index as f64 * width)) width=(percent(width - 0.3))
                    y=(format!("{:.1}", 24.0 - height)) height=(format!("{height:.1}")) {}
            }
            @for x in crosses {
                svg x=(percent(x as f64 / 5.0)) y="5" overflow="visible" class="is-bad" {
                    path.x d="m-3-3 6 6m0-6-6 6" {}
                }
            }
        }
    }

    fn step_row(&self, axis: &Axis, step: &Step<'_>) -> Html {
        let id = anchor(step);
        let style = style(step.condition);
        // A row has a colour only if somebody should look at it.
        let class = match step.condition {
            Condition::Retrying | Condition::Stuck | Condition::Failed | Condition::TimedOut => {
                style.class
            }
            _ => "",
        };
        let open = self.options.raw("step") == id;
        let tries = self.attempts.get(&attempts_key(step));
        let when = self.view.when(step.start);
        let spoken = format!("{}, began {when}", style.word);
        html! {
            details.step.pending[step.is_pending()].failed[step.has_failed()] id=(id) open[open || self.opens(step)] {
                summary {
                    span class={ "step-name " (class) } {
                        (icon(kind_icon(step.kind)))
                        span { b { (text::cut(&step.name, NAME_MAX)) } " " small { (hint(step)) } }
                        em { (self.word(step)) }
                    }
                    svg.track role="img" aria-label=(spoken) {
                        g {
                            @match step.kind {
                                Kind::LocalActivity if step.has_failed() => (mark(axis.x(step.start), "is-bad", CROSS, "x", &when)),
                                Kind::LocalActivity => (mark(axis.x(step.start), "is-ok", DIAMOND, "", &when)),
                                Kind::Signal => (mark(axis.x(step.start), "is-run", DIAMOND, "", &when)),
                                Kind::Update => (mark(axis.x(step.start), "is-run", DIAMOND, "o", &when)),
                                Kind::Timer => (self.timer(axis, step)),
                                Kind::Activity | Kind::SdkStep => (self.activity(axis, step, tries.map_or(&[], Vec::as_slice))),
                                Kind::Child | Kind::NexusOperation | Kind::SentSignal => (self.plain(axis, step, " o")),
                            }
                        }
                    }
                }
                div.step-in { (super::detail::show(self, step, tries.map_or(&[], Vec::as_slice))) (super::detail::log(self, step)) }
            }
        }
    }

    /// The first step that needs attention is open from the start.
    fn opens(&self, step: &Step<'_>) -> bool {
        let asks = |step: &&Step<'_>| {
            let fails = matches!(step.condition, Condition::Stuck | Condition::Retrying);
            fails || self.close.is_some() && step.has_failed()
        };
        let ones = self.rows.iter().filter_map(Row::one);
        let asking: Vec<_> = ones.filter(asks).collect();
        // What failed last ended the workflow.
        let chosen = if self.close.is_some() { asking.last() } else { asking.first() };
        self.options.raw("step").is_empty()
            && chosen.is_some_and(|chosen| std::ptr::eq(*chosen, step))
    }

    fn word(&self, step: &Step<'_>) -> Html {
        let attempts = counted(i64::from(step.attempt), "attempt");
        let lasted = span_of(step).map(span_text).unwrap_or_default();
        html! {
            @match (step.kind, step.condition) {
                (Kind::Signal, _) => {},
                (Kind::Timer, Condition::Waiting) if self.close.is_none() => @if let Some(at) = step.expires {
                    (count::until(self.view, at))
                },
                (Kind::Timer, Condition::Completed) => "fired",
                // The history does not say how long it took.
                (Kind::LocalActivity, Condition::Completed) => {
                    "local" @if step.attempt > 1 { ", " (attempts) }
                },
                (Kind::SentSignal, Condition::Completed) => "sent",
                (_, Condition::Completed) if step.attempt > 1 => { (lasted) ", " (attempts) },
                (_, Condition::Completed) => (lasted),
                (_, Condition::Failed | Condition::TimedOut) => {
                    (style(step.condition).word.to_lowercase())
                    @if step.attempt > 1 { ", " (attempts) }
                },
                (_, Condition::Retrying | Condition::Stuck) => (counted(i64::from(step.failures()), "attempt")),
                (_, Condition::Running) if self.close.is_none() => {
                    "running " (count::since(self.view, step.started.unwrap_or(step.start)))
                    @if step.kind == Kind::SdkStep && step.attempt > 1 { ", attempt " (step.attempt) }
                },
                (_, Condition::Running | Condition::Waiting) if self.close.is_some() => "left open",
                (Kind::SdkStep, Condition::Waiting) => "interrupted",
                (_, condition) => (style(condition).word.to_lowercase()),
            }
        }
    }

    fn timer(&self, axis: &Axis, step: &Step<'_>) -> Html {
        let from = axis.x(step.start);
        let (to, title, shape) = match (step.end, step.expires) {
            (Some(end), _) => {
                (end, format!("{} {}", style(step.condition).word, self.view.when(end)), "")
            }
            (None, Some(expires)) if self.close.is_none() => {
                (expires, format!("will fire {}", self.view.when(expires)), "o")
            }
            _ => (self.end(), "was still waiting".to_owned(), "o"),
        };
        let to = axis.x(to);
        html! {
            line x1=(percent(from)) x2=(percent(to)) y1="16" y2="16" {}
            (mark(from, "is-off", "M0-4V4", "", ""))
            (mark(to, "is-off", HOURGLASS, shape, &title))
        }
    }

    fn plain(&self, axis: &Axis, step: &Step<'_>, class: &str) -> Html {
        let end = step.end.unwrap_or(self.end());
        let title = format!(
            "{} {}",
            style(step.condition).word,
            span_of(step).map(span_text).unwrap_or_default()
        );
        let class = format!("{}{class}", style(step.condition).class);
        html! {
            (bar(axis.x(step.start), axis.x(end), &class, &title))
            @if step.has_failed() { (mark(axis.x(end), "is-bad", CROSS, "x", "")) }
        }
    }

    fn activity(&self, axis: &Axis, step: &Step<'_>, attempts: &[ActivityAttempt]) -> Html {
        let at = |wire: &Option<proto::Timestamp>| time(wire.as_ref()).map(|time| axis.x(time));
        let gaps = attempts
            .windows(2)
            .filter_map(|pair| Some((at(&pair[0].ended_time)?, at(&pair[1].started_time)?)));
        let last = attempts.last().and_then(|attempt| at(&attempt.ended_time));
        let next = step.next_attempt().map(|next| axis.x(next));
        let gaps: Vec<_> =
            gaps.chain(last.zip(next)).filter(|(from, to)| to - from >= MARK).collect();
        let failed = |attempt: &ActivityAttempt| attempt.failure.is_some() || attempt.same_failure;
        let mut crosses: Vec<_> = attempts
            .iter()
            .filter(|attempt| failed(attempt))
            .filter_map(|attempt| Some((at(&attempt.ended_time)?, attempt)))
            .collect();
        // Attempts that follow at once would cover each other.
        crosses.dedup_by_key(|(x, _)| (*x / MARK).round() as i64);
        html! {
            @if attempts.is_empty() { (self.plain(axis, step, "")) }
            @for (from, to) in gaps { line.gap x1=(percent(from)) x2=(percent(to)) y1="16" y2="16" {} }
            @for (end, attempt) in crosses { (mark(end, "is-bad", CROSS, "x", &self.attempt(attempt))) }
            @for attempt in attempts.iter().filter(|attempt| !failed(attempt)) {
                @if let Some(start) = at(&attempt.started_time) {
                    @match at(&attempt.ended_time) {
                        Some(end) => (bar(start, end, "is-ok", &self.attempt(attempt))),
                        None => (bar(start, axis.x(self.end()), "is-run", &self.attempt(attempt))),
                    }
                }
            }
            @if let Some(next) = next {
                svg x=(percent(next)) y="16" overflow="visible" class="is-warn" {
                    circle.o r="4" {}
                    title { "Attempt " (step.attempt) }
                }
            }
            @if let Some(expires) = step.expires.filter(|_| step.is_pending() && self.close.is_none()) {
                (mark(axis.x(expires), "is-bad", "M0-9V9", "", &format!("Gives up at {}", self.view.when(expires))))
                text x=(percent(axis.x(expires))) dx="-9" y="20" text-anchor="end" { "gives up" }
            }
        }
    }

    fn attempt(&self, attempt: &ActivityAttempt) -> String {
        let when =
            time(attempt.started_time.as_ref()).map(|at| self.view.when(at)).unwrap_or_default();
        let took = took(attempt).map(span_text).unwrap_or_default();
        let outcome = match &attempt.failure {
            Some(failure) => text::cut(
                &execution_failure::kind(sdk_failures::failure::origin(failure)),
                NAME_MAX,
            ),
            None if attempt.same_failure => "same error".to_owned(),
            None => "completed".to_owned(),
        };
        format!("Attempt {}, {when}: {outcome} {took}", attempt.attempt)
    }
}

/// Where links to a step lead.
pub(crate) fn anchor(step: &Step<'_>) -> String {
    match step.kind {
        Kind::Activity if step.id.len() <= 2 * NAME_MAX => format!("activity-{}", step.id),
        Kind::Update if step.id.len() <= 2 * NAME_MAX => format!("update-{}", step.id),
        _ => format!("step-{}", step.event_id),
    }
}

pub(super) fn kind_icon(kind: Kind) -> &'static str {
    match kind {
        Kind::Activity | Kind::LocalActivity | Kind::SdkStep => "k-act",
        Kind::Timer => "k-timer",
        Kind::Signal | Kind::SentSignal => "k-signal",
        Kind::Update => "k-update",
        Kind::Child | Kind::NexusOperation => "k-child",
    }
}

/// What tells the step from others of its name.
pub(super) fn hint(step: &Step<'_>) -> String {
    let value = match step.kind {
        Kind::Timer => {
            let span = step.expires.map(|at| at.duration_since(step.start));
            span.and_then(|span| std::time::Duration::try_from(span).ok()).map(span_text)
        }
        Kind::Child | Kind::SentSignal => Some(step.id.to_owned()),
        _ => step
            .summary
            .clone()
            .or_else(|| Some(first_value(text(step.input.first()?)?)?.to_owned())),
    };
    let value = value.unwrap_or_default();
    text::cut(&value, HINT_MAX)
}

/// What the marks mean.
fn key() -> Html {
    let entries: [(&str, Html); 7] = [
        ("completed", html! { rect.is-ok x="2" y="3" width="22" height="8" {} }),
        ("attempt failed", key_mark("is-bad", CROSS, "x")),
        ("backoff", html! { line.gap.is-off x1="0" x2="28" y1="7" y2="7" {} }),
        (
            "next attempt",
            html! { svg x="14" y="7" overflow="visible" class="is-warn" { circle.o r="4" {} } },
        ),
        ("signal", key_mark("is-run", DIAMOND, "")),
        ("update", key_mark("is-run", DIAMOND, "o")),
        ("timer fires", key_mark("is-off", HOURGLASS, "")),
    ];
    html! { p.key { @for (name, shape) in entries { span { svg.track aria-hidden="true" { (shape) } (name) } } } }
}

pub(crate) fn key_mark(class: &str, path: &str, path_class: &str) -> Html {
    html! {
        svg x="14" y="7" overflow="visible" class=(class) {
            path class=[(!path_class.is_empty()).then_some(path_class)] d=(path) {}
        }
    }
}
