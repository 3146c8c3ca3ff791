//! Keeps the generated pages of `docs/reference` equal to the code.

#![allow(clippy::unwrap_used, reason = "only tests call this")]

use std::fs;
use std::path::Path;

const MARK: &str = "<!-- generated -->\n";

/// Compares what follows the mark in a page with `expected`. With `UPDATE_DOCS=1`, it writes the page instead.
pub fn assert_generated(name: &str, expected: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(name);
    let page = fs::read_to_string(&path).unwrap();
    let (head, body) = page.split_once(MARK).unwrap();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, format!("{head}{MARK}{expected}")).unwrap();
        return;
    }
    assert_eq!(body, expected, "run this test with UPDATE_DOCS=1 and read the difference");
}
