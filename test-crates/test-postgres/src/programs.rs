//! Finds PostgreSQL's programs, and runs them as a user whom they accept.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

const MISSING: &str = "PostgreSQL 15 or newer is needed: apt-get install postgresql, or brew install postgresql. \
    POSTGRES_BIN names the folder of its programs";

static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| find().expect(MISSING));

fn find() -> Option<PathBuf> {
    if let Some(folder) = std::env::var_os("POSTGRES_BIN") {
        return Some(folder.into());
    }
    // Debian keeps them out of the PATH.
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders =
        std::env::split_paths(&path).chain(versions.map(|version| version.path().join("bin")));
    // The PATH may have links to only some of the programs.
    let initdb =
        folders.map(|folder| folder.join("initdb")).find_map(|file| file.canonicalize().ok())?;
    initdb.parent().map(PathBuf::from)
}

/// The ids of the user and the group that run the programs, if they are not the test's own. PostgreSQL refuses root.
pub(crate) fn owner() -> Option<(u32, u32)> {
    static OWNER: LazyLock<Option<(u32, u32)>> = LazyLock::new(|| {
        let id = |arguments: &[&str]| run(Command::new("id").args(arguments)).parse().unwrap();
        (id(&["-u"]) == 0).then(|| (id(&["-u", "nobody"]), id(&["-g", "nobody"])))
    });
    *OWNER
}

pub(crate) fn program(name: &str) -> Command {
    as_owner(Command::new(FOLDER.join(name)))
}

/// A script that Ctrl-C does not end. Further arguments are `$1` and so on.
pub(crate) fn shell(script: &str) -> Command {
    let mut shell = as_owner(Command::new("sh"));
    shell.args(["-c", script, "sh"]).process_group(0);
    shell
}

fn as_owner(mut command: Command) -> Command {
    if let Some((user, group)) = owner() {
        command.uid(user).gid(group).current_dir("/").env("HOME", "/");
    }
    command
}

/// Returns what the command prints.
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
