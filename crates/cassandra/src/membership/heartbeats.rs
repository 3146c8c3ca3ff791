//! The task that renews the lease and reads the view. No clocks are compared: a lease counts from the first sight of its heartbeat.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use store::backend::Reply;
use store::{Lease, Member, View};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

use crate::database::{Database, Heartbeat, RETRY_AFTER};
use crate::error::Result;
use crate::node::{End, Findings, Node, Progress};
use crate::state::State;
use crate::sync::lock;

/// A backup that dies holds commits no longer than this.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(2);
/// The time between heartbeats during a pause, so that its end is seen soon.
const INTERVAL_IN_PAUSE: Duration = Duration::from_millis(30);

/// The time between two attempts to fence a member.
const POSTPONED_FOR: Duration = Duration::from_secs(1);

/// The last heartbeat of each member and hold, and the end of its lease.
#[derive(Default)]
pub(crate) struct Leases(BTreeMap<Uuid, (u64, Instant)>);

impl Leases {
    /// At first sight, the lease of a dead member holds, too. This waits until each has sent a heartbeat, or its lease is over.
    pub(crate) async fn settled(database: &Database) -> Result<Self> {
        let (state, mut leases) = (database.state().await?, Self::default());
        leases.read(database, &state).await?;
        let first = leases.0.clone();
        while state
            .members
            .keys()
            .any(|id| leases.0.get(id) == first.get(id) && !leases.is_over(id))
        {
            sleep(RETRY_AFTER).await;
            leases.read(database, &state).await?;
        }
        Ok(leases)
    }

    pub(crate) async fn read(&mut self, database: &Database, state: &State) -> Result<()> {
        let ids = state.members.keys().chain(state.holds.keys()).copied().collect();
        let lease = |(id, heartbeat): (Uuid, Heartbeat)| {
            let known = self.0.get(&id).copied().filter(|(count, _)| *count >= heartbeat.count);
            (id, known.unwrap_or((heartbeat.count, Instant::now() + heartbeat.lease)))
        };
        self.0 = database.heartbeats(ids).await?.into_iter().map(lease).collect();
        Ok(())
    }

    fn extend<'a>(&mut self, ids: impl IntoIterator<Item = &'a Uuid>, by: Duration) {
        for id in ids {
            self.0.entry(*id).and_modify(|(_, end)| *end = (*end).max(Instant::now() + by));
        }
    }

    fn is_over(&self, id: &Uuid) -> bool {
        self.0.get(id).is_some_and(|(_, end)| *end <= Instant::now())
    }

    pub(crate) fn view(&self, state: &State) -> View {
        let members = state.members.iter().filter_map(|(id, joined)| {
            let (commits, promise_end) = *self.0.get(id)?;
            Some(Member {
                id: *id,
                name: joined.name.clone(),
                contact: joined.contact.clone(),
                commits,
                promise_end,
            })
        });
        let owners = state.shards.iter().map(|(number, assignment)| (*number, assignment.owner));
        View {
            members: members.collect(),
            owners: owners.collect(),
            revision: state.registry.revision,
        }
    }
}

struct Heartbeats {
    node: Arc<Node>,
    count: u64,
    leases: Leases,
    last_success: Instant,
    /// When each pause that is asked for ends at the latest.
    pauses: BTreeMap<Uuid, Instant>,
}

/// Callers that wait together share one heartbeat.
pub(crate) async fn run(
    node: Arc<Node>,
    mut requests: UnboundedReceiver<Reply<()>>,
    leases: Leases,
) {
    let mut task = Heartbeats {
        node,
        count: 0,
        leases,
        last_success: Instant::now(),
        pauses: BTreeMap::new(),
    };
    loop {
        let mut waiting = Vec::new();
        let _ = timeout_at(task.next_at(), requests.recv_many(&mut waiting, usize::MAX)).await;
        let result = task.heartbeat().await;
        if let Err(error) = &result
            && task.node.end.borrow().is_none()
        {
            task.node.database.note_failure(error);
        }
        waiting.into_iter().for_each(|reply| drop(reply.send(result.clone())));
    }
}

impl Heartbeats {
    fn next_at(&self) -> Instant {
        let now = Instant::now();
        if self.pauses.values().any(|end| now < *end) {
            return now + INTERVAL_IN_PAUSE;
        }
        lock(&self.node.lease).heartbeat_at()
    }

    async fn heartbeat(&mut self) -> Result<()> {
        self.renew_lease().await?;
        let node = Arc::clone(&self.node);
        let mut state = node.database.state().await?;
        state.live_member(node.id).map_err(|_| node.end_as(End::Fenced))?;
        self.leases.read(&node.database, &state).await?;
        // After an outage of the database, all members are late.
        if std::mem::replace(&mut self.last_success, Instant::now()).elapsed()
            > Lease::RECONNECT_TIME
        {
            self.leases.extend(state.members.keys(), Lease::excused(Lease::MAX));
        }
        self.leases.extend(&std::mem::take(&mut *lock(&node.postponed)), POSTPONED_FOR);
        let pauses = state.holds.values().filter_map(|hold| hold.pause);
        let end_of = |id| self.pauses.get(&id).copied().unwrap_or(Instant::now() + PAUSE_MAX);
        self.pauses = pauses.map(|id| (id, end_of(id))).collect();
        *lock(&node.findings) = Findings {
            commits_lost_at: state.commits_lost_at,
            dead_holds: state.holds.keys().copied().filter(|id| self.leases.is_over(id)).collect(),
            paused_until: self.pauses.values().copied().max(),
        };
        node.view.send_replace(Arc::new(self.leases.view(&state)));
        Ok(())
    }

    /// As in a commit, the seal is read after the write. So a fencer sees each lease that this node relies on.
    async fn renew_lease(&mut self) -> Result<()> {
        let (node, sent) = (&self.node, Instant::now());
        lock(&node.lease).begin_heartbeat(sent);
        // The long lease of an idle node would count twice, because others would see it late.
        let lease = lock(&node.lease).send(sent, true);
        self.count += 1;
        let Progress { trimmed, confirmed, .. } = *lock(&node.progress);
        node.database
            .write_heartbeat(node.id, Heartbeat { count: self.count, lease, trimmed, confirmed })
            .await?;
        if node.log.is_sealed().await? {
            return Err(node.end_as(End::Fenced));
        }
        lock(&node.lease).acknowledge(sent, lease, Instant::now());
        Ok(())
    }
}
