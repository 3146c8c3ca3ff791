//! `runbook`: the pages of docs/operate/runbooks. It needs no server.

use runbooks::Runbook;

use super::{Effect, Tool};
use crate::arguments::{Parameter, Type, letters};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, object};

pub(super) const TOOL: Tool = Tool {
    name: "runbook",
    title: "Read a runbook",
    description: "How to find the cause of one kind of problem, mend it and prevent it. why and needs_attention name the runbook.",
    effect: Effect::Reads,
    parameters: &[Parameter(
        "name",
        Type::Text,
        "Such as stuck-jobs. Without it, the list of all.",
    )],
    required: &[],
    run: |call| Box::pin(std::future::ready(runbook(call))),
};

fn runbook(call: &Call) -> Answer {
    let wanted = letters(call.arguments.get("name").trim_end_matches(".md"));
    let markdown = match Runbook::ALL.into_iter().find(|it| letters(it.name()) == wanted) {
        Some(found) => found.markdown(),
        None if wanted.is_empty() => Runbook::INDEX,
        None => {
            let names = Runbook::ALL.map(Runbook::name).join(", ");
            return Err(Error::own(format!("`name` must be one of {names}.")));
        }
    };
    Ok(object! { "markdown": Json::Own(without_comments(markdown)) })
}

/// The part that says what to do. Some runbooks have that in their table of causes.
pub(super) fn remedy(runbook: Runbook) -> String {
    let markdown = runbook.markdown();
    let begin = ["## What to do", "## Find the cause"].into_iter().find_map(|it| markdown.find(it));
    let rest = &markdown[begin.unwrap_or(0)..];
    without_comments(rest.split("## Check that it worked").next().unwrap_or(rest).trim_end())
}

/// The comments name commands for the tests.
fn without_comments(markdown: &str) -> String {
    markdown.split_inclusive('\n').filter(|line| !line.starts_with("<!--")).collect()
}
