//! Finds out what is wrong with the buckets before a run must move, follows up what reads have met, and notices repairs.

use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use futures_util::future::join_all;
use store::packs::Identity;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::failure::Failure;
use crate::status::Witness;
use crate::{Cold, ColdError, PackName};

const TICK: Duration = Duration::from_millis(500);
/// Between two checks while all is well.
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// Between two checks of a bucket that fails.
const PAUSE_IN_TROUBLE_MAX: Duration = Duration::from_secs(30);
const IDENTITY_EVERY: Duration = Duration::from_secs(10);

pub(crate) async fn run(cold: Arc<Cold>) {
    let (mut probes, mut repairs) = (Pace::new(), Pace::new());
    let (mut failed, mut loss) = (0, None);
    let mut database = Database::default();
    loop {
        if database.has_changed(&cold).await {
            probes.hurry();
        }
        let counts = cold.reader().counts();
        let has_failed = std::mem::replace(&mut failed, counts.failed) != counts.failed;
        if has_failed || counts.last_loss != loss {
            loss = counts.last_loss;
            probes.hurry();
            let known = lock(&cold.health).damaged_packs();
            if let Some(pack) = loss.as_ref().and_then(pack_of).filter(|it| !known.contains(it)) {
                drop(cold.examine(pack).await);
            }
        }
        if probes.is_due() {
            let answers = probe(&cold).await;
            let is_well = answers && (cold.settings.is_read_only || watch_owner(&cold).await);
            if answers {
                drop(sample(&cold, is_well).await);
            }
            probes.wait(is_well, PAUSE_IN_TROUBLE_MAX);
        }
        let damaged = lock(&cold.health).damaged_packs();
        if damaged.is_empty() {
            repairs = Pace::new();
        } else if repairs.is_due() {
            for pack in damaged {
                // The probes report a bucket that does not answer.
                drop(cold.examine(pack).await);
            }
            repairs.wait(false, PAUSE_MAX);
        }
        sleep(TICK).await;
    }
}

/// After a failover, the buckets should hear of the new primary before the operator takes the old one out of the URL.
#[derive(Default)]
struct Database {
    identity: Option<Identity>,
    writes: u64,
    asked: Option<Instant>,
}

impl Database {
    /// It only asks while the node writes, so an idle one sends no query.
    async fn has_changed(&mut self, cold: &Cold) -> bool {
        let has_written = std::mem::replace(&mut self.writes, cold.writes()) != self.writes;
        if self.asked.is_some_and(|asked| !has_written || asked.elapsed() < IDENTITY_EVERY) {
            return false;
        }
        self.asked = Some(Instant::now());
        let Ok(pack_index) = cold.pack_index() else { return false };
        let Ok(identity) = pack_index.0.identity().await else { return false };
        self.identity.replace(identity) != self.identity
    }
}

/// When to check next. The longer a trouble has lasted, the longer the pause.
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

/// Returns whether this database may use the buckets.
async fn watch_owner(cold: &Cold) -> bool {
    let result = cold.trusts_buckets().await;
    let (now, mut health) = (cold.clock.now(), lock(&cold.health));
    match &result {
        Ok(()) => health.recover(Witness::Owner),
        // Others report the database, and nodes that differ.
        Err(Failure::Store(_) | Failure::Refused(_)) => {}
        Err(failure) => _ = health.fail(Witness::Owner, failure, now),
    }
    result.is_ok()
}

/// Looks for the oldest and the newest packs. A bucket that is new or in doubt is no second problem if another one has them.
async fn sample(cold: &Cold, are_trusted: bool) -> Result<(), Failure> {
    let should_be_complete = are_trusted && !lock(&cold.health).may_lack_packs;
    for row in cold.pack_index()?.sample(Uuid::nil()).await? {
        let lacking = cold.buckets().lacking(PackName::of(&row)).await?;
        if lacking == cold.buckets().each().len() || (lacking > 0 && should_be_complete) {
            cold.examine(row.id).await?;
        }
    }
    Ok(())
}

/// The name of an object begins with the id of its pack.
fn pack_of(error: &ColdError) -> Option<Uuid> {
    let path = error.url.split('?').next()?;
    path.rsplit('/').next()?.split('.').next()?.parse().ok()
}
