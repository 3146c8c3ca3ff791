//! The table as text, for people and for other programs.

use super::suite::{Suite, Tier};
use super::table::SUITES;

/// `tests/harness/test_tiers.py` reads the first two lines of each entry.
pub(crate) fn text() -> String {
    Vec::from_iter(SUITES.iter().map(entry)).join("\n")
}

/// The matrix of `.github/workflows/nightly.yml`, as a JSON array of names for `cargo xtask test`.
pub(crate) fn jobs() -> String {
    let quoted = Vec::from_iter(job_names().iter().map(|name| format!("\"{name}\"")));
    format!("[{}]", quoted.join(","))
}

/// Each job builds the server. That takes longer than most suites of the first two tiers, so each of these tiers is one job.
fn job_names() -> Vec<&'static str> {
    let nightly = SUITES.iter().filter(|suite| suite.tier == Tier::Nightly).map(|suite| suite.name);
    [Tier::Core.name(), Tier::Ci.name()].into_iter().chain(nightly).collect()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suite::choose;

    #[test]
    fn the_jobs_run_each_suite_of_the_tiers_once() {
        let names = |word| choose(&[word]).unwrap().into_iter().map(|suite| suite.name);
        let in_jobs = Vec::from_iter(job_names().into_iter().flat_map(names));
        assert_eq!(in_jobs, Vec::from_iter(names("all")));
        assert!(jobs().starts_with(r#"["core","ci","rust-nightly","#), "{}", jobs());
    }
}
