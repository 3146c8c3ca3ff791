//! Limits how much of something each namespace may keep in memory, so that no namespace uses up the memory of the
//! others.

use std::sync::Arc;

use uuid::Uuid;

use crate::hash::HashMap;
use crate::sync::{Mutex, lock};

/// A limit that applies to each namespace separately.
#[derive(Debug)]
pub struct MemoryBudget {
    max: usize,
    /// Only namespaces that hold something.
    taken: Mutex<HashMap<Uuid, usize>>,
}

/// The part of a budget that a namespace has taken: a number of things or of bytes. It counts until this is dropped.
#[derive(Debug)]
pub struct Share {
    budget: Arc<MemoryBudget>,
    namespace: Uuid,
    amount: usize,
}

impl MemoryBudget {
    pub fn new(max: usize) -> Arc<Self> {
        let taken = Mutex::default();
        Arc::new(Self { max, taken })
    }

    /// Counts one more, even above the limit.
    pub fn count(self: &Arc<Self>, namespace: Uuid) -> Share {
        self.count_many(namespace, 1)
    }

    /// Counts `amount` more, even above the limit.
    pub fn count_many(self: &Arc<Self>, namespace: Uuid, amount: usize) -> Share {
        *lock(&self.taken).entry(namespace).or_default() += amount;
        self.share(namespace, amount)
    }

    /// Counts one more, unless the namespace has reached its limit.
    pub fn take(self: &Arc<Self>, namespace: Uuid) -> Option<Share> {
        let mut taken = lock(&self.taken);
        let count = taken.entry(namespace).or_default();
        if *count >= self.max {
            return None;
        }
        *count += 1;
        Some(self.share(namespace, 1))
    }

    fn share(self: &Arc<Self>, namespace: Uuid, amount: usize) -> Share {
        Share { budget: Arc::clone(self), namespace, amount }
    }

    pub fn is_full(&self, namespace: Uuid) -> bool {
        lock(&self.taken).get(&namespace).is_some_and(|taken| *taken >= self.max)
    }
}

impl Share {
    pub fn amount(&self) -> usize {
        self.amount
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut taken = lock(&self.budget.taken);
        if let Some(count) = taken.get_mut(&self.namespace) {
            *count -= self.amount;
            if *count == 0 {
                taken.remove(&self.namespace);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_uses_up_its_own_share_alone() {
        let budget = MemoryBudget::new(2);
        let (one, other) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let first = budget.take(one);
        let second = budget.take(one);
        assert!(first.is_some() && second.is_some());
        assert!(budget.take(one).is_none());
        assert!(budget.take(other).is_some());
        drop(first);
        assert!(budget.take(one).is_some());
        drop(second);
        assert!(lock(&budget.taken).is_empty());
    }
}
