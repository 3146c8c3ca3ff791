//! What the verdict of a suite depends on: the commit, the uncommitted files, the given programs and some variables.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::git::{self, Repository};

/// These name a server that is not built from the work tree. Its content counts, and its path does not.
const SERVER_VARIABLES: &[&str] = &["STEADFAST_BINARY", "STEADFAST_TEST_CASSANDRA_BINARY"];
/// Variables that begin with these set the seeds of the tests.
const SEED_VARIABLES: &[&str] = &["STEADFAST_FUZZ_", "STEADFAST_KILL_"];
/// These choose other programs, such as another version of PostgreSQL.
const PROGRAM_VARIABLES: &[&str] = &["CHROMIUM", "POSTGRES_BIN", "TEMPORAL", "WEED"];

/// The variables of a run that can change a verdict.
#[derive(Default)]
pub(super) struct Settings {
    servers: BTreeMap<String, PathBuf>,
    others: BTreeMap<String, OsString>,
}

impl Settings {
    /// A relative path starts from the current folder, so this must be called before the run enters the root.
    pub(super) fn read(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let mut settings = Self::default();
        for (name, value) in variables.into_iter().filter(|(_, value)| !value.is_empty()) {
            let name = name.to_string_lossy().into_owned();
            let is_for_seeds = SEED_VARIABLES.iter().any(|prefix| name.starts_with(prefix));
            if SERVER_VARIABLES.contains(&&*name) {
                settings.servers.insert(name, fs::canonicalize(&value).unwrap_or(value.into()));
            } else if is_for_seeds || PROGRAM_VARIABLES.contains(&&*name) {
                settings.others.insert(name, value);
            }
        }
        settings
    }
}

/// The inode, the mode, the size and the time of the last write.
type Stamp = (u64, u32, u64, i64, i64);

pub(super) struct Inputs {
    repository: Repository,
    settings: Settings,
    commit: String,
    stamps: BTreeMap<PathBuf, Stamp>,
    /// It is equal for equal inputs, and can be the name of a folder.
    pub(super) key: String,
    pub(super) description: String,
}

impl Inputs {
    pub(super) fn read(repository: Repository, settings: Settings) -> Result<Self, String> {
        // The stamps come first, so that they show a write that happens while the contents are read.
        let commit = repository.commit("HEAD")?;
        let stamps = stamps(&repository, &settings)?;
        let uncommitted = repository.uncommitted()?;

        let mut hasher = DefaultHasher::new();
        let files = uncommitted.iter().map(|file| repository.root.join(file));
        let files = Vec::from_iter(files.chain(settings.servers.values().cloned()));
        hash_contents(&repository, &files, &mut hasher)?;
        (&uncommitted, Vec::from_iter(settings.servers.keys()), &settings.others).hash(&mut hasher);

        let mut extras = Vec::new();
        extras.extend((!uncommitted.is_empty()).then_some("uncommitted changes"));
        extras.extend(settings.servers.keys().chain(settings.others.keys()).map(String::as_str));
        let with = if extras.is_empty() { "" } else { " with " };
        let description = format!("commit {commit:.8}{with}{}", extras.join(", "));
        let key = format!("{commit}-{:016x}", hasher.finish());
        Ok(Self { repository, settings, commit, stamps, key, description })
    }

    /// Fails if anything has changed since [`Self::read`]. It compares times and not contents, so it also finds an edit that
    /// has been undone: a build or a test may have read it.
    pub(super) fn check_unchanged(&self) -> Result<(), String> {
        let now = stamps(&self.repository, &self.settings)?;
        let differs = |file: &&PathBuf| now.get(*file) != self.stamps.get(*file);
        if let Some(file) = self.stamps.keys().chain(now.keys()).find(differs) {
            return Err(format!("{} has changed during the run", git::shown(file)));
        }
        if self.repository.commit("HEAD")? != self.commit {
            return Err("the commit has changed during the run".to_owned());
        }
        Ok(())
    }
}

fn stamps(
    repository: &Repository,
    settings: &Settings,
) -> Result<BTreeMap<PathBuf, Stamp>, String> {
    let with_stamp = |file: PathBuf| {
        let metadata = repository.root.join(&file).symlink_metadata().ok()?;
        Some((file, stamp(&metadata)))
    };
    let files = repository.files()?.into_iter().chain(settings.servers.values().cloned());
    Ok(files.filter_map(with_stamp).collect())
}

