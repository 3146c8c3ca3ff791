//! When a node last left the cluster. What it knew about its workers has gone with it.

use std::collections::BTreeSet;

use store::View;
use tokio::time::Instant;
use uuid::Uuid;

#[derive(Default)]
pub(crate) struct Departures {
    nodes: BTreeSet<Uuid>,
    last: Option<Instant>,
}

impl Departures {
    /// Compares the view with the one before. Returns when a node was last found missing.
    pub(crate) fn update(&mut self, view: &View) -> Option<Instant> {
        if self.nodes.iter().any(|id| view.member(*id).is_none()) {
            self.last = Some(Instant::now());
        }
        // A member without a contact is a tool, and has no workers.
        let nodes = view.members.iter().filter(|member| !member.contact.is_empty());
        self.nodes = nodes.map(|member| member.id).collect();
        self.last
    }
}
