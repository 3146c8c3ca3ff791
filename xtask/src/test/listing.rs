//! The table as text, for people and for other programs.

use super::suite::Suite;
use super::table::SUITES;

/// `tests/harness/test_tiers.py` reads the first two lines of each entry.
pub(crate) fn text() -> String {
    Vec::from_iter(SUITES.iter().map(entry)).join("\n")
}

fn entry(suite: &Suite) -> String {
    let needs = Vec::from_iter(suite.needs.iter().map(|need| need.name)).join(", ");
    let needs = if needs.is_empty() { needs } else { format!(", needs {needs}") };
    let mut lines = vec![format!("{} ({}{needs})", suite.name, suite.tier.name())];
    lines.push(suite.command.to_owned());
    lines.extend(suite.build.map(|build| format!("after {}: {}", build.name, build.command)));
    if !suite.paths.is_empty() {
        lines.push(format!("paths: {}", suite.paths.join(" ")));
    }
    lines.join("\n    ")
}