fn stamp(file: &fs::Metadata) -> Stamp {
    (file.ino(), file.mode(), file.size(), file.mtime(), file.mtime_nsec())
}

/// Hashes what git would store of each file: its bytes and whether it is executable, or the target of a link.
fn hash_contents(
    repository: &Repository,
    files: &[PathBuf],
    hasher: &mut DefaultHasher,
) -> Result<(), String> {
    let mut regular: Vec<&Path> = Vec::new();
    for file in files {
        let metadata = file.symlink_metadata().ok().filter(fs::Metadata::is_file);
        let is_executable = metadata.as_ref().map(|it| it.mode() & 0o100 != 0);
        (is_executable, fs::read_link(file).ok()).hash(hasher);
        regular.extend(metadata.map(|_| file.as_path()));
    }
    repository.digests(&regular)?.hash(hasher);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::os::unix::fs::PermissionsExt;
    use std::time::SystemTime;

    use super::*;

    fn read(repository: &Repository, variables: &[(&str, &str)]) -> Inputs {
        let settings = Settings::read(variables.iter().map(|(name, it)| (name.into(), it.into())));
        Inputs::read(Repository::open(&repository.root).unwrap(), settings).unwrap()
    }

    #[test]
    #[ignore = "needs git"]
    fn each_state_of_the_work_tree_has_its_own_key() {
        let repository = Repository::scratch("keys", &["a"]);
        let file = repository.root.join("a");
        let changes: [&dyn Fn(); 8] = [
            &|| {},
            &|| repository.write("a", "1"),
            &|| repository.write("a", "2"),
            &|| fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap(),
            &|| fs::remove_file(&file).unwrap(),
            &|| std::os::unix::fs::symlink("nowhere", &file).unwrap(),
            &|| repository.write("new\nfile", ""),
            &|| repository.commit_all(),
        ];
        let key_after = |change: &dyn Fn()| {
            change();
            read(&repository, &[]).key
        };
        assert_eq!(BTreeSet::from(changes.map(key_after)).len(), 8);
    }

    #[test]
    #[ignore = "needs git"]
    fn equal_contents_have_the_same_key() {
        let repository = Repository::scratch("same-key", &["a"]);
        let clean = read(&repository, &[]).key;
        repository.write("a", "edited");
        let edited = read(&repository, &[]).key;
        repository.git("add a");
        assert_eq!(read(&repository, &[]).key, edited);
        repository.git("reset --hard");
        repository.write("target/ignored", "");
        assert_eq!(read(&repository, &[("HOME", "/"), ("STEADFAST_BINARY", "")]).key, clean);
    }

    #[test]
    #[ignore = "needs git"]
    fn a_given_server_counts_by_its_content() {
        let repository = Repository::scratch("given-server", &[]);
        let with_server = |file: &str, content| {
            repository.write(file, content);
            read(&repository, &[("STEADFAST_BINARY", repository.root.join(file).to_str().unwrap())])
        };
        let first = with_server("target/server", "one");
        assert!(first.description.ends_with(" with STEADFAST_BINARY"), "{}", first.description);
        assert_eq!(with_server("target/copy", "one").key, first.key);
        assert_ne!(with_server("target/server", "other").key, first.key);
        assert!(first.check_unchanged().unwrap_err().contains("target/server has changed"));

        let plain = read(&repository, &[]).key;
        assert_ne!(plain, first.key);
        assert_ne!(plain, read(&repository, &[("STEADFAST_FUZZ_SEEDS", "1")]).key);
    }

    #[test]
    #[ignore = "needs git"]
    fn a_change_during_the_run_is_found_even_if_it_was_undone() {
        let repository = Repository::scratch("changes", &["a"]);
        // The clock of a file system can give two quick writes the same time.
        let file = fs::File::open(repository.root.join("a")).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let check_after = |change: &dyn Fn()| {
            let inputs = read(&repository, &[]);
            change();
            inputs.check_unchanged().err().unwrap_or_default()
        };
        assert_eq!(check_after(&|| repository.write("target/log", "")), "");
        assert_eq!(check_after(&|| repository.write("a", "a")), "a has changed during the run");
        assert_eq!(check_after(&|| repository.write("b", "")), "b has changed during the run");
        assert_eq!(
            check_after(&|| repository.commit_all()),
            "the commit has changed during the run"
        );
    }
}
