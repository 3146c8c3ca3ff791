//! What to do about a workflow that has failed, timed out or was terminated: continue it, or start over.

use proto::steadfast::api::v1::{Action, ActionKind, Level};

use super::context::ExplainContext;
use super::words::{Words, plain, say, workflow as link};
use super::{Finding, action};
use crate::workflows::continuation::{Plan, Risk};

/// How many steps a sentence names.
const NAMED_MAX: usize = 5;

#[derive(Clone, Debug, Default)]
pub enum Continuable {
    /// Its history was not read.
    #[default]
    Unknown,
    HasLaterRun,
    By(Plan),
}

/// "`a`, `b` and `c`"
fn listed(names: &[String]) -> Words {
    let shown = &names[..names.len().min(NAMED_MAX)];
    let words = shown.iter().enumerate().fold(Words::default(), |words, (index, name)| {
        let separator = match index {
            0 => "",
            _ if index + 1 == names.len() => " and ",
            _ => ", ",
        };
        words.text(separator).code(name)
    });
    words.text(if shown.len() < names.len() { " and more" } else { "" })
}

pub(super) fn later_work(names: &[String]) -> Words {
    let began = say("Work began after the failure, and may have undone earlier steps: ");
    began.words(listed(names)).text(".")
}

/// Says that the work with these names began after a failure.
pub fn may_have_undone(names: &[String]) -> String {
    plain(&later_work(names).end(), &jiff::tz::TimeZone::UTC)
}

impl Risk {
    fn words(&self) -> Words {
        match self {
            Self::LaterWork(names) => later_work(names),
            Self::Repeats(names) => say("To continue would repeat steps that have succeeded: ")
                .words(listed(names))
                .text("."),
            Self::Parent(id) => {
                let parent = say("Its parent ").words(Words::default().code(id).link(link(id, "")));
                parent.text(" has got this failure, and would not get a later result.")
            }
        }
    }

    pub fn text(&self) -> String {
        plain(&self.words().end(), &jiff::tz::TimeZone::UTC)
    }
}

/// Adds the ways to get the work done. `start_over` is the advice if the run cannot be continued.
pub(super) fn advise(finding: Finding, start_over: &str, context: &ExplainContext) -> Finding {
    let again = |finding: Finding, advice: &str| {
        finding.can(
            say(advice).strong().text(" Every step runs again."),
            action(ActionKind::StartAgain, ""),
        )
    };
    match &context.continuable {
        Continuable::Unknown => again(finding, start_over),
        Continuable::HasLaterRun => {
            finding.todo(say("Look at the latest run of this workflow id, which has taken over."))
        }
        Continuable::By(Plan { risk: Some(risk @ Risk::Parent(_)), .. }) => finding
            .know(Level::Warning, risk.words())
            .todo(say("Then look at its parent.").strong()),
        Continuable::By(Plan { risk: Some(risk), .. }) => {
            again(finding.know(Level::Warning, risk.words()), start_over)
        }
        Continuable::By(plan) => {
            let (advice, action) = continuation(plan);
            again(finding.can(advice, action), "Or start over.")
        }
    }
}

fn continuation(plan: &Plan) -> (Words, Action) {
    let Plan { step, repeated, .. } = plan;
    let advice = match step.as_str() {
        "" => say("Then continue after its last step."),
        step => say("Then continue from before ").code(step).text("."),
    };
    let advice = advice.strong().text(" The steps that have succeeded are kept.");
    let others =
        Vec::from_iter(repeated.iter().map(|it| it.name.clone()).filter(|name| name != step));
    let advice = match others.is_empty() {
        true => advice,
        false => advice.text(" Also unfinished, and run again: ").words(listed(&others)).text("."),
    };
    let advice = advice
        .text(if plan.repeats_child {
            " A child that runs again repeats all of its own steps."
        } else {
            ""
        })
        .text(if plan.repeats_inline {
            " A step that runs again gets a new idempotency key."
        } else {
            ""
        });
    let action = match plan.reset_before {
        Some(event_id) => Action { event_id, ..action(ActionKind::ResetWorkflow, step) },
        None => action(ActionKind::ContinueWorkflow, step),
    };
    (advice, action)
}
