//! `steadfast runbook`: prints a runbook. It needs no server, so it also helps when none starts.

use ui::Runbook;

use super::error::{Result, user_error};

/// The runbook of this name as Markdown, or the list of all.
pub(super) fn text(name: Option<&str>) -> Result<String> {
    let markdown = match name.map(|name| name.trim_end_matches(".md")) {
        None | Some("README") => Runbook::INDEX,
        Some(name) => Runbook::named(name).map(Runbook::markdown).ok_or_else(|| {
            let names = Runbook::ALL.map(Runbook::name).join(", ");
            user_error!("there is no runbook {name:?}; there are: {names}")
        })?,
    };
    // The comments name commands for the tests.
    Ok(markdown.split_inclusive('\n').filter(|line| !line.starts_with("<!--")).collect())
}

/// The command that prints a runbook.
pub(super) fn command(runbook: Runbook) -> String {
    format!("steadfast runbook {}", runbook.name())
}
