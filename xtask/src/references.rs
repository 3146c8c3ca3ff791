//! Checks that references exist: `docs/<page>.md#<heading>` anywhere in the source, relative links in Markdown files, and
//! the source files that the pages about internals name.

use std::fs;
use std::path::Path;

/// The files that are checked.
pub(crate) const EXTENSIONS: &[&str] = &["rs", "proto", "py", "ts", "md", "toml"];

/// Words before the number of a section. References must name a heading instead, because numbers change.
const BEFORE_NUMBER: &[&str] = &["section ", "sections ", "behaviour, ", "invariant "];

pub(crate) fn check(file: &Path, text: &str, faults: &mut Vec<String>) {
    let folder = file.parent().unwrap_or(Path::new(""));
    let is_markdown = file.extension().is_some_and(|extension| extension == "md");
    for (number, line) in text.lines().enumerate() {
        let mut fault = |what| faults.push(format!("{}:{}: {what}", file.display(), number + 1));
        for reference in pages(line).filter(|to| !resolves(to, file, Path::new(""))) {
            fault(format!("{reference} does not exist"));
        }
        for link in links(line).filter(|to| is_markdown && !resolves(to, file, folder)) {
            fault(format!("the link to {link} is broken"));
        }
        if file.starts_with("./docs/internals") {
            for source in sources(line).filter(|source| is_missing(source)) {
                fault(format!("{source} does not exist"));
            }
        }
        if has_numbered_reference(line) {
            fault("refer to a heading, as in docs/reference/behaviour.md#queries".to_owned());
        }
    }
}

/// References to pages of the documentation, from the root of the repository.
fn pages(line: &str) -> impl Iterator<Item = &str> {
    let is_part = |c: char| c.is_alphanumeric() || "-_./#".contains(c);
    line.match_indices("docs/")
        .filter(move |(at, _)| !line[..*at].ends_with(is_part))
        .map(move |(at, _)| line[at..].split(|c| !is_part(c)).next().unwrap_or_default())
        .map(|reference| reference.trim_end_matches('.'))
        .filter(|reference| reference.contains(".md"))
}

/// The targets of a line's Markdown links, without those on other sites.
fn links(line: &str) -> impl Iterator<Item = &str> {
    line.split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next())
        .filter(|to| !to.contains(':'))
}

/// The files and folders that a line names as code, such as `node/shard/` or `api/service.rs: serve`.
fn sources(line: &str) -> impl Iterator<Item = &str> {
    let code = line.split('`').skip(1).step_by(2);
    let paths = code.filter_map(|code| code.split(':').next());
    paths.filter(|path| path.ends_with(".rs") || path.ends_with('/'))
}

/// Whether a path begins with the name of a crate, and that crate's `src` lacks the rest.
fn is_missing(source: &str) -> bool {
    let Some((name, rest)) = source.split_once('/') else { return false };
    let src = Path::new("crates").join(name).join("src");
    src.is_dir() && !src.join(rest).exists()
}

fn has_numbered_reference(line: &str) -> bool {
    BEFORE_NUMBER.iter().any(|before| {
        line.split(before).skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    })
}

/// Whether a file exists and, if the reference names a heading, has it.
fn resolves(reference: &str, file: &Path, folder: &Path) -> bool {
    let (path, anchor) = reference.split_once('#').unwrap_or((reference, ""));
    let target = if path.is_empty() { file.to_owned() } else { folder.join(path) };
    if anchor.is_empty() {
        return target.exists();
    }
    let page = fs::read_to_string(target).unwrap_or_default();
    page.lines().filter(|line| line.starts_with('#')).any(|heading| slug(heading) == anchor)
}

/// The anchor that GitHub gives to a heading.
fn slug(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slugs_are_those_of_github() {
        for (heading, expected) in [
            ("## Queries", "queries"),
            ("### Cancel, terminate, delete", "cancel-terminate-delete"),
            ("### The server's time", "the-servers-time"),
            ("### One `wake_at` instead of tables", "one-wake_at-instead-of-tables"),
            ("## Update-with-start", "update-with-start"),
            ("## A & B", "a--b"),
        ] {
            assert_eq!(slug(heading), expected);
        }
    }

    #[test]
    fn references_are_found() {
        let line = "(docs/reference/behaviour.md#queries), docs/reference/performance.md. Not x.org/docs/e.md or docs/f.png.";
        assert_eq!(
            pages(line).collect::<Vec<_>>(),
            ["docs/reference/behaviour.md#queries", "docs/reference/performance.md"]
        );
        let line = "[a](b.md#c), [d](#e) and [f](https://x.org/g)";
        assert_eq!(links(line).collect::<Vec<_>>(), ["b.md#c", "#e"]);
        let line = "`api/service.rs: serve` calls `node/shard/`, not `a/b` or c/d.rs.";
        assert_eq!(sources(line).collect::<Vec<_>>(), ["api/service.rs", "node/shard/"]);
    }
}
