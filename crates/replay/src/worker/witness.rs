//! What the command learns about a worker besides its replies: from its output, and through a hook in Python.

use std::ffi::OsString;
use std::sync::Arc;
use std::{env, fs, io};

use base::sync::{Mutex, lock};
use tempfile::TempDir;

use super::output::Output;

pub(crate) struct Witness {
    pub(super) output: Arc<Mutex<Output>>,
    /// `None` if the temporary folder cannot be written.
    hook: Option<TempDir>,
}

impl Witness {
    /// `allowed` are the signals that the worker may drop.
    pub(crate) fn new(allowed: &[String]) -> Self {
        Self { output: Arc::default(), hook: write_hook(allowed).ok() }
    }

    /// The worker's `PYTHONPATH`, with the hook in front.
    pub(super) fn python_path(&self) -> Option<OsString> {
        let own = env::var_os("PYTHONPATH").filter(|it| !it.is_empty());
        let own = own.iter().flat_map(env::split_paths);
        env::join_paths([self.hook.as_ref()?.path().to_owned()].into_iter().chain(own)).ok()
    }

    /// Whether the hook has patched the SDK. `python -I` ignores it, and a start script may replace the variable.
    pub(crate) fn is_hooked(&self) -> bool {
        self.hook.as_ref().is_some_and(|folder| folder.path().join("hooked").exists())
    }

    /// A signal that the worker has dropped since the last call, and its line about that.
    pub(crate) fn take_dropped_signal(&self, allowed: &[String]) -> Option<(String, String)> {
        let dropped = std::mem::take(&mut lock(&self.output).dropped_signals);
        dropped.into_iter().find(|(name, _)| !allowed.contains(name))
    }

    /// The lines that the user has not seen.
    pub(crate) fn last_lines(&self) -> Vec<String> {
        lock(&self.output).last_lines.iter().cloned().collect()
    }
}

fn write_hook(allowed: &[String]) -> io::Result<TempDir> {
    let folder = TempDir::with_prefix("steadfast-replay-")?;
    fs::write(folder.path().join("sitecustomize.py"), include_str!("sitecustomize.py"))?;
    fs::write(folder.path().join("allowed.json"), serde_json::to_vec(allowed)?)?;
    Ok(folder)
}
