//! The processes of one suite, which write to a log file and never outlive this program.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::report::Outcome;
use crate::step;

pub(super) const LOGS: &str = "target/test-logs";

/// Ends its process group when its input closes, which also happens if somebody kills this program.
/// After an interrupt, a test runner also ends the servers that it has started in other groups.
const GUARD: &str = "trap '' INT; read line; kill -INT 0; sleep 10; kill -KILL 0";

pub(super) struct Process {
    name: &'static str,
    child: Child,
    /// Dropping it closes its input.
    _guard: Child,
    began: Instant,
    path: PathBuf,
    /// Its position is the end of what [`Self::print_new_output`] has printed.
    log: File,
}

impl Process {
    pub(super) fn start(
        name: &'static str,
        mut command: Command,
        logs: &Path,
    ) -> Result<Self, String> {
        let path = logs.join(format!("{}.log", name.replace(['/', ' '], "-")));
        let in_log = |error: io::Error| format!("{}: {error}", path.display());
        fs::create_dir_all(logs).map_err(in_log)?;
        // The processes of an interrupted run may write to the old file for some more seconds.
        let _ = fs::remove_file(&path);
        let output = File::create(&path).map_err(in_log)?;
        let log = File::open(&path).map_err(in_log)?;

        let mut guard = Command::new("sh");
        guard.args(["-c", GUARD]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let guard = step::spawn(guard.process_group(0))?;

        command.stdin(Stdio::null()).stdout(output.try_clone().map_err(in_log)?).stderr(output);
        let child = step::spawn(command.process_group(guard.id().cast_signed()))?;
        Ok(Self { name, child, _guard: guard, began: Instant::now(), path, log })
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    pub(super) fn print_new_output(&mut self) {
        // The file has the output in any case.
        let _ = io::copy(&mut self.log, &mut io::stdout());
    }

    /// Returns the outcome if the command has ended, or has run for longer than `timeout`.
    pub(super) fn poll(&mut self, timeout: Duration) -> Option<Outcome> {
        let failure = match self.child.try_wait() {
            Ok(Some(status)) if status.success() => None,
            Ok(Some(status)) => Some(status.to_string()),
            Ok(None) if self.began.elapsed() < timeout => return None,
            Ok(None) => Some(format!("not finished after {} s", timeout.as_secs())),
            Err(error) => Some(error.to_string()),
        };
        Some(Outcome::read(self.name, self.began.elapsed(), failure, &self.path))
    }

    pub(super) fn wait(mut self, timeout: Duration) -> Outcome {
        loop {
            match self.poll(timeout) {
                Some(outcome) => return outcome,
                None => pause(),
            }
        }
    }
}

/// The verdicts come from the logs, so only one run may write them. The lock ends with the file.
pub(super) fn lock_logs() -> Result<File, String> {
    let lock = || {
        fs::create_dir_all(LOGS)?;
        let file = File::create(Path::new(LOGS).join("lock"))?;
        if file.try_lock().is_err() {
            println!("== waiting for another run of the tests in this clone");
            file.lock()?;
        }
        Ok(file)
    };
    lock().map_err(|error: io::Error| format!("{LOGS}: {error}"))
}

#[expect(clippy::disallowed_methods, reason = "the interval between two polls")]
pub(super) fn pause() {
    std::thread::sleep(Duration::from_millis(100));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::environment::shell;

    fn start(name: &'static str, script: &str) -> Process {
        Process::start(name, shell(script), &crate::root().join("target/test-logs/xtask")).unwrap()
    }

    #[test]
    fn a_failure_repeats_the_end_of_the_output() {
        let process = start("fails", "seq 1000; echo why >&2; (exit 3) | cat; echo too far");
        let failure = process.wait(Duration::MAX).failure.unwrap();
        assert!(failure.starts_with("exit status: 3"), "{failure}");
        assert!(failure.ends_with("1000\n    why") && !failure.contains(" 500\n"), "{failure}");
    }

    #[test]
    fn a_suite_that_hangs_fails_and_is_ended() {
        let mut process = start("hangs", "exec sleep 1000");
        let failure = process.poll(Duration::ZERO).unwrap().failure.unwrap();
        assert!(failure.starts_with("not finished"), "{failure}");
        drop(process._guard);
        assert!(!process.child.wait().unwrap().success());
    }
}
