//! Writes the files that are for all platforms: the install script, the formula, npm's launcher, the clients and the sums.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use super::options::Options;
use super::target::{CPUS, DYNAMIC_LINUX, MACOS, STATIC_LINUX, WINDOWS};
use super::{VERSION, output_of, root};
use crate::step;

const INSTALL_SCRIPT: &str = include_str!("../../../deploy/install.sh");
const FORMULA: &str = include_str!("../../../deploy/homebrew/steadfast.rb");

/// The packers of the clients. Each client has its own version, in its manifest.
const CLIENTS: [(&str, &str); 3] = [
    ("the small SDK", "deploy/clients/workflows"),
    ("BullMQ's client for Node.js", "deploy/clients/bullmq"),
    ("BullMQ's client for Python", "deploy/clients/bullmq-python"),
];

/// The SHA-256 sums of files, by their names.
type Sums = BTreeMap<String, String>;

pub(super) fn run(options: &Options) -> Result<(), String> {
    let out = &options.out;
    let archives = sums(out, |name| name.ends_with(".tar.gz"))?;
    let url = options.url.clone().unwrap_or_else(|| format!("file://{}", out.display()));
    if let Some(formula) = formula(&url, &archives) {
        write(&out.join("steadfast.rb"), &formula, 0o644)?;
    } else if !out.join(format!("steadfast-{VERSION}-{WINDOWS}.zip")).is_file() {
        return Err(format!("{} has no archive of version {VERSION}", out.display()));
    }

    let script = INSTALL_SCRIPT.replace("@VERSION@", VERSION);
    let script = script.replace("@URL@", options.url.as_deref().unwrap_or_default());
    write(&out.join("install.sh"), &script, 0o755)?;

    let mut npm = Command::new(root().join("deploy/npm/gather"));
    npm.arg(VERSION).arg(out);
    // The install script needs the sums, and neither npm nor Python.
    let mut failures = Vec::from_iter(step::run("npm's launcher", npm).err());
    for (name, script) in CLIENTS {
        let mut packer = Command::new(root().join(script));
        packer.arg(out);
        failures.extend(step::run(name, packer).err());
    }

    let sums = sums(out, |name| name.starts_with("steadfast") || name == "install.sh")?;
    let lines = Vec::from_iter(sums.iter().map(|(name, sum)| format!("{sum}  {name}\n")));
    write(&out.join("SHA256SUMS"), &lines.concat(), 0o644)?;
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

fn write(file: &Path, text: &str, mode: u32) -> Result<(), String> {
    fs::write(file, text)
        .and_then(|()| fs::set_permissions(file, fs::Permissions::from_mode(mode)))
        .map_err(|error| format!("{}: {error}", file.display()))?;
    println!("{}", file.display());
    Ok(())
}

fn sums(folder: &Path, is_wanted: fn(&str) -> bool) -> Result<Sums, String> {
    let entries = fs::read_dir(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let files = names.filter(|name| is_wanted(name) && folder.join(name).is_file());
    files.map(|name| sha256(&folder.join(&name)).map(|sum| (name, sum))).collect()
}

fn sha256(file: &Path) -> Result<String, String> {
    let line = output_of(Command::new("sha256sum").arg(file))
        .or_else(|_| output_of(Command::new("shasum").args(["-a", "256"]).arg(file)))?;
    Ok(line.split(' ').next().unwrap_or_default().to_owned())
}

/// The formula for the platforms that have an archive, if any has one.
fn formula(url: &str, archives: &Sums) -> Option<String> {
    let mut blocks = String::new();
    for (os, systems) in [("macos", &[MACOS][..]), ("linux", &[STATIC_LINUX, DYNAMIC_LINUX])] {
        let mut cpus = String::new();
        for cpu in CPUS {
            let mut names =
                systems.iter().map(|system| format!("steadfast-{VERSION}-{cpu}-{system}.tar.gz"));
            if let Some((name, sum)) = names.find_map(|name| archives.get_key_value(&name)) {
                let family = if cpu == "aarch64" { "arm" } else { "intel" };
                let source = format!("      url \"{url}/{name}\"\n      sha256 \"{sum}\"\n");
                cpus += &format!("    on_{family} do\n{source}    end\n");
            }
        }
        if !cpus.is_empty() {
            blocks += &format!("  on_{os} do\n{cpus}  end\n\n");
        }
    }
    let formula = FORMULA.replace("@VERSION@", VERSION).replace("@ARCHIVES@\n", &blocks);
    (!blocks.is_empty()).then_some(formula)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_formula_has_the_static_archive_of_each_platform() {
        let targets =
            ["aarch64-apple-darwin", "x86_64-unknown-linux-gnu", "x86_64-unknown-linux-musl"];
        let archive = |target| format!("steadfast-{VERSION}-{target}.tar.gz");
        let sums = Sums::from(targets.map(|target| (archive(target), format!("sum of {target}"))));
        let text = formula("https://example.com", &sums).unwrap();
        for (os, cpu, target) in [("macos", "arm", targets[0]), ("linux", "intel", targets[2])] {
            let url = format!("url \"https://example.com/{}\"", archive(target));
            let block =
                format!("on_{os} do\n    on_{cpu} do\n      {url}\n      sha256 \"sum of {target}");
            assert!(text.contains(&block), "{text}");
        }
        assert!(!text.contains("gnu") && !text.contains('@'));
        assert_eq!(formula("https://example.com", &Sums::new()), None);
    }
}
