//! Counts the open executions of a namespace in the store.
//!
//! Shards keep no such number: it would have to survive refused commits, restarts and deletions. Instead the ledger adds the
//! starts that it allows to the last count, and the store counts again before a start is refused.

use std::sync::Arc;
use std::time::Duration;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use engine::execution::Kind;
use store::{Filter, Store, StoreError};
use uuid::Uuid;

use super::meter::Count;
use super::shared::Shared;
use crate::visibility::{kind_is, open};

/// After a count, the next one waits this many times as long as it took. So a flood of starts cannot occupy the store.
const REST: u32 = 4;
/// The longest rest. A count may have been slow only because the machine was busy.
const REST_MAX: Duration = Duration::from_secs(2);
/// A count is good for this many times as long as it took, and at least for [`GOOD_MIN`].
const GOOD: u32 = 50;
const GOOD_MIN: Duration = Duration::from_secs(1);

pub(super) struct OpenCounter {
    store: Arc<dyn Store>,
    turns: Mutex<HashMap<Uuid, Arc<tokio::sync::Mutex<Last>>>>,
}

/// The last count of a namespace.
#[derive(Default)]
struct Last {
    began: Duration,
    rests_until: Duration,
}

impl OpenCounter {
    pub(super) fn new(store: Arc<dyn Store>) -> Self {
        Self { store, turns: Mutex::default() }
    }

    pub(super) fn forget(&self, namespace: Uuid) {
        lock(&self.turns).remove(&namespace);
    }

    /// Counts if the namespace has a limit and its count is old. Only one caller waits for that.
    pub(super) async fn count_if_old(&self, shared: &Shared, id: Uuid) -> Result<(), StoreError> {
        let is_old = {
            let (mut ledger, now) = (lock(&shared.ledger), shared.started.elapsed());
            let limited = ledger.namespaces.metered(&id).filter(|it| it.0.open_executions > 0);
            let count = limited.and_then(|(_, meter)| meter.count.as_mut());
            let old = count.filter(|count| count.good_until < now);
            old.map(|count| count.good_until = now + GOOD_MIN).is_some()
        };
        if is_old { self.count(shared, id).await } else { Ok(()) }
    }

    /// Gives the ledger a count that began after this call. Callers that wait together share one.
    pub(super) async fn count(&self, shared: &Shared, id: Uuid) -> Result<(), StoreError> {
        let now = || shared.started.elapsed();
        let known = || {
            let mut ledger = lock(&shared.ledger);
            let (_, meter) = ledger.namespaces.metered(&id)?;
            Some((meter.count.is_some(), meter.openings_ended))
        };
        let asked = now();
        let turn = Arc::clone(lock(&self.turns).entry(id).or_default());
        let mut last = turn.lock().await;
        if last.began > asked && known().is_some_and(|(has_count, _)| has_count) {
            return Ok(());
        }
        if last.rests_until > now() {
            tokio::time::sleep_until(shared.started + last.rests_until).await;
        }
        let began = now();
        let Some((_, openings_ended)) = known() else { return Ok(()) };
        let mut count = Count { open: 0, openings_ended, good_until: began };
        for filter in [open(), Filter::And(vec![kind_is(Kind::Activity), open()])] {
            let groups = self.store.count(id, &filter, &[]).await?;
            count.open += groups.iter().map(|(_, count)| count).sum::<u64>();
        }
        let took = now() - began;
        count.good_until += GOOD_MIN.max(took * GOOD);
        *last = Last { began, rests_until: now() + REST_MAX.min(took * REST) };
        if let Some((_, meter)) = lock(&shared.ledger).namespaces.metered(&id) {
            meter.count = Some(count);
        }
        Ok(())
    }
}
