//! How much of the server each namespace and each caller may use (docs/operate/quotas.md). The quotas are in the
//! [registry](crate::registry); what is used of them is only in memory. `crates/api/src/quota/cost.rs` says what each call costs.
//!
//! - [`ledger`], [`meter`]: the rules.
//! - [`open`]: counts open executions.
//! - [`exchange`]: adds what callers use on the other nodes of a cluster.
//!
//! May use `peers`, `registry` and `visibility`.

mod exchange;
mod ledger;
mod meter;
mod open;
mod shared;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::sync::lock;
use clock::wall_time;
use engine::values::rejection::Rejection;
use proto::steadfast::api::v1::{Quota, QuotaStatus};
use rpc::error::CallError;
use store::StoreError;
use tokio::time::Instant;
use uuid::Uuid;

use self::exchange::{Exchange, Usage};
use self::ledger::{CALLER, Holders, Ledger};
pub use self::ledger::{Charge, Holder, Refusal};
pub use self::meter::{Cost, Limit};
use self::open::OpenCounter;
use self::shared::Shared;
use crate::registry::{Entries, Entry, Registries, Registry};

/// How many callers may have a quota of their own.
const OWN_MAX: usize = 1000;
/// A batch operation that waits notices a new quota within this time.
const BATCH_WAIT_MAX: Duration = Duration::from_secs(1);

impl Entry for Quota {
    type Record = Self;
    const PREFIX: &'static str = "quota/";
}

pub struct Quotas {
    registry: Registry<Quota>,
    shared: Arc<Shared>,
    open: OpenCounter,
}

/// Counts a call as in progress until this is dropped.
pub struct InProgress {
    shared: Arc<Shared>,
    counted: Charge,
}

impl Drop for InProgress {
    fn drop(&mut self) {
        lock(&self.shared.ledger).end(&self.counted);
        self.shared.tell_peers();
    }
}

impl Quotas {
    /// `default` is the quota of each namespace, as long as the store has none for `*`.
    pub async fn open(registries: &Registries, default: Option<Quota>) -> Result<Self, StoreError> {
        let exchange = registries.peers().map(Exchange::new);
        let ledger = if exchange.is_some() { Ledger::shared() } else { Ledger::default() };
        let (are_set, ledger) = (false.into(), ledger.into());
        let shared = Arc::new(Shared { are_set, ledger, started: Instant::now(), exchange });
        let changed = Arc::clone(&shared);
        let apply = move |all: &Entries<Quota>, _: &[_]| {
            let stored = all.from("").filter_map(|(key, it)| Some((Holder::of_key(key)?, **it)));
            let default = default.map(|quota| (Holder::EachNamespace, quota));
            let quotas: Vec<_> = default.into_iter().chain(stored).collect();
            changed.are_set.store(!quotas.is_empty(), Ordering::Relaxed);
            lock(&changed.ledger).set_quotas(quotas);
        };
        let registry = Registry::open_with(registries, apply).await?;
        Ok(Self { registry, shared, open: OpenCounter::new(registries.store()) })
    }

    pub fn are_set(&self) -> bool {
        self.shared.are_set.load(Ordering::Relaxed)
    }

    fn now(&self) -> Duration {
        self.shared.started.elapsed()
    }

    /// Sets or removes a quota.
    ///
    /// # Errors
    /// If too many callers have one, or the store cannot write.
    pub async fn set(&self, holder: &Holder, quota: Option<Quota>) -> Result<(), CallError> {
        let key = holder.key();
        let set = |all: &Entries<Quota>| {
            let is_new = quota.is_some() && all.get(&key).is_none();
            if is_new && matches!(holder, Holder::Caller(_)) && all.below(CALLER).count() >= OWN_MAX
            {
                let text = format!("At most {OWN_MAX} callers can have a quota of their own.");
                return Err(Rejection::FailedPrecondition(text).into());
            }
            Ok(((), vec![(key.clone(), quota.map(Arc::new))]))
        };
        self.registry.change(set).await
    }

    pub fn has_own(&self, namespace: Uuid) -> bool {
        self.registry.get(&Holder::Namespace(namespace).key()).is_some()
    }

    pub(crate) async fn remove_namespace(&self, namespace: Uuid) -> Result<(), CallError> {
        self.set(&Holder::Namespace(namespace), None).await?;
        lock(&self.shared.ledger).namespaces.meters.remove(&namespace);
        self.open.forget(namespace);
        Ok(())
    }

