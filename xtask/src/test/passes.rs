//! Remembers which suites have passed on the same inputs.
//!
//! A pass is an empty file, `target/test-passes/KEY/SUITE`. It exists or it does not, so a kill cannot leave half a record.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use super::git::Repository;
use super::inputs::{Inputs, Settings};
use super::needs;
use super::report::Outcome;
use super::suite::Suite;

const FOLDER: &str = "target/test-passes";

pub(super) struct Passes {
    pub(super) inputs: Inputs,
    folder: PathBuf,
    /// The suites whose passes count.
    suites: Vec<&'static Suite>,
}

impl Passes {
    pub(super) fn open(
        repository: Repository,
        settings: Settings,
        suites: Vec<&'static Suite>,
    ) -> Result<Self, String> {
        let folders = repository.root.join(FOLDER);
        let inputs = Inputs::read(repository, settings)?;
        Ok(Self { folder: folders.join(&inputs.key), inputs, suites })
    }

    pub(super) fn remaining(&self) -> Vec<&'static Suite> {
        self.suites.iter().copied().filter(|it| !self.folder.join(it.name).is_file()).collect()
    }

    pub(super) fn forget_all(&self) -> Result<(), String> {
        self.explain(unless_absent(fs::remove_dir_all(&self.folder)))
    }

    /// A failure takes an earlier pass back. The error says why the outcome is not remembered.
    pub(super) fn record(&self, outcome: &Outcome) -> Result<(), String> {
        if self.suites.iter().all(|suite| suite.name != outcome.name) {
            return Ok(());
        }
        self.inputs.check_unchanged()?;
        let file = self.folder.join(outcome.name);
        if outcome.failure.is_some() {
            return self.explain(unless_absent(fs::remove_file(file)));
        }
        if outcome.has_avoidable_skip() {
            return Err("it has skipped cases".to_owned());
        }
        self.explain(fs::create_dir_all(file.parent().unwrap_or(&self.folder)))?;
        self.explain(fs::write(file, ""))
    }

    /// How many suites have passed, and the names of the others.
    pub(super) fn progress(&self) -> String {
        let remaining = self.remaining();
        let total = self.suites.len();
        let passed = total - remaining.len();
        let mut text =
            format!("== {passed} of {total} suites have passed on {}", self.inputs.description);
        let (here, elsewhere): (Vec<_>, Vec<_>) =
            remaining.into_iter().partition(|suite| needs::can_run_here(suite));
        for (title, suites) in [("remaining", here), ("remaining, and only for Linux", elsewhere)] {
            if !suites.is_empty() {
                let names = Vec::from_iter(suites.iter().map(|suite| suite.name));
                text += &format!("\n== {title}: {}", names.join(" "));
            }
        }
        text
    }

    fn explain(&self, result: io::Result<()>) -> Result<(), String> {
        result.map_err(|error| format!("{}: {error}", self.folder.display()))
    }
}

fn unless_absent(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::test::suite;

    fn open(repository: &Repository) -> Passes {
        let suites = suite::choose(&["wire", "lint/tidy"]).unwrap();
        Passes::open(Repository::open(&repository.root).unwrap(), Settings::default(), suites)
            .unwrap()
    }

    fn remaining(repository: &Repository) -> Vec<&'static str> {
        open(repository).remaining().iter().map(|suite| suite.name).collect()
    }

    fn pass(repository: &Repository, name: &'static str, output: &str) -> Outcome {
        repository.write("target/log", output);
        Outcome::read(name, Duration::ZERO, None, &repository.root.join("target/log"))
    }

    #[test]
    #[ignore = "needs git"]
    fn a_pass_counts_until_a_failure_or_a_fresh_start() {
        let repository = Repository::scratch("passes", &[]);
        let passes = open(&repository);
        passes.record(&pass(&repository, "lint/tidy", "")).unwrap();
        let commit = repository.commit("HEAD").unwrap();
        let expected =
            format!("== 1 of 2 suites have passed on commit {commit:.8}\n== remaining: wire");
        assert_eq!(open(&repository).progress(), expected);

        passes.record(&pass(&repository, "wire", "3 passed")).unwrap();
        passes.record(&Outcome::lacks_build("lint/tidy", "build")).unwrap();
        assert_eq!(remaining(&repository), ["lint/tidy"]);
        passes.forget_all().unwrap();
        assert_eq!(remaining(&repository), ["wire", "lint/tidy"]);
    }

    #[test]
    #[ignore = "needs git"]
    fn a_pass_counts_only_for_its_own_files() {
        let repository = Repository::scratch("own-files", &["a"]);
        let passes = open(&repository);
        passes.record(&pass(&repository, "wire", "")).unwrap();
        repository.write("a", "edited");
        let refusal = passes.record(&pass(&repository, "lint/tidy", "")).unwrap_err();
        assert_eq!(refusal, "a has changed during the run");
        assert_eq!(remaining(&repository), ["wire", "lint/tidy"]);
        repository.write("a", "a");
        assert_eq!(remaining(&repository), ["lint/tidy"]);
    }

    #[test]
    #[ignore = "needs git"]
    fn a_suite_with_skipped_cases_remains() {
        let repository = Repository::scratch("skips", &[]);
        let mut outcome = pass(&repository, "wire", "SKIPPED a: no helm\n3 passed");
        // In CI, the skip has made it a failure.
        outcome.failure = None;
        assert_eq!(open(&repository).record(&outcome).unwrap_err(), "it has skipped cases");
        assert_eq!(remaining(&repository), ["wire", "lint/tidy"]);
    }
}
