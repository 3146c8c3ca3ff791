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
    let mut paths = files(&root)?;
    paths.sort();
    let mut rows = String::new();
    for path in &paths {
        rows += &format!("({:?}, include_str!({path:?})),\n", path.strip_prefix(&root)?);
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("templates.rs"), format!("&[\n{rows}]"))?;
    Ok(())
}

/// Follows symbolic links: some of them lead to the packages in `clients`.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        match path.is_dir() {
            _ if SKIPPED.iter().any(|name| path.ends_with(name)) => {}
            true => found.extend(files(&path)?),
            false => found.push(path),
        }
    }
    Ok(found)
}
