//! A server process: the real program with its own database file. Tests can kill it, pause it and limit its files.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use client::Client;
use rustix::process::{Pid, Signal};
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::task::JoinHandle;

use crate::error::Error;

/// The longest time for a start or a stop. Both need far less.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the path of the server program: `STEADFAST_BINARY`, `STEADFAST_BIN`, or the program in the same folder as this
/// one. Under cargo the last is built first, so that no test uses an old server.
pub fn program() -> Result<PathBuf, Error> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    if let Some(given) = variable("STEADFAST_BINARY").or_else(|| variable("STEADFAST_BIN")) {
        return found(given.into());
    }
    let own = std::env::current_exe().map_err(Error::io("find this program"))?;
    // Programs are in the profile's folder, and test programs in its subfolder `deps`.
    let mut folder = own.parent().unwrap_or(Path::new("."));
    if folder.ends_with("deps") {
        folder = folder.parent().unwrap_or(folder);
    }
    if let Some(cargo) = std::env::var_os("CARGO") {
        static BUILT: OnceLock<bool> = OnceLock::new();
        // If the build fails, cargo prints the reason, and no old program is used.
        if !BUILT.get_or_init(|| build(&cargo, folder)) {
            return Err(Error::NoServer(String::from("target: it does not build")));
        }
    }
    found(folder.join("steadfast"))
}

fn build(cargo: &OsStr, folder: &Path) -> bool {
    let mut command = std::process::Command::new(cargo);
    // With the features that the whole workspace needs, dependencies are those that the tests were built with.
    command.args(["build", "--quiet", "--workspace", "--bin", "steadfast"]);
    // Cargo describes the tests' package to us. Build scripts that read these variables would run again.
    let ours = |name: &str| name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_");
    for (name, _) in std::env::vars().filter(|(name, _)| ours(name)) {
        command.env_remove(name);
    }
    if folder.ends_with("release") {
        command.arg("--release");
    }
    command.status().is_ok_and(|status| status.success())
}

fn found(path: PathBuf) -> Result<PathBuf, Error> {
    if path.is_file() { Ok(path) } else { Err(Error::NoServer(path.display().to_string())) }
}

/// Runs a command of the server's program, which must succeed.
pub(crate) async fn command(arguments: &[&str]) -> Result<(), Error> {
    let command = arguments.join(" ");
    let output = Command::new(program()?).args(arguments).kill_on_drop(true).output();
    let output = tokio::time::timeout(TIMEOUT, output).await;
    let output = output.map_err(|_| Error::Late(format!("steadfast {command}")))?;
    let output = output.map_err(Error::io("run a command"))?;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(()) } else { Err(Error::Command { command, stderr }) }
}

/// How to start a server.
#[derive(Debug, Clone)]
pub struct Start {
    program: PathBuf,
    arguments: Vec<OsString>,
    variables: Vec<(&'static str, OsString)>,
    user: Option<u32>,
    log: Option<Arc<OwnedFd>>,
}

impl Start {
    /// Starts on this database file.
    pub fn on(database: &Path) -> Result<Self, Error> {
        Ok(Self::of(["dev", "--headless", "--db-filename"])?.with([database]))
    }

    /// Starts on the database or the keyspace with this URL.
    pub fn on_store(url: &str) -> Result<Self, Error> {
        Self::of(["start", "--headless", "--store"]).map(|start| start.with([url]))
    }

    fn of(arguments: [&str; 3]) -> Result<Self, Error> {
        Ok(Self {
            program: program()?,
            arguments: Vec::new(),
            variables: Vec::new(),
            user: None,
            log: None,
        }
        .with(arguments))
    }

    #[must_use]
    pub fn with<A: Into<OsString>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Sets a variable of the server's environment.
    #[must_use]
    pub fn with_variable(mut self, name: &'static str, value: impl Into<OsString>) -> Self {
        self.variables.push((name, value.into()));
        self
    }

    /// Uses any free ports, so a start need not wait for the ports of an earlier server.
    #[must_use]
    pub fn on_free_ports(self) -> Self {
        self.with(["--port", "0", "--http-port", "0"])
    }

    /// Runs the server as another user, because file permissions do not apply to root. Only root can do this.
    #[must_use]
    pub fn as_user(mut self, user: u32, program: PathBuf) -> Self {
        self.user = Some(user);
        self.program = program;
        self
    }

    /// Sends the server's stderr to this file or pipe. [`Server::stderr`] is then empty.
    #[must_use]
    pub fn log_to(mut self, log: OwnedFd) -> Self {
        self.log = Some(Arc::new(log));
        self
    }

    fn spawn(&self) -> Result<Child, Error> {
        let mut command = Command::new(&self.program);
        command
            .args(&self.arguments)
            .env("RUST_BACKTRACE", "1")
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        if let Some(user) = self.user {
            command.uid(user).gid(user);
        }
        if let Some(log) = &self.log {
            let log = log.try_clone().map_err(Error::io("share the log"))?;
            command.stderr(log);
        }
        command.spawn().map_err(Error::io("start the server"))
    }

    /// Starts the server and waits until it is ready.
    pub async fn serve(&self) -> Result<Server, Error> {
        let mut server = Server::new(self.spawn()?)?;
        let ready = tokio::time::timeout(TIMEOUT, server.read_addresses()).await;
        match ready {
            Ok(Some((address, http_address))) => {
                server.address = address;
                server.http_address = http_address;
                Ok(server)
            }
            Ok(None) => {
                let (status, stderr) = server.ended().await?;
                Err(Error::Start { status: status.to_string(), stderr })
            }
            Err(_) => Err(Error::Late(format!(
                "the server to become ready; its log: {}",
                server.stderr()
            ))),
        }
    }

