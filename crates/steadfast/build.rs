//! Lists the files in `templates/`, so that `steadfast init` has them in the program.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

const FOLDER: &str = "templates";
/// What tools leave behind when somebody tries a template in its place.
const SKIPPED: [&str; 5] = ["node_modules", "__pycache__", ".venv", "target", ".DS_Store"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={FOLDER}");
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join(FOLDER);
    let mut files = files(&root, "")?;
    files.sort();
    let mut rows = String::new();
    for (name, path) in &files {
        rows += &format!("({name:?}, include_str!({path:?})),\n");
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("templates.rs"), format!("&[\n{rows}]"))?;
    Ok(size_main_stack()?)
}

/// The name and the place of each file. It follows links: some of them lead to the packages in `clients`.
fn files(folder: &Path, prefix: &str) -> io::Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().display());
        let path = codegen::links::follow(&entry.path());
        match path.is_dir() {
            _ if SKIPPED.iter().any(|name| path.ends_with(name)) => {}
            true => found.extend(files(&path, &format!("{name}/"))?),
            false => found.push((name, path)),
        }
    }
    Ok(found)
}

/// On Windows, the main thread would get only 1 or 2 MiB, and not the 8 MiB of the other systems.
fn size_main_stack() -> Result<(), env::VarError> {
    if env::var("CARGO_CFG_TARGET_OS")? == "windows" {
        let is_msvc = env::var("CARGO_CFG_TARGET_ENV")? == "msvc";
        let flag = if is_msvc { "/STACK:" } else { "-Wl,--stack," };
        println!("cargo::rustc-link-arg-bins={flag}{}", 8 << 20);
    }
    Ok(())
}
