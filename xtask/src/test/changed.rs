//! `cargo xtask test changed`: finds the files of a change, and the suites that depend on them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::git::{self, Files, Repository};
use super::pattern;
use super::table::SUITES;

/// Without a base, the first of these that exists is taken. So the change is what is not pushed, or in a clone without a
/// remote, what is not committed to `main`.
const DEFAULT_BASES: [&str; 2] = ["main@{upstream}", "main"];

pub(super) struct Change {
    base: String,
    /// The merge base of `base` and `HEAD`.
    since: String,
    /// Each changed file, with the suites that it has chosen.
    files: BTreeMap<PathBuf, Vec<&'static str>>,
}

impl Change {
    pub(super) fn read(repository: &Repository, base: Option<&str>) -> Result<Self, String> {
        repository.commit("HEAD")?;
        let default = || DEFAULT_BASES.into_iter().find(|name| repository.commit(name).is_ok());
        let base = base.or_else(default).unwrap_or("HEAD");
        let commit = repository.commit(base).map_err(|_| {
            format!("the base {base:?} is no commit of this clone: name a branch, a tag or a commit, such as HEAD~1")
        })?;
        let since = repository.merge_base(&commit).map_err(|_| {
            format!("the base {base:?} shares no commit with HEAD: in a shallow clone, run `git fetch --unshallow`")
        })?;
        let mut files = repository.committed_since(&since)?;
        files.extend(repository.uncommitted()?);
        Ok(Self { base: base.to_owned(), since, files: with_suites(files) })
    }

    /// The names of the chosen suites, in the order of the table.
    pub(super) fn suites(&self) -> Vec<&'static str> {
        let is_chosen = |name: &&str| self.files.values().any(|suites| suites.contains(name));
        SUITES.iter().map(|suite| suite.name).filter(is_chosen).collect()
    }

    /// Says which file has chosen which suites. Files with the same suites stand together.
    pub(super) fn explain(&self) -> String {
        let Self { base, since, files } = self;
        let mut lines =
            vec![format!("== changed files since {base} ({since:.8}): {}", files.len())];
        let mut groups: BTreeMap<&[&str], Vec<String>> = BTreeMap::new();
        for (file, suites) in files {
            groups.entry(suites).or_default().push(git::shown(file));
        }
        for (suites, files) in groups {
            lines.extend(files);
            let suites = if suites.is_empty() { "no suite".to_owned() } else { suites.join(" ") };
            lines.push(format!("    -> {suites}"));
        }
        lines.push(self.conclusion());
        lines.join("\n")
    }

    fn conclusion(&self) -> String {
        let suites = self.suites();
        if self.files.is_empty() {
            "Nothing to run: no file has changed. `cargo xtask test changed HEAD~1` includes the last commit.".to_owned()
        } else if suites.is_empty() {
            "Nothing to run: no nightly suite depends on these files.".to_owned()
        } else {
            format!("== chosen suites ({}): {}", suites.len(), suites.join(" "))
        }
    }
}

fn with_suites(files: Files) -> BTreeMap<PathBuf, Vec<&'static str>> {
    let table = Vec::from_iter(SUITES.iter().map(|suite| (suite.name, suite.patterns())));
    let with_its_suites = |file: PathBuf| {
        let rows = table.iter().filter(|(_, patterns)| pattern::any_matches(patterns, &file));
        let suites = rows.map(|(name, _)| *name).collect();
        (file, suites)
    };
    files.into_iter().map(with_its_suites).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(repository: &Repository, base: Option<&str>) -> Vec<String> {
        Change::read(repository, base).unwrap().files.keys().map(|it| git::shown(it)).collect()
    }

    fn explained(files: &[&str]) -> String {
        let files = with_suites(files.iter().map(Into::into).collect());
        Change { base: "main".to_owned(), since: "0123456789".to_owned(), files }.explain()
    }

    #[test]
    #[ignore = "needs git"]
    fn a_change_has_commits_and_all_uncommitted_files() {
        let first = ["deleted", "kept", "moved-1", "renamed-1", "staged", "unstaged"];
        let repository = Repository::scratch("change", &first);
        repository.git("switch --create base");
        repository.write("only-in-base", "");
        repository.commit_all();
        repository.git("switch main");
        repository.git("mv renamed-1 renamed-2");
        repository.commit_all();

        repository.git("mv moved-1 moved-2");
        std::fs::remove_file(repository.root.join("deleted")).unwrap();
        repository.write("staged", "new");
        repository.git("add staged");
        repository.write("staged", "staged");
        repository.write("unstaged", "new");
        repository.write("new/a \"b\"\nc", "");
        repository.write("target/ignored", "");
        let expected =
            r#"deleted,moved-1,moved-2,"new/a \"b\"\nc",renamed-1,renamed-2,staged,unstaged"#;
        assert_eq!(files(&repository, Some("base")).join(","), expected);
    }

    #[test]
    #[ignore = "needs git"]
    fn the_default_base_is_the_upstream_of_main_or_main_or_head() {
        let repository = Repository::scratch("default-base", &[]);
        repository.git("branch pushed");
        repository.write("on-main", "");
        repository.commit_all();
        repository.git("switch --create topic");
        repository.write("on-topic", "");
        repository.commit_all();
        repository.write("uncommitted", "");
        assert_eq!(files(&repository, None), ["on-topic", "uncommitted"]);
        repository.git("branch --set-upstream-to pushed main");
        assert_eq!(files(&repository, None), ["on-main", "on-topic", "uncommitted"]);
        repository.git("branch --delete --force main");
        assert_eq!(files(&repository, None), ["uncommitted"]);
    }

    #[test]
    #[ignore = "needs git"]
    fn a_bad_base_is_named() {
        let repository = Repository::scratch("bad-base", &["file"]);
        repository.git("checkout --orphan unrelated");
        repository.write("other", "");
        repository.commit_all();
        let error = |base| Change::read(&repository, Some(base)).err().unwrap();
        for base in ["mian", "file", "HEAD~9", "main..HEAD", ""] {
            assert!(error(base).starts_with(&format!("the base {base:?} is no commit")), "{base}");
        }
        assert!(error("main").starts_with("the base \"main\" shares no commit with HEAD"));
    }

    #[test]
    fn each_file_is_shown_with_its_suites() {
        let expected = "\
== changed files since main (01234567): 4
CHANGELOG.md
    -> no suite
deny.toml
    -> dependencies
tests/proxy/a.js
tests/proxy/b.js
    -> proxy
== chosen suites (2): dependencies proxy";
        let files = ["tests/proxy/a.js", "deny.toml", "CHANGELOG.md", "tests/proxy/b.js"];
        assert_eq!(explained(&files), expected);
    }

    #[test]
    fn an_empty_choice_says_why() {
        assert!(explained(&[]).contains("\nNothing to run: no file has changed."));
        assert!(
            explained(&["CHANGELOG.md"]).contains("\nNothing to run: no nightly suite depends")
        );
    }
}
