//! The commands of a project that `steadfast init` has written. Its scripts `run` and `run.cmd` only call this, so they behave the
//! same on each system.

mod error;
mod server;
mod settings;
mod supervisor;
mod toolchain;

use std::io::Write as _;
use std::path::Path;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::time::Duration;

use platform::signals::Signal;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::error::{Error, Result};
use self::server::OwnServer;
use self::settings::{Settings, run_timeout, variables_with};
use self::supervisor::{ChildId, POLL_INTERVAL, Supervisor, own_path};
use self::toolchain::{Program, Toolchain};
use super::advice::invocation;
use super::context::remark;
use super::replay::INCOMPLETE;
use crate::config::init::{Kind, ProjectCommand};

const USAGE: &str = include_str!("usage.txt");
const WRONG_USAGE: u8 = 2;

/// Leaves no process behind.
pub(super) async fn run(project: &ProjectCommand) -> ExitCode {
    let settings = Settings::read(project.kind);
    let mut runner = Runner { project, settings, supervisor: Supervisor::default(), server: None };
    let outcome = tokio::select! {
        // First, so that the signals are watched before a program starts.
        biased;
        code = interrupted() => code.map_err(Error::Signals),
        code = runner.dispatch() => code,
    };
    runner.supervisor.stop_all().await;
    outcome.unwrap_or_else(|error| {
        remark(&format!("run: {error}\n"));
        // For a replay, the exit code 1 says that runs would break.
        let is_replay = project.words.first().is_some_and(|word| word == "replay");
        if is_replay { INCOMPLETE.into() } else { ExitCode::FAILURE }
    })
}

/// Waits for a signal, and returns the exit code that a shell has for it.
async fn interrupted() -> std::io::Result<ExitCode> {
    let hangup = crate::stop::hangup()?;
    let mut interrupt = Signal::interrupt()?;
    let mut terminate = Signal::terminate()?;
    Ok(ExitCode::from(tokio::select! {
        _ = hangup => 129,
        _ = interrupt.recv() => 130,
        _ = terminate.recv() => 143,
    }))
}

struct Runner<'a> {
    project: &'a ProjectCommand,
    settings: Settings,
    supervisor: Supervisor,
    server: Option<OwnServer>,
}

