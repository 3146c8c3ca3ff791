//! Packs one built program into all packages (docs/start/install.md). The scripts in `deploy` know the formats.

mod gather;
mod options;
mod target;

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{root, step};
use options::Options;
use target::{Target, WINDOWS};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Packs the program for one platform. If a packer lacks its tool, the other packages are still made.
pub(crate) fn pack(arguments: &[&str]) -> Result<(), String> {
    let options = Options::parse(arguments, &["--target", "--binary", "--out", "--url"])?;
    let program = match &options.binary {
        Some(program) => program.clone(),
        None => build(&options.target.clone().map_or_else(Target::of_this_machine, Ok)?)?,
    };
    let target = Target::of_program(&program)?;
    if let Some(wanted) = options.target.as_ref().filter(|wanted| **wanted != target) {
        return Err(format!("{} is a program for {target}, not for {wanted}", program.display()));
    }
    // A program for Windows does not run here. The release workflow asks it on Windows.
    if target != WINDOWS {
        check_version(&program)?;
    }
    let mut packers = vec![
        ("the archive", "deploy/archive"),
        ("the wheel", "deploy/python/pack"),
        ("the npm package with the program", "deploy/npm/pack"),
    ];
    packers.extend(target.is_linux().then_some(("the Debian package", "deploy/debian/pack")));
    let mut failures = Vec::new();
    for (name, script) in packers {
        let mut packer = Command::new(root().join(script));
        packer.arg(&program).arg(target.to_string()).arg(&options.out);
        failures.extend(step::run(name, packer).err());
    }
    failures.extend(gather::run(&options).err());
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

/// The last step of a release, when one folder has the packages of all platforms.
pub(crate) fn gather(arguments: &[&str]) -> Result<(), String> {
    gather::run(&Options::parse(arguments, &["--out", "--url"])?)
}

fn build(target: &Target) -> Result<PathBuf, String> {
    target.check_toolchain()?;
    let folder = root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or("target".into()));
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--locked", "--profile", "dist", "--package", "steadfast"]);
    // Otherwise aws-lc-sys links a library that it finds on this machine, and that users lack.
    cargo.args(["--features", "cassandra"]).env("AWS_LC_SYS_USE_SYSTEM", "0");
    cargo.args(["--target", &target.to_string(), "--target-dir"]).arg(&folder);
    // The wheel's tag names this version.
    cargo.env("MACOSX_DEPLOYMENT_TARGET", "11.0").current_dir(root());
    step::run("build the server", cargo)?;
    Ok(folder.join(target.to_string()).join("dist").join(target.program_name()))
}

/// The packages take their version, their docs and their unit from this checkout.
fn check_version(program: &Path) -> Result<(), String> {
    let said = output_of(Command::new(program).arg("--version"))?;
    if said == format!("steadfast {VERSION}") {
        return Ok(());
    }
    let said = said.lines().next().unwrap_or_default();
    Err(format!("{} is {said:?}, but this checkout is steadfast {VERSION}", program.display()))
}

fn output_of(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().to_owned();
    let output = command.output().map_err(|error| format!("cannot run {program:?}: {error}"))?;
    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{program:?} failed ({}): {}", output.status, why.trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
