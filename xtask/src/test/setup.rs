//! `cargo xtask setup`: the only place that installs packages of the system.

use super::needs::{self, MICROMAMBA, Need, Source};
use super::{environment, suite};
use crate::step;

/// Installs what the chosen suites need and this machine lacks.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    environment::enter_root()?;
    let suites = suite::choose(words)?;
    let missing = needs::missing(&suites);
    for need in &missing {
        // One failure must not keep the others from being installed.
        if let Err(error) = install(need) {
            eprintln!("{error}");
        }
    }
    let advice = Vec::from_iter(needs::missing(&suites).iter().map(Need::advice));
    if !advice.is_empty() {
        return Err(format!("This machine still lacks:\n{}", advice.join("\n")));
    }
    println!("This machine has all that `cargo xtask test {}` needs.", words.join(" "));
    Ok(())
}

fn install(need: &Need) -> Result<(), String> {
    let script = match need.source {
        Source::System { brew, .. } if cfg!(target_os = "macos") => format!("brew install {brew}"),
        Source::System { apt, .. } => with_apt(apt),
        Source::Conda(_) if !MICROMAMBA.is_met() => {
            return Err(format!("{} is installed with:\n{}", need.name, MICROMAMBA.advice()));
        }
        Source::Conda(packages) => with_micromamba(need.name, packages),
        Source::Command(command) => command.to_owned(),
        Source::Manual(_) => return Ok(()),
    };
    step::run(&format!("install {}", need.name), environment::shell(&script))
}

/// The lists of packages are updated only if the installation fails without that.
fn with_apt(packages: &str) -> String {
    format!(
        r#"apt="env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300"
        if ((EUID != 0)); then apt="sudo $apt"; fi
        install() {{ $apt install --yes --no-install-recommends {packages} >/dev/null; }}
        install 2>/dev/null || {{ $apt update && install; }}"#
    )
}

/// Only the program that has the need's name goes on the PATH, and none of its dependencies.
fn with_micromamba(name: &str, packages: &str) -> String {
    format!(
        r#"mkdir -p target/programs/bin
        cd target/programs
        rm -rf {name}
        micromamba create --yes --quiet --prefix "$PWD/{name}" --channel conda-forge {packages}
        if [[ -x {name}/bin/{name} ]]; then ln -sf ../{name}/bin/{name} bin/; fi"#
    )
}
