//! Finds out what is wrong with the buckets before a run must move, follows up what reads have met, and notices repairs.

use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use futures_util::future::join_all;
use store::packs::{PackQuery, PackState};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::failure::Failure;
use crate::status::Witness;
use crate::{Cold, ColdError, Fault, PackName};

const TICK: Duration = Duration::from_millis(500);
/// Between two looks while all is well.
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// Between two looks at a bucket that fails.
const PAUSE_IN_TROUBLE_MAX: Duration = Duration::from_secs(30);

pub(crate) async fn run(cold: Arc<Cold>) {
    let (mut probes, mut repairs) = (Pace::new(), Pace::new());
    let (mut failed, mut loss) = (0, None);
    loop {
        let counts = cold.reader().counts();
        let has_failed = std::mem::replace(&mut failed, counts.failed) != counts.failed;
        if has_failed || counts.last_loss != loss {
            loss = counts.last_loss;
            probes.hurry();
            let known = lock(&cold.health).damaged_packs();
            if let Some(pack) = loss.as_ref().and_then(pack_of).filter(|it| !known.contains(it)) {
                drop(examine(&cold, pack).await);
            }
        }
        if probes.is_due() {
            let is_well = probe(&cold).await;
            if is_well {
                drop(sample(&cold).await);
            }
            probes.wait(is_well, PAUSE_IN_TROUBLE_MAX);
        }
        let damaged = lock(&cold.health).damaged_packs();
        if damaged.is_empty() {
            repairs = Pace::new();
        } else if repairs.is_due() {
            for pack in damaged {
                // The probes report a bucket that does not answer.
                drop(examine(&cold, pack).await);
            }
            repairs.wait(false, PAUSE_MAX);
        }
        sleep(TICK).await;
    }
}

/// When to look next. The longer a trouble has lasted, the longer the pause.
struct Pace {
    due: Instant,
    troubled_since: Option<Instant>,
}

impl Pace {
    fn new() -> Self {
        Self { due: Instant::now(), troubled_since: None }
    }

    fn is_due(&self) -> bool {
        self.due <= Instant::now()
    }

    fn hurry(&mut self) {
        if self.troubled_since.is_none() {
            self.due = self.due.min(Instant::now() + TICK);
        }
    }

    fn wait(&mut self, is_well: bool, most: Duration) {
        let now = Instant::now();
        self.troubled_since = self.troubled_since.or(Some(now)).filter(|_| !is_well);
        let pause = |since: Instant| ((now - since) / 4).clamp(TICK, most);
        self.due = now + self.troubled_since.map_or(PAUSE_MAX, pause);
    }
}

/// Returns whether all buckets answer.
async fn probe(cold: &Cold) -> bool {
    let answers = join_all(cold.buckets().each().iter().map(|bucket| bucket.probe())).await;
    let is_well = answers.iter().all(Result::is_ok);
    let (now, mut health) = (cold.clock.now(), lock(&cold.health));
    for (index, answer) in answers.into_iter().enumerate() {
        match answer {
            Ok(()) => health.recover(Witness::Probe(index)),
            Err(error) => _ = health.fail(Witness::Probe(index), &error.into(), now),
        }
    }
    is_well
}

/// Looks for the oldest packs. A wrong bucket answers a probe, and so does the folder of a disk that is not mounted.
async fn sample(cold: &Cold) -> Result<(), Failure> {
    let catalogue = cold.catalogue()?;
    for state in [PackState::Used, PackState::Archive] {
        let query = PackQuery { state: Some(state), limit: 1, ..PackQuery::default() };
        let Some(row) = catalogue.0.list(query).await?.pop() else { continue };
        let mut is_missing = true;
        for bucket in cold.buckets().each() {
            let size = bucket.size(PackName::of(&row)).await;
            is_missing &= size.is_err_and(|it| it.fault == Fault::Missing);
        }
        if is_missing {
            examine(cold, row.id).await?;
        }
    }
    Ok(())
}

/// Notes whether a pack is still needed, and is missing or damaged.
async fn examine(cold: &Cold, pack: Uuid) -> Result<(), Failure> {
    match cold.catalogue()?.0.get(pack).await?.filter(|row| row.state.takes_pointers()) {
        Some(row) => drop(cold.copies(&row).await?),
        None => lock(&cold.health).forget_damage(pack),
    }
    Ok(())
}

/// The name of an object begins with the id of its pack.
fn pack_of(error: &ColdError) -> Option<Uuid> {
    let path = error.url.split('?').next()?;
    path.rsplit('/').next()?.split('.').next()?.parse().ok()
}
