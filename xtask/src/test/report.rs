//! The verdict on each suite, and the last lines of a run.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::environment;
use super::output::{self, Findings};

/// A CI system may keep only the end of the output, so a failure repeats this many lines of its log.
const LINES_REPEATED: usize = 60;
/// It also repeats the first lines of the first Rust tests that have failed.
const TESTS_REPEATED: usize = 4;
const LINES_OF_TEST: usize = 20;

/// `tests/shared/needs.py` gives the same reason.
const NEEDS_LINUX: &str = "it needs Linux";

pub(super) struct Outcome {
    pub(super) name: &'static str,
    /// `None` if the suite has not run.
    time: Option<Duration>,
    pub(super) failure: Option<String>,
    findings: Findings,
}

impl Outcome {
    /// `failure` says how the command has failed, if it has.
    pub(super) fn read(
        name: &'static str,
        time: Duration,
        failure: Option<String>,
        log: &Path,
    ) -> Self {
        let (output, failure) = match fs::read(log) {
            Ok(bytes) => (String::from_utf8_lossy(&bytes).into_owned(), failure),
            Err(error) => (String::new(), Some(format!("cannot read its log: {error}"))),
        };
        let findings = output::scan(&output);
        let failure = failure.or_else(|| objection(&findings, environment::is_ci()));
        let failure =
            failure.map(|why| format!("{why}. The end of {}:{}", log.display(), excerpt(&output)));
        Self { name, time: Some(time), failure, findings }
    }

    pub(super) fn needs_linux(name: &'static str) -> Self {
        let findings = Findings { skips: vec![NEEDS_LINUX.to_owned()], ..Findings::default() };
        Self { name, time: None, failure: None, findings }
    }

    pub(super) fn lacks_build(name: &'static str, build: &str) -> Self {
        let failure = Some(format!("it has not run, because {build} has failed"));
        Self { name, time: None, failure, findings: Findings::default() }
    }

    pub(super) fn has_avoidable_skip(&self) -> bool {
        has_avoidable_skip(&self.findings)
    }

    fn verdict(&self) -> &'static str {
        match (&self.failure, self.time) {
            (Some(_), _) => "FAILED",
            (None, Some(_)) => "passed",
            (None, None) => "skipped",
        }
    }

    pub(super) fn headline(&self) -> String {
        format!("{}: {} after {}", self.name, self.verdict(), clock(self.time.unwrap_or_default()))
    }

    fn row(&self) -> String {
        let time = self.time.map(clock).unwrap_or_default();
        let cases = self.findings.passed.filter(|_| self.failure.is_none());
        let cases = cases.map(|count| format!(" {count:>5} cases")).unwrap_or_default();
        format!("{:<28} {time:>7}  {}{cases}", self.name, self.verdict())
    }
}

/// Why a suite has not passed, although its command has succeeded.
fn objection(findings: &Findings, is_ci: bool) -> Option<String> {
    if findings.passed == Some(0) {
        return Some("it has run no test".to_owned());
    }
    (is_ci && has_avoidable_skip(findings)).then(|| "in CI, a skip is a failure".to_owned())
}

fn has_avoidable_skip(findings: &Findings) -> bool {
    findings.skips.iter().any(|skip| !is_for_another_system(skip))
}

fn is_for_another_system(skip: &str) -> bool {
    !cfg!(target_os = "linux") && skip.ends_with(NEEDS_LINUX)
}

/// The end of a log, and then its failed Rust tests. Cargo goes on after them, so the end says little else.
fn excerpt(output: &str) -> String {
    let failed = output::failed_tests(output);
    let kept = if failed.is_empty() { LINES_REPEATED } else { LINES_OF_TEST };
    let skipped = output.lines().count().saturating_sub(kept);
    let mut text = indented(output.lines().skip(skipped));
    for test in failed.iter().take(TESTS_REPEATED) {
        let lines = indented(test.lines.iter().copied().take(LINES_OF_TEST));
        text += &format!("\n  {} has failed:{lines}", test.name);
    }
    if failed.len() > TESTS_REPEATED {
        text += &format!("\n  {} tests have failed in all", failed.len());
    }
    text
}

