//! How each language installs, compiles and starts a project. Paths are relative to the project's folder.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::SystemTime;

use platform::is_on_path;
use platform::programs::{PYTHON, VENV_PROGRAMS};
use tokio::process::Command;

use super::error::{Error, Result};
use super::supervisor::Supervisor;
use crate::config::init::Language;

const INSTALLING: &str = "Installing the packages (once) ...";
const NOT_COMPILED: &str = "the code does not compile";
const CLASS_PATH: &str = "target/classpath";

#[derive(Clone, Copy)]
pub(super) enum Program {
    Worker,
    Starter,
    Test,
}

pub(super) enum Toolchain {
    Node,
    Python { interpreter: PathBuf },
    Go,
    Java,
}

impl Toolchain {
    pub(super) async fn find(language: Language, supervisor: &mut Supervisor) -> Result<Self> {
        const NODE_CHECK: &str = "const [major, minor] = process.versions.node.split('.').map(Number); \
            process.exit(major > 20 || (major === 20 && minor >= 3) ? 0 : 1)";
        let require = |is_there: bool, what| is_there.then_some(()).ok_or(Error::Runtime(what));
        match language {
            Language::TypeScript => {
                let is_there =
                    is_on_path("npm") && supervisor.probe("node", &["-e", NODE_CHECK]).await;
                require(is_there, "Node.js 20.3 or newer, with npm: see https://nodejs.org")?;
                Ok(Self::Node)
            }
            Language::Python => Ok(Self::Python { interpreter: find_python(supervisor).await? }),
            Language::Go => {
                // This also fails if Go is older than go.mod demands and cannot fetch a newer version.
                let is_there = supervisor.probe("go", &["list", "-m"]).await;
                require(
                    is_there,
                    "the Go that go.mod names, or a newer one: see https://go.dev/dl",
                )?;
                Ok(Self::Go)
            }
            Language::Java => {
                let is_there = supervisor.probe("javac", &["--release", "17", "-version"]).await;
                require(is_there, "a JDK 17 or newer: see https://adoptium.net")?;
                require(is_on_path("mvn"), "Maven: see https://maven.apache.org")?;
                Ok(Self::Java)
            }
        }
    }

    /// Installs the packages if their list has changed, and compiles.
    pub(super) async fn build(&self, supervisor: &mut Supervisor) -> Result {
        match self {
            Self::Node => build_typescript(supervisor).await,
            Self::Python { interpreter } => install_python(supervisor, interpreter).await,
            Self::Go => build_go(supervisor).await,
            Self::Java => build_java(supervisor).await,
        }
    }

    /// Whether the test of a workflow starts a server that skips time.
    pub(super) fn has_test_server(&self) -> bool {
        matches!(self, Self::Node | Self::Python { .. })
    }

    pub(super) fn command(&self, program: Program, supervisor: &Supervisor) -> Result<Command> {
        use Program::{Starter, Test, Worker};
        let python = in_venv("python");
        Ok(match (self, program) {
            (Self::Node, Worker) => line(supervisor, "node", "--enable-source-maps dist/worker.js"),
            (Self::Node, Starter) => line(supervisor, "node", "dist/start.js"),
            (Self::Node, Test) => node_test(supervisor)?,
            (Self::Python { .. }, Worker) => line(supervisor, python, "-u worker.py"),
            (Self::Python { .. }, Starter) => line(supervisor, python, "-u start.py"),
            (Self::Python { .. }, Test) => line(supervisor, python, "-m pytest --quiet"),
            (Self::Go, Worker) => supervisor.command(".steadfast/bin/worker"),
            (Self::Go, Starter) => supervisor.command(".steadfast/bin/start"),
            (Self::Go, Test) => line(supervisor, "go", "test -count=1 -timeout=2m ."),
            (Self::Java, Worker) => java(supervisor, "hello.RunWorker")?,
            (Self::Java, Starter) => java(supervisor, "hello.Start")?,
            (Self::Java, Test) => {
                line(supervisor, "mvn", "--batch-mode --no-transfer-progress test")
            }
        })
    }
}

/// A command whose arguments are separated by spaces.
fn line(supervisor: &Supervisor, program: impl Into<OsString>, arguments: &'static str) -> Command {
    let mut command = supervisor.command(program.into());
    command.args(arguments.split(' '));
    command
}

async fn build_typescript(supervisor: &mut Supervisor) -> Result {
    const INSTALL: &str = "install --include=dev --no-fund --no-audit --no-update-notifier --ignore-scripts --loglevel=error";
    let manifest = Manifest { file: "package.json", installed: "node_modules/.installed" };
    if !manifest.is_installed() {
        supervisor.say(INSTALLING);
        let mut npm = line(supervisor, "npm", INSTALL);
        supervisor.step(npm.stdout(Stdio::null()), "npm could not install the packages").await?;
        manifest.mark_installed()?;
    }
    let scripts = entries(Path::new("vendor")).map(|package| package.join("build.js"));
    for script in scripts.filter(|script| script.is_file()) {
        let mut node = supervisor.command("node");
        supervisor.step(node.arg(script), "the code in vendor does not compile").await?;
    }
    // On Windows, npm's shim would need cmd. But only the shim finds a package that is installed elsewhere.
    let compiler = "node_modules/typescript/bin/tsc";
    let mut tsc = match Path::new(compiler).exists() {
        true => line(supervisor, "node", compiler),
        false => supervisor.command("node_modules/.bin/tsc"),
    };
    supervisor.step(&mut tsc, NOT_COMPILED).await
}

