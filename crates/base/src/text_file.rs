//! Reads secrets and certificates, also as Windows saves them: with a byte-order mark, or in UTF-16.

use std::io;
use std::path::Path;

/// # Errors
/// The file cannot be read, or is not in the encoding that its mark names.
pub fn read_bytes(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let saved = std::fs::read(path)?;
    Ok(text::typed::utf8(&saved).map_err(io::Error::other)?.into_owned())
}

/// # Errors
/// Also if the file has no mark, and is not UTF-8.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    io::read_to_string(&read_bytes(path)?[..])
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_mark_is_no_part_of_a_secret() {
        let file = std::env::temp_dir().join(format!("steadfast-marked-{}", std::process::id()));
        for saved in [&b"ab"[..], b"\xef\xbb\xbfab", b"\xff\xfea\0b\0"] {
            std::fs::write(&file, saved).unwrap();
            assert_eq!(super::read(&file).unwrap(), "ab");
        }
        std::fs::remove_file(file).unwrap();
    }
}
