//! Writes `docs/reference/api-coverage.md` from the table of the API, and from the tests that call each RPC.

use std::fs;
use std::path::{Path, PathBuf};

use super::{Method, OPERATOR_SERVICE, STEADFAST_SERVICE, WORKFLOW_SERVICE, not_served, served};
use crate::rule::{Access, Scope};

/// How many test files are named for each RPC.
const SHOWN_MAX: usize = 2;

/// The tests on the wire: which RPCs they call, by file.
struct Suite {
    files: Vec<(String, String)>,
    /// The helpers that many tests use.
    shared: String,
}

impl Suite {
    fn read() -> Self {
        let tests = repository().join("tests");
        let read = |path: &Path| fs::read_to_string(path).unwrap();
        let mut files: Vec<_> = ["wire", "operations", "functions"]
            .into_iter()
            .flat_map(|suite| fs::read_dir(tests.join(suite)).unwrap())
            .map(|entry| entry.unwrap().path())
            .filter_map(|path| {
                let name = path.file_name()?.to_str()?;
                (name.starts_with("test_") && name.ends_with(".py"))
                    .then(|| (name.to_owned(), read(&path)))
            })
            .collect();
        files.sort();
        let shared = ["scene.py", "nexus.py"].map(|name| read(&tests.join("shared").join(name)));
        Self { files, shared: shared.concat() }
    }

    /// The tests that call this RPC. `None` when there are none.
    fn shown_by(&self, rpc: &str) -> Option<String> {
        let (quoted, in_path) = (format!("\"{rpc}\""), format!("/{rpc}\""));
        let calls = |text: &str| text.contains(&quoted) || text.contains(&in_path);
        // A file about the RPC's own subject says more than one that happens to use it.
        let mut names: Vec<_> = self
            .files
            .iter()
            .filter(|(_, text)| calls(text))
            .map(|(name, text)| (text.matches(&quoted).count(), name.as_str()))
            .collect();
        names.sort_by(|one, other| other.0.cmp(&one.0).then(one.1.cmp(other.1)));
        let names: Vec<_> =
            names.iter().take(SHOWN_MAX).map(|(_, name)| format!("`{name}`")).collect();
        match (names.is_empty(), calls(&self.shared)) {
            (false, _) => Some(names.join(", ")),
            (true, true) => Some("helpers of many tests".to_owned()),
            (true, false) => None,
        }
    }
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The table in the documentation agrees with the table of the API, and a test calls every served RPC.
#[test]
fn the_documented_coverage_is_the_real_one() {
    let (off, suite) = (not_served(), Suite::read());
    let rows: Vec<_> = served().into_iter().chain(not_served()).collect();
    let mut expected = String::new();
    let mut untested = Vec::new();
    for (service, names) in [
        (WORKFLOW_SERVICE, proto::WORKFLOW_SERVICE_METHODS),
        (OPERATOR_SERVICE, proto::OPERATOR_SERVICE_METHODS),
        (STEADFAST_SERVICE, proto::STEADFAST_SERVICE_METHODS),
    ] {
        let is = |row: &&Method, name: &str| row.service == service && row.rule.method == name;
        let row = |name: &&str| rows.iter().find(|row| is(row, name)).unwrap();
        let is_served = |name: &&str| !off.iter().any(|row| is(&row, name));
        let served = names.iter().filter(|name| is_served(name)).count();
        expected += &format!(
            "\n## {service}: {served} of {} served\n\n\
             | RPC | state | access | in | shown by |\n|---|---|---|---|---|\n",
            names.len(),
            service = service.rsplit('.').next().unwrap_or(service),
        );
        for name in names {
            let (row, shown) = (row(name), suite.shown_by(name));
            let state = if is_served(name) { "served" } else { "not served" };
            if is_served(name) && shown.is_none() {
                untested.push(*name);
            }
            let place = match row.rule.scope {
                Scope::Public | Scope::Caller => "",
                Scope::Cluster => "cluster",
                Scope::Namespace | Scope::Registered | Scope::Name => "namespace",
            };
            let access = match (row.rule.scope, row.rule.access) {
                (Scope::Public, _) => "none".to_owned(),
                (Scope::Caller, _) => "signed in".to_owned(),
                (_, Access::ReadOrWork) => "read or worker".to_owned(),
                (_, access) => format!("{access:?}").to_lowercase(),
            };
            let shown = shown.unwrap_or_default();
            expected += &format!("| {name} | {state} | {access} | {place} | {shown} |\n");
        }
    }
    test_manual::assert_generated("api-coverage.md", &expected);
    assert!(untested.is_empty(), "served, but no test calls it: {untested:?}");
}
