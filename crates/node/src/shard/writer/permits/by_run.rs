//! Which runs of a shard hold a slot of a limit rule, or wait for one.

use base::hash::HashMap;
use engine::execution::Effect;
use engine::execution::permits::{Granted, PermitGrant, PermitRequest, Permits};
use engine::values::time::Timestamp;
use uuid::Uuid;

use crate::registry::catalogs::Catalogs;
use crate::shard::cache::cell::Cell;

#[derive(Default)]
pub(crate) struct PermitsByRun(HashMap<Uuid, Permits>);

impl PermitsByRun {
    /// Takes the offers that need permits out of a run's effects. Returns what to tell the event bus.
    pub(super) fn follow(
        &mut self,
        cell: &Cell,
        catalogs: &Catalogs,
        effects: &mut Vec<Effect>,
        has_arrived: bool,
        now: Timestamp,
    ) -> Vec<PermitRequest> {
        let run_id = cell.key.run_id;
        if !catalogs.has_limits(cell.key.namespace) && !self.0.contains_key(&run_id) {
            return Vec::new();
        }
        let Some(run) = cell.state.limited() else { return Vec::new() };
        let catalog = catalogs.of(cell.key.namespace);
        self.change(run_id, |permits| {
            if has_arrived {
                permits.note(run, &catalog);
            }
            let mut requests = permits.follow(run, &catalog, effects, now);
            let mut deferred = permits.take_deferred(run);
            if !deferred.is_empty() {
                requests.extend(permits.follow(run, &catalog, &mut deferred, now));
                effects.append(&mut deferred);
            }
            requests
        })
    }

    pub(super) fn granted(&mut self, cell: &Cell, grant: &PermitGrant) -> Granted {
        self.change(cell.key.run_id, |permits| {
            cell.state.limited().map_or(Granted::NotNeeded, |run| permits.granted(run, grant))
        })
    }

    pub(crate) fn forget(&mut self, run_id: Uuid) {
        self.0.remove(&run_id);
    }

    /// A run has an entry only while it holds a slot or waits for one.
    fn change<T>(&mut self, run_id: Uuid, change: impl FnOnce(&mut Permits) -> T) -> T {
        let mut permits = self.0.remove(&run_id).unwrap_or_default();
        let outcome = change(&mut permits);
        self.0.extend((!permits.is_empty()).then_some((run_id, permits)));
        outcome
    }
}