    /// Begins a call, or says which quota refuses it. `is_open` says whether the execution that the call would start is
    /// open already: then it adds none, and may bring the signal that lets the execution end.
    ///
    /// # Errors
    /// If the store cannot count the open executions.
    pub async fn begin(
        &self,
        mut charge: Charge,
        is_open: impl Future<Output = bool>,
    ) -> Result<Result<InProgress, Refusal>, StoreError> {
        let begin = |charge: &Charge| lock(&self.shared.ledger).begin(charge, self.now());
        if let Some((id, Cost { opens: true, .. })) = charge.namespace {
            self.open.count_if_old(&self.shared, id).await?;
        }
        if let Some(exchange) = &self.shared.exchange
            && lock(&self.shared.ledger).is_close(&charge, self.now())
        {
            exchange.catch_up().await;
        }
        let mut begun = begin(&charge);
        if let (Err(Refusal { limit: Limit::OpenExecutions, .. }), Some((id, cost))) =
            (&begun, &mut charge.namespace)
        {
            // The ledger does not hear of executions that end.
            match is_open.await {
                true => cost.opens = false,
                false => self.open.count(&self.shared, *id).await?,
            }
            begun = begin(&charge);
        }
        let begun = begun.map(|counted| InProgress { shared: Arc::clone(&self.shared), counted });
        if let Err(refusal) = &begun {
            lock(&self.shared.ledger).refused(refusal, self.now());
        }
        self.shared.tell_peers();
        Ok(begun)
    }

    /// Tells the other nodes of a cluster what is used here, as long as the node runs.
    pub async fn exchange_usage(&self) {
        if let Some(exchange) = &self.shared.exchange {
            exchange.run(&self.shared.ledger, || self.now()).await;
        }
    }

    /// Takes the usage of another node, and returns that of this one.
    pub fn answer(&self, from: Uuid, usage: Usage) -> Usage {
        let Shared { exchange, ledger, .. } = &*self.shared;
        exchange.as_ref().map(|it| it.answer(ledger, from, usage, self.now())).unwrap_or_default()
    }

    /// Waits until the usage has all that other nodes have counted so far.
    pub async fn catch_up(&self) {
        if let Some(exchange) = self.shared.exchange.as_ref().filter(|_| self.are_set()) {
            exchange.catch_up().await;
        }
    }

    /// Waits until a batch operation may make its next call.
    pub async fn pace_batch(&self, namespace: Uuid) {
        let wait = || {
            let wait = lock(&self.shared.ledger).batch_call(namespace, self.now());
            self.shared.tell_peers();
            wait
        };
        while self.are_set()
            && let Some(wait) = wait()
        {
            tokio::time::sleep(wait.min(BATCH_WAIT_MAX)).await;
        }
    }

    /// The quota of each namespace, and that of each caller.
    pub fn defaults(&self) -> (Option<Quota>, Option<Quota>) {
        let ledger = lock(&self.shared.ledger);
        (ledger.namespaces.default, ledger.callers.default)
    }

    /// The quota that applies to a namespace, with its usage and without its name.
    pub async fn of_namespace(&self, id: Uuid) -> Option<QuotaStatus> {
        lock(&self.shared.ledger).namespaces.quota(&id)?;
        // An operator must see the quotas also when the store is in trouble.
        if let Err(error) = self.open.count(&self.shared, id).await {
            tracing::debug!(%error, "open executions are not counted");
        }
        status(&lock(&self.shared.ledger).namespaces, &id, self.now())
    }

    /// The callers that have a quota of their own, or have used the default. In the order of their names.
    pub fn of_callers(&self) -> Vec<QuotaStatus> {
        let mut all: Vec<QuotaStatus> = {
            let callers = &lock(&self.shared.ledger).callers;
            let others = callers.meters.keys().filter(|name| !callers.own.contains_key(*name));
            let named = |name: &Arc<str>| {
                let status = status(callers, name, self.now())?;
                Some(QuotaStatus { principal: name.to_string(), ..status })
            };
            callers.own.keys().chain(others).filter_map(named).collect()
        };
        all.sort_unstable_by(|one, other| one.principal.cmp(&other.principal));
        all
    }
}

fn status<K>(holders: &Holders<K>, key: &K, now: Duration) -> Option<QuotaStatus>
where
    K: std::hash::Hash + Eq + Clone,
{
    let meter = holders.meters.get(key);
    let refused_at = meter.and_then(|meter| meter.refused_at);
    Some(QuotaStatus {
        quota: Some(holders.quota(key)?),
        is_default: !holders.own.contains_key(key),
        usage: Some(meter.map(|meter| meter.usage(now)).unwrap_or_default()),
        refused: meter.map_or(0, |meter| meter.refused),
        last_refusal_time: refused_at
            .map(|at| wall_time().before(now.saturating_sub(at)).to_proto()),
        ..QuotaStatus::default()
    })
}
