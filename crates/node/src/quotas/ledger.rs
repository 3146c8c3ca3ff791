//! All quotas with their meters. A call passes the quota of its caller and that of its namespace, or takes from neither.
//! Pure: a time is the span since the server started.

use std::collections::BTreeSet;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use base::hash::HashMap;
use proto::steadfast::api::v1::Quota;
use uuid::Uuid;

use super::meter::{Cost, Limit, Meter, Used};

/// How many callers have a meter. An identity provider can name any number of them.
pub(super) const CALLERS_MAX: usize = 10_000;
/// Callers beyond [`CALLERS_MAX`] share the meter of this name.
const OTHERS: &str = "(other callers)";
/// How often the ledger looks for idle callers while it is full.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// The keys of holders begin with these.
const NAMESPACE: &str = "namespace/";
pub(super) const CALLER: &str = "caller/";

/// Whose quota it is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    Namespace(Uuid),
    /// Each namespace that has none of its own.
    EachNamespace,
    /// By the name of its principal.
    Caller(Arc<str>),
    EachCaller,
}

impl Holder {
    pub(super) fn key(&self) -> String {
        match self {
            Self::Namespace(id) => format!("{NAMESPACE}{id}"),
            Self::EachNamespace => format!("{NAMESPACE}*"),
            Self::Caller(name) => format!("{CALLER}{name}"),
            Self::EachCaller => format!("{CALLER}*"),
        }
    }

    pub(super) fn of_key(key: &str) -> Option<Self> {
        match (key.strip_prefix(NAMESPACE), key.strip_prefix(CALLER)) {
            (Some("*"), _) => Some(Self::EachNamespace),
            (Some(id), _) => id.parse().ok().map(Self::Namespace),
            (_, Some("*")) => Some(Self::EachCaller),
            (_, name) => name.map(|name| Self::Caller(name.into())),
        }
    }
}

/// What a call costs its namespace and its caller.
#[derive(Debug, Clone, Default)]
pub struct Charge {
    pub namespace: Option<(Uuid, Cost)>,
    pub caller: Option<(Arc<str>, Cost)>,
}

impl Charge {
    fn holders(&self) -> impl Iterator<Item = Holder> {
        let caller = self.caller.iter().map(|(name, _)| Holder::Caller(Arc::clone(name)));
        self.namespace.iter().map(|(id, _)| Holder::Namespace(*id)).chain(caller)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Refusal {
    /// A namespace or a caller, also if the quota is the default.
    pub holder: Holder,
    pub quota: Quota,
    pub limit: Limit,
    pub retry_after: Duration,
}

/// The quotas and meters of namespaces, or those of callers.
#[derive(Debug)]
pub(super) struct Holders<K> {
    pub(super) own: HashMap<K, Quota>,
    pub(super) default: Option<Quota>,
    pub(super) meters: HashMap<K, Meter>,
}

impl<K> Default for Holders<K> {
    fn default() -> Self {
        Self { own: HashMap::default(), default: None, meters: HashMap::default() }
    }
}

impl<K: Hash + Eq + Clone> Holders<K> {
    pub(super) fn quota(&self, key: &K) -> Option<Quota> {
        self.own.get(key).copied().or(self.default)
    }

    /// The quota that applies, with its meter. `None` if no quota applies.
    pub(super) fn metered(&mut self, key: &K) -> Option<(Quota, &mut Meter)> {
        Some((self.quota(key)?, self.meters.entry(key.clone()).or_default()))
    }
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) namespaces: Holders<Uuid>,
    pub(super) callers: Holders<Arc<str>>,
    next_sweep: Duration,
    /// The meters that have news for other nodes. `None` outside of a cluster.
    changed: Option<BTreeSet<Holder>>,
}

impl Ledger {
    /// For a node of a cluster.
    pub(super) fn shared() -> Self {
        Self { changed: Some(BTreeSet::new()), ..Self::default() }
    }

    /// Replaces all quotas. The meters stay, so a change grants no new burst.
    pub(super) fn set_quotas(&mut self, quotas: impl IntoIterator<Item = (Holder, Quota)>) {
        let Self { namespaces, callers, .. } = self;
        (namespaces.own, callers.own) = Default::default();
        (namespaces.default, callers.default) = (None, None);
        for (holder, quota) in quotas {
            match holder {
                Holder::Namespace(id) => namespaces.own.insert(id, quota),
                Holder::EachNamespace => namespaces.default.replace(quota),
                Holder::Caller(name) => callers.own.insert(name, quota),
                Holder::EachCaller => callers.default.replace(quota),
            };
        }
        // A namespace may have had no quota for a while, and then nothing has followed its starts.
        namespaces.meters.values_mut().for_each(|meter| meter.count = None);
    }

