//! Checks the paths of the table against the files of the repository.

use std::path::{Path, PathBuf};

use super::git::Repository;
use super::pattern;
use super::suite::{Kind, Suite, Tier};
use super::table::SUITES;

/// What users do not get. All other files count as the product, so a new folder cannot be overlooked.
const NOT_PRODUCT: &str = ".* bench docs samples site test-crates tests xtask clients/*/test \
    clients/workflows/.prettierrc.json ops/README.md {CHANGELOG,CONTRIBUTING}.md \
    {clippy,deny,rustfmt}.toml package{,-lock}.json";

fn files() -> Vec<PathBuf> {
    let files = Repository::open(crate::root()).unwrap().files().unwrap();
    files.into_iter().filter(|file| crate::root().join(file).symlink_metadata().is_ok()).collect()
}

/// Linters are left out, because they read many files and run none.
fn chosen_by(file: &str) -> Vec<&'static str> {
    let is_chosen = |suite: &&Suite| pattern::any_matches(&suite.patterns(), Path::new(file));
    SUITES
        .iter()
        .filter(|it| it.kind != Kind::Background)
        .filter(is_chosen)
        .map(|it| it.name)
        .collect()
}

#[test]
#[ignore = "needs git"]
fn each_file_of_the_product_chooses_a_suite_that_is_no_linter() {
    let suites = SUITES.iter().filter(|suite| suite.kind != Kind::Background);
    let mut patterns = pattern::expand(NOT_PRODUCT);
    patterns.extend(suites.flat_map(Suite::patterns));
    let mut forgotten = files();
    forgotten.retain(|file| !pattern::any_matches(&patterns, file));
    assert!(forgotten.is_empty(), "add these to the paths of a suite in table.rs: {forgotten:#?}");
}

#[test]
#[ignore = "needs git"]
fn each_path_of_the_table_matches_a_file() {
    let files = files();
    let mut stale = Vec::new();
    for suite in SUITES {
        let is_stale = |it: &String| !files.iter().any(|file| pattern::matches(it, file));
        stale.extend(
            suite.patterns().into_iter().filter(is_stale).map(|it| format!("{}: {it}", suite.name)),
        );
    }
    assert!(stale.is_empty(), "these paths match no file: {stale:#?}");
}

#[test]
fn each_nightly_suite_has_paths() {
    for suite in SUITES.iter().filter(|suite| suite.tier == Tier::Nightly) {
        assert!(!suite.paths.is_empty(), "{}", suite.name);
    }
}

#[test]
fn a_nightly_suite_depends_on_the_tests_that_its_command_names() {
    let is_test = |word: &&str| word.starts_with("tests/") || word.starts_with("clients/");
    let is_shared = |word: &&str| ["tests/run", "tests/prepare"].contains(word);
    for suite in SUITES.iter().filter(|suite| suite.tier == Tier::Nightly) {
        let patterns = suite.patterns();
        let words = suite.command.split([' ', '\'', ';']);
        for path in words.filter(is_test).filter(|word| !is_shared(word)) {
            let has_part = patterns.iter().any(|it| Path::new(&it).starts_with(path));
            assert!(
                has_part || pattern::any_matches(&patterns, Path::new(path)),
                "{}: {path}",
                suite.name
            );
        }
    }
}

#[test]
fn no_path_catches_all() {
    for file in ["crates/new/src/lib.rs", "clients/new/index.js", "deploy/new", "ops/new", "new"] {
        assert_eq!(chosen_by(file), [""; 0], "{file}");
    }
}

#[test]
fn a_file_chooses_the_suites_for_its_subject() {
    for (file, expected) in [
        ("crates/ui/src/pages/overview.rs", "ui"),
        (
            "crates/engine/proto/jobs.proto",
            "upgrade simulation-nightly new-seeds/machines new-seeds/simulation",
        ),
        ("crates/mcp/src/lib.rs", "mcp"),
        (
            "crates/cassandra/src/log.rs",
            "cassandra/stores cassandra/operations cassandra/faults cassandra/chaos \
             simulation-nightly new-seeds/simulation-cassandra",
        ),
        ("tests/patroni/test_patroni.py", "patroni"),
        ("docs/guides/sagas.md", "guides"),
        ("docs/operate/reverse-proxy.md", "proxy"),
        ("docs/internals/glossary.md", ""),
    ] {
        assert_eq!(chosen_by(file).join(" "), expected, "{file}");
    }
}
