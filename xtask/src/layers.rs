//! The arrows between the crates, and between the engine's layers (docs/internals/architecture.md).

use std::path::Path;

/// The arrows of the map, by the names that manifests give the crates. A crate may use all that its arrows reach.
const CRATES: &[(&str, &[&str])] = &[
    ("steadfast", &["server", "crontab", "replay"]),
    ("replay", &["base", "client", "sdk-failures", "platform"]),
    ("server", &["http-port", "transfer"]),
    ("crontab", &["client", "due-times", "platform"]),
    ("http-port", &["api", "ui", "mcp"]),
    ("api", &["access", "cold"]),
    ("access", &["node"]),
    ("transfer", &["node", "cold", "client", "cassandra"]),
    ("cold", &["rpc", "chunks"]),
    ("node", &["telemetry", "peers", "chunks"]),
    ("peers", &["rpc"]),
    ("telemetry", &["rpc"]),
    ("rpc", &["net", "clock"]),
    ("clock", &["base", "engine", "store"]),
    ("net", &["base", "tls-trust"]),
    ("base", &["proto", "text"]),
    ("chunks", &["base", "engine", "store"]),
    ("engine", &["sdk-failures", "due-times", "filter", "codegen"]),
    ("cassandra", &["store"]),
    ("store", &["filter", "tls-trust", "platform"]),
    ("mcp", &["base", "client", "runbooks"]),
    ("ui", &["base", "client", "sdk-failures", "runbooks", "due-times"]),
    ("runbooks", &["proto", "codegen"]),
    ("due-times", &["proto", "text"]),
    ("sdk-failures", &["proto", "text"]),
    ("client", &["proto", "tls-trust"]),
    ("tls-trust", &[]),
    ("proto", &[]),
    ("codegen", &[]),
    ("platform", &[]),
    ("text", &[]),
    ("filter", &["text"]),
];

/// From the bottom. A layer may only use those in earlier rows.
const ENGINE: &[&[&str]] = &[
    &["values"],
    &["search", "routing"],
    &["machine"],
    &["owned_rows"],
    &["workflows", "jobs", "events", "streams"],
    &["execution"],
    &["explain"],
];

fn arrows(name: &str) -> Option<&'static [&'static str]> {
    CRATES.iter().find(|(known, _)| *known == name).map(|(_, arrows)| *arrows)
}

fn reaches(from: &str, to: &str) -> bool {
    arrows(from).unwrap_or_default().iter().any(|next| *next == to || reaches(next, to))
}

fn name_of(folder: &Path) -> &str {
    folder.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Checks the dependencies of the crate in `folder`, and the first comments of its parts.
pub(crate) fn check_crate(
    folder: &Path,
    manifest: &str,
    files: &[(&Path, &str)],
    faults: &mut Vec<String>,
) {
    let name = name_of(folder);
    // The programs that test and measure may use everything, and so may tests.
    if arrows(name).is_none() {
        return;
    }
    let lines = manifest.lines().take_while(|line| *line != "[dev-dependencies]");
    let used = lines.filter_map(|line| line.split(['.', ' ']).next());
    for used in used.filter(|used| arrows(used).is_some() && !reaches(name, used)) {
        faults.push(format!("{}: {name} may not use {used}", folder.display()));
    }
    if name != "engine" && !reaches(name, "engine") {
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
    let row = |layer| ENGINE.iter().position(|row| row.contains(&layer));
    row(to).zip(row(from)).is_some_and(|(to, from)| to < from)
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
        assert_eq!(faults("http-port", manifest, &[]), [""; 0]);
        assert_eq!(faults("transfer", manifest, &[]), ["transfer: transfer may not use access"]);
        assert_eq!(faults("ui", manifest, &[]).len(), 2);
        assert!(!reaches("node", "cold") && !reaches("cold", "node"));
    }

    #[test]
    fn the_foundations_know_neither_engine_nor_store() {
        assert!(!reaches("net", "engine") && !reaches("net", "store") && reaches("net", "base"));
    }

    #[test]
    fn a_folder_says_what_it_may_use() {
        let files = [("rpc/src/a/mod.rs", "//! May use `b`."), ("rpc/src/b/mod.rs", "//! B.")];
        let [fault] = &faults("rpc", "", &files)[..] else { panic!("not one fault") };
        assert!(fault.starts_with("rpc/src/b/mod.rs"));
    }

    #[test]
    fn the_machines_do_not_use_each_other() {
        assert!(may_use_in_engine("jobs", "owned_rows"));
        assert!(!may_use_in_engine("jobs", "workflows") && !may_use_in_engine("jobs", "new"));
    }
}
