//! Messages between executions on different nodes. The answer comes back in the response. Without one, the sender's shard sends
//! the message again, as it does on one node.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::execution::{self, Message, MessageAnswer};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use peers::{Kind, PeerRequest, Peers, id_of};
use store::Member;
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use super::release::{Outside, deliver, reply};
use crate::registry::namespaces::NamespaceById;
use crate::schemas::cluster::Addressed;
pub(crate) use crate::schemas::cluster::{Answers, Messages};
use crate::shard::hash_slot::{shard_of, slot_of};
use crate::shard::inbox::Inboxes;
use crate::shard::inbox::call::{MessageCall, ReplyTo, Target};

/// The most messages that are taken from the channel at a time, to be batched into requests.
const MESSAGES_MAX: usize = 64;

impl PeerRequest for Messages {
    const KIND: Kind = Kind::Messages;
    type Response = Answers;
}

/// The unit of message ordering: the sender's run id (`None` for a message that no run has sent),
/// and the receiver's execution id.
type Pair = (Option<Uuid>, Arc<str>);

fn pair_of(target: &Target, call: &MessageCall) -> Pair {
    let sender = match &call.reply_to {
        ReplyTo::Sender(from, _) => Some(from.run_id),
        ReplyTo::Peer(_) => None,
    };
    (sender, Arc::clone(&target.id))
}

/// Brings messages to the owners of their shards, until all senders are gone.
///
/// Requests may overtake each other. So only one request at a time has messages of the same pair, and the signals of a workflow
/// keep their order unless one of them must be sent again.
pub(crate) async fn carry(
    mut messages: mpsc::UnboundedReceiver<(Target, MessageCall)>,
    peers: Arc<Peers>,
    outside: Outside,
) {
    let (mut ready, mut requests) = (Vec::new(), FuturesUnordered::new());
    // Has a key for each pair with a request in flight. The value queues the pair's later messages
    // until that request ends.
    let mut waiting = BTreeMap::<Pair, Vec<(Target, MessageCall)>>::new();
    loop {
        tokio::select! {
            biased;
            Some(ended) = requests.next() => for (pair, is_taken) in ended {
                let behind = waiting.remove(&pair).unwrap_or_default();
                if is_taken {
                    ready.extend(behind);
                } else {
                    // Fail the queued messages too, so that the sender retries them after the
                    // failed ones, in order.
                    behind.into_iter().for_each(|(_, call)| reply(call.reply_to, None, &outside));
                }
            },
            count = messages.recv_many(&mut ready, MESSAGES_MAX) => if count == 0 { return },
        }
        let (view, mut by_owner) = (peers.view(), BTreeMap::new());
        for (target, call) in ready.drain(..) {
            if let Some(behind) = waiting.get_mut(&pair_of(&target, &call)) {
                behind.push((target, call));
                continue;
            }
            match view.owner(shard_of(target.slot)) {
                Some(owner) if owner.id != peers.id && !peers.is_silent(owner.id) => {
                    // A response waits for all answers. Those of an event bus free memory for
                    // which other messages may wait, so the two never share a request.
                    let request = (owner.id, target.kind == execution::Kind::EventBus.number());
                    by_owner.entry(request).or_insert((owner, Vec::new())).1.push((target, call));
                }
                _ => reply(call.reply_to, None, &outside),
            }
        }
        for (owner, all) in by_owner.into_values() {
            waiting.extend(all.iter().map(|(target, call)| (pair_of(target, call), Vec::new())));
            requests.push(send(&peers, owner.clone(), all, &outside));
        }
    }
}

/// Sends one request, and passes the answers on. Returns for each pair whether all its messages were taken.
async fn send(
    peers: &Peers,
    owner: Member,
    all: Vec<(Target, MessageCall)>,
    outside: &Outside,
) -> BTreeMap<Pair, bool> {
    let addressed = all.iter().map(|(target, call)| Addressed {
        namespace: target.namespace.id.into(),
        kind: target.kind.into(),
        id: target.id.to_string(),
        run_id: target.run_id.map(Vec::from),
        message: call.message.to_bytes(),
    });
    let request = Messages { all: addressed.collect() };
    let mut answers = peers.ask(&owner, &request).await.unwrap_or_default().by_index;
    let mut is_taken = BTreeMap::new();
    for (index, (target, call)) in (0..).zip(all) {
        let answer = answers.remove(&index).and_then(MessageAnswer::from_bytes);
        *is_taken.entry(pair_of(&target, &call)).or_insert(true) &= answer.is_some();
        reply(call.reply_to, answer, outside);
    }
    is_taken
}

/// Gives the messages of a peer to their shards, in their order, and waits for the answers.
pub(crate) async fn receive(
    messages: Messages,
    namespaces: &dyn NamespaceById,
    inboxes: &Inboxes,
) -> Answers {
    let answers = join_all(messages.all.into_iter().map(|addressed| {
        let (sender, answer) = oneshot::channel();
        if let Some((target, message)) = addressed.read(namespaces) {
            drop(deliver(
                target,
                MessageCall { reply_to: ReplyTo::Peer(sender), message },
                inboxes,
            ));
        }
        answer
    }));
    let by_index = (0..)
        .zip(answers.await)
        .filter_map(|(index, answer)| Some((index, answer.ok()?.to_bytes())));
    Answers { by_index: by_index.collect() }
}

impl Addressed {
    /// `None` if this node does not know the message or the namespace yet. If the namespace is deleted, the sender's node soon
    /// knows that, too, and answers the message itself.
    fn read(self, namespaces: &dyn NamespaceById) -> Option<(Target, Message)> {
        let namespace = namespaces.namespace_by_id(id_of(&self.namespace)).known()?;
        let target = Target {
            slot: slot_of(namespace.id, &self.id),
            namespace,
            kind: self.kind.try_into().ok()?,
            id: self.id.into(),
            run_id: self.run_id.as_deref().map(id_of),
            context: Default::default(),
        };
        Some((target, Message::from_bytes(self.message)?))
    }
}
