//! The folder, the variables and the programs with which the command of a suite runs.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::suite::{Kind, Suite, Tier};
use crate::{root, step};

/// The first tier finds stand-ins for these programs, which fail. So a machine that has them all shows that the tier needs none.
const HIDDEN: &[&str] = &[
    "chromium-headless-shell",
    "curl",
    "go",
    "haproxy",
    "initdb",
    "java",
    "jq",
    "micromamba",
    "openssl",
    "pg_ctl",
    "pgbouncer",
    "prometheus",
    "promtool",
    "psql",
    "redis-server",
    "sqlite3",
    "temporal",
    "weed",
];
const HIDDEN_FOLDER: &str = "target/programs/hidden";
const STAND_IN: &str = r#"#!/bin/sh
echo "${0##*/} is not available in the tier core: move this test to another tier (CONTRIBUTING.md)" >&2
exit 127
"#;

pub(super) struct Environment<'a> {
    /// The program under test.
    pub(super) server: PathBuf,
    /// What a command gets as `"$@"`.
    pub(super) arguments: &'a [&'a str],
}

impl Environment<'_> {
    pub(super) fn command(&self, suite: &Suite) -> Command {
        let mut command = match suite.kind {
            Kind::Background => with_lowest_priority(&shell(suite.command)),
            _ => shell(suite.command),
        };
        command.args(self.arguments);
        step::remove_variables(&mut command, is_users_setting);
        command.env("STEADFAST_BINARY", &self.server);
        // `cargo xtask` would wait for a linter that has cargo's lock.
        command.envs(std::env::current_exe().map(|xtask| ("XTASK", xtask)));
        if suite.tier == Tier::Core {
            command.env("HIDDEN_PROGRAMS", root().join(HIDDEN_FOLDER));
        }
        // Many tests wait for a disk, a clock or another process, so there are more of them at a time than cores.
        if std::env::var_os("RUST_TEST_THREADS").is_none() {
            command.env("RUST_TEST_THREADS", (2 * cores()).min(32).to_string());
        }
        command
    }
}

fn with_lowest_priority(command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(command.get_program()).args(command.get_args());
    nice
}

/// Such a variable could send a test to the user's own server or database, or make it rewrite what it should compare with.
fn is_users_setting(name: &str) -> bool {
    let has_any = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    let is_for_tests =
        has_any(&["STEADFAST_FUZZ_", "STEADFAST_KILL_", "STEADFAST_TEST_CASSANDRA_BINARY"]);
    let is_for_a_server =
        has_any(&["STEADFAST_", "TEMPORAL_", "INNGEST_", "OTEL_", "AWS_ENDPOINT", "PG"]);
    let changes_tests = ["UPDATE", "RECORD", "WIRE_REFERENCE", "PYTEST_ADDOPTS"].contains(&name);
    // Colours would hide the counts and the skips in a log.
    let adds_colours = ["FORCE_COLOR", "PY_COLORS", "CLICOLOR_FORCE"].contains(&name);
    (is_for_a_server && !is_for_tests) || changes_tests || adds_colours
}

/// Runs `script` in the root of the repository, where it finds programs as `tests/run` does. It ends at its first error.
pub(crate) fn shell(script: &str) -> Command {
    let script = format!("set -eo pipefail; source tests/shared/environment.sh\n{script}");
    let mut command = Command::new("bash");
    command.args(["-c", &script, "bash"]).current_dir(root());
    command
}

pub(super) fn enter_root() -> Result<(), String> {
    std::env::set_current_dir(root()).map_err(|error| format!("{}: {error}", root().display()))
}

pub(super) fn write_stand_ins() -> Result<(), String> {
    let write = |file: &Path| {
        fs::create_dir_all(HIDDEN_FOLDER)?;
        fs::write(file, STAND_IN)?;
        fs::set_permissions(file, fs::Permissions::from_mode(0o755))
    };
    for name in HIDDEN {
        let file = Path::new(HIDDEN_FOLDER).join(name);
        write(&file).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    Ok(())
}

pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

pub(super) fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| !["", "0", "false"].contains(&value.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_get_their_seeds_and_programs_but_not_the_users_servers() {
        for name in
            ["STEADFAST_STORE", "STEADFAST_TEST_CASSANDRA", "TEMPORAL_ADDRESS", "PGHOST", "UPDATE"]
        {
            assert!(is_users_setting(name), "{name}");
        }
        for name in [
            "STEADFAST_FUZZ_SEEDS",
            "STEADFAST_TEST_CASSANDRA_BINARY",
            "TEMPORAL",
            "POSTGRES_BIN",
            "PATH",
        ] {
            assert!(!is_users_setting(name), "{name}");
        }
    }
}
