//! Builds the manual as a site (site/README.md).

use crate::step;
use crate::test::environment::shell;
use crate::test::needs::MDBOOK;

const NO_MDBOOK: &str = "mdBook 0.5 is missing: run `cargo xtask setup site`, \
                         or `cargo install mdbook --locked --version 0.5.2`";

pub(crate) fn build() -> Result<(), String> {
    if !MDBOOK.is_met() {
        return Err(NO_MDBOOK.to_owned());
    }
    step::run("build the site", shell("tests/prepare node && node site/build.js target/site"))?;
    println!("Open target/site/index.html in a browser.");
    Ok(())
}
