//! Which connections to close when others need the room. Times are in milliseconds.

/// A connection is stalled if it moves less than 1/16 of its bytes within [`STALL_TIMEOUT`]. At that pace, the whole transfer
/// would take 80 seconds.
const PART: u64 = 16;
const STALL_TIMEOUT: u64 = 5_000;

/// The bytes of a connection's messages in memory, and when they last moved.
#[derive(Debug, Default)]
pub(super) struct Buffered {
    bytes: u64,
    /// Bytes that went over the wire, or whose call was answered, since `moved_at`.
    moved: u64,
    /// When enough bytes had moved. A new message moves this time forward in proportion to its size, so that the
    /// message does not count as old.
    moved_at: u64,
}

impl Buffered {
    pub(super) fn add(&mut self, bytes: u64, now: u64) {
        self.bytes += bytes;
        let waited = u128::from(now.saturating_sub(self.moved_at));
        let newer = waited * u128::from(bytes) / u128::from(self.bytes.max(1));
        // No more than `waited`.
        self.moved_at += u64::try_from(newer).unwrap_or_default();
    }

    pub(super) fn remove(&mut self, bytes: u64) {
        self.bytes -= bytes;
    }

    /// Counts bytes that went over the wire in either direction, or whose call was answered.
    pub(super) fn moved(&mut self, bytes: u64, now: u64) {
        self.moved += bytes;
        if self.moved >= self.bytes / PART {
            self.moved = 0;
            self.moved_at = now;
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether too little has moved for too long.
    pub(super) fn is_stalled(&self, now: u64) -> bool {
        self.bytes > 0 && now >= self.moved_at + STALL_TIMEOUT
    }
}

/// Chooses the stalled connections to close, so that all connections together hold at most `enough` bytes: those that
/// hold the most. `stalled` has the bytes of each, `all` those of all connections.
pub(super) fn stalled_to_close(stalled: &[u64], mut all: u64, enough: u64) -> Vec<usize> {
    let mut heaviest: Vec<usize> = (0..stalled.len()).collect();
    heaviest.sort_unstable_by_key(|at| std::cmp::Reverse(stalled[*at]));
    heaviest
        .into_iter()
        .take_while(|at| {
            let more = all > enough;
            all = all.saturating_sub(stalled[*at]);
            more
        })
        .collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Usage {
    pub(super) calls: usize,
    /// When the last call ended.
    pub(super) used_at: u64,
    pub(super) id: u64,
}

/// Chooses the connections to close, so that there are at most `max` with a new one: those with the fewest calls, and
/// among them those that were unused for the longest time. It chooses some more than needed, so that this is not done
/// for every new connection.
pub(super) fn least_used(mut usages: Vec<Usage>, max: usize) -> Vec<u64> {
    let Some(excess) = (usages.len() + 1).checked_sub(max).filter(|n| *n > 0) else {
        return Vec::new();
    };
    usages.sort_unstable();
    let closed = usages.into_iter().take(excess + max / 64);
    closed.map(|usage| usage.id).collect()
}
