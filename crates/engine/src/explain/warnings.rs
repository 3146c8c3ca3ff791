//! What the small SDK reports beside the course of a run: its warnings, and signals that the code
//! has not read. People often read only the first line, so that has them, whatever else it says.

use proto::steadfast::api::v1::Level;

use super::Finding;
use super::context::ExplainContext;
use super::words::{Target, Words, say};
use super::workflow::Workflow;
use crate::workflows::workflow::state::warnings::{Warning, Warnings};

/// The signals that a sentence names.
const NAMED_MAX: usize = 3;

/// Whether [`add`] has something to say.
pub(super) fn any(workflow: &Workflow, context: &ExplainContext) -> bool {
    workflow.warnings.is_some() || !unread_signals(context).is_empty()
}

pub(super) fn add(finding: &mut Finding, workflow: &Workflow, context: &ExplainContext) {
    add_unread(finding, unread_signals(context));
    if let Some(warnings) = &workflow.warnings {
        add_recorded(finding, warnings);
    }
}

/// The advice for a signal that the code has not taken.
pub(super) fn misspelt() -> Words {
    say("Was its name misspelt?").strong().text(
        " Send it again under the right name. If the name was right, do not: the worker keeps \
         the signal until the code handles it, and it would arrive twice.",
    )
}

fn unread_signals(context: &ExplainContext) -> &[String] {
    context.code.as_ref().and_then(|code| code.unread_signals.as_deref()).unwrap_or_default()
}

fn add_unread(finding: &mut Finding, names: &[String]) {
    let Some((first, others)) = names.split_first() else { return };
    let noun = if others.is_empty() { "signal" } else { "signals" };
    let mut words = say(&format!("It has received the {noun} ")).code(first);
    for name in others.iter().take(NAMED_MAX - 1) {
        words = words.text(", ").code(name);
    }
    if names.len() > NAMED_MAX {
        words = words.text(format!(" and {} more", names.len() - NAMED_MAX));
    }
    append(finding, words.text(", which its code has not read."));
    let kept = "A signal stays unread until the code waits for its name, or has a handler for it.";
    finding.evidence.push((Level::Warning, say(kept)));
    finding.next_steps.push((misspelt(), None));
}

fn add_recorded(finding: &mut Finding, warnings: &Warnings) {
    let Some((last, earlier)) = warnings.latest.split_first() else { return };
    let lead = match warnings.count {
        1 => "Its worker has recorded a warning: ".to_owned(),
        count => format!("Its worker has recorded {count} warnings. The last one: "),
    };
    append(finding, quote(&lead, last).text("."));
    let event = say("The warning is ").text(format!("event {}", last.event_id));
    let event = event.link(Target::EventId(last.event_id)).text(" of its history.");
    finding.evidence.push((Level::Warning, event));
    for warning in earlier {
        let words = quote("An earlier warning: ", warning).link(Target::EventId(warning.event_id));
        finding.evidence.push((Level::Warning, words.text(".")));
    }
    let check = say("Check whether work was left undone.").strong();
    finding.next_steps.push((check.text(" Then fix the cause of the warning."), None));
    if finding.detail.is_empty() {
        finding.detail = "has a warning".to_owned();
    }
}

fn quote(lead: &str, warning: &Warning) -> Words {
    say(lead).code(warning.message.trim_end_matches('.'))
}

fn append(finding: &mut Finding, words: Words) {
    finding.sentence = std::mem::take(&mut finding.sentence).text(" ").words(words);
}
