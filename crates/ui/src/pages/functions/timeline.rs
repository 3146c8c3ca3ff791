//! The steps of a run and their attempts on a time axis, with the marks of a workflow's timeline.

use crate::kit::component::chart::percent;
use crate::kit::component::count::{since, until};
use crate::kit::component::run_log::RunLog;
use crate::kit::component::{icon, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span_between, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::function_step::Kind;
use proto::steadfast::api::v1::{Condition, FunctionRun, FunctionStep};

use super::data::{Data, unwrapped};
use super::step::{self, anchor, condition, next_attempt};
use crate::pages::workflow::axis::{Axis, LabelKind};
use crate::pages::workflow::timeline::{CROSS, HOURGLASS, bar, key_mark, mark};

/// A page shows this many steps: the last ones, or those up to the parameter `until`.
const STEPS_MAX: usize = 50;
const NAME_CHARACTERS: usize = 100;
const HINT_CHARACTERS: usize = 40;

pub(super) struct Timeline<'t> {
    pub(super) view: &'t View,
    pub(super) values: &'t Values,
    pub(super) data: &'t Data<'t>,
    pub(super) run: &'t FunctionRun,
    pub(super) log: &'t RunLog,
}

impl Timeline<'_> {
    fn end(&self) -> Timestamp {
        time(self.run.close_time.as_ref()).unwrap_or(self.view.now)
    }

    pub(super) fn show(&self) -> Html {
        let all = step::all(self.run);
        let end = self.values.parsed::<usize>("until").unwrap_or(usize::MAX).min(all.len());
        let (first, to_scale) = (end.saturating_sub(STEPS_MAX), self.values.raw("scale") == "true");
        let (steps, change) = (&all[first..end], |name, value: &str| {
            self.values.changed(&[(name, value), ("whole", "")], "steps")
        });
        if steps.is_empty() {
            return html! {};
        }
        let axis =
            Axis::new(self.moments(steps, (first == 0, end == all.len())), self.end(), to_scale);
        // The step that needs attention is open from the start.
        let asks = |step: &&FunctionStep| {
            matches!(
                condition(self.run, step),
                Condition::Stuck | Condition::Retrying | Condition::Failed
            )
        };
        let opened = steps
            .iter()
            .find(|step| !step.id.is_empty() && step.id == self.values.raw("whole"))
            .or(steps.iter().rev().find(asks));
        html! {
            h2 id="steps" { "Steps" @if steps.len() < all.len() { " " span.soft { (number(first as i64 + 1)) " to " (number(end as i64)) " of " (number(all.len() as i64)) } } }
            div.tl tabindex="0" role="group" aria-label="Steps on a time axis" {
                div.tl-in {
                    (self.grid(&axis, end == all.len()))
                    @for step in steps { (self.row(&axis, step, opened.is_some_and(|opened| std::ptr::eq(opened, step)))) }
                }
            }
            p.key {
                (key())
                @if first > 0 { a href=(change("until", &first.to_string())) { "Earlier steps" } }
                @if end < all.len() { a href=(change("until", &(end + STEPS_MAX).to_string())) { "Later steps" } }
                @if axis.folds().next().is_some() { span { "Long waits are folded. " a href=(change("scale", "true")) { "Show to scale" } } }
                @else if to_scale { a href=(change("scale", "")) { "Fold long waits" } }
            }
        }
    }

    /// What the axis must have room for. It has the ends of the run if the page has its first and its last step.
    fn moments(
        &self,
        steps: &[FunctionStep],
        (has_first, has_last): (bool, bool),
    ) -> Vec<Timestamp> {
        let of_run = [
            time(self.run.create_time.as_ref()).filter(|_| has_first),
            has_last.then(|| self.end()),
        ];
        let mut moments = Vec::from_iter(of_run.into_iter().flatten());
        for step in steps {
            let due =
                step.due_time.filter(|_| step.end_time.is_none() && self.run.close_time.is_none());
            let attempts =
                step.attempts.iter().flat_map(|attempt| [attempt.begin_time, attempt.end_time]);
            moments.extend(
                [step.begin_time, step.end_time, due]
                    .into_iter()
                    .chain(attempts)
                    .filter_map(|at| time(at.as_ref())),
            );
            moments.extend(next_attempt(self.run, step));
        }
        moments
    }

    fn grid(&self, axis: &Axis, has_end: bool) -> Html {
        let ended = if self.run.close_time.is_some() { "ended " } else { "" };
        let labels = axis.labels(
            &self.view.zone,
            self.end(),
            format!("{ended}{}", self.view.when(self.end())),
        );
        html! {
            svg.tl-grid aria-hidden="true" {
                @for fold in axis.folds() { rect.fold x=(percent(fold.x)) width=(percent(fold.width)) height="100%" {} }
                @for (label, class) in labels.iter().filter(|(label, _)| has_end || label.kind != LabelKind::End) {
                    @let (x, now) = (percent(label.x), (label.kind == LabelKind::End).then_some("now"));
                    g class=(class) {
                        @if label.kind != LabelKind::Fold { line class=[now] x1=(x) x2=(x) y1="24" y2="100%" {} }
                        text class=[now] x=(x) y="18" dx=(if label.is_before() { -3 } else { 3 }) text-anchor=[label.is_before().then_some("end")] { (label.text) }
                    }
                }
            }
        }
    }

    fn row(&self, axis: &Axis, step: &FunctionStep, is_opened: bool) -> Html {
        let condition = condition(self.run, step);
        // A row has a colour only if somebody should look at it.
        let class =
            if matches!(condition, Condition::Retrying | Condition::Stuck | Condition::Failed) {
                style(condition).class
            } else {
                ""
            };
        let kind = match step.kind() {
            _ if step.id.is_empty() => "k-code",
            Kind::Unspecified | Kind::Run | Kind::Fetch => "k-act",
            Kind::Sleep => "k-timer",
            Kind::WaitForEvent | Kind::WaitForSignal => "k-signal",
            Kind::Invoke => "k-child",
        };
        let result = if step.has_failed || step.kind() == Kind::Sleep {
            ""
        } else {
            unwrapped(&step.result_json)
        };
        let hint = if step.target.is_empty() { result } else { &step.target };
        html! {
            details.step id=(anchor(step)) open[is_opened] {
                summary {
                    span class={ "step-name " (class) } {
                        (icon(kind))
                        span { b { (text::cut(&step.name, NAME_CHARACTERS)) } " " small { (text::cut(hint, HINT_CHARACTERS)) } }
                        em { (self.word(step, condition)) }
                    }
                    svg.track role="img" aria-label=(style(condition).word) { g { (self.track(axis, step, condition)) } }
                }
                div.step-in.flow { (step::detail(self.view, self.data, self.run, step)) (self.log.of_step(self.view, &step.name, &step.id)) }
            }
        }
    }

    fn word(&self, step: &FunctionStep, condition: Condition) -> Html {
        let began = time(step.begin_time.as_ref()).unwrap_or(self.view.now);
        let failures = counted(step.failed_attempts.into(), "failed attempt");
        html! {
            @match (condition, time(step.end_time.as_ref())) {
                _ if step.is_kept => "kept",
                (Condition::Completed, _) if step.failed_attempts > 0 => (failures),
                (Condition::Completed, Some(ended)) => (span_between(began, ended)),
                (Condition::Running, _) => { "running " (since(self.view, began)) },
                (Condition::Canceled, _) => "left open",
                (Condition::Waiting, _) if step.kind() == Kind::Sleep => (until(self.view, time(step.due_time.as_ref()).unwrap_or(began))),
                _ => { (style(condition).word.to_lowercase()) @if step.failed_attempts > 1 { ", " (counted(step.failed_attempts.into(), "attempt")) } },
            }
        }
    }

    fn track(&self, axis: &Axis, step: &FunctionStep, condition: Condition) -> Html {
        let at = |wire: &Option<proto::Timestamp>| time(wire.as_ref()).map(|time| axis.x(time));
        let (from, to) = (
            at(&step.begin_time).unwrap_or_default(),
            at(&step.end_time).unwrap_or(axis.x(self.end())),
        );
        let due = time(step.due_time.as_ref())
            .filter(|_| step.end_time.is_none() && self.run.close_time.is_none());
        let (style, next) = (style(condition), next_attempt(self.run, step));
        // Its last attempt began when that was due, or later.
        let last_began = step
            .attempts
            .last()
            .map_or(Some(from), |last| at(&last.retry_time).map(|retry| retry.max(from)));
        html! {
            @for attempt in &step.attempts {
                @let (began, failed) = (at(&attempt.begin_time).unwrap_or(from), at(&attempt.end_time).unwrap_or(from));
                @if let Some(retry) = at(&attempt.retry_time) { line.gap x1=(percent(failed)) x2=(percent(retry)) y1="16" y2="16" {} }
                @if failed - began >= 0.5 { (bar(began, failed, "is-bad o", &format!("Attempt {}", attempt.attempt))) }
                (mark(failed, "is-bad", CROSS, "x", &format!("Attempt {} has failed", attempt.attempt)))
            }
            @if let Some(next) = next {
                svg x=(percent(axis.x(next))) y="16" overflow="visible" class="is-warn" { circle.o r="4" {} title { "Next attempt" } }
            } @else if step.kind() == Kind::Sleep {
                @let end = due.map_or(to, |due| axis.x(due));
                line x1=(percent(from)) x2=(percent(end)) y1="16" y2="16" {}
                (mark(end, "is-off", HOURGLASS, if step.end_time.is_some() { "" } else { "o" }, style.word))
            } @else if let Some(began) = last_began.filter(|began| *began <= to) {
                @let is_work = matches!(step.kind(), Kind::Run | Kind::Fetch) && !step.is_kept;
                (bar(began, to, &format!("{}{}", style.class, if is_work { "" } else { " o" }), style.word))
                @if step.has_failed { (mark(to, "is-bad", CROSS, "x", "")) }
                @if let Some(due) = due { (mark(axis.x(due), "is-off", HOURGLASS, "o", &format!("Times out {}", self.view.when(due)))) }
            }
        }
    }
}

/// What the marks mean.
fn key() -> Html {
    let entries = [
        ("completed", html! { rect.is-ok x="2" y="3" width="22" height="8" {} }),
        ("waits", html! { rect.is-off.o x="2" y="3" width="22" height="8" {} }),
        ("attempt failed", key_mark("is-bad", CROSS, "x")),
        ("backoff", html! { line.gap.is-off x1="0" x2="28" y1="7" y2="7" {} }),
        (
            "next attempt",
            html! { svg x="14" y="7" overflow="visible" class="is-warn" { circle.o r="4" {} } },
        ),
        ("sleep ends, or timeout", key_mark("is-off", HOURGLASS, "")),
    ];
    html! { @for (name, shape) in entries { span { svg.track aria-hidden="true" { (shape) } (name) } } }
}
