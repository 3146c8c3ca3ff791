//! The patterns with which the table names files.
//!
//! A pattern is a path from the root of the repository, and a folder stands for all files below it. `*` matches any part of
//! one name, and `{a,b}` stands for each of its choices.

use std::path::Path;

/// The patterns of a text, which separates them with spaces. The results have no braces.
pub(super) fn expand(text: &str) -> Vec<String> {
    text.split_whitespace().flat_map(expand_braces).collect()
}

fn expand_braces(pattern: &str) -> Vec<String> {
    let Some((before, rest)) = pattern.split_once('{') else { return vec![pattern.to_owned()] };
    let Some((choices, after)) = rest.split_once('}') else { return vec![pattern.to_owned()] };
    choices.split(',').flat_map(|it| expand_braces(&format!("{before}{it}{after}"))).collect()
}

/// `patterns` come from [`expand`].
pub(super) fn any_matches(patterns: &[String], file: &Path) -> bool {
    patterns.iter().any(|pattern| matches(pattern, file))
}

pub(super) fn matches(pattern: &str, file: &Path) -> bool {
    let mut names = file.iter().map(|name| name.to_string_lossy());
    pattern.split('/').all(|part| names.next().is_some_and(|name| matches_name(part, &name)))
}

fn matches_name(pattern: &str, name: &str) -> bool {
    let Some((before, after)) = pattern.split_once('*') else { return pattern == name };
    let Some(rest) = name.strip_prefix(before) else { return false };
    (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|end| matches_name(after, end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braces_stand_for_each_choice() {
        assert_eq!(expand("{a,b}/x{,.rs}  c"), ["a/x", "a/x.rs", "b/x", "b/x.rs", "c"]);
    }

    #[test]
    fn a_pattern_matches_whole_names_from_the_root() {
        for (pattern, file, expected) in [
            ("crates/ui", "crates/ui/src/lib.rs", true),
            ("crates/ui", "crates/ui-kit/lib.rs", false),
            ("crates/ui/src", "crates/ui", false),
            ("Cargo.toml", "samples/Cargo.toml", false),
            ("crates/*/proto", "crates/node/proto/a.proto", true),
            ("crates/*/proto", "crates/node/src/proto/a.rs", false),
            ("a/first-*.md", "a/first-é.md.md", true),
            ("a/first-*.md", "a/first-job.txt", false),
        ] {
            assert_eq!(matches(pattern, Path::new(file)), expected, "{pattern} {file}");
        }
    }
}
