//! The program under test.

use std::path::{Path, PathBuf};

use super::environment::shell;
use crate::step;

/// Where the program under test comes from.
pub(super) enum Server {
    /// The debug build checks its invariants after every step.
    Debug,
    Optimised,
    Given(PathBuf),
}

impl Server {
    pub(super) fn given(path: &Path) -> Result<Self, String> {
        path.canonicalize().map(Self::Given).map_err(|error| format!("{}: {error}", path.display()))
    }

    pub(super) fn unless_given(self) -> Result<Self, String> {
        let given = std::env::var_os("STEADFAST_BINARY").filter(|path| !path.is_empty());
        let Some(path) = given else { return Ok(self) };
        Self::given(Path::new(&path)).map_err(|error| format!("STEADFAST_BINARY: {error}"))
    }

    pub(super) fn path(&self) -> Result<PathBuf, String> {
        // Wherever cargo builds, this program lies in that folder, too.
        let xtask =
            std::env::current_exe().map_err(|error| format!("the path of xtask: {error}"))?;
        Ok(match self {
            Self::Debug => xtask.with_file_name("steadfast"),
            Self::Optimised => xtask.with_file_name("../release/steadfast"),
            Self::Given(path) => path.clone(),
        })
    }

    pub(super) fn build(&self) -> Result<(), String> {
        let command = match self {
            // The Rust tests have this feature. Without it, cargo would compile most crates a second time.
            Self::Debug => "cargo build --workspace --bin steadfast --features tokio/test-util",
            Self::Optimised => "cargo build --release --bin steadfast",
            Self::Given(path) => {
                println!("== the server under test is {}, and is not built", path.display());
                return Ok(());
            }
        };
        step::run("build the server", shell(command))
    }
}