fn indented<'o>(lines: impl Iterator<Item = &'o str>) -> String {
    lines.map(|line| format!("\n    {line:.400}")).collect()
}

/// Minutes and seconds.
fn clock(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

/// The failures, the time of each suite, each skip and each repeat, and the sum.
pub(super) fn summary(outcomes: &[Outcome], build_time: Duration, test_time: Duration) -> String {
    let mut lines = vec![String::new()];
    for outcome in outcomes {
        lines.extend(outcome.failure.iter().map(|why| format!("{} FAILED: {why}\n", outcome.name)));
    }
    lines.extend(outcomes.iter().map(Outcome::row));
    for Outcome { name, findings, .. } in outcomes {
        lines.extend(findings.skips.iter().map(|skip| format!("skipped in {name}: {skip}")));
        lines.extend(findings.repeats.iter().map(|repeat| format!("repeated in {name}: {repeat}")));
    }
    let skips: usize = outcomes.iter().map(|outcome| outcome.findings.skips.len()).sum();
    let repeats: usize = outcomes.iter().map(|outcome| outcome.findings.repeats.len()).sum();
    lines.push(format!(
        "build: {}, tests: {}, skips: {skips}, repeats: {repeats}",
        clock(build_time),
        clock(test_time)
    ));
    let count = |verdict| outcomes.iter().filter(|outcome| outcome.verdict() == verdict).count();
    lines.push(format!("suites: {} passed, {} failed", count("passed"), count("FAILED")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "SKIPPED a: no helm\nREPEATED b: too late\n3 passed, 1 skipped in 2s";

    #[test]
    fn a_skip_fails_only_in_ci() {
        assert!(objection(&output::scan(OUTPUT), true).is_some());
        assert!(objection(&output::scan(OUTPUT), false).is_none());
    }

    #[test]
    fn a_filter_that_matches_nothing_fails() {
        assert!(objection(&output::scan("test result: ok. 0 passed; 0 failed"), false).is_some());
    }

    #[test]
    fn a_failed_rust_test_is_shown_from_its_panic_on() {
        let failure = "failures:\n\n---- a::b stdout ----\nseed 1\n\nthread 'a::b' (7) panicked at a.rs:1:2:\n\
            it is lost\n\nfailures:\n    a::b\n";
        let later = "test c ... ok\n".repeat(100);
        let expected = "
    test c ... ok
  a::b has failed:
    thread 'a::b' (7) panicked at a.rs:1:2:
    it is lost
    seed 1";
        let excerpt = excerpt(&format!("{failure}{later}"));
        assert!(excerpt.ends_with(expected), "{excerpt}");
    }

    #[test]
    fn many_long_failures_are_cut() {
        let failure = format!("---- a stdout ----\n{}", "line\n".repeat(500));
        let excerpt = excerpt(&failure.repeat(9));
        assert_eq!(excerpt.matches("line").count(), (TESTS_REPEATED + 1) * LINES_OF_TEST);
        assert!(excerpt.ends_with("\n  9 tests have failed in all"), "{excerpt}");
    }

    #[test]
    fn the_last_lines_have_each_time_skip_and_repeat() {
        let time = Duration::from_secs(65);
        let outcome = |name, failure, output| Outcome {
            name,
            time: Some(time),
            failure,
            findings: output::scan(output),
        };
        let outcomes = [outcome("wire", None, OUTPUT), outcome("ui", Some("why".to_owned()), "")];
        let expected = "
ui FAILED: why

wire                            1:05  passed     3 cases
ui                              1:05  FAILED
skipped in wire: a: no helm
repeated in wire: b: too late
build: 1:05, tests: 2:10, skips: 1, repeats: 1
suites: 1 passed, 1 failed";
        assert_eq!(summary(&outcomes, time, 2 * time), expected);
    }
}
