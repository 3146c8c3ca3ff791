//! Reads the headers of a client's HTTP/2 frames, because hyper reports neither cancelled calls, nor incomplete request
//! headers, nor that a client ends its connection on purpose.

/// Bytes before the first frame.
const PREFACE: usize = 24;
/// Length, kind, flags and stream of a frame.
const HEAD: usize = 9;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const GOAWAY: u8 = 7;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

#[derive(Debug)]
pub(super) struct Frames {
    head: [u8; HEAD],
    /// Bytes of the head that have arrived.
    filled: usize,
    /// Bytes to skip before the next head.
    skip: usize,
    /// Bytes of a request's headers, as long as they are not complete. They may come in many frames, but no other frame
    /// comes in between.
    pub(super) headers: usize,
    /// Whether the client has said that it makes no more calls on this connection.
    pub(super) goes_away: bool,
}

impl Frames {
    pub(super) fn new() -> Self {
        Self { head: [0; HEAD], filled: 0, skip: PREFACE, headers: 0, goes_away: false }
    }

    /// Reads the next bytes of the client, and returns how many calls they cancel.
    pub(super) fn resets(&mut self, mut bytes: &[u8]) -> u64 {
        let mut resets = 0;
        loop {
            let passed = self.skip.min(bytes.len());
            self.skip -= passed;
            bytes = &bytes[passed..];
            let taken = bytes.len().min(HEAD - self.filled);
            if taken == 0 {
                return resets;
            }
            self.head[self.filled..self.filled + taken].copy_from_slice(&bytes[..taken]);
            self.filled += taken;
            bytes = &bytes[taken..];
            if self.filled == HEAD {
                let [a, b, c, kind, flags, ..] = self.head;
                self.skip = u32::from_be_bytes([0, a, b, c]) as usize;
                self.filled = 0;
                match kind {
                    HEADERS | CONTINUATION if flags & END_HEADERS != 0 => self.headers = 0,
                    HEADERS | CONTINUATION => self.headers += self.skip,
                    RST_STREAM => resets += 1,
                    GOAWAY => self.goes_away = true,
                    _ => {}
                }
            }
        }
    }
}
