//! Tells the caller how far an export, an import or a backup has got.

use std::io::{self, Read, Write};

/// How much a stage has to do.
#[derive(Debug, Clone, Copy)]
pub enum Total {
    Bytes(u64),
    /// An estimate in bytes.
    About(u64),
    /// The stage reports bytes, but nobody knows how many follow.
    Unknown,
    /// The stage reports nothing.
    Unmeasured,
}

pub trait Progress: Send + Sync {
    /// `stage` is a word for people, such as "Copying".
    fn begin(&self, stage: &'static str, total: Total);

    /// The stage has done this many bytes in all.
    fn reach(&self, bytes: u64);
}

/// A reader or a writer that reports how many bytes have passed.
pub(crate) struct Watched<T, F> {
    inner: T,
    bytes: u64,
    report: F,
}

impl<T, F: Fn(u64)> Watched<T, F> {
    pub(crate) fn new(inner: T, report: F) -> Self {
        Self { inner, bytes: 0, report }
    }

    fn passed(&mut self, bytes: usize) -> usize {
        self.bytes += bytes as u64;
        (self.report)(self.bytes);
        bytes
    }
}

impl<T: Read, F: Fn(u64)> Read for Watched<T, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.inner.read(buffer).map(|bytes| self.passed(bytes))
    }
}

impl<T: Write, F: Fn(u64)> Write for Watched<T, F> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.inner.write(buffer).map(|bytes| self.passed(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
