//! What a node of a site does besides: it waits, reads the other site, and obeys the guard. See `postgres/site/` and
//! `postgres/status/` of the store. The rules are the real ones, from [`store::site`].

use std::sync::Arc;
use std::time::Duration;

use store::site::{self, GUARD_MIN, Guard, GuardState, Phase, Site, SiteName, Wait};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use super::Database;
use super::node::Status;
use super::tables::Tables;
use crate::network::Endpoint;
use crate::shared::Shared;
use crate::trace;

/// Between two readings of the other site: while it follows, and while it does not.
const PAUSES: (Duration, Duration) = (Duration::from_millis(400), Duration::from_secs(1));
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(20);
const FOLLOWS_WITHIN: Duration = Duration::from_secs(2);

pub(super) struct Standing {
    guard: Shared<Guard>,
    /// As the last heartbeat has read it.
    site: Shared<Option<Site>>,
    is_serving: Shared<bool>,
    pub(super) is_handed_over: watch::Sender<bool>,
}

impl Standing {
    pub(super) fn new(now: Instant) -> Self {
        let (site, is_serving, is_handed_over) = Default::default();
        Self { guard: Shared::new(Guard::new(now)), site, is_serving, is_handed_over }
    }
}

impl Database {
    /// Returns when a node may join, with what the other site has shown.
    pub(super) async fn wait_at_gate(&self, from: Endpoint) -> Option<site::Database> {
        let name = &self.of_site.as_ref()?.name;
        loop {
            if let Ok(own) = self.query(from, self.connect(), |tables| tables.shown()).await
                && matches!(site::may_join(name, &own, None), Ok(()) | Err(Wait::Unconfirmed(_)))
            {
                let other = self.read_other(from).await;
                match (site::may_join(name, &own, other.as_ref()), other) {
                    (Ok(()), other) => return other,
                    (Err(Wait::Superseded(_)), Some(other)) => {
                        self.note_take_over(from, other).await
                    }
                    _ => {}
                }
            }
            sleep(PAUSES.1).await;
        }
    }

    async fn read_other(&self, from: Endpoint) -> Option<site::Database> {
        let of_site = self.of_site.as_ref()?;
        let other = of_site.other.lock().clone()?;
        other.query_over(&of_site.link, from, other.connect(), |tables| tables.shown()).await.ok()
    }

    async fn note_take_over(&self, from: Endpoint, other: site::Database) {
        trace::count("nodes that have read of a take-over");
        let supersede = move |site: &Site| {
            other
                .site
                .as_ref()
                .filter(|_| site::outranks(&other, site))
                .map(|it| site.superseded_by(it))
        };
        self.change_site(from, supersede).await;
    }

    async fn change_site(
        &self,
        from: Endpoint,
        change: impl FnOnce(&Site) -> Option<Site> + Send + 'static,
    ) {
        let statement = |tables: &mut Tables| {
            if let Some(new) = tables.site.as_ref().filter(|_| !tables.is_standby).and_then(change)
            {
                tables.site = Some(new);
            }
        };
        let limit = Instant::now() + Duration::from_millis(500);
        drop(timeout_at(limit, self.query(from, self.connect(), statement)).await);
    }
}

impl Tables {
    /// The beginning of the transaction in which a node joins.
    pub(super) fn admit(
        &mut self,
        name: &SiteName,
        other: Option<&site::Database>,
    ) -> Result<(), Wait> {
        site::may_join(name, &self.shown(), other)?;
        if let Some(site) = self.site.as_mut().filter(|site| site.phase == Phase::HandingOver) {
            *site = site.begun();
        }
        Ok(())
    }
}

impl Status {
    /// Called for each commit that got through. Returns whether the node may acknowledge it.
    pub(super) fn note_commit(&self, number: u64, sent: Instant, guard: Option<Duration>) -> bool {
        self.standing.guard.lock().committed(number, sent, guard);
        self.lease.lock().limit_to(self.standing.guard.lock().until());
        self.obey_guard()
    }

