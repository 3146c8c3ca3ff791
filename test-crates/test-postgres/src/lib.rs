//! A real PostgreSQL for tests: in a temporary folder, on a free port of loopback. It ends with the test's process, also
//! if that is killed.
//!
//! Only tests and the crash runs may depend on this crate, so every failure is a panic.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod programs;
mod relay;

use std::io::Write as _;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use self::programs::{owner, program, run, shell};
pub use self::relay::{Fault, Relay};

/// A database server. Its superuser is `postgres`, who needs no password. Other roles need one.
pub struct Postgres {
    folder: PathBuf,
    port: u16,
    /// Stops the server and deletes the folder when its input is closed.
    guard: Child,
}

impl Postgres {
    /// Starts a new server. It does not sync its files: they survive a crash of the server, but not one of the machine.
    pub fn start() -> Self {
        let new = Self::reserve();
        run(program("initdb")
            .args(["--no-sync", "--no-locale", "-E", "UTF8", "-U", "postgres"])
            .arg(new.data()));
        let access = "host all,replication postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n";
        std::fs::write(new.data().join("pg_hba.conf"), access).unwrap();
        new.configure("listen_addresses = '127.0.0.1'\nunix_socket_directories = ''\nfsync = off\nshared_buffers = 32MB");
        // Tests share a server, and a machine with many cores runs many of them at a time.
        new.configure("max_connections = 500");
        // pg_rewind needs the hints, and the log since the last common checkpoint.
        new.configure(
            "wal_log_hints = on\nwal_keep_size = 256MB\nwal_retrieve_retry_interval = 200ms",
        );
        new.start_again();
        new
    }

    /// Starts a standby of this server.
    pub fn standby(&self) -> Self {
        let new = Self::reserve();
        let options =
            ["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--dbname", &self.url()];
        run(program("pg_basebackup").args(options).arg("--pgdata").arg(new.data()));
        new.start_again();
        new
    }

    fn reserve() -> Self {
        let folder =
            tempfile::Builder::new().prefix("steadfast-postgres-").tempdir().unwrap().keep();
        give_away(&folder);
        let mut guard = shell(r#"read line; "$1" stop -s -m immediate -D "$2/data"; rm -rf "$2""#);
        guard.arg(program("pg_ctl").get_program()).arg(&folder);
        let guard = guard
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { folder, port: free_port(), guard }
    }

    fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// For the superuser and its database.
    pub fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }

    /// Adds lines to the configuration. They count from the next start on.
    pub fn configure(&self, lines: &str) {
        let file = std::fs::File::options().append(true).open(self.data().join("postgresql.conf"));
        writeln!(file.unwrap(), "{lines}").unwrap();
    }

    /// Writes a file that only the server can read, such as its key, and returns its path.
    pub fn private_file(&self, name: &str, content: &[u8]) -> PathBuf {
        let path = self.folder.join(name);
        std::fs::write(&path, content).unwrap();
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600))
            .unwrap();
        give_away(&path);
        path
    }

    /// Runs statements as the superuser, and returns the values that they print.
    pub fn sql(&self, statements: &str) -> String {
        run(program("psql").args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-c", statements, &self.url()]))
    }

    /// Ends all processes at once. The next start recovers from the log.
    pub fn crash(&self) {
        self.control(&["stop", "-m", "immediate"]);
    }

    /// Stops the server in good order. Its standbys get all that it has written.
    pub fn shut_down(&self) {
        self.control(&["stop", "-m", "fast"]);
    }

    /// Makes an old primary a standby of the new one. It loses what only it had.
    pub fn rewind(&self, primary: &Self) {
        if self.data().join("postmaster.pid").exists() {
            self.shut_down();
        }
        // pg_rewind reads the timeline of the last checkpoint.
        primary.sql("CHECKPOINT");
        let options = ["--write-recovery-conf", "--no-sync", "--source-server", &primary.url()];
        run(program("pg_rewind").args(options).arg("-D").arg(self.data()));
        self.start_again();
    }

    /// Starts the server after it was stopped.
    pub fn start_again(&self) {
        let log = self.folder.join("log");
        self.control(&["start", "-o", &format!("-p {}", self.port), "-l", log.to_str().unwrap()]);
    }

    /// Makes a standby accept writes.
    pub fn promote(&self) {
        self.control(&["promote"]);
    }

    fn control(&self, arguments: &[&str]) {
        run(program("pg_ctl").args(arguments).arg("-D").arg(self.data()));
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.guard.wait();
    }
}

fn give_away(path: &Path) {
    if let Some((user, group)) = owner() {
        std::os::unix::fs::chown(path, Some(user), Some(group)).unwrap();
    }
}

/// A port below those that the system gives out by itself, so that nobody takes it while the server restarts. No
/// other test gets it, also in another process: the UDP port with the same number stays open as a claim.
pub fn free_port() -> u16 {
    let random = || std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), ());
    let mut ports = std::iter::repeat_with(|| 20_000 + (random() % 10_000) as u16);
    let claim = |port: &u16| UdpSocket::bind(("127.0.0.1", *port)).map(std::mem::forget).is_ok();
    ports.find(|port| claim(port) && TcpListener::bind(("127.0.0.1", *port)).is_ok()).unwrap()
}
