//! A row of the table of suites, and how the words of a command choose rows.

use std::time::Duration;

use super::needs::Need;
use super::pattern;
use super::table::SUITES;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// `cargo xtask test`: what anyone can run with the four toolchains.
    Core,
    /// What `.ci/run` adds: linters, and suites with services.
    Ci,
    /// What `cargo xtask test all` adds.
    Nightly,
    /// Not a tier of `test all`: the soak test, and cases of the tiers again, on the program of a release.
    OnRequest,
}

impl Tier {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Core => "core",
            Self::Ci => "ci",
            Self::Nightly => "nightly",
            Self::OnRequest => "on-request",
        }
    }
}

/// What may run beside a suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It takes one of the slots for suites that run side by side.
    Test,
    /// The same, but it also takes cargo's lock on the build folder.
    CargoTest,
    /// It measures no time, so it runs at the lowest priority and takes no slot. It needs no server, and may take cargo's lock.
    Background,
    /// It uses all cores, so nothing runs beside it.
    Exclusive,
}

pub(super) struct Suite {
    /// The part before a slash names a group.
    pub(super) name: &'static str,
    pub(super) tier: Tier,
    pub(super) kind: Kind,
    /// What it needs besides the four toolchains.
    pub(super) needs: &'static [Need],
    /// For bash, in the root of the repository.
    pub(super) command: &'static str,
    /// The entry of `builds` that must succeed first.
    pub(super) build: Option<&'static Suite>,
    /// The files whose change chooses it. Each entry has patterns with spaces between them.
    pub(super) paths: &'static [&'static str],
}

pub(super) const fn suite(
    name: &'static str,
    tier: Tier,
    kind: Kind,
    needs: &'static [Need],
    command: &'static str,
) -> Suite {
    Suite { name, tier, kind, needs, command, build: None, paths: &[] }
}

impl Suite {
    pub(super) const fn after(self, build: &'static Self) -> Self {
        Self { build: Some(build), ..self }
    }

    pub(super) const fn paths(self, paths: &'static [&'static str]) -> Self {
        Self { paths, ..self }
    }

    pub(super) fn patterns(&self) -> Vec<String> {
        pattern::expand(&self.paths.join(" "))
    }

    /// The timeout ends a suite that hangs, so that the others still run. It also bounds the work that an interrupt loses,
    /// so a suite that needs longer must be split.
    pub(super) fn timeout(&self) -> Duration {
        match self.kind {
            // Its options say how long it runs.
            _ if self.name == "soak" => Duration::MAX,
            Kind::Test | Kind::CargoTest => Duration::from_secs(30 * 60),
            Kind::Background | Kind::Exclusive => Duration::from_secs(60 * 60),
        }
    }

    fn is_chosen_by(&self, word: &str) -> bool {
        let group = self.name.split('/').next();
        match word {
            "all" => self.tier != Tier::OnRequest,
            "quick" => ["rust", "lint/format", "lint/tidy"].contains(&self.name),
            _ => word == self.name || word == self.tier.name() || Some(word) == group,
        }
    }
}

/// The suites that these words name, in the order of the table.
pub(super) fn choose(words: &[&str]) -> Result<Vec<&'static Suite>, String> {
    let is_known = |word: &str| SUITES.iter().any(|suite| suite.is_chosen_by(word));
    if let Some(word) = words.iter().find(|word| !is_known(word)) {
        return Err(format!(
            "no tier, group or suite is named {word:?}: `cargo xtask test list` shows them all, and `tests/run` runs single cases"
        ));
    }
    Ok(SUITES.iter().filter(|suite| words.iter().any(|word| suite.is_chosen_by(word))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(words: &[&str]) -> Vec<&'static str> {
        choose(words).unwrap().iter().map(|suite| suite.name).collect()
    }

    #[test]
    fn all_is_the_three_tiers() {
        assert_eq!(names(&["all"]), names(&["core", "ci", "nightly"]));
    }

    #[test]
    fn a_name_chooses_one_suite() {
        for suite in SUITES {
            assert_eq!(names(&[suite.name]), [suite.name]);
        }
        assert_eq!(names(&["quick"]).len(), 3);
    }

    #[test]
    fn only_the_soak_test_may_take_more_than_an_hour() {
        let with_builds = SUITES.iter().chain(SUITES.iter().filter_map(|suite| suite.build));
        let long = with_builds.filter(|suite| suite.timeout() > Duration::from_secs(3600));
        assert_eq!(Vec::from_iter(long.map(|suite| suite.name)), ["soak"]);
    }

    #[test]
    fn a_typing_error_is_no_pass() {
        assert!(choose(&["rust", "wier"]).is_err_and(|error| error.contains("\"wier\"")));
    }

    #[test]
    fn the_first_tier_needs_only_the_toolchains_and_has_no_linter() {
        for suite in choose(&["core"]).unwrap() {
            assert!(suite.needs.is_empty() && suite.kind != Kind::Background, "{}", suite.name);
        }
    }
}
