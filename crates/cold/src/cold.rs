//! The handle that a server holds (docs/internals/cold-store.md).

use std::sync::Arc;

use base::sync::{Mutex, lock};
use clock::Clock;
use store::packs::PackTotal;
use store::{Store, StoreError};

use crate::failure::Failure;
use crate::pack_index::PackIndex;
use crate::status::Health;
use crate::{Buckets, Host, Reader, Settings, Status, Tiered};

/// Moves closed runs to the buckets, and looks after the packs.
pub struct Cold {
    tiered: Arc<Tiered>,
    pub(crate) settings: Settings,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) host: Arc<dyn Host>,
    pub(crate) health: Mutex<Health>,
}

impl Cold {
    pub fn new(
        tiered: Arc<Tiered>,
        settings: Settings,
        clock: Arc<dyn Clock>,
        host: Arc<dyn Host>,
    ) -> Arc<Self> {
        let urls = tiered.reader().buckets().each().iter().map(|bucket| bucket.url().to_owned());
        let health = Mutex::new(Health::new(urls.collect()));
        Arc::new(Self { tiered, settings, clock, host, health })
    }

    pub fn settings(&self) -> Settings {
        self.settings
    }

    pub fn tiered(&self) -> &Arc<Tiered> {
        &self.tiered
    }

    pub fn reader(&self) -> &Reader {
        self.tiered.reader()
    }

    pub fn buckets(&self) -> &Buckets {
        self.reader().buckets()
    }

    /// What this node knows. It asks nobody.
    pub fn status(&self) -> Status {
        lock(&self.health).status(self.settings, self.host.is_recalling(), self.clock.now())
    }

    /// The sums of the pack index.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn totals(&self) -> Result<Vec<PackTotal>, StoreError> {
        match self.tiered.packs() {
            Some(packs) => packs.totals().await,
            None => Ok(Vec::new()),
        }
    }

    pub(crate) fn pack_index(&self) -> Result<PackIndex, Failure> {
        let none = || Failure::Refused("this kind of store cannot have cold runs".to_owned());
        self.tiered.packs().map(PackIndex).ok_or_else(none)
    }

    /// Whether the flags of this node and of its peers allow changes of the buckets.
    pub(crate) async fn nodes_may_write(&self) -> Result<(), Failure> {
        if self.settings.is_read_only {
            let why = "this server runs with --cold-read-only, so it changes nothing in a bucket";
            return Err(Failure::Refused(why.to_owned()));
        }
        self.host.may_move().await.map_err(Failure::Refused)
    }

    /// A number that changes whenever a shard of this node may have written.
    pub(crate) fn writes(&self) -> u64 {
        let stats = self.tiered.stats();
        stats.batches + stats.failed
    }
}
