//! Reads the data of a job or an event: from an argument, a file or the standard input.

use std::fs::File;
use std::io::{self, Read, stdin};
use std::path::Path;

use super::error::{CommandError, Result, user_error};
use super::page::printable;
use crate::config::calling::Data;

/// In bytes. No server takes a request of this size.
const SIZE_MAX: u64 = 128 << 20;

/// Text that should be JSON.
pub(super) struct Given {
    /// Where it is from, for errors.
    source: String,
    pub text: String,
}

impl Given {
    /// `None` if the user has given no data.
    pub(super) fn read(data: &Data) -> Result<Option<Self>> {
        let file = data.data_file.as_deref();
        let (source, text) = match (data.data.as_deref(), file) {
            (None, None) => return Ok(None),
            (Some(text), _) if text != "-" => ("the data".to_owned(), Ok(text.to_owned())),
            (_, Some(file)) if file != Path::new("-") => {
                (printable(&file.display().to_string()), File::open(file).and_then(text_of))
            }
            _ => ("the standard input".to_owned(), text_of(stdin())),
        };
        let text = text.map_err(CommandError::unreadable(&source))?;
        if text.trim().is_empty() {
            return Err(user_error!("{source} is empty; give JSON, such as {{}}"));
        }
        Ok(Some(Self { source, text }))
    }

    pub(super) fn json(&self) -> Result<String> {
        let json = text::typed::json(&self.text).map(|json| json.trim().to_owned());
        json.map_err(|mistake| user_error!("{}: {mistake}", self.source))
    }
}

fn text_of(input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if input.take(SIZE_MAX + 1).read_to_end(&mut bytes)? as u64 > SIZE_MAX {
        return Err(io::Error::other("it has more than 128 MiB"));
    }
    let bytes =
        text::typed::utf8(&bytes).map_err(|mistake| io::Error::other(mistake.to_string()))?;
    String::from_utf8(bytes.into_owned()).map_err(|_| io::Error::other("it is not text in UTF-8"))
}
