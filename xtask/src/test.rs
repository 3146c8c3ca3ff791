//! The steps of the test commands. Tests are reliable only with enough CPU time, so at most two suites run side by side. Steps that no
//! delay can fail run in the background, on the time that the others leave.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::SystemTime;

use crate::server::Server;
use crate::step::{self, Background, Output};
use crate::{sim, tidy};

/// What a change must pass. It draws no random seed.
pub(crate) fn each_change() -> Result<(), String> {
    format_and_tidy()?;
    let installing = Background::start("install packages", &Command::new("tests/prepare"))?;
    step::run("unit, machine and store tests", tests(&[]))?;
    step::run("the tables of the benchmarks", benchmark_rules("bench"))?;
    step::run("the verdict of the soak test", benchmark_rules("bench/soak_test"))?;
    // The tests have built the same program already.
    step::run("build the server", cargo(&["build", "--workspace", "--bin", "steadfast"]))?;
    installing.finish()?;
    // Not earlier: cargo locks the folder of its build, and the lints would delay the packages that all further steps need.
    let checks = [
        Background::start("lints", &lints())?,
        Background::start("the crates' documentation", &documentation())?,
        Background::start("a program that embeds the server", &embedded())?,
    ];
    let server = Server::start()?;
    let taken = AtomicUsize::new(0);
    let mut failures = std::thread::scope(|scope| {
        let beside = scope.spawn(|| [with_own_servers(), in_either_lane(&taken)].concat());
        let mut failures = end_to_end(&server, "not quirk and not pending");
        let mut agent = Command::new("samples/run");
        agent.args(["agent", "--check"]);
        failures.extend(failures_of([("the sample of an agent, which kills its server", agent)]));
        failures.extend(in_either_lane(&taken));
        failures.extend(beside.join().unwrap_or_else(|_| vec!["a suite did not end".to_owned()]));
        failures
    });
    failures.extend(checks.into_iter().filter_map(|check| check.finish().err()));
    conclude(server, &failures)
}

/// The suites that share no server with others. Returns their failures.
fn with_own_servers() -> Vec<String> {
    let suites = [
        // It may install packages of the system. The suites beside it that do so come minutes later.
        ("access control, monitoring and the runbooks", "tests/operations/run"),
        ("lints and types of JavaScript, Python and shell", "tests/lint/run"),
        ("released data and programs", "tests/promises/run"),
        ("the configuration file, the chart and the unit", "tests/deploy/run"),
        ("a rolling restart and bad starts of a cluster", "tests/cluster/run"),
        ("the packages, installed as a user would", "tests/packages/run"),
        ("the projects of `steadfast init`, and the tutorials", "tests/start/run"),
        ("the MCP server, with the official client", "tests/mcp/run"),
        // It installs Chromium if that is missing, and the next suite needs it.
        ("streams, with the clients of Durable Streams", "tests/streams/run"),
        ("Workflow Streams, and three frameworks for agents", "tests/agents/run"),
    ];
    let run = |(name, path)| step::run_suite(name, with_xtask(path), Output::OnlyInError);
    let mut failures = Vec::from_iter(suites.into_iter().map(run).filter_map(Result::err));
    let mut cold = Command::new("tests/wire/run");
    cold.args(["--cold", "-n", "4", "--dist", "worksteal", "-q", "-m", "not slow and not quirk"]);
    cold.args(["test_history.py", "test_reset.py"]);
    let name = "history and reset, with every closed run cold";
    failures.extend(step::run_suite(name, cold, Output::OnlyInError).err());
    failures
}

