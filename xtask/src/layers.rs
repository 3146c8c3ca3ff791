//! The arrows between the crates, and between the engine's layers (docs/architecture.md).

use std::path::Path;

/// From the bottom. A part may only use those in earlier rows.
type Layers = &'static [&'static [&'static str]];

/// By the names that manifests give them.
const CRATES: Layers = &[
    &["proto", "prose", "filter"],
    &["sdks", "client"],
    &["engine", "store", "ui"],
    &["base"],
    &["net"],
    &["telemetry"],
    &["node"],
    &["access", "transfer"],
    &["api"],
    &["http-port"],
    &["server"],
];

const ENGINE: Layers = &[
    &["values"],
    &["search", "routing"],
    &["machine"],
    &["owned_rows"],
    &["workflows", "jobs", "events"],
    &["execution"],
    &["explain"],
];

/// A larger crate is too much to learn at once, and slow to compile. The engine is one job, and has layers instead.
const CRATE_LINES_MAX: usize = 30_000;

fn row(layers: Layers, part: &str) -> Option<usize> {
    layers.iter().position(|row| row.contains(&part))
}

fn name_of(folder: &Path) -> &str {
    match folder.file_name().and_then(|name| name.to_str()).unwrap_or_default() {
        "http" => "http-port",
        name => name,
    }
}

/// Checks the dependencies of the crate in `folder`, its size, and the first comments of its parts.
pub(crate) fn check_crate(
    folder: &Path,
    manifest: &str,
    files: &[(&Path, &str)],
    faults: &mut Vec<String>,
) {
    let name = name_of(folder);
    let lines: usize = files.iter().map(|(_, text)| text.lines().count()).sum();
    if lines > CRATE_LINES_MAX && name != "engine" {
        faults.push(format!("{}: {lines} lines, more than {CRATE_LINES_MAX}", folder.display()));
    }
    let own = row(CRATES, name);
    // The programs that test and measure may use everything.
    let Some(own) = own else { return };
    let used = manifest.lines().filter_map(|line| line.split(['.', ' ']).next());
    for used in used.filter(|used| row(CRATES, used).is_some_and(|other| other >= own)) {
        faults.push(format!("{}: {name} may not use {used}", folder.display()));
    }
    if name != "engine" && Some(own) < row(CRATES, "base") {
        return;
    }
    for (file, _) in files.iter().filter(|(file, text)| lacks_arrows(folder, file, text)) {
        faults.push(format!("{}: its first comment must say \"May use …\"", file.display()));
    }
}

/// Whether a file heads a folder directly in `src`, and does not say what that may use.
fn lacks_arrows(folder: &Path, file: &Path, text: &str) -> bool {
    let is_head = file.ends_with("mod.rs") && file.ancestors().nth(3) == Some(folder);
    let mut comment = text.lines().take_while(|line| line.starts_with("//!"));
    is_head && !file.ends_with("tests/mod.rs") && !comment.any(|line| line.contains("May use"))
}

/// Whether one part of the engine may import another.
pub(crate) fn may_use_in_engine(from: &str, to: &str) -> bool {
    row(ENGINE, to).zip(row(ENGINE, from)).is_some_and(|(to, from)| to < from)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(folder: &str, manifest: &str, files: &[(&str, &str)]) -> Vec<String> {
        let files = Vec::from_iter(files.iter().map(|(file, text)| (Path::new(*file), *text)));
        let mut faults = Vec::new();
        check_crate(Path::new(folder), manifest, &files, &mut faults);
        faults
    }

    #[test]
    fn a_crate_only_uses_those_below_it() {
        let manifest =
            "node = { workspace = true }\ntokio.workspace = true\naccess.workspace = true";
        assert_eq!(faults("http", manifest, &[]), [""; 0]);
        assert_eq!(faults("transfer", manifest, &[]), ["transfer: transfer may not use access"]);
        assert_eq!(faults("ui", manifest, &[]).len(), 2);
    }

    #[test]
    fn a_folder_says_what_it_may_use() {
        let files = [("net/src/a/mod.rs", "//! May use `b`."), ("net/src/b/mod.rs", "//! B.")];
        let [fault] = &faults("net", "", &files)[..] else { panic!("not one fault") };
        assert!(fault.starts_with("net/src/b/mod.rs"));
    }

    #[test]
    fn the_machines_do_not_use_each_other() {
        assert!(may_use_in_engine("jobs", "owned_rows"));
        assert!(!may_use_in_engine("jobs", "workflows") && !may_use_in_engine("jobs", "new"));
    }
}
