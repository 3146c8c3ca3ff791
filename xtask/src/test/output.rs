//! Finds skips, repeats, failed Rust tests and the number of passed cases in the output of the test runners.

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Findings {
    /// `None` if no runner has printed a count, as with a linter.
    pub(super) passed: Option<u64>,
    pub(super) skips: Vec<String>,
    pub(super) repeats: Vec<String>,
}

pub(super) fn scan(output: &str) -> Findings {
    let mut findings = Findings::default();
    for line in output.lines().map(str::trim) {
        if let Some(repeat) = line.strip_prefix("REPEATED ") {
            findings.repeats.push(repeat.to_owned());
        } else if is_skip(line) {
            findings.skips.push(line.trim_start_matches("SKIPPED ").to_owned());
        } else if let Some(count) = passed(line) {
            *findings.passed.get_or_insert(0) += count;
        }
    }
    findings
}

pub(super) struct FailedTest<'o> {
    pub(super) name: &'o str,
    /// What it has printed from its first panic on, and then what came before.
    pub(super) lines: Vec<&'o str>,
}

/// Reads the sections `failures:` of cargo's tests.
pub(super) fn failed_tests(output: &str) -> Vec<FailedTest<'_>> {
    let mut tests = Vec::new();
    let mut rest = output.lines().filter(|line| !line.is_empty());
    while let Some(name) = rest.find_map(test_of_heading) {
        let is_own = |line: &&str| *line != "failures:" && test_of_heading(line).is_none();
        let mut lines = Vec::from_iter(rest.clone().take_while(is_own));
        let is_panic = |line: &&str| line.starts_with("thread '") && line.contains(" panicked at ");
        let panic = lines.iter().position(is_panic).unwrap_or(0);
        lines.rotate_left(panic);
        tests.push(FailedTest { name, lines });
    }
    tests
}

fn test_of_heading(line: &str) -> Option<&str> {
    line.strip_prefix("---- ")?.strip_suffix(" stdout ----")
}

/// An expected failure counts as a skip. An ignored Rust test does not, because another tier runs it.
fn is_skip(line: &str) -> bool {
    match words(line).as_slice() {
        // pytest, Go, and a case of Node.js
        ["SKIPPED" | "XFAIL" | "XPASS" | "﹣", ..] | ["---", "SKIP:", ..] => true,
        // The sums of Node.js, Bun and JUnit
        ["ℹ", "todo", count]
        | [count, "skip" | "todo"]
        | ["[", count, _, "skipped" | "aborted", "]"] => {
            count.parse().is_ok_and(|count: u64| count > 0)
        }
        _ => false,
    }
}

fn passed(line: &str) -> Option<u64> {
    match words(line).as_slice() {
        // cargo, pytest, Node.js, Bun and JUnit
        ["test", "result:", _, count, "passed;", ..]
        | [count, "passed" | "passed,", ..]
        | ["ℹ", "pass", count]
        | [count, "pass"]
        | ["[", count, "tests", "successful", "]"] => count.parse().ok(),
        // pytest, if it has skipped all cases
        [_, "skipped", "in", ..] | [_, "skipped,", ..] => Some(0),
        // Go
        ["---", "PASS:", ..] => Some(1),
        _ => None,
    }
}

fn words(line: &str) -> Vec<&str> {
    line.trim_matches('=').split_whitespace().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cases_of_each_runner_are_counted() {
        for output in [
            "test result: ok. 3 passed; 0 failed; 1 ignored\ntest result: ok. 4 passed; 0 failed",
            "7 passed, 2 deselected in 1.20s",
            "===== 7 passed in 1.20s =====",
            "ℹ tests 7\nℹ pass 7\nℹ skipped 0\nℹ todo 0",
            " 7 pass\n 0 fail",
            "[   0 tests skipped   ]\n[   7 tests successful  ]",
        ] {
            assert_eq!(scan(output), Findings { passed: Some(7), ..Findings::default() });
        }
        assert_eq!(scan("=== 2 skipped in 0.1s ===").passed, Some(0));
        assert_eq!(scan("All checks passed!"), Findings::default());
    }

    #[test]
    fn the_skips_of_each_runner_are_found() {
        for output in [
            "SKIPPED [1] test_chart.py:9: helm is missing",
            "XFAIL test_chart.py::test_it",
            "  ﹣ copies a queue (0.1ms) # no Redis",
            "ℹ todo 1",
            " 2 skip",
            "    --- SKIP: TestIt (0.00s)",
            "[   1 tests aborted   ]",
        ] {
            assert_eq!(scan(output).skips.len(), 1, "{output}");
        }
    }
}
