//! The state of a batch operation, as the shard sees it.

use prost::Message;

use super::index_row;
use super::state::State;
use crate::Namespace;
use crate::machine::{Effect, ExecutionState, Identity, IndexRow, Kind, STATE_BYTES};
use crate::values::time::Timestamp;

impl ExecutionState for State {
    fn identity(&self) -> Identity<'_> {
        let Self { job_id: ref id, run_id, namespace_id, .. } = *self;
        Identity { kind: Kind::BatchOperation, id, run_id, namespace_id }
    }

    fn seq(&self) -> u64 {
        self.seq
    }

    fn close_time(&self) -> Option<Timestamp> {
        self.progress.is_closed().then_some(Timestamp(self.progress.close_time))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    fn wake_at(&self) -> Option<Timestamp> {
        self.is_open().then_some(Timestamp::MIN)
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        self.is_open().into()
    }

    fn ready(&mut self, _now: Timestamp) -> Vec<Effect> {
        if self.is_open() { vec![Effect::RunBatchOperation] } else { Vec::new() }
    }

    fn row(&self, _namespace: &Namespace) -> IndexRow {
        index_row::row(self)
    }

    fn weight(&self) -> usize {
        STATE_BYTES + 2 * (self.job.encoded_len() + self.progress.encoded_len())
    }

    /// The server calls the targets as long as the state is in memory.
    fn is_volatile(&self) -> bool {
        self.is_open()
    }
}
