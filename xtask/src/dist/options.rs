//! The flags of `cargo xtask dist`.

use std::path::PathBuf;

use super::root;
use super::target::Target;

pub(super) struct Options {
    pub(super) target: Option<Target>,
    pub(super) binary: Option<PathBuf>,
    pub(super) out: PathBuf,
    /// Where the files of `out` will be served, without a slash at the end.
    pub(super) url: Option<String>,
}

impl Options {
    pub(super) fn parse(arguments: &[&str], flags: &[&str]) -> Result<Self, String> {
        let out = root().join("target/packages");
        let mut options = Self { target: None, binary: None, out, url: None };
        let absolute = |path| std::path::absolute(path).map_err(|why| format!("{path:?}: {why}"));
        for pair in arguments.chunks(2) {
            match *pair {
                [flag, ..] if !flags.contains(&flag) => {
                    return Err(format!("{flag} is not one of {}", flags.join(", ")));
                }
                ["--target", triple] => options.target = Some(Target::parse(triple)?),
                ["--binary", file] => options.binary = Some(absolute(file)?),
                ["--out", folder] => options.out = absolute(folder)?,
                ["--url", url] => options.url = Some(base_url(url)?),
                _ => return Err(format!("{} needs a value", pair[0])),
            }
        }
        Ok(options)
    }
}

/// The URL gets into strings of a shell script and of Ruby, so it may have no character that is special there.
fn base_url(url: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~:/%+@[]".contains(c);
    if (url.starts_with("https://") || url.starts_with("http://")) && url.chars().all(is_plain) {
        return Ok(url.trim_end_matches('/').to_owned());
    }
    Err(format!("--url needs the address of a folder, such as https://example.com/v1, not {url:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_flag_is_named() {
        let error = |arguments| Options::parse(arguments, &["--out", "--url"]).err().unwrap();
        assert_eq!(error(&["--binary", "x"]), "--binary is not one of --out, --url");
        assert_eq!(error(&["--out"]), "--out needs a value");
        assert!(error(&["--url", "https://example.com/it's"]).starts_with("--url needs"));
    }
}
