//! Apps that this node cannot reach. Their calls wait here, and one of them tries each second. So an app that is down costs no attempts,
//! however many runs wait for it. It only costs writes for a throttle, whose grants expire.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

const PAUSE: Duration = Duration::from_secs(1);
/// If no call has tried for this long, none waits any more.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// What cannot be reached: a namespace, the name of an app, and the id of a function. That id is empty, except for the errors of a
/// proxy and with Connect, where not all workers of an app need have all its functions.
pub(super) type Callee = (Uuid, String, String);

#[derive(Default)]
pub struct Outages(Mutex<BTreeMap<Callee, Outage>>);

struct Outage {
    why: String,
    /// When the next call may try. The calls take turns on the lock.
    next_try: Arc<tokio::sync::Mutex<Instant>>,
    tried: Instant,
    /// Its drop ends all waits.
    lasts: watch::Sender<()>,
}

impl Outages {
    /// Waits until a call may be made, and then claims it with `claim`. A call that its run no longer wants uses no turn.
    pub(super) async fn in_turn<T>(
        &self,
        callee: &Callee,
        claim: impl Future<Output = Option<T>>,
    ) -> Option<T> {
        let outage = lock(&self.0)
            .get(callee)
            .map(|outage| (Arc::clone(&outage.next_try), outage.lasts.subscribe()));
        let Some((next_try, mut lasts)) = outage else { return claim.await };
        let turn = async {
            let next_try = next_try.lock().await;
            sleep_until(*next_try).await;
            next_try
        };
        let turn = tokio::select! {
            biased;
            _ = lasts.changed() => None,
            turn = turn => Some(turn),
        };
        let claimed = claim.await?;
        turn.into_iter().for_each(|mut next_try| *next_try = Instant::now() + PAUSE);
        Some(claimed)
    }

    pub(super) fn begin(&self, callee: &Callee, why: &str) {
        let (mut all, now) = (lock(&self.0), Instant::now());
        all.retain(|_, outage| now < outage.tried + FORGOTTEN_AFTER);
        let outage = all.entry(callee.clone()).or_insert_with(|| {
            tracing::warn!(app = callee.1, why, "an app cannot be reached; its runs wait");
            Outage {
                why: String::new(),
                next_try: Arc::new((now + PAUSE).into()),
                tried: now,
                lasts: watch::Sender::new(()),
            }
        });
        (outage.why, outage.tried) = (why.to_owned(), now);
    }

    pub(super) fn end(&self, callee: &Callee) {
        lock(&self.0).remove(callee);
    }

    /// Lets the calls of all functions of an app try at once.
    pub fn end_all(&self, namespace: Uuid, app: &str) {
        lock(&self.0).retain(|callee, _| (callee.0, &*callee.1) != (namespace, app));
    }

    pub(super) fn has_any(&self) -> bool {
        !lock(&self.0).is_empty()
    }

    pub fn why(&self, namespace: Uuid, app: &str, function_id: &str) -> Option<String> {
        let all = lock(&self.0);
        let of = |function_id: &str| all.get(&(namespace, app.to_owned(), function_id.to_owned()));
        let mut outages = [function_id, ""].into_iter().filter_map(of);
        Some(outages.find(|outage| outage.tried.elapsed() < FORGOTTEN_AFTER)?.why.clone())
    }
}
