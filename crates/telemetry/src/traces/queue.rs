//! Spans that have ended and wait for the exporter. Nobody waits for room here: a full queue drops the span.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use base::sync::{Mutex, lock};
use tokio::sync::Notify;

/// The size of all waiting spans, in bytes. A usual span has about 300.
const BYTES_MAX: usize = 4 << 20;
/// How many spans go into one request.
const BATCH_MAX: usize = 512;

#[derive(Debug, Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    /// Tells the exporter of the first span, and of a full batch.
    pub(super) has_grown: Notify,
    /// Spans that no collector has got, since the exporter last reported them.
    pub(super) dropped: AtomicU64,
}

#[derive(Debug, Default)]
struct Waiting {
    spans: VecDeque<Vec<u8>>,
    bytes: usize,
}

impl Queue {
    /// Takes an encoded span.
    pub(super) fn push(&self, span: Vec<u8>) {
        let mut waiting = lock(&self.waiting);
        if waiting.bytes + span.len() > BYTES_MAX {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        waiting.bytes += span.len();
        waiting.spans.push_back(span);
        if matches!(waiting.spans.len(), 1 | BATCH_MAX) {
            self.has_grown.notify_one();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        lock(&self.waiting).spans.is_empty()
    }

    pub(super) fn has_full_batch(&self) -> bool {
        lock(&self.waiting).spans.len() >= BATCH_MAX
    }

    /// The oldest spans.
    pub(super) fn take_batch(&self) -> Vec<Vec<u8>> {
        let mut waiting = lock(&self.waiting);
        let count = waiting.spans.len().min(BATCH_MAX);
        let batch: Vec<_> = waiting.spans.drain(..count).collect();
        waiting.bytes -= batch.iter().map(Vec::len).sum::<usize>();
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_drops_spans_until_there_is_room() {
        let queue = Queue::default();
        let fill = || (0..5000).for_each(|_| queue.push(vec![0; 1024]));
        fill();
        assert_eq!(queue.dropped.swap(0, Ordering::Relaxed), 5000 - 4096);
        assert_eq!(queue.take_batch().len(), 512);
        fill();
        assert_eq!(queue.dropped.load(Ordering::Relaxed), 5000 - 512);
    }
}