impl Runner<'_> {
    async fn dispatch(&mut self) -> Result<ExitCode> {
        let folder = self.project.script.with_file_name(".");
        std::env::set_current_dir(&folder).map_err(Error::of_file(&folder))?;
        std::fs::create_dir_all(".steadfast").map_err(Error::of_file(".steadfast"))?;
        let words = Vec::from_iter(self.project.words.iter().map(String::as_str));
        match &words[..] {
            [] => self.run_all(run_timeout()?).await?,
            ["worker"] => return self.run_alone(Program::Worker).await,
            ["start"] => return self.run_alone(Program::Starter).await,
            ["test"] => return self.test().await,
            ["replay", flags @ ..] => return self.replay(flags).await,
            ["install"] => drop(self.prepare().await?),
            ["server"] => self.serve().await?,
            ["help" | "-h" | "--help" | "/?"] => self.supervisor.say(USAGE.trim_end()),
            _ => {
                remark(USAGE);
                return Ok(WRONG_USAGE.into());
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    async fn prepare(&mut self) -> Result<Toolchain> {
        let toolchain = Toolchain::find(self.project.language, &mut self.supervisor).await?;
        toolchain.build(&mut self.supervisor).await?;
        Ok(toolchain)
    }

    /// Everything that can be wrong with the settings shows before the packages are installed.
    async fn prepare_with_server(&mut self) -> Result<Toolchain> {
        let toolchain = Toolchain::find(self.project.language, &mut self.supervisor).await?;
        self.settings.check_signing_key()?;
        self.server = server::find_or_start(&mut self.supervisor, &self.settings).await?;
        toolchain.build(&mut self.supervisor).await?;
        Ok(toolchain)
    }

    async fn run_all(&mut self, limit: Duration) -> Result {
        let toolchain = self.prepare_with_server().await?;
        let result = timeout(limit, self.run_worker_and_starter(&toolchain)).await;
        result.map_err(|_| Error::NoResult(limit.as_secs()))??;
        self.supervisor.stop_all().await;
        self.supervisor.say("");
        match &self.server {
            Some(server) => self.point_to_stopped(server),
            None => self.point_to_ui().await,
        }
        Ok(())
    }

    async fn run_worker_and_starter(&mut self, toolchain: &Toolchain) -> Result {
        let mut command = toolchain.command(Program::Worker, &self.supervisor)?;
        // An event only starts the functions that an app has registered before, which the app reports.
        if self.project.kind == Kind::Function {
            // On Windows, Python would write to a pipe in a legacy code page.
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).env("PYTHONIOENCODING", "utf-8");
        }
        let worker = self.supervisor.spawn(&mut command)?;
        let child = self.supervisor.child(worker);
        if let Some((output, errors)) = child.stdout.take().zip(child.stderr.take()) {
            let (report, is_ready) = watch::channel(false);
            tokio::spawn(copy_output(output, report.clone()));
            tokio::spawn(copy_output(errors, report));
            self.wait_for(Some(worker), |_| is_ready.borrow().then_some(())).await?;
        }
        let mut command = toolchain.command(Program::Starter, &self.supervisor)?;
        let starter = self.supervisor.spawn(&mut command)?;
        let status = self.wait_for(Some(worker), |supervisor| supervisor.status(starter)).await?;
        if status.success() { Ok(()) } else { Err(Error::Step("the starter has failed")) }
    }

    /// Fails if the worker or our own server ends meanwhile.
    async fn wait_for<T>(
        &mut self,
        worker: Option<ChildId>,
        look: impl Fn(&mut Supervisor) -> Option<T>,
    ) -> Result<T> {
        loop {
            if let Some(found) = look(&mut self.supervisor) {
                return Ok(found);
            }
            if let Some(server) = &self.server {
                server.check_running(&mut self.supervisor)?;
            }
            if worker.and_then(|worker| self.supervisor.status(worker)).is_some() {
                return Err(Error::WorkerEnded);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn run_alone(&mut self, program: Program) -> Result<ExitCode> {
        let mut command = self.prepare_with_server().await?.command(program, &self.supervisor)?;
        let child = self.supervisor.spawn(&mut command)?;
        self.wait_for(None, |supervisor| supervisor.status(child)).await.map(exit_code)
    }

    async fn test(&mut self) -> Result<ExitCode> {
        let toolchain = self.prepare().await?;
        // The test must not reach the server that these name.
        for name in ["STEADFAST_", "TEMPORAL_", "INNGEST_"].into_iter().flat_map(variables_with) {
            self.supervisor.unset(name);
        }
        self.supervisor.set("STEADFAST_BINARY", own_path()?);
        if !(self.settings.has_workflow() && toolchain.has_test_server()) {
            server::start_for_test(&mut self.supervisor).await?;
        }
        let mut command = toolchain.command(Program::Test, &self.supervisor)?;
        self.supervisor.run(&mut command).await.map(exit_code)
    }

    async fn replay(&mut self, flags: &[&str]) -> Result<ExitCode> {
        if !self.settings.has_workflow() {
            return Err(Error::NoWorkflow);
        }
        let has_source =
            flags.iter().any(|flag| flag.starts_with("--from") || flag.starts_with("--address"));
        self.supervisor.spares_stdout = true;
        // A new, empty server would let any code pass.
        let toolchain = match !has_source && Path::new(server::DATABASE).exists() {
            true => self.prepare_with_server().await?,
            false => self.prepare().await?,
        };
        let worker = toolchain.command(Program::Worker, &self.supervisor)?.into_std();
        let mut command = self.supervisor.steadfast("replay")?;
        command.args(flags).arg("--").arg(worker.get_program()).args(worker.get_args());
        self.supervisor.run(command.stdout(Stdio::inherit())).await.map(exit_code)
    }

    async fn serve(&mut self) -> Result {
        self.server = server::find_or_start(&mut self.supervisor, &self.settings).await?;
        self.point_to_ui().await;
        let Some(server) = &self.server else { return Ok(()) };
        let id = self.supervisor.child(server.child).id().unwrap_or_default();
        self.supervisor.say(&format!("The server is process {id}. Ctrl-C stops it."));
        match self.supervisor.child(server.child).wait().await {
            Ok(status) if status.success() => Ok(()),
            _ => server.check_running(&mut self.supervisor),
        }
    }

    async fn point_to_ui(&self) {
        let ui = match &self.server {
            Some(server) => server.address("Web UI"),
            None => server::ask_for_ui(&self.settings).await,
        };
        let page = ui.unwrap_or_default() + &self.settings.page();
        self.supervisor.say(&format!("In the server's web UI: {page}"));
    }

    fn point_to_stopped(&self, server: &OwnServer) {
        let script = invocation(&self.project.script.to_string_lossy());
        self.supervisor.say(&format!(
            "The server has stopped, and has kept its data. To see it in the web UI, run: {script} server"
        ));
        if let Some(ui) = server.address("Web UI").filter(|_| server.keeps_ui_port) {
            self.supervisor.say(&format!("Then open {ui}{}", self.settings.page()));
        }
    }
}

/// Prints what an app prints, and reports when it is ready.
async fn copy_output(output: impl AsyncRead + Unpin, is_ready: watch::Sender<bool>) {
    let mut lines = BufReader::new(output).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        let line = String::from_utf8_lossy(&line);
        // If nobody reads it, there is nobody to tell.
        let _ = writeln!(std::io::stdout(), "{line}");
        if line.contains("is ready") {
            is_ready.send_replace(true);
        }
    }
}

fn exit_code(status: ExitStatus) -> ExitCode {
    platform::processes::exit_code(status).into()
}
