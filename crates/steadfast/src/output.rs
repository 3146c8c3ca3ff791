//! Standard output and standard error. Each is written by a thread of its own, so the caller never waits and never
//! fails. While the disk is full or the reader has stopped reading, messages wait in memory. Messages above a limit are
//! lost.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::sync::{Arc, Condvar, PoisonError};
use std::time::Duration;

use base::sync::{Mutex, lock};

/// The most bytes that may wait to be written. Messages above this limit are lost.
const WAITING_MAX: usize = 8 << 20;
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// How long the process waits at its end for a stream that accepts no data.
const FINISH_MAX: Duration = Duration::from_secs(1);

/// A stream to write to. Each call of [`Write::write`] is one message, which is written whole or lost. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Output(Arc<Shared>);

struct Shared {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Box<[u8]>>,
    /// The size of all messages in `waiting`.
    bytes: usize,
    is_writing: bool,
    /// The number of lost messages that the log does not mention yet.
    lost: u64,
}

impl Output {
    /// Starts a thread that writes to `stream`.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub(crate) fn start(stream: impl Write + Send + 'static) -> io::Result<Self> {
        let output = Self(Arc::new(Shared { queue: Mutex::default(), changed: Condvar::new() }));
        let shared = output.0.clone();
        let thread = std::thread::Builder::new().name("output".into());
        thread.spawn(move || shared.work(stream))?;
        Ok(output)
    }

    pub(crate) fn say(&self, text: &str) {
        self.0.take(text.as_bytes());
    }

    /// Waits until everything is written, but at most a second. Call this before the process ends.
    pub(crate) fn finish(&self) {
        let queue = lock(&self.0.queue);
        let is_busy = |queue: &mut Queue| queue.is_writing || !queue.waiting.is_empty();
        // What is left after this time is lost.
        let _ = self.0.changed.wait_timeout_while(queue, FINISH_MAX, is_busy);
    }
}

impl Write for Output {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.0.take(text);
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Shared {
    fn take(&self, message: &[u8]) {
        let mut queue = lock(&self.queue);
        if queue.bytes + message.len() > WAITING_MAX {
            queue.lost += 1;
            return;
        }
        queue.bytes += message.len();
        queue.waiting.push_back(message.into());
        drop(queue);
        self.changed.notify_all();
    }

    /// Writes messages as they arrive. Never returns.
    fn work(&self, mut stream: impl Write) {
        loop {
            let message = self.next();
            let is_written = self.write(&mut stream, &message);
            let mut queue = lock(&self.queue);
            if !is_written {
                queue.lost += 1;
            } else if queue.lost > 0 {
                let messages = std::mem::take(&mut queue.lost);
                drop(queue);
                tracing::error!(messages, "log messages were lost: they could not be written");
            }
        }
    }

    /// Writes a message, however long that takes. Returns false if the reader has closed the stream.
    fn write(&self, stream: &mut impl Write, mut rest: &[u8]) -> bool {
        while !rest.is_empty() {
            match stream.write(rest) {
                Ok(count) => rest = rest.get(count..).unwrap_or_default(),
                Err(error) if error.kind() == ErrorKind::BrokenPipe => return false,
                Err(_) => {
                    let queue = lock(&self.queue);
                    // The condition is always true, so this waits for the whole time.
                    let _ = self.changed.wait_timeout_while(queue, AGAIN_AFTER, |_| true);
                }
            }
        }
        // Only standard output has a buffer, and the end of a line empties it.
        stream.flush().is_ok()
    }

    fn next(&self) -> Box<[u8]> {
        let mut queue = lock(&self.queue);
        loop {
            if let Some(message) = queue.waiting.pop_front() {
                queue.bytes -= message.len();
                queue.is_writing = true;
                return message;
            }
            queue.is_writing = false;
            self.changed.notify_all();
            let woken = self.changed.wait(queue);
            queue = woken.unwrap_or_else(PoisonError::into_inner);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    /// A stream that takes a message when the test says so; on `false` the write fails.
    struct Gate {
        next: Receiver<bool>,
        written: Sender<String>,
    }

    impl Write for Gate {
        fn write(&mut self, text: &[u8]) -> io::Result<usize> {
            if !self.next.recv().unwrap_or(false) {
                return Err(ErrorKind::StorageFull.into());
            }
            let _ = self.written.send(String::from_utf8_lossy(text).into());
            Ok(text.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stream_that_takes_nothing_costs_messages_and_no_time() {
        let ((open, next), (written, seen)) = (channel(), channel());
        let mut output = Output::start(Gate { next, written }).unwrap();
        output.write_all(b"first").unwrap();
        let large = vec![b'x'; WAITING_MAX / 4 - 5];
        for _ in 0..8 {
            output.write_all(&large).unwrap();
        }
        assert_eq!(lock(&output.0.queue).lost, 4);

        // The disk is full for a moment, and then everything that waited is written.
        for goes in [false, true, true, true, true, true] {
            open.send(goes).unwrap();
        }
        let lengths: Vec<_> = seen.iter().take(5).map(|text| text.len()).collect();
        assert_eq!(lengths, [5, large.len(), large.len(), large.len(), large.len()]);
        assert_eq!(lock(&output.0.queue).lost, 0, "the log mentions them");
    }
}
