//! The databases of two sites, their asynchronous replication, and the operator's commands. See `postgres/site/` of the store.

use std::sync::Arc;
use std::time::Duration;

use store::site::{Site, SiteName};
use uuid::Uuid;

use super::{Database, OfSite};
use crate::network::{Defect, Host, NODES, Network, Route};
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

const NAMES: [&str; 2] = ["east", "west"];
/// On the network between the sites.
const REPLICATION: Route = (Host::Database, Host::Database);
/// Between two polls of a command.
const PAUSE: Millis = 50;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) databases: [Arc<Database>; 2],
    link: Network,
}

impl Pair {
    /// The first database is the primary.
    pub(crate) fn start(guard: Option<Duration>) -> Self {
        let link = Network::new();
        let site = Site { guard, ..Site::new(Uuid::nil(), name(0)) };
        let databases = [0, 1].map(|number| {
            let of_site =
                OfSite { name: name(number), link: link.clone(), other: Shared::default() };
            let database = Database::start(Some(of_site));
            let mut tables = database.tables.lock();
            (tables.site, tables.is_standby) = (Some(site.clone()), number == 1);
            drop(tables);
            database
        });
        for (database, other) in databases.iter().zip(databases.iter().rev()) {
            database.of_site.iter().for_each(|it| *it.other.lock() = Some(Arc::clone(other)));
        }
        let pair = Self { databases, link };
        tokio::spawn(pair.clone().replicate());
        pair
    }

    async fn replicate(self) {
        let lag = chance::one_of(&[0, 50, 1_000]);
        trace::outline(format_args!("the replication lags by {lag} ms"));
        loop {
            self.link.pass(REPLICATION).await;
            let Some(standby) = self.databases.iter().position(|it| it.tables.lock().is_standby)
            else {
                sleep(PAUSE).await;
                continue;
            };
            let (from, to) = (&self.databases[1 - standby].tables, &self.databases[standby].tables);
            while let Some(transaction) =
                from.lock().next_in_log(scheduler::now().saturating_sub(lag))
            {
                to.lock().replay(&transaction);
            }
            sleep(chance::within(1..PAUSE)).await;
        }
    }

    /// For the replication, and for what nodes read of the other site.
    pub(crate) async fn damage(&self, defect: Defect, span: Millis) {
        trace::outline(format_args!("the network between the sites is {defect:?} for {span} ms"));
        let reads = (0..NODES)
            .map(Host::Node)
            .flat_map(|node| [(node, Host::Database), (Host::Database, node)]);
        self.link.damage(&Vec::from_iter(reads.chain([REPLICATION])), defect, span).await;
    }

    pub(crate) async fn stall_replication(&self, span: Millis) {
        trace::outline(format_args!("the replication stalls for {span} ms"));
        self.link.damage(&[REPLICATION], Defect::Cut, span).await;
    }

    fn promote(&self, number: usize) {
        trace::outline(format_args!("the database of {} is promoted", NAMES[number]));
        self.databases[number].tables.lock().is_standby = false;
    }

    /// Promotes the second database, waits for the guard that it knows, and makes its site active.
    pub(crate) async fn take_over(&self) {
        self.promote(1);
        let (database, by) = (&self.databases[1], name(1));
        let guard = database.run(|tables| tables.site.as_ref()?.guard_for_take_over(&by));
        let Some(guard) = guard else { return trace::problem("the standby knows no guard") };
        sleep(guard.as_millis() as Millis).await;
        database.run(|tables| {
            tables.site = tables.site.as_ref().map(|site| site.taken_over(&by));
            tables.members.clear();
        });
        trace::outline(format_args!("{by} has taken over"));
    }

    /// Hands over to the other site and promotes its database. The old one has nothing more, so it follows without a rewind.
    pub(crate) async fn hand_over(&self, from: usize) {
        let (old, to) = (&self.databases[from], name(1 - from));
        while !old.run(|tables| {
            tables.site.as_ref().is_some_and(|site| site.lets_work(&name(from)).is_ok())
        }) {
            sleep(PAUSE).await;
        }
        trace::outline(format_args!("{} hands over to {to}", NAMES[from]));
        old.run(|tables| tables.site = tables.site.as_ref().map(|site| site.handed_over(&to)));
        loop {
            old.run(|tables| {
                let late = tables.poll().members.into_iter().filter(|(.., left)| *left == 0);
                late.for_each(|(id, row, _)| tables.fence(id, row.commits));
            });
            let shown = self.databases[1 - from].tables.lock().shown();
            if shown.members.is_empty() && shown.site.is_some_and(|site| site.active == to) {
                break;
            }
            sleep(PAUSE).await;
        }
        self.promote(1 - from);
        old.tables.lock().become_standby();
        trace::count("hand-overs between sites");
    }
}

#[expect(clippy::expect_used, reason = "both names are valid")]
fn name(number: usize) -> SiteName {
    NAMES[number].parse().expect("a name")
}
