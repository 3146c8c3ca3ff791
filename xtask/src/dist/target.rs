//! The platforms that have packages, and for which of them a program was built.

use std::path::Path;
use std::process::Command;
use std::{env, fmt, fs};

use super::output_of;

pub(super) const CPUS: [&str; 2] = ["x86_64", "aarch64"];
pub(super) const MACOS: &str = "apple-darwin";
pub(super) const STATIC_LINUX: &str = "unknown-linux-musl";
pub(super) const DYNAMIC_LINUX: &str = "unknown-linux-gnu";
pub(super) const WINDOWS: Target = Target { cpu: "x86_64", system: "pc-windows-gnu" };

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    cpu: &'static str,
    system: &'static str,
}

impl Target {
    pub(super) fn parse(triple: &str) -> Result<Self, String> {
        let systems = [STATIC_LINUX, DYNAMIC_LINUX, MACOS];
        let unix = CPUS.into_iter().flat_map(|cpu| systems.map(|system| Self { cpu, system }));
        unix.chain([WINDOWS]).find(|target| target.to_string() == triple).ok_or_else(|| {
            let (cpus, systems) = (CPUS.join(" or "), systems.join(", "));
            format!(
                "there are no packages for {triple}, only for {WINDOWS}, and {cpus} with {systems}"
            )
        })
    }

    pub(super) fn of_this_machine() -> Result<Self, String> {
        let system = match env::consts::OS {
            "linux" => STATIC_LINUX,
            "macos" => MACOS,
            other => other,
        };
        Self::parse(&format!("{}-{system}", env::consts::ARCH))
    }

    /// Reads the program's headers, so that no package promises a platform on which it does not run.
    pub(super) fn of_program(program: &Path) -> Result<Self, String> {
        let name = program.display();
        let bytes = fs::read(program).map_err(|error| format!("{name}: {error}"))?;
        let target = of_elf(&bytes).or_else(|| of_mach_o(&bytes)).or_else(|| of_pe(&bytes));
        target.ok_or(format!(
            "{name} is no program for Linux or macOS on x86_64 or arm64, or for Windows on x86_64"
        ))
    }

    pub(super) fn is_linux(&self) -> bool {
        [STATIC_LINUX, DYNAMIC_LINUX].contains(&self.system)
    }

    pub(super) fn program_name(&self) -> &'static str {
        if *self == WINDOWS { "steadfast.exe" } else { "steadfast" }
    }

    /// Says what to install, where cargo would fail with pages of errors.
    pub(super) fn check_toolchain(&self) -> Result<(), String> {
        let triple = self.to_string();
        let arguments = ["--print", "target-libdir", "--target", &triple];
        let mut missing = Vec::new();
        if !Path::new(&output_of(Command::new("rustc").args(arguments))?).is_dir() {
            missing.push(format!("rustup target add {triple}"));
        }
        if self.system == STATIC_LINUX && Command::new("musl-gcc").output().is_err() {
            missing.push("apt-get install musl-tools".to_owned());
        }
        if *self == WINDOWS && Command::new("x86_64-w64-mingw32-gcc").output().is_err() {
            missing.push("apt-get install gcc-mingw-w64-x86-64-win32".to_owned());
        }
        match missing.join(", and ") {
            missing if missing.is_empty() => Ok(()),
            missing => Err(format!("a build for {triple} needs: {missing}")),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        write!(formatter, "{}-{}", self.cpu, self.system)
    }
}

/// A little-endian number.
fn number(bytes: &[u8], at: usize, length: usize) -> Option<usize> {
    let digits = bytes.get(at..)?.get(..length)?;
    Some(digits.iter().rev().fold(0, |number, digit| number << 8 | usize::from(*digit)))
}

/// A program is static if none of its segments names a dynamic loader.
fn of_elf(bytes: &[u8]) -> Option<Target> {
    const PT_INTERP: usize = 3;
    let cpu = match (bytes.get(..4)?, number(bytes, 18, 2)?) {
        (b"\x7fELF", 62) => "x86_64",
        (b"\x7fELF", 183) => "aarch64",
        _ => return None,
    };
    let segments = bytes.get(number(bytes, 32, 8)?..)?;
    let (size, count) = (number(bytes, 54, 2)?, number(bytes, 56, 2)?);
    let is_dynamic = (0..count).any(|index| number(segments, index * size, 4) == Some(PT_INTERP));
    Some(Target { cpu, system: if is_dynamic { DYNAMIC_LINUX } else { STATIC_LINUX } })
}

fn of_mach_o(bytes: &[u8]) -> Option<Target> {
    let cpu = match (number(bytes, 0, 4)?, number(bytes, 4, 4)?) {
        (0xfeed_facf, 0x0100_0007) => "x86_64",
        (0xfeed_facf, 0x0100_000c) => "aarch64",
        _ => return None,
    };
    Some(Target { cpu, system: MACOS })
}

fn of_pe(bytes: &[u8]) -> Option<Target> {
    const AMD64: usize = 0x8664;
    let header = bytes.get(number(bytes, 60, 4)?..)?;
    let is_pe = bytes.starts_with(b"MZ") && header.starts_with(b"PE\0\0");
    (is_pe && number(header, 4, 2)? == AMD64).then_some(WINDOWS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn elf(machine: u8, second_segment: u8) -> Vec<u8> {
        let mut bytes = b"\x7fELF".to_vec();
        bytes.resize(64 + 2 * 56, 0);
        (bytes[18], bytes[32], bytes[54], bytes[56]) = (machine, 64, 56, 2);
        bytes[64 + 56] = second_segment;
        bytes
    }

    #[test]
    fn the_headers_of_a_program_name_its_target() {
        let parse = |triple| Target::parse(triple).ok();
        assert_eq!(of_elf(&elf(62, 3)), parse("x86_64-unknown-linux-gnu"));
        assert_eq!(of_elf(&elf(183, 1)), parse("aarch64-unknown-linux-musl"));
        assert_eq!(of_mach_o(b"\xcf\xfa\xed\xfe\x0c\0\0\x01"), parse("aarch64-apple-darwin"));
        assert_eq!((of_elf(&elf(40, 1)), of_elf(b"\x7fELF"), of_mach_o(b"#!")), (None, None, None));
    }

    #[test]
    fn windows_has_packages_for_one_target() {
        let pe = |machine: &[u8]| [b"MZ", &[0; 58][..], b"\x40\0\0\0PE\0\0", machine].concat();
        assert_eq!(of_pe(&pe(b"\x64\x86")), Some(Target::parse("x86_64-pc-windows-gnu").unwrap()));
        assert_eq!((of_pe(&pe(b"\x64\xaa")), of_pe(b"MZ")), (None, None));
        let error = Target::parse("x86_64-pc-windows-msvc").unwrap_err();
        assert!(error.starts_with("there are no packages for x86_64-pc-windows-msvc"));
    }
}
