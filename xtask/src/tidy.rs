//! The project's own rules for its source, so that reviews need not check them.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{circles, layers, references};

/// Words that may not occur in a crate (docs/internals/architecture.md#crates).
const BANNED: &[(&str, &[&str])] = &[
    (
        "crates/engine/src",
        &["tokio", "async fn", "std::fs", "std::net", "SystemTime", "Instant::now", "tracing::"],
    ),
    ("crates/store/src", &["engine::", "proto::", "steadfast_engine", "steadfast_proto"]),
    ("crates/proto/src/lib.rs", &["fn "]),
];

/// Marks of unfinished work. They are split so that the check does not find them in this file.
const LEFTOVERS: &[&str] =
    &[concat!("FIX", "ME"), concat!("XX", "X:"), concat!("todo", "!("), concat!("dbg", "!(")];

/// The files of the product that may number the fields of messages themselves (docs/internals/stored-formats.md#messages-in-rust).
const MESSAGES_IN_RUST: &[&str] = &[
    "crates/access/src/accounts.rs",
    "crates/api/src/operation.rs",
    "crates/engine/src/machine/journal.rs",
    "crates/engine/src/workflows/workflow/attempts.rs",
];

/// The longest file. A longer one probably does two things and should be split.
const LINES_MAX: usize = 700;

pub(crate) fn check() -> Result<(), String> {
    let mut faults = Vec::new();
    let crates = ["crates", "test-crates"].into_iter().flat_map(|root| folders(Path::new(root)));
    for folder in crates.chain([PathBuf::from("xtask")]) {
        let files = files(&folder, &["rs", "proto"]);
        let texts = files.iter().map(|file| read(file)).collect::<Result<Vec<_>, _>>()?;
        let sources: Vec<_> =
            files.iter().map(|file| &**file).zip(texts.iter().map(|text| &**text)).collect();
        for (file, text) in &sources {
            check_file(file, text, &mut faults);
        }
        circles::check(&folder.join("src"), &sources, &mut faults);
        layers::check_crate(&folder, &read(&folder.join("Cargo.toml"))?, &sources, &mut faults);
    }
    for file in files(Path::new("."), references::EXTENSIONS) {
        references::check(&file, &read(&file)?, &mut faults);
    }
    if faults.is_empty() { Ok(()) } else { Err(format!("tidy:\n{}", faults.join("\n"))) }
}

fn read(file: &Path) -> Result<String, String> {
    fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))
}

fn check_file(file: &Path, text: &str, faults: &mut Vec<String>) {
    let name = file.display();
    let lines = text.lines().count();
    if lines > LINES_MAX {
        faults
            .push(format!("{name}: {lines} lines, more than {LINES_MAX}: does it do two things?"));
    }
    let in_tests = name.to_string().contains("tests");
    let needs_schemas = file.starts_with("crates")
        && !MESSAGES_IN_RUST.iter().any(|allowed| file == Path::new(allowed));
    for (number, line) in text.lines().enumerate() {
        let number = number + 1;
        let code = line.split("//").next().unwrap_or("");
        for word in LEFTOVERS.iter().filter(|word| line.contains(**word)) {
            faults.push(format!("{name}:{number}: leftover {word}"));
        }
        if needs_schemas && !in_tests && code.contains("#[prost(") {
            faults.push(format!("{name}:{number}: define this message in the crate's proto/"));
        }
        for (folder, banned) in BANNED.iter().filter(|(folder, _)| file.starts_with(folder)) {
            for word in banned.iter().filter(|word| code.contains(**word) && !in_tests) {
                faults.push(format!("{name}:{number}: {word} may not occur in {folder}"));
            }
        }
    }
}

/// The folders in a folder.
fn folders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut found: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    found.sort();
    found
}

/// Files with one of these extensions, without symbolic links and the folders of builds and package managers.
fn files(folder: &Path, extensions: &[&str]) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for path in entries.flatten().map(|entry| entry.path()).filter(|path| !path.is_symlink()) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            if !name.starts_with('.') && name != "target" && name != "node_modules" {
                found.extend(files(&path, extensions));
            }
        } else if extensions.iter().any(|wanted| path.extension().is_some_and(|e| e == *wanted)) {
            found.push(path);
        }
    }
    found.sort();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_numbers_belong_in_schemas() {
        for (file, expected) in [("crates/node/src/new.rs", 1), (MESSAGES_IN_RUST[0], 0)] {
            let mut faults = Vec::new();
            check_file(Path::new(file), r#"#[prost(bool, tag = "1")]"#, &mut faults);
            assert_eq!(faults.len(), expected, "{file}");
        }
    }
}
