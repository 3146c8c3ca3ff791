//! A semaphore whose owners take turns: an owner that wants many permits does not keep the others waiting.

use std::hash::Hash;
use std::sync::Arc;

use tokio::sync::oneshot;

use crate::fair_queue::FairQueue;
use crate::hash::HashMap;
use crate::sync::{Mutex, lock};

pub trait OwnerId: Clone + Eq + Hash {}

impl<K: Clone + Eq + Hash> OwnerId for K {}

/// A number of permits for each owner, and a number for all owners together.
#[derive(Debug)]
pub struct FairSemaphore<K: OwnerId> {
    share: usize,
    all: usize,
    state: Mutex<State<K>>,
}

#[derive(Debug)]
struct State<K: OwnerId> {
    taken: usize,
    /// How many permits each owner has. Owners without a permit are not in it.
    owners: HashMap<K, usize>,
    waiting: FairQueue<K, oneshot::Sender<Permit<K>>>,
}

/// A permit that its owner holds until this is dropped.
#[derive(Debug)]
pub struct Permit<K: OwnerId> {
    semaphore: Arc<FairSemaphore<K>>,
    owner: K,
}

impl<K: OwnerId> FairSemaphore<K> {
    pub fn new(share: usize, all: usize) -> Arc<Self> {
        let state = State { taken: 0, owners: HashMap::default(), waiting: FairQueue::default() };
        Arc::new(Self { share, all, state: Mutex::new(state) })
    }

    pub async fn take(self: &Arc<Self>, owner: K) -> Permit<K> {
        let permit = {
            let mut state = lock(&self.state);
            if !state.waiting.has(&owner) && self.has_room(state.taken, &state.owners, &owner) {
                return self.permit(&mut state, owner);
            }
            let (sender, permit) = oneshot::channel();
            state.waiting.push(owner.clone(), sender);
            permit
        };
        // The sender stays in the queue until it has sent a permit, so there is no error.
        permit.await.unwrap_or_else(|_| Permit { semaphore: Arc::clone(self), owner })
    }

    /// Whether an owner may have one more permit. An owner without a permit gets one even if the others have taken all, up
    /// to twice the number for all.
    fn has_room(&self, taken: usize, owners: &HashMap<K, usize>, owner: &K) -> bool {
        let own = owners.get(owner).copied().unwrap_or_default();
        let all = if own == 0 { self.all.saturating_mul(2) } else { self.all };
        own < self.share && taken < all
    }

    fn permit(self: &Arc<Self>, state: &mut State<K>, owner: K) -> Permit<K> {
        state.taken += 1;
        *state.owners.entry(owner.clone()).or_default() += 1;
        Permit { semaphore: Arc::clone(self), owner }
    }

    /// Takes a permit for the next caller that may have one.
    fn give(
        self: &Arc<Self>,
        state: &mut State<K>,
    ) -> Option<(oneshot::Sender<Permit<K>>, Permit<K>)> {
        loop {
            let State { taken, owners, waiting } = state;
            let next = waiting.pop_if(|owner| self.has_room(*taken, owners, owner));
            let (owner, sender) = next?;
            // The caller may have given up.
            if !sender.is_closed() {
                return Some((sender, self.permit(state, owner)));
            }
        }
    }
}

impl<K: OwnerId> Drop for Permit<K> {
    fn drop(&mut self) {
        let mut state = lock(&self.semaphore.state);
        state.taken -= 1;
        if let Some(own) = state.owners.get_mut(&self.owner) {
            *own -= 1;
            if *own == 0 {
                state.owners.remove(&self.owner);
            }
        }
        while let Some((sender, permit)) = self.semaphore.give(&mut state) {
            drop(state);
            // If this caller has just given up, its permit is dropped here and goes to the next one.
            drop(sender.send(permit));
            state = lock(&self.semaphore.state);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn an_owner_with_all_its_permits_does_not_block_others() {
        let semaphore = FairSemaphore::new(2, 3);
        let take = |owner| semaphore.take(owner).now_or_never();
        let mut slow = vec![take("slow"), take("slow")];
        assert!(slow.iter().all(Option::is_some));
        assert!(take("slow").is_none());
        let others = [take("other"), take("third")];
        assert!(others.iter().all(Option::is_some));
        // All permits are taken, so only an owner without a permit gets one.
        assert!(take("third").is_none());
        slow.clear();
        assert!(take("third").is_some());
        drop(others);
        assert!(lock(&semaphore.state).owners.is_empty());
    }

    #[test]
    fn owners_take_turns() {
        let semaphore = FairSemaphore::new(10, 1);
        let take = |owner: &'static str| Box::pin(semaphore.take(owner));
        let first = [take("a").now_or_never(), take("b").now_or_never()];
        let [gave_up, mut a, mut next_a, mut b] = ["a", "a", "a", "b"].map(take);
        for waiting in [&mut a, &mut next_a, &mut b] {
            assert!(waiting.now_or_never().is_none());
        }
        drop(gave_up);
        drop(first);
        let got = [a.now_or_never(), b.now_or_never()];
        assert!(got.iter().all(Option::is_some));
        assert!((&mut next_a).now_or_never().is_none());
        drop(got);
        assert!(next_a.now_or_never().is_some());
        assert!(lock(&semaphore.state).owners.is_empty());
    }
}
