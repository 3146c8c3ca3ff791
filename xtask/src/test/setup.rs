//! `cargo xtask setup`: the only place that installs packages of the system.

use super::needs::{self, MICROMAMBA, Need, Source};
use super::{environment, suite};
use crate::step;

/// Installs what the chosen suites need and this machine lacks.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    environment::enter_root()?;
    let suites = suite::choose(words)?;
    let needs = needs::of(&suites);
    for need in needs.iter().filter(|need| !need.is_met() || lacks_pinned_version(need)) {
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

/// Another version on the PATH meets the need, but the pinned one is installed if that is possible.
fn lacks_pinned_version(need: &Need) -> bool {
    let Source::Conda(packages) = need.source else { return false };
    let installed = std::fs::read_to_string(format!("target/programs/{}/installed", need.name));
    !installed.is_ok_and(|installed| installed.trim() == packages) && MICROMAMBA.is_met()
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
    let (packages, fallback) = packages.split_once(" or ").unwrap_or((packages, ""));
    let fallback =
        if fallback.is_empty() { String::new() } else { format!("|| install {fallback}") };
    format!(
        r#"apt="env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300"
        if ((EUID != 0)); then apt="sudo $apt"; fi
        install() {{ $apt install --yes --no-install-recommends "$@" >/dev/null; }}
        install {packages} 2>/dev/null || {{ $apt update && install {packages}; }} {fallback}"#
    )
}

/// Only the program that has the need's name goes on the PATH, and none of its dependencies.
fn with_micromamba(name: &str, packages: &str) -> String {
    format!(
        r#"mkdir -p target/programs/bin
        cd target/programs
        rm -rf {name}
        micromamba create --yes --quiet --prefix "$PWD/{name}" --channel conda-forge {packages}
        echo {packages} >{name}/installed
        if [[ -x {name}/bin/{name} ]]; then ln -sf ../{name}/bin/{name} bin/; fi"#
    )
}