    /// Starts the server and kills it after this time. Returns its stderr.
    pub async fn kill_after(&self, life: Duration) -> Result<String, Error> {
        let mut server = Server::new(self.spawn()?)?;
        // The kill should come at any moment, also before the server is ready. So there is no condition to wait for.
        tokio::time::sleep(life).await;
        server.kill().await?;
        Ok(server.stderr())
    }

    /// Starts a server that must end by itself. Returns its exit status and stderr.
    pub async fn refuse(&self) -> Result<(ExitStatus, String), Error> {
        let mut server = Server::new(self.spawn()?)?;
        tokio::spawn(drain(server.stdout.take()));
        server.ended().await
    }
}

/// A running server. Dropping it kills it.
#[derive(Debug)]
pub struct Server {
    child: Child,
    pid: Pid,
    /// The address of the gRPC port, as `host:port`.
    pub address: String,
    /// The address of the HTTP port, as `host:port`.
    pub http_address: String,
    stdout: Option<Lines<BufReader<ChildStdout>>>,
    stderr: Arc<Mutex<String>>,
    reader: Option<JoinHandle<()>>,
}

impl Server {
    fn new(mut child: Child) -> Result<Self, Error> {
        let missing = || std::io::Error::other("it has none");
        let pid = child
            .id()
            .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?))
            .ok_or_else(|| Error::io("find the server's process id")(missing()))?;
        let stdout = child.stdout.take().map(|stdout| BufReader::new(stdout).lines());
        let stderr = Arc::<Mutex<String>>::default();
        let reader = child.stderr.take().map(|from| tokio::spawn(collect(from, stderr.clone())));
        Ok(Self {
            child,
            pid,
            address: String::new(),
            http_address: String::new(),
            stdout,
            stderr,
            reader,
        })
    }

    /// Reads the addresses from the server's first lines. `None` if the server ends before it is ready.
    async fn read_addresses(&mut self) -> Option<(String, String)> {
        let mut lines = self.stdout.take()?;
        let (mut address, mut http_address) = (None, None);
        while address.is_none() || http_address.is_none() {
            let line = lines.next_line().await.ok()??;
            if let Some(rest) = line.strip_prefix("gRPC:") {
                address = Some(rest.trim().to_owned());
            }
            if let Some(rest) = line.strip_prefix("HTTP:") {
                let url = rest.split_whitespace().next()?;
                http_address = Some(url.trim_start_matches("http://").to_owned());
            }
        }
        tokio::spawn(drain(Some(lines)));
        address.zip(http_address)
    }

    /// What the server has written to stderr so far.
    pub fn stderr(&self) -> String {
        self.stderr.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub async fn client(&self) -> Result<Client, Error> {
        let connected = Client::connect(&self.address).await;
        connected.map_err(|error| Error::io("connect to the server")(std::io::Error::other(error)))
    }

    /// Kills the server, so that it cannot do anything more.
    pub async fn kill(&mut self) -> Result<(), Error> {
        self.child.start_kill().map_err(Error::io("kill the server"))?;
        self.ended().await.map(drop)
    }

    /// Asks the server to stop.
    pub fn terminate(&self) -> Result<(), Error> {
        self.signal(Signal::TERM)
    }

    pub fn pause(&self) -> Result<(), Error> {
        self.signal(Signal::STOP)
    }

    /// Continues the process after a pause.
    pub fn resume(&self) -> Result<(), Error> {
        self.signal(Signal::CONT)
    }

    fn signal(&self, signal: Signal) -> Result<(), Error> {
        rustix::process::kill_process(self.pid, signal)
            .map_err(|error| Error::io("send the server a signal")(error.into()))
    }

    /// Waits until the server has ended. Returns its exit status and stderr.
    pub async fn ended(&mut self) -> Result<(ExitStatus, String), Error> {
        let status = tokio::time::timeout(TIMEOUT, self.child.wait())
            .await
            .map_err(|_| Error::Late(format!("the server to end; its log: {}", self.stderr())))?
            .map_err(Error::io("wait for the server"))?;
        if let Some(reader) = self.reader.take() {
            // The reader ends when the pipe closes. It returns nothing.
            let _ = reader.await;
        }
        Ok((status, self.stderr()))
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Limits the size of each file that the server writes. `None` removes the limit.
    #[cfg(target_os = "linux")]
    pub fn limit_file_size(&self, bytes: Option<u64>) -> Result<(), Error> {
        use rustix::process::{Resource, Rlimit};

        // This sets only the soft limit, because an ordinary user cannot raise the hard limit again.
        let limit = Rlimit { current: bytes, maximum: None };
        rustix::process::prlimit(Some(self.pid), Resource::Fsize, limit)
            .map(drop)
            .map_err(|error| Error::io("limit the server's files")(error.into()))
    }
}

async fn drain(lines: Option<Lines<BufReader<ChildStdout>>>) {
    let Some(mut lines) = lines else { return };
    // A full pipe would block the server.
    while let Ok(Some(_)) = lines.next_line().await {}
}

async fn collect(from: impl AsyncRead + Unpin, into: Arc<Mutex<String>>) {
    let mut lines = BufReader::new(from).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let mut text = into.lock().unwrap_or_else(PoisonError::into_inner);
        text.push_str(&line);
        text.push('\n');
    }
}

/// The path of one of a database's files.
pub(crate) fn beside(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// Copies a database after a crash: the file and its logs.
pub(crate) fn copy_database(from: &Path, to: &Path) -> Result<(), Error> {
    for suffix in ["", "-wal", "-redo"] {
        let source = beside(from, suffix);
        if source.exists() {
            fs::copy(source, beside(to, suffix)).map_err(Error::io("copy the database"))?;
        }
    }
    Ok(())
}