/// The last suites, the longest first. A lane that is free takes the next one, so that both end at about the same time. They start
/// their own servers. Returns the failures of those that this lane has taken.
fn in_either_lane(taken: &AtomicUsize) -> Vec<String> {
    let suites = [
        ("steps of the small SDK, with kills of servers and workers", "tests/steps/run"),
        ("the small SDK", "clients/workflows/test/run"),
        ("job queues, with BullMQ for Python", "clients/bullmq-python/test/run"),
    ];
    let mut failures = Vec::new();
    while let Some((name, path)) = suites.get(taken.fetch_add(1, Ordering::Relaxed)) {
        failures.extend(step::run_suite(name, with_xtask(path), Output::OnlyInError).err());
    }
    failures
}

/// Tells a suite where this program is: `cargo xtask` would wait for the lints, which lock the folder of the build.
fn with_xtask(path: &str) -> Command {
    let mut suite = Command::new(path);
    suite.envs(std::env::current_exe().map(|xtask| ("XTASK", xtask)));
    suite
}

/// Everything, for a machine that has the night. All parts run, so that one run shows all that fail.
pub(crate) fn all() -> Result<(), String> {
    let parts = [each_change, dependencies, cluster, go_and_java, installs, long_runs];
    let failures = Vec::from_iter(parts.iter().filter_map(|part| part().err()));
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

fn dependencies() -> Result<(), String> {
    if !cargo(&["deny", "--version"]).output().is_ok_and(|output| output.status.success()) {
        return Err("cargo-deny is needed: cargo install --locked cargo-deny".to_owned());
    }
    // Advisories need the network.
    step::run("the dependencies", cargo(&["deny", "check", "bans", "licenses", "sources"]))
}

/// The ways to get the server that compile it. They install the last commit.
pub(crate) fn installs() -> Result<(), String> {
    let mut suite = Command::new("tests/packages/run");
    suite.args(["-v", "--durations", "3", "from_source.py"]);
    step::run("installs from a git URL, and the crates' packages", suite)
}

/// It takes two hours, so no other command includes it. `options` are those of `bench/soak`.
pub(crate) fn soak(options: &[&str]) -> Result<(), String> {
    let mut soak = Command::new("bench/soak");
    soak.args(options);
    if std::env::var_os("STEADFAST_BINARY").is_none() {
        step::run(
            "build an optimised server",
            cargo(&["build", "--release", "--bin", "steadfast"]),
        )?;
        soak.env("STEADFAST_BINARY", "target/release/steadfast");
    }
    step::run("the soak test", soak)
}

/// The parts of the benchmarks that decide and compute.
fn benchmark_rules(folder: &str) -> Command {
    let mut command = Command::new("python3");
    command.args(["-B", "-m", "unittest", "discover", "--quiet", "--start-directory", folder]);
    command
}

/// What the program of a release must pass, after `cargo xtask dist` has packed it.
pub(crate) fn release(program: &str) -> Result<(), String> {
    let program = std::fs::canonicalize(program).map_err(|error| format!("{program}: {error}"))?;
    let server = Server::start_program(&program)?;
    // Some tests that start their own server read /proc.
    let only_linux = if cfg!(target_os = "linux") { "" } else { " and not own_server" };
    let marks = format!("not quirk and not pending{only_linux}");
    let mut wire =
        suite(&server, "tests/wire/run", &["-n", "4", "--dist", "worksteal", "-q", "-m", &marks]);
    wire.env("STEADFAST_BINARY", &program);
    let mut packages = with_xtask("tests/packages/run");
    packages.env("STEADFAST_BINARY", &program).env("STEADFAST_PACKAGES", "target/packages");
    let failures = failures_of([
        ("the API's behaviour, on the wire", wire),
        ("the packages, installed as a user would", packages),
    ]);
    conclude(server, &failures)
}

/// Looks for new faults, from seeds that no run has had. Each failure names its seed.
fn long_runs() -> Result<(), String> {
    let since_epoch = SystemTime::UNIX_EPOCH.elapsed().map_err(|error| error.to_string())?;
    let seed = since_epoch.as_secs().to_string();
    let mut fuzz = tests(&["--lib", "--", "random_", "jobs::tests::"]);
    fuzz.env("STEADFAST_FUZZ_SEEDS", "2000").env("STEADFAST_FUZZ_FROM", &seed);
    step::run("the machines, with random inputs", fuzz)?;
    let mut kills = tests(&["--test", "kill_loop"]);
    kills.env("STEADFAST_KILL_SEED", &seed);
    step::run("kills and power failures", kills)?;
    sim::run(&["--first", &seed, "--seeds", "5000"])
}

/// The suites that need a server, with each request to another node of a cluster, and the programs with the official Rust SDK.
/// Those are not in [`each_change`], because they build the SDK and a second copy of the server.
pub(crate) fn cluster() -> Result<(), String> {
    let name = "compile the programs with the Rust SDK";
    let compiling = Background::start(name, Command::new("samples/run").arg("compile"))?;
    let programs =
        ["build", "--workspace", "--bin", "steadfast", "--bin", "steadfast-test-postgres"];
    step::run("build the server", cargo(&programs))?;
    let cluster = Server::start_cluster()?;
    let wire_marks = "not quirk and not pending and not own_server and not direct";
    let mut failures = end_to_end(&cluster, wire_marks);
    failures.extend(compiling.finish().err());
    let rust_samples = samples(&cluster, &["--quiet", "--language", "rust"]);
    let agent = samples(&cluster, &["agent", "--check", "--http-address", &cluster.http_address()]);
    failures.extend(failures_of([
        ("the sample of an agent", agent),
        ("end to end, with the official Rust SDK", suite(&cluster, "tests/sdk/rust/run", &[])),
        ("the samples, with the official Rust SDK", rust_samples),
        ("a program that embeds the server", suite(&cluster, "samples/run", &["embedded"])),
    ]));
    conclude(cluster, &failures)
}

/// The tests and the samples of the Go and Java SDKs, with their lints. They are not in [`each_change`], which needs neither toolchain.
pub(crate) fn go_and_java() -> Result<(), String> {
    let programs =
        ["build", "--workspace", "--bin", "steadfast", "--bin", "steadfast-test-postgres"];
    step::run("build the server", cargo(&programs))?;
    for start in [Server::start, Server::start_cluster] {
        let server = start()?;
        let failures = failures_of([
            ("end to end, with the official Go SDK", suite(&server, "tests/sdk/go/run", &[])),
            ("end to end, with the official Java SDK", suite(&server, "tests/sdk/java/run", &[])),
            ("the samples in Go", samples(&server, &["--quiet", "--language", "go"])),
            ("the samples in Java", samples(&server, &["--quiet", "--language", "java"])),
        ]);
        conclude(server, &failures)?;
    }
    let mut projects = Command::new("tests/start/run");
    projects.arg("go-java");
    step::run("the projects of `steadfast init` in Go and Java", projects)?;
    let mut go = Command::new("sh");
    go.args(["-c", "! gofmt -l . | grep . && go vet ./..."]).current_dir("samples/go");
    step::run("lints of the samples in Go", go)?;
    let mut java = Command::new("mvn");
    java.args(["--quiet", "--batch-mode", "--file", "samples/java", "--activate-profiles", "lint"]);
    step::run("lints of the samples in Java", java)
}

/// Runs the suites that need a server, and returns their failures. `wire_marks` selects among the tests of the API's behaviour.
fn end_to_end(server: &Server, wire_marks: &str) -> Vec<String> {
    let suite = |path: &str, arguments: &[&str]| suite(server, path, arguments);
    let samples = |arguments: &[&str]| samples(server, arguments);
    // Slow tests mostly wait. Idle processes take over tests of others, so that the run does not end with the longest.
    let wire = ["-n", "4", "--dist", "worksteal", "-q", "-m", wire_marks];
    failures_of([
        ("the API's behaviour, on the wire", suite("tests/wire/run", &wire)),
        (
            "end to end, with the official Python SDK",
            suite("tests/sdk/python/run", &["-n", "4", "-q"]),
        ),
        (
            "the official command line, compared with the reference",
            suite("tests/reference/cli/run", &[]),
        ),
        ("bad input, compared with the reference", suite("tests/reference/sweep/run", &[])),
        (
            "generated calls, compared with the reference",
            suite("tests/reference/differential/run", &["--seeds", "1-12"]),
        ),
        ("end to end, with the official TypeScript SDK", suite("tests/sdk/typescript/run", &[])),
        ("job queues, with BullMQ", suite("clients/bullmq/test/run", &[])),
        ("events and functions, with Inngest's SDKs", suite("tests/functions/run", &[])),
        ("the web UI, in Chromium", suite("tests/ui/run", &[])),
        ("the samples, with the official TypeScript SDK", samples(&["--quiet"])),
        ("the samples of job queues", suite("samples/run", &["jobs"])),
        ("the samples of events", suite("samples/run", &["events"])),
        ("the workflows for a first look", samples(&["first-look"])),
        (
            "the samples, with the official Python SDK",
            samples(&["--quiet", "--language", "python"]),
        ),
    ])
}

fn suite(server: &Server, path: &str, arguments: &[&str]) -> Command {
    let mut suite = Command::new(path);
    suite.env("STEADFAST_ADDRESS", server.address());
    suite.env("STEADFAST_HTTP_ADDRESS", server.http_address());
    suite.env("STEADFAST_UI", server.ui());
    suite.args(arguments);
    suite
}

fn samples(server: &Server, arguments: &[&str]) -> Command {
    let mut samples = Command::new("samples/run");
    samples.args(arguments).args(["--address", &server.address()]);
    samples
}

/// Runs all `suites`, so that one run shows all that fail.
fn failures_of<const N: usize>(suites: [(&str, Command); N]) -> Vec<String> {
    suites
        .into_iter()
        .filter_map(|(name, suite)| step::run_suite(name, suite, Output::Printed).err())
        .collect()
}

fn conclude(server: Server, failures: &[String]) -> Result<(), String> {
    if !failures.is_empty() {
        return Err(failures.join("\n"));
    }
    server.finish()?;
    println!("all steps passed");
    Ok(())
}

/// The checks that a developer runs many times a day.
pub(crate) fn quick() -> Result<(), String> {
    format_and_tidy()?;
    step::run("lints", lints())?;
    step::run("unit, machine and store tests", tests(&["--exclude", "steadfast-crash"]))
}

fn tests(options: &[&str]) -> Command {
    let mut command = cargo(&["test", "--workspace"]);
    command.args(options);
    // Many tests wait for a disk, a clock or another process, so there are more of them at a time than cores.
    if std::env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        command.env("RUST_TEST_THREADS", (2 * cores).to_string());
    }
    command
}

fn format_and_tidy() -> Result<(), String> {
    step::run("format", cargo(&["fmt", "--all", "--check"]))?;
    tidy::check()
}

fn lints() -> Command {
    cargo(&["clippy", "--workspace", "--all-targets", "--quiet", "--", "--deny", "warnings"])
}

/// With private items, because most readers work on the code.
fn documentation() -> Command {
    let flags = r#"build.rustdocflags = ["--deny", "warnings", "--allow", "rustdoc::private_intra_doc_links"]"#;
    let options = ["--workspace", "--lib", "--no-deps", "--document-private-items", "--quiet"];
    let mut command = cargo(&["doc", "--config", flags, "--exclude", "steadfast-proto"]);
    command.args(options);
    command
}

/// The only user of the crate's public items outside the workspace.
fn embedded() -> Command {
    let mut command =
        cargo(&["check", "--manifest-path", "samples/Cargo.toml", "--package", "embedded"]);
    command.args(["--locked", "--quiet", "--target-dir", "target/samples"]);
    command
}

fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO"));
    command.args(arguments);
    command
}
