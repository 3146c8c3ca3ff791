//! Which bucket a read asks, and how many reads run at a time.

use std::time::Duration;

use base::sync::{Mutex, lock};
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::bucket::{Bucket, Buckets};
use crate::error::ColdError;
use crate::format::PackName;

/// Each read holds a connection, and a few megabytes.
pub(super) const READS_MAX: usize = 16;
const QUEUE_TIME: Duration = Duration::from_secs(5);
/// For this long, a bucket that has failed is asked last. Otherwise each read would wait for it.
const ASKED_LAST_FOR: Duration = Duration::from_secs(30);
/// A bucket that has needed this long to fail is not asked for as long again. Each read that waits holds a place among the calls of
/// its namespace.
const HANGING: Duration = Duration::from_secs(3);

/// The reads of parts of packs since the start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadCounts {
    pub reads: u64,
    /// Those that no bucket could serve.
    pub failed: u64,
    /// `None` again after a read that has worked.
    pub last_failure: Option<ColdError>,
    /// The last missing or damaged object, also if another bucket had it.
    pub last_loss: Option<ColdError>,
}

pub(super) enum Read<T> {
    Done(T),
    /// A purge has replaced the generation by this one.
    Replaced(PackName),
}

/// One try at one bucket.
pub(super) type Attempt<'a, T> =
    dyn Fn(&'a Bucket) -> BoxFuture<'a, Result<T, ColdError>> + Sync + 'a;

#[derive(Debug)]
pub(super) struct Source {
    pub(super) buckets: Buckets,
    pub(super) counts: Mutex<ReadCounts>,
    permits: Semaphore,
    /// For each bucket.
    last_errors: Mutex<Vec<Option<LastError>>>,
}

/// The last read of a bucket has failed, and not because of its object.
#[derive(Debug, Clone)]
struct LastError {
    at: Instant,
    has_hung: bool,
    error: ColdError,
}

impl Source {
    pub(super) fn new(buckets: Buckets) -> Self {
        let last_errors = Mutex::new(vec![None; buckets.each().len()]);
        Self { buckets, counts: Mutex::default(), permits: Semaphore::new(READS_MAX), last_errors }
    }

    /// Tries one bucket after the other. `attempt` also decodes, so that a damaged copy is passed over.
    pub(super) async fn read<'a, T>(
        &'a self,
        name: PackName,
        attempt: &Attempt<'a, T>,
    ) -> Result<Read<T>, ColdError> {
        let read = match timeout(QUEUE_TIME, self.permits.acquire()).await {
            Ok(_permit) => self.in_turn(name, attempt).await,
            Err(_) => Err(self.buckets.each()[0].away("too many reads are waiting for it")),
        };
        let mut counts = lock(&self.counts);
        counts.reads += 1;
        counts.failed += u64::from(read.is_err());
        counts.last_failure = read.as_ref().err().cloned();
        read
    }

    async fn in_turn<'a, T>(
        &'a self,
        name: PackName,
        attempt: &Attempt<'a, T>,
    ) -> Result<Read<T>, ColdError> {
        let mut errors = Vec::new();
        for number in self.order() {
            match self.ask_unless_hanging(number, name, attempt).await {
                Ok(read) => return Ok(read),
                Err(error) => errors.push(error),
            }
        }
        Err(self.buckets.verdict(errors))
    }

    async fn ask_unless_hanging<'a, T>(
        &'a self,
        number: usize,
        name: PackName,
        attempt: &Attempt<'a, T>,
    ) -> Result<Read<T>, ColdError> {
        let last_error = lock(&self.last_errors)[number].clone();
        if let Some(last_error) = last_error.filter(|it| it.has_hung && it.at.elapsed() < HANGING) {
            return Err(last_error.error);
        }
        let began = Instant::now();
        let read = ask(&self.buckets.each()[number], name, attempt).await;
        let error = read.as_ref().err().cloned();
        if error.as_ref().is_some_and(|error| error.fault.is_loss()) {
            lock(&self.counts).last_loss.clone_from(&error);
        }
        let (at, has_hung) = (Instant::now(), began.elapsed() >= HANGING);
        let error = error.filter(|error| !error.fault.is_loss());
        lock(&self.last_errors)[number] = error.map(|error| LastError { at, has_hung, error });
        read
    }

    fn order(&self) -> Vec<usize> {
        let last_errors = lock(&self.last_errors);
        let failed_at = |number: &usize| last_errors[*number].as_ref().map(|last| last.at);
        let mut order: Vec<_> = (0..last_errors.len()).collect();
        order.sort_by_key(|number| failed_at(number).filter(|at| at.elapsed() < ASKED_LAST_FOR));
        order
    }
}

async fn ask<'a, T>(
    bucket: &'a Bucket,
    name: PackName,
    attempt: &Attempt<'a, T>,
) -> Result<Read<T>, ColdError> {
    let loss = match attempt(bucket).await {
        Err(error) if error.fault.is_loss() => error,
        read => return read.map(Read::Done),
    };
    // Each later generation has all runs that still count. An earlier one would bring purged runs back.
    match bucket.generations(name).await?.into_iter().find(|other| *other > name.generation) {
        Some(generation) => Ok(Read::Replaced(PackName { generation, ..name })),
        None => Err(loss),
    }
}
