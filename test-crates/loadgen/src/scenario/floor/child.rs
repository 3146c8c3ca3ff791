//! The floor's server as a child process. It ends with the load generator.

use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use crate::cli::Options;
use crate::error::Error;

/// A running server of the floor. Dropping it also deletes its database.
pub(super) struct Child {
    process: std::process::Child,
    database: PathBuf,
    target: String,
}

impl Child {
    /// Starts this program a second time, as the server.
    pub(super) fn start(options: &Options) -> Result<Self, Error> {
        let io = |source| Error::Io { what: "start the floor's server", source };
        let database = options.floor_db.clone().unwrap_or_else(|| {
            std::env::temp_dir().join(format!("steadfast-floor-{}.db", uuid::Uuid::new_v4()))
        });
        let process = Command::new(std::env::current_exe().map_err(io)?)
            .args(["--scenario", "floor-server", "--floor-db"])
            .arg(&database)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(io)?;
        // From here on, dropping `child` kills the process.
        let mut child = Self { process, database, target: String::new() };
        let mut line = String::new();
        if let Some(output) = child.process.stdout.take() {
            BufReader::new(output).read_line(&mut line).map_err(io)?;
        }
        let port: u16 = line
            .trim()
            .parse()
            .map_err(|_| Error::Unusable(String::from("the floor's server did not start")))?;
        child.target = format!("127.0.0.1:{port}");
        Ok(child)
    }

    /// The address of the server.
    pub(super) fn target(&self) -> &str {
        &self.target
    }

    pub(super) fn pid(&self) -> u32 {
        self.process.id()
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        // These fail if the process or a file no longer exists, which is fine.
        let _ = self.process.kill();
        let _ = self.process.wait();
        for suffix in ["", "-wal", "-shm"] {
            let mut path = self.database.clone().into_os_string();
            path.push(suffix);
            let _ = std::fs::remove_file(path);
        }
    }
}