    /// Begins a call. Returns the part of the charge that a meter has counted, for [`Self::end`].
    ///
    /// # Errors
    /// The first limit that does not allow it. Nothing is counted then.
    pub(super) fn begin(&mut self, charge: &Charge, now: Duration) -> Result<Charge, Refusal> {
        let caller = charge.caller.as_ref().map(|(name, cost)| (self.meter_name(name, now), *cost));
        let of_caller =
            caller.and_then(|(name, cost)| Some((self.callers.metered(&name)?, name, cost)));
        let of_namespace =
            charge.namespace.and_then(|(id, cost)| Some((self.namespaces.metered(&id)?, id, cost)));
        if let Some(((quota, meter), name, cost)) = &of_caller
            && let Some((limit, retry_after)) = meter.objection(quota, *cost, now)
        {
            let holder = Holder::Caller(Arc::clone(name));
            return Err(Refusal { holder, quota: *quota, limit, retry_after });
        }
        if let Some(((quota, meter), id, cost)) = &of_namespace
            && let Some((limit, retry_after)) = meter.objection(quota, *cost, now)
        {
            let holder = Holder::Namespace(*id);
            return Err(Refusal { holder, quota: *quota, limit, retry_after });
        }
        fn begin<K>(metered: ((Quota, &mut Meter), K, Cost), now: Duration) -> (K, Cost) {
            let ((quota, meter), key, cost) = metered;
            meter.begin(&quota, cost, now);
            (key, cost)
        }
        let counted = Charge {
            namespace: of_namespace.map(|metered| begin(metered, now)),
            caller: of_caller.map(|metered| begin(metered, now)),
        };
        self.tell_again(counted.holders());
        Ok(counted)
    }

    /// Whether other nodes must be asked before the call begins.
    pub(super) fn is_close(&mut self, charge: &Charge, now: Duration) -> bool {
        let is_close = |metered: Option<(Quota, &mut Meter)>, cost| {
            metered.is_some_and(|(quota, meter)| meter.is_close(&quota, cost, now))
        };
        charge.namespace.is_some_and(|(id, cost)| is_close(self.namespaces.metered(&id), cost))
            || charge.caller.as_ref().is_some_and(|(name, cost)| {
                let name = self.meter_name(name, now);
                is_close(self.callers.metered(&name), *cost)
            })
    }

    /// Counts a call of a batch operation, or says how long it must wait.
    pub(super) fn batch_call(&mut self, namespace: Uuid, now: Duration) -> Option<Duration> {
        let (quota, meter) = self.namespaces.metered(&namespace)?;
        let wait = meter.batch_call(&quota, now).err();
        self.tell_again(wait.is_none().then_some(Holder::Namespace(namespace)));
        wait
    }

    pub(super) fn end(&mut self, counted: &Charge) {
        if let Some((id, cost)) = &counted.namespace
            && let Some(meter) = self.namespaces.meters.get_mut(id)
        {
            meter.end(*cost);
        }
        if let Some((name, cost)) = &counted.caller
            && let Some(meter) = self.callers.meters.get_mut(name)
        {
            meter.end(*cost);
        }
        self.tell_again(counted.holders());
    }

    /// Counts a refusal that a caller gets.
    pub(super) fn refused(&mut self, refusal: &Refusal, now: Duration) {
        if let Some(meter) = self.meter(&refusal.holder) {
            meter.refuse(now);
        }
        self.tell_again([refusal.holder.clone()]);
    }

    fn meter(&mut self, holder: &Holder) -> Option<&mut Meter> {
        match holder {
            Holder::Namespace(id) => self.namespaces.meters.get_mut(id),
            Holder::Caller(name) => self.callers.meters.get_mut(name),
            Holder::EachNamespace | Holder::EachCaller => None,
        }
    }

    /// The next news will have these meters.
    pub(super) fn tell_again(&mut self, holders: impl IntoIterator<Item = Holder>) {
        if let Some(changed) = &mut self.changed {
            changed.extend(holders);
        }
    }

    /// What other nodes have not been told yet.
    pub(super) fn take_news(&mut self) -> Vec<(Holder, Used)> {
        let changed = self.changed.as_mut().map(std::mem::take).unwrap_or_default();
        let news = |holder| {
            // A meter that is gone was idle.
            let used = self.meter(&holder).map(Meter::take_news).unwrap_or_default();
            (holder, used)
        };
        changed.into_iter().map(news).collect()
    }

    /// Counts the news of another node. `message` is the id of that node, and the number of its message.
    pub(super) fn hear(
        &mut self,
        holder: &Holder,
        message: (Uuid, u64),
        used: Used,
        now: Duration,
    ) {
        let quota = match holder {
            Holder::Namespace(id) => self.namespaces.metered(id).map(|(quota, _)| quota),
            Holder::Caller(name) if self.meter_name(name, now) == *name => {
                self.callers.metered(name).map(|(quota, _)| quota)
            }
            _ => None,
        };
        // Calls may end after their quota was removed.
        if let Some(meter) = self.meter(holder) {
            meter.hear(&quota.unwrap_or_default(), message, used, now);
        }
    }

    /// The calls in progress on another node no longer count.
    pub(super) fn forget(&mut self, node: Uuid) {
        let meters = self.namespaces.meters.values_mut().chain(self.callers.meters.values_mut());
        meters.for_each(|meter| meter.forget(node));
    }

    /// The name of the meter that counts a caller.
    fn meter_name(&mut self, name: &Arc<str>, now: Duration) -> Arc<str> {
        let Holders { own, default, meters } = &mut self.callers;
        if meters.len() < CALLERS_MAX || meters.contains_key(name) || own.contains_key(name) {
            return Arc::clone(name);
        }
        if now >= self.next_sweep {
            self.next_sweep = now + SWEEP_EVERY;
            let quota = default.unwrap_or_default();
            meters.retain(|name, meter| own.contains_key(name) || !meter.is_idle(&quota, now));
        }
        if meters.len() < CALLERS_MAX { Arc::clone(name) } else { OTHERS.into() }
    }
}
