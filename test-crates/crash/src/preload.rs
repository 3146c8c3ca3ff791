//! Compiles the libraries in `preload/`, which replace functions of the C library in a server.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// Compiles the source `text` to the file `library`, for `LD_PRELOAD`.
///
/// # Errors
/// `rustc` cannot be started, or has refused the text.
pub fn compile(text: &str, library: &Path) -> io::Result<()> {
    let source = library.with_extension("rs");
    fs::write(&source, text)?;
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "--crate-type=cdylib", "-Copt-level=1", "-Cstrip=debuginfo"]);
    let output = rustc.arg(source).arg("-o").arg(library).output()?;
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(String::from_utf8_lossy(&output.stderr)))
    }
}