    fn obey_guard(&self) -> bool {
        let may_go_on =
            self.lease.lock().is_within_limit(Instant::now()) || !*self.standing.is_serving.lock();
        if !may_go_on && !self.is_fenced.send_replace(true) {
            trace::outline("the guard stops this node");
            trace::count("nodes that their guard has stopped");
        }
        may_go_on
    }

    /// Called with the row that a heartbeat has read.
    pub(super) fn note_site(&self, site: Option<Site>) {
        match site
            .as_ref()
            .zip(self.database.of_site.as_ref())
            .map(|(site, own)| site.lets_work(&own.name))
        {
            Some(Err(Wait::Superseded(_))) => _ = self.is_fenced.send_replace(true),
            Some(Err(_)) => _ = self.standing.is_handed_over.send_replace(true),
            Some(Ok(())) | None => {}
        }
        *self.standing.site.lock() = site;
    }

    /// Starts the tasks of a node that has joined. Returns whether it may serve: with a guard, the standby must show it first.
    pub(super) async fn begin_to_serve(self: &Arc<Self>) -> bool {
        if self.database.of_site.is_none() {
            return true;
        }
        tokio::spawn(Arc::clone(self).keep_guard());
        tokio::spawn(Arc::clone(self).follow());
        let deadline = Instant::now() + GUARD_MIN;
        while Instant::now() < deadline
            && !*self.is_fenced.borrow()
            && !*self.standing.is_handed_over.borrow()
        {
            if self.lease.lock().is_within_limit(Instant::now()) {
                *self.standing.is_serving.lock() = true;
                return true;
            }
            sleep(CONFIRMATION_PAUSE).await;
        }
        false
    }

    async fn keep_guard(self: Arc<Self>) {
        let mut heartbeats = self.view.subscribe();
        while self.obey_guard() {
            let (end, now) = (self.standing.guard.lock().until(), Instant::now());
            drop(
                timeout_at(
                    end.filter(|end| *end > now).unwrap_or(now + PAUSES.1),
                    heartbeats.changed(),
                )
                .await,
            );
        }
    }

    /// Reads the other site after each heartbeat, and until it has all commits of this node.
    async fn follow(self: Arc<Self>) {
        let mut heartbeats = self.view.subscribe();
        loop {
            heartbeats.mark_unchanged();
            let Some(site) = self.standing.site.lock().clone() else { return };
            let follows = match self.database.read_other(self.endpoint).await {
                Some(other) if site::outranks(&other, &site) => {
                    self.database.note_take_over(self.endpoint, other).await;
                    self.is_fenced.send_replace(true);
                    return;
                }
                Some(other) => self.note_other(&site, &other).await,
                None => false,
            };
            sleep(if follows { PAUSES.0 } else { PAUSES.1 }).await;
            if follows && self.lag().is_zero() {
                drop(heartbeats.changed().await);
            }
        }
    }

    /// Returns whether the other site follows.
    async fn note_other(&self, own: &Site, other: &site::Database) -> bool {
        let Some(shown) = other.as_standby_of(own) else { return false };
        let member = other.members.iter().find(|member| member.id == self.id);
        self.standing.guard.lock().seen(member.map_or(0, |member| member.commits), shown);
        self.lease.lock().limit_to(self.standing.guard.lock().until());
        let is_paused =
            |site: &Site| site.phase == Phase::Working && site.guard_state == GuardState::Paused;
        if is_paused(own) && member.is_some() && self.lag() < FOLLOWS_WITHIN {
            let resume = move |site: &Site| {
                is_paused(site).then(|| Site { guard_state: GuardState::On, ..site.clone() })
            };
            self.database.change_site(self.endpoint, resume).await;
        }
        true
    }

    fn lag(&self) -> Duration {
        self.standing.guard.lock().lag(Instant::now())
    }
}