fn node_test(supervisor: &Supervisor) -> Result<Command> {
    let is_test = |file: &PathBuf| file.to_string_lossy().ends_with(".test.js");
    let tests = Vec::from_iter(entries(Path::new("dist")).filter(is_test));
    if tests.is_empty() {
        return Err(Error::Step("src has no file whose name ends with .test.ts"));
    }
    let mut node = line(supervisor, "node", "--test --test-reporter=spec");
    node.args(tests);
    Ok(node)
}

fn in_venv(program: &str) -> PathBuf {
    Path::new(".venv")
        .join(VENV_PROGRAMS)
        .join(program)
        .with_extension(std::env::consts::EXE_EXTENSION)
}

async fn find_python(supervisor: &mut Supervisor) -> Result<PathBuf> {
    let own = in_venv("python");
    let candidates =
        if own.exists() { vec![own] } else { PYTHON.iter().map(PathBuf::from).collect() };
    for python in candidates {
        if supervisor
            .probe(&python, &["-c", "import sys; sys.exit(sys.version_info < (3, 10))"])
            .await
        {
            return Ok(python);
        }
    }
    Err(Error::Runtime(
        "Python 3.10 or newer, also in its .venv if it has one: see https://www.python.org",
    ))
}

async fn install_python(supervisor: &mut Supervisor, interpreter: &Path) -> Result {
    const INSTALL: &str = "-m pip install --no-user --quiet --disable-pip-version-check --no-compile -r requirements.txt";
    let manifest = Manifest { file: "requirements.txt", installed: ".venv/.installed" };
    if manifest.is_installed() && in_venv("python").exists() {
        return Ok(());
    }
    supervisor.say(INSTALLING);
    // A .venv that uv has made has no pip.
    if !in_venv("pip3").exists() {
        let failure = "Python cannot make a .venv with pip; on Debian and Ubuntu: apt-get install python3-venv";
        let mut venv = line(supervisor, interpreter, "-m venv .venv");
        supervisor.step(venv.stdout(Stdio::null()), failure).await?;
    }
    let mut pip = line(supervisor, in_venv("python"), INSTALL);
    supervisor.step(&mut pip, "pip could not install the packages").await?;
    manifest.mark_installed()
}

async fn build_go(supervisor: &mut Supervisor) -> Result {
    if !Path::new(".steadfast/bin").exists() {
        supervisor.say("Downloading and compiling the packages (once) ...");
    }
    let mut go = line(supervisor, "go", "build -buildvcs=false -o .steadfast/bin/ ./cmd/...");
    supervisor.step(&mut go, NOT_COMPILED).await
}

async fn build_java(supervisor: &mut Supervisor) -> Result {
    const BUILT: &str = "target/.built";
    let [built, manifest, code] =
        [BUILT, "pom.xml", "src"].map(|path| last_change(Path::new(path)));
    if built > manifest.max(code) {
        return Ok(());
    }
    supervisor.say("Compiling. The first time, Maven downloads the packages ...");
    let mut maven =
        line(supervisor, "mvn", "--batch-mode --quiet compile dependency:build-classpath");
    supervisor
        .step(maven.arg(format!("-Dmdep.outputFile={CLASS_PATH}")), "Maven has failed")
        .await?;
    fs::write(BUILT, "\n").map_err(Error::of_file(BUILT))
}

fn java(supervisor: &Supervisor, class: &str) -> Result<Command> {
    let failed = Error::of_file(CLASS_PATH);
    let packages = fs::read_to_string(CLASS_PATH).map_err(&failed)?;
    let paths = std::iter::once("target/classes".into()).chain(std::env::split_paths(&packages));
    let class_path = std::env::join_paths(paths).map_err(std::io::Error::other).map_err(&failed)?;
    let mut java = line(supervisor, "java", "-XX:TieredStopAtLevel=1 -cp");
    java.arg(class_path).arg(class);
    Ok(java)
}

/// A list of packages, and its copy from the last installation.
struct Manifest {
    file: &'static str,
    installed: &'static str,
}

impl Manifest {
    fn is_installed(&self) -> bool {
        fs::read(self.installed)
            .is_ok_and(|copy| fs::read(self.file).is_ok_and(|list| list == copy))
    }

    fn mark_installed(&self) -> Result {
        fs::copy(self.file, self.installed).map(drop).map_err(Error::of_file(self.installed))
    }
}

/// Nothing if this is no folder.
fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Of a file, or of a folder with all that is in it.
fn last_change(path: &Path) -> Option<SystemTime> {
    let own = path.metadata().and_then(|found| found.modified()).ok();
    entries(path).map(|entry| last_change(&entry)).fold(own, Ord::max)
}
