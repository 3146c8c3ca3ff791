//! Whether this node's clients are better off on any other node (docs/reference/cluster.md#network-partitions).

use super::Peers;

impl Peers {
    /// Whether this node can serve nobody, while others probably can. They refuse a node that they have fenced. If the database
    /// is away for all nodes, they still answer, and calls should wait for it where they are.
    pub fn is_isolated(&self) -> bool {
        let is_alone = || {
            let others = self.others();
            let mut nodes = others.iter().filter(|peer| !peer.contact.is_empty()).peekable();
            nodes.peek().is_some() && nodes.all(|peer| self.is_silent(peer.id))
        };
        self.reaches_few_shards() || !self.membership.holds_lease() && is_alone()
    }

    /// Waits until this node sends its clients away because it is isolated.
    pub async fn isolated(&self) {
        loop {
            self.clients_sent_away().await;
            if self.is_isolated() {
                return;
            }
        }
    }
}
