//! Finds the pages that the links in `manual/` lead to.

use std::env;
use std::path::Path;

fn main() -> Result<(), env::VarError> {
    println!("cargo::rerun-if-changed=manual");
    let manual = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("manual");
    for (variable, link) in [("RUNBOOKS", "runbooks"), ("WHY_IS_IT_STUCK", "why-is-it-stuck.md")] {
        let target = codegen::links::follow(&manual.join(link));
        println!("cargo::rustc-env={variable}={}", target.display());
    }
    Ok(())
}
