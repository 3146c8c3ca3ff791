//! What git says about a clone: its commits, and the files that differ from them.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Paths from the root of the clone. A name may have any bytes.
pub(super) type Files = BTreeSet<PathBuf>;

pub(super) struct Repository {
    pub(super) root: PathBuf,
}

impl Repository {
    /// It refuses an unpacked archive, also inside another repository.
    pub(super) fn open(root: &Path) -> Result<Self, String> {
        if !root.join(".git").exists() {
            return Err(format!("{} is not a clone of git", root.display()));
        }
        Ok(Self { root: root.to_owned() })
    }

    pub(super) fn commit(&self, name: &str) -> Result<String, String> {
        self.line(&["rev-parse", "--verify", "--end-of-options", &format!("{name}^{{commit}}")])
    }

    /// The newest commit that `HEAD` shares with this one.
    pub(super) fn merge_base(&self, commit: &str) -> Result<String, String> {
        self.line(&["merge-base", commit, "HEAD"])
    }

    /// A renamed file occurs with both paths.
    pub(super) fn committed_since(&self, commit: &str) -> Result<Files, String> {
        self.paths(&["diff", "--name-only", "--no-renames", "-z", commit, "HEAD", "--"], 0)
    }

    /// The staged, unstaged and untracked files. A renamed file occurs with both paths.
    pub(super) fn uncommitted(&self) -> Result<Files, String> {
        let status = ["status", "--porcelain", "--no-renames", "--untracked-files=all", "-z"];
        self.paths(&status, "?? ".len())
    }

    /// All files that git does not ignore.
    pub(super) fn files(&self) -> Result<Files, String> {
        self.paths(&["ls-files", "--cached", "--others", "--exclude-standard", "-z"], 0)
    }

    /// The digests of these files, as one text. Git reads a large program much faster than this unoptimised one would.
    pub(super) fn digests(&self, files: &[&Path]) -> Result<String, String> {
        let digests_of = |files: &[&Path]| {
            let command = ["hash-object", "--no-filters", "--"].map(Path::new);
            self.line(&[&command, files].concat())
        };
        // The length of a command is limited.
        files.chunks(200).map(digests_of).collect()
    }

    /// Each entry of the output has `prefix` bytes before its path.
    fn paths(&self, arguments: &[&str], prefix: usize) -> Result<Files, String> {
        let output = self.run(arguments)?;
        let names = output.split(|byte| *byte == 0).filter_map(|entry| entry.get(prefix..));
        Ok(names.filter(|name| !name.is_empty()).map(|it| OsStr::from_bytes(it).into()).collect())
    }

    fn line(&self, arguments: &[impl AsRef<OsStr>]) -> Result<String, String> {
        Ok(String::from_utf8_lossy(&self.run(arguments)?).trim().to_owned())
    }

    fn run(&self, arguments: &[impl AsRef<OsStr>]) -> Result<Vec<u8>, String> {
        let mut git = Command::new("git");
        // Without this flag, `git status` locks the index, and the user's own commit could fail.
        git.arg("--no-optional-locks").args(arguments).current_dir(&self.root);
        // Git sets these for its hooks, and they would override the folder.
        git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
        let output = git.output().map_err(|error| format!("cannot run git: {error}"))?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            return Err(format!("git has failed ({}): {}", output.status, said.trim()));
        }
        Ok(output.stdout)
    }
}

/// The path on one line. A name with odd characters is quoted.
pub(super) fn shown(path: &Path) -> String {
    match path.to_str() {
        Some(name) if !name.contains(char::is_control) => name.to_owned(),
        _ => format!("{path:?}"),
    }
}

#[cfg(test)]
impl Repository {
    /// A new repository on the branch `main`, whose only commit has these files.
    pub(super) fn scratch(name: &str, files: &[&str]) -> Self {
        let root = crate::root().join("target/test-logs/xtask").join(name);
        let _ = std::fs::remove_dir_all(&root);
        std::fs::create_dir_all(&root).unwrap();
        let repository = Self { root };
        repository.git("init --initial-branch main");
        repository.write(".gitignore", "target/");
        for file in files {
            repository.write(file, file);
        }
        repository.commit_all();
        repository
    }

    pub(super) fn git(&self, arguments: &str) {
        let settings = "-c user.name=T -c user.email=t@example.com -c commit.gpgSign=false";
        let line = format!("{settings} -c core.hooksPath=/dev/null {arguments}");
        self.run(&Vec::from_iter(line.split(' '))).unwrap();
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        let path = self.root.join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    pub(super) fn commit_all(&self) {
        self.git("add --all");
        self.git("commit --allow-empty --message change");
    }
}
