//! Lets a node join only while its site may work.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::reader::{SiteReader, foremost};
use super::{row, watch};
use crate::Store as _;
use crate::membership::Membership as _;
use crate::postgres::PostgresStore;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::open::PostgresError;
use crate::postgres::status::{Joining, NO_ADDRESS, Stopped};
use crate::postgres::view::Views;
use crate::site::{self, Database, GUARD_MIN, Phase, Placement, SiteName, Wait};

/// How long a silent host holds a node up. If it answers later, the node's watch hears it.
const READ_TIME: Duration = Duration::from_secs(2);
/// For this long, a check that has passed need not be repeated.
const CHECK_LASTS: Duration = Duration::from_secs(2);
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(20);

const NO_SITE: &str = "this cluster has sites, so each node needs --site with the name of its site, and --other-site \
    (docs/operate/second-site.md)";

/// Why a node has not joined.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotJoined {
    /// It should try again.
    #[error(transparent)]
    Wait(#[from] Wait),
    #[error(transparent)]
    Refused(#[from] PostgresError),
}

impl From<Failure> for NotJoined {
    fn from(failure: Failure) -> Self {
        Self::Refused(failure.into())
    }
}

/// Where a node of a site waits. It keeps connections, so it belongs to one runtime.
pub struct SiteGate {
    address: PostgresAddress,
    name: SiteName,
    own: SiteReader,
    other: Option<(PostgresAddress, SiteReader)>,
    /// When the last check has passed, and what the other site showed then.
    passed: Option<(Instant, Option<Database>)>,
    placement: Placement,
}

impl SiteGate {
    pub fn new(address: &PostgresAddress, name: SiteName, other: Option<&PostgresAddress>) -> Self {
        let mut own = SiteReader::of_node(address);
        own.announce(&name, "");
        Self {
            address: address.clone(),
            own,
            other: other.map(|other| (other.clone(), SiteReader::of_node(other))),
            name,
            passed: None,
            placement: Placement::default(),
        }
    }

    /// Each later check shows this text in `pg_stat_activity`, without its stars. `steadfast site` reads it there.
    pub fn announce(&mut self, notice: &str) {
        self.own.announce(&self.name, notice);
    }

    /// Whether the node may join now. It reads the other site only if its own database names the site of this node.
    ///
    /// # Errors
    /// Why the node waits.
    pub async fn check(&mut self) -> Result<(), Wait> {
        self.passed = None;
        let own = match foremost(&self.own.read_all(Some(READ_TIME)).await) {
            Ok(own) => own,
            // It may only be slow.
            Err(_) => self.own.read().await.map_err(Wait::Unreachable)?,
        };
        self.placement.note(&own);
        let is_handed_over = own.site.as_ref().is_some_and(|site| site.phase == Phase::HandingOver);
        let alone = site::may_join(&self.name, &own, None);
        match &alone {
            Ok(()) | Err(Wait::Unconfirmed(_)) => {}
            Err(Wait::Standby(Some(_))) if !is_handed_over => {}
            Err(wait) => return Err(wait.clone()),
        }
        let is_guarded = own.site.as_ref().is_some_and(|site| site.guard_in_force().is_some());
        let limit = (!is_guarded || is_handed_over || own.is_standby).then_some(READ_TIME);
        let other = match &mut self.other {
            Some((_, reader)) => foremost(&reader.read_all(limit).await),
            None => Err(NO_ADDRESS.to_owned()),
        };
        self.placement.check(&own, other.as_ref().ok())?;
        if own.is_standby {
            return alone;
        }
        match (site::may_join(&self.name, &own, other.as_ref().ok()), other) {
            (Ok(()), other) => self.passed = Some((Instant::now(), other.ok())),
            (Err(Wait::Unconfirmed(_)), Err(cause)) => return Err(Wait::Unconfirmed(cause)),
            (Err(wait @ Wait::Superseded(_)), Ok(other)) => {
                watch::note_take_over(&self.address, &other, READ_TIME).await;
                return Err(wait);
            }
            (Err(wait), _) => return Err(wait),
        }
        Ok(())
    }

    /// As [`PostgresStore::open`], for a node of this site. With a guard, it returns when the other site shows the node, or fails
    /// after one guard.
    ///
    /// # Errors
    /// Why the node waits, or why the database cannot be used.
    pub async fn open(&mut self, joining: &Joining) -> Result<PostgresStore, NotJoined> {
        if self.passed.as_ref().is_none_or(|(at, _)| at.elapsed() > CHECK_LASTS) {
            self.check().await?;
        }
        self.own.disconnect();
        self.other.iter_mut().for_each(|(_, reader)| reader.disconnect());
        let admission = Admission {
            name: Some(self.name.clone()),
            other: self.other.as_ref().map(|(address, _)| address.clone()),
            shown: self.passed.take().and_then(|(_, shown)| shown),
        };
        let store = PostgresStore::join(&self.address, joining, admission).await?;
        if let Err(wait) = await_confirmation(&store).await {
            // If this fails, others fence the row.
            drop(store.close().await);
            return Err(wait.into());
        }
        Ok(store)
    }
}

async fn await_confirmation(store: &PostgresStore) -> Result<(), Wait> {
    let status = &store.status;
    let guard = store.sites().and_then(|report| report.site.guard_in_force());
    let deadline = Instant::now() + guard.unwrap_or(GUARD_MIN);
    loop {
        if let Err(Stopped::Site(wait)) = status.check() {
            return Err(wait);
        }
        if let Some(wait) = status.standing.handed_over.borrow().clone() {
            return Err(wait);
        }
        if status.lease().is_within_limit(Instant::now()) {
            status.standing.begin_to_serve();
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(status.standing.unconfirmed());
        }
        sleep(CONFIRMATION_PAUSE).await;
    }
}

/// What a node that joins knows of sites.
#[derive(Default)]
pub(in crate::postgres) struct Admission {
    pub(in crate::postgres) name: Option<SiteName>,
    pub(in crate::postgres) other: Option<PostgresAddress>,
    /// What the other site has just shown.
    shown: Option<Database>,
}

impl Admission {
    /// Opens the transaction in which the node adds its row. Until that ends, no hand-over or take-over can begin.
    pub(in crate::postgres) async fn begin(
        &self,
        connection: &mut Connection,
        joining: &Joining,
    ) -> Result<(), NotJoined> {
        let Some(site) = row::lock(connection).await? else { return Ok(()) };
        let name = match (&self.name, &joining.cluster) {
            (Some(name), _) => name,
            (None, Some(_)) => return Err(PostgresError::Refused(NO_SITE.to_owned()).into()),
            // A tool works on the database of the active site.
            (None, None) => return Ok(site.lets_work(&site.active)?),
        };
        let members = Views::default().query(connection).await?.members;
        let own = Database { site: Some(site.clone()), members, ..Database::default() };
        site::may_join(name, &own, self.shown.as_ref())?;
        if site.phase == Phase::HandingOver {
            row::write(connection, Some(&site), site.begun()).await?;
        }
        Ok(())
    }
}
