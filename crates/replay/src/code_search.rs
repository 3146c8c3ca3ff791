//! Looks for the place of a change in the source files, if the worker cannot tell it. Python's stack traces end before the workflow's
//! code, and a codec encrypts those of any SDK.

use std::collections::VecDeque;
use std::fs;
use std::path::PathBuf;

use proto::temporal::api::enums::v1::CommandType;

use crate::step::Step;

const ENTRIES_MAX: usize = 20_000;
const SKIPPED: [&str; 9] =
    ["node_modules", "site-packages", "venv", "vendor", "target", "dist", "build", "test", "tests"];

/// The first line of the workflow that names the step, or else its definition. Files near the first root come first.
pub(crate) fn find(
    roots: &[PathBuf],
    extensions: &[&str],
    workflow_type: &str,
    step: Option<&Step>,
) -> Option<String> {
    let mut waiting = VecDeque::from_iter(roots.iter().cloned());
    for _ in 0..ENTRIES_MAX {
        let path = waiting.pop_front()?;
        let mut children = Vec::from_iter(fs::read_dir(&path).into_iter().flatten().flatten());
        children.retain(|it| {
            it.file_name()
                .to_str()
                .is_some_and(|name| !name.starts_with('.') && !SKIPPED.contains(&name))
        });
        children.sort_by_key(fs::DirEntry::file_name);
        waiting.extend(children.iter().map(fs::DirEntry::path));
        let is_source =
            path.extension().is_some_and(|it| extensions.iter().any(|known| it == *known))
                && path.is_file();
        let code = is_source.then(|| fs::read_to_string(&path).ok()).flatten();
        if let Some(line) = code.and_then(|code| line_in(&code, workflow_type, step)) {
            let file = path.strip_prefix(".").unwrap_or(&path).display();
            return Some(format!("probably {file}:{line}"));
        }
    }
    None
}

fn line_in(code: &str, workflow_type: &str, step: Option<&Step>) -> Option<usize> {
    let lines = Vec::from_iter(code.lines());
    let is_decorated = |at: usize| {
        lines[at.saturating_sub(2)..=at].iter().any(|line| line.contains("workflow.defn"))
    };
    let has_keyword = |line: &str| {
        ["function ", "func ", "implements "]
            .iter()
            .any(|word| line.contains(&format!("{word}{workflow_type}")))
    };
    let defines = |at: &usize| {
        has_word(lines[*at], workflow_type) && (is_decorated(*at) || has_keyword(lines[*at]))
    };
    let start = (0..lines.len()).find(defines)?;
    let name =
        step.map(|step| if step.kind == CommandType::StartTimer { "sleep" } else { &step.name });
    let call = name.and_then(|name| (start + 1..lines.len()).find(|at| has_word(lines[*at], name)));
    Some(call.unwrap_or(start) + 1)
}

/// Java and Go capitalise the names of activities, so case does not matter.
fn has_word(line: &str, word: &str) -> bool {
    let mut words =
        line.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '-'));
    !word.is_empty() && words.any(|it| it.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_finds_the_call_in_the_workflow_and_not_the_activity_or_a_model() {
        let code = "class Order: pass\ndef charge(): pass\n@workflow.defn(name='Order')\nclass Flow:\n  recharge()\n  run(charge)";
        let charge = Step::new(CommandType::ScheduleActivityTask, "charge");
        assert_eq!(line_in(code, "Order", Some(&charge)), Some(6));
        assert_eq!(line_in(code, "Order", None), Some(3));
        assert_eq!(line_in(code, "Refund", Some(&charge)), None);
    }
}
