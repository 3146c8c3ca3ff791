//! What nodes tell each other about a task queue. Nodes of different versions exchange these messages.

pub(super) const MILLISECOND_NS: i64 = 1_000_000;
pub(super) const SECOND_NS: i64 = 1_000_000_000;

/// The place of a task among those of other nodes. The smallest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Rank {
    /// 0 for a query, and beyond all priorities for a task that only some workers may have.
    #[prost(int32, tag = "1")]
    pub priority: i32,
    #[prost(int64, tag = "2")]
    pub created_at_ns: i64,
}

impl Rank {
    pub(super) fn later_by(self, span_ns: i64) -> Self {
        Self { created_at_ns: self.created_at_ns.saturating_add(span_ns), ..self }
    }
}

/// What a node tells the others about its part of a queue.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Announcement {
    #[prost(message, optional, tag = "1")]
    pub next: Option<Rank>,
    #[prost(uint32, tag = "2")]
    pub count: u32,
    /// How long ago a poller was last there.
    #[prost(int64, optional, tag = "3")]
    pub unpolled_ns: Option<i64>,
    /// How many tasks have left under a rate limit since the last announcement. All nodes count them.
    #[prost(uint32, tag = "4")]
    pub spent: u32,
    /// The limit that the last worker has asked for, and whether it has just changed. It holds for all nodes.
    #[prost(double, optional, tag = "5")]
    pub worker_rate: Option<f64>,
    #[prost(bool, tag = "6")]
    pub has_new_rate: bool,
    /// How many polls wait.
    #[prost(uint32, tag = "7")]
    pub waiting: u32,
    /// It grows with each announcement of a node. It is 0 if the node sends them one after the other.
    #[prost(uint64, tag = "8")]
    pub number: u64,
    /// It grows when `next` and `count` are news, or are repeated. Only then may they cause steals, or two nodes whose workers
    /// cannot take each other's tasks would steal in turns for ever. It is 0 if the node does not count.
    #[prost(uint64, tag = "9")]
    pub round: u64,
}

impl Announcement {
    pub(super) fn polled_ns(&self, now_ns: i64) -> Option<i64> {
        self.unpolled_ns.map(|unpolled_ns| now_ns.saturating_sub(unpolled_ns))
    }

    /// Adds what an earlier announcement has counted, if this one replaces it before it is sent.
    pub fn replace(&mut self, earlier: &Self) {
        self.spent = self.spent.saturating_add(earlier.spent);
        self.has_new_rate |= earlier.has_new_rate;
    }
}
