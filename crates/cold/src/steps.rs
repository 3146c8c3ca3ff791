//! What `cold check`, `cold recall` and `cold purge` share. Each works in short steps, and its token has all that the next step
//! needs, so any node can take it.

use std::time::Duration;

use prost::Message;
use rpc::error::WireError;
use store::ExecutionKey;
use store::packs::{ClosedCursor, Pack};
use tokio::time::Instant;
use uuid::Uuid;

use crate::Cold;
use crate::failure::Failure;
use crate::pack_index::PackIndex;
pub(crate) use crate::schemas::upkeep::Position;

/// A step begins no more work after this time, or with this many findings.
const STEP_TIME: Duration = Duration::from_secs(2);
const FINDINGS_MAX: usize = 200;
/// This many lost runs of one pack are named.
pub(crate) const LOST_MAX: usize = 20;

/// The result of one step. Its counts are those of this step alone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Step {
    /// The token for the next step. `None` after the last one.
    pub next: Option<Vec<u8>>,
    /// Read by a check, freed by a recall, written anew or deleted by a purge.
    pub packs: u64,
    /// The pointers that a check has followed, the runs in the freed packs, or the runs that a purge has dropped.
    pub runs: u64,
    /// Of the packs; for a purge, by how much they have shrunk.
    pub bytes: u64,
    /// The old versions of objects that a purge has deleted.
    pub versions: u64,
    pub findings: Vec<Finding>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub kind: FindingKind,
    /// A whole sentence that names the object or the run.
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FindingKind {
    /// One bucket lacks a pack.
    Missing,
    /// One bucket's copy of a pack is damaged.
    Damaged,
    /// No bucket has the history of a run.
    Lost,
    /// The pack index does not name an object.
    Unnamed,
    Repaired,
    /// Something stays in the bucket on purpose.
    Kept,
    /// A purge has left something that it should have erased.
    Unerased,
}

impl FindingKind {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Damaged => "damaged",
            Self::Lost => "lost",
            Self::Unnamed => "unnamed",
            Self::Repaired => "repaired",
            Self::Kept => "kept",
            Self::Unerased => "unerased",
        }
    }

    #[must_use]
    pub fn is_fault(self) -> bool {
        matches!(self, Self::Missing | Self::Damaged | Self::Lost | Self::Unerased)
    }
}

impl Position {
    pub(crate) fn at(phase: u32, namespace: Uuid, index: u32) -> Self {
        Self { phase, namespace: namespace.into(), index, ..Self::default() }
    }

    pub(crate) fn namespace(&self) -> Uuid {
        Uuid::from_slice(&self.namespace).unwrap_or_default()
    }

    pub(crate) fn pack(&self) -> Option<Uuid> {
        Uuid::from_slice(&self.id).ok()
    }

    pub(crate) fn pass_pack(&mut self, id: Uuid) {
        self.id = id.into();
    }

    pub(crate) fn run(&self) -> Option<ClosedCursor> {
        let (close_time, start_time) = (self.close_time, self.start_time);
        Some(ClosedCursor { close_time, start_time, run_id: Uuid::from_slice(&self.id).ok()? })
    }

    pub(crate) fn pass_run(&mut self, run: ClosedCursor) {
        (self.close_time, self.start_time) = (run.close_time, run.start_time);
        self.id = run.run_id.into();
    }
}

/// A step while it is taken.
pub(crate) struct Walk {
    pub(crate) position: Position,
    pub(crate) step: Step,
    began: Instant,
}

impl Walk {
    pub(crate) fn begin(token: &[u8]) -> Result<Self, WireError> {
        let mut position = Position::decode(token).map_err(|_| WireError::invalid_page_token())?;
        position.phase = position.phase.max(1);
        Ok(Self { position, step: Step::default(), began: Instant::now() })
    }

    pub(crate) fn is_over(&self) -> bool {
        self.began.elapsed() >= STEP_TIME || self.step.findings.len() >= FINDINGS_MAX
    }

    pub(crate) fn find(&mut self, kind: FindingKind, text: impl ToString) {
        self.step.findings.push(Finding { kind, text: text.to_string() });
    }

    pub(crate) fn end(self, is_done: bool) -> Step {
        Step { next: (!is_done).then(|| self.position.encode_to_vec()), ..self.step }
    }
}

/// The first runs whose pointers name a pack.
pub(crate) struct Naming {
    pub(crate) count: usize,
    /// A sentence for each one that no bucket has.
    pub(crate) lost: Vec<String>,
}

impl Cold {
    /// Tries to read the first runs whose pointers name a pack.
    pub(crate) async fn try_runs(
        &self,
        pack_index: &PackIndex,
        row: &Pack,
        most: usize,
    ) -> Result<Naming, Failure> {
        let runs = pack_index.naming(row, most).await?;
        let mut lost = Vec::new();
        for run in &runs {
            match self.reader().journal(&run.key, run.last, &run.pointer).await {
                Err(error) if error.fault.is_loss() => lost.push(self.lost(&run.key, error)),
                read => drop(read?),
            }
        }
        Ok(Naming { count: runs.len(), lost })
    }

    pub(crate) fn lost(&self, key: &ExecutionKey, cause: impl std::fmt::Display) -> String {
        format!("the history of {} cannot be read: {cause}", self.name_of(key))
    }

    pub(crate) fn name_of(&self, key: &ExecutionKey) -> String {
        let namespace = self.host.namespaces().into_iter().find(|it| it.id == key.namespace);
        let namespace =
            namespace.map_or_else(|| key.namespace.to_string(), |it| it.name.to_string());
        format!("run {} of {:?} in the namespace {namespace}", key.run_id, key.id)
    }
}
