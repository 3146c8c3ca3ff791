//! What the worker prints.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write as _;
use std::sync::Arc;

use base::sync::{Mutex, lock};
use sdk_failures::said;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};

const LINE_BYTES_MAX: u64 = 2 << 10;
const LINES_MAX: usize = 20;

#[derive(Default)]
pub(super) struct Output {
    /// Those that the user has not seen.
    pub(super) last_lines: VecDeque<String>,
    /// The first line about each name.
    pub(super) dropped_signals: BTreeMap<String, String>,
}

pub(super) async fn read(
    pipe: Option<impl AsyncRead + Unpin>,
    output: Arc<Mutex<Output>>,
    is_shown: bool,
) {
    let Some(mut pipe) = pipe.map(BufReader::new) else { return };
    let mut bytes = Vec::new();
    while let Ok(1..) = (&mut pipe).take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes).await {
        let line = String::from_utf8_lossy(&bytes).trim_end().to_owned();
        let mut output = lock(&output);
        if let Some(name) = said::dropped_signal(&line) {
            output.dropped_signals.entry(name.to_owned()).or_insert_with(|| line.clone());
        }
        if is_shown {
            // If nobody reads it, there is nobody to tell.
            let _ = std::io::stderr().write_all(&bytes);
        } else {
            output.last_lines.push_back(line);
        }
        if output.last_lines.len() > LINES_MAX {
            output.last_lines.pop_front();
        }
        bytes.clear();
    }
}
