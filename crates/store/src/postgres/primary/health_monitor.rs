//! Notices that the primary has changed, while the node's connections to the old one still work or hang.
//!
//! | it asks | when | over |
//! |---|---|---|
//! | each other host | with a heartbeat, at most once a second | a connection that it keeps |
//! | the host in use, whose name may lead elsewhere by now | every 5 s while the node writes | a new connection |
//! | all hosts | twice a second while a statement hangs | the same, but a new one each second for a host that is silent |

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::answer::{self, Answer, Role};
use super::choice::{self, Evidence};
use super::{Primary, refresh_choice};
use crate::membership::View;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, within};
use crate::postgres::failure::Failure;

const ROUND: Duration = Duration::from_secs(1);
const URGENT_ROUND: Duration = Duration::from_millis(500);
const OWN_HOST_EVERY: Duration = Duration::from_secs(5);
/// While a statement hangs, a connection to the host in use is replaced after this time.
const OWN_CONNECTION_LASTS: Duration = Duration::from_secs(2);
/// If statements hang for this long while the database runs none, something between has lost the connections.
const LOST_AFTER: Duration = Duration::from_millis(1500);
/// That may be wrong, as with a large statement on a slow line. So the next attempt gets all the time that a statement has.
const LOST_AT_MOST_EVERY: Duration = Duration::from_secs(30);

struct HealthMonitor {
    address: PostgresAddress,
    primary: Arc<Primary>,
    is_busy: Box<dyn Fn() -> bool + Send>,
    hosts: Vec<Host>,
    asking: JoinSet<(usize, Result<Heard, Failure>)>,
    surveys: JoinSet<()>,
    hangs_since: Option<Instant>,
    lost_at: Option<Instant>,
    has_warned: bool,
}

struct Host {
    /// With the time at which it was opened.
    kept: Option<(Connection, Instant)>,
    last: Option<Answer>,
    asked: Instant,
    pending: usize,
}

struct Heard {
    kept: (Connection, Instant),
    answer: Answer,
    /// Whether it has answered at once that it runs no slow statement. Only asked in case of doubt.
    is_at_rest: bool,
}

/// Never returns. `is_busy` says whether the node writes, and keeps the sender of the heartbeats alive.
pub(in crate::postgres) async fn run(
    address: PostgresAddress,
    mut heartbeats: watch::Receiver<Arc<View>>,
    is_busy: Box<dyn Fn() -> bool + Send>,
) {
    let primary = Primary::of(&address);
    let mut hanging = primary.hanging.subscribe();
    let host = |_| Host { kept: None, last: None, asked: Instant::now(), pending: 0 };
    let hosts = address.hosts().map(host).collect();
    let (asking, surveys) = (JoinSet::new(), JoinSet::new());
    let mut monitor = HealthMonitor {
        address,
        primary,
        is_busy,
        hosts,
        asking,
        surveys,
        hangs_since: None,
        lost_at: None,
        has_warned: false,
    };
    let (mut last_round, mut is_due) = (Instant::now(), false);
    loop {
        let hangs = *hanging.borrow_and_update() > 0;
        monitor.hangs_since = hangs.then(|| monitor.hangs_since.unwrap_or_else(Instant::now));
        let next_round = last_round + if hangs { URGENT_ROUND } else { ROUND };
        tokio::select! {
            () = sleep_until(next_round), if is_due || hangs => {
                (last_round, is_due) = (Instant::now(), false);
                monitor.ask_hosts();
            }
            Some(Ok((host, heard))) = monitor.asking.join_next() => monitor.hear(host, heard.ok()),
            Some(_) = monitor.surveys.join_next() => {}
            _ = heartbeats.changed() => is_due = true,
            _ = hanging.changed() => {}
        }
    }
}

impl HealthMonitor {
    fn ask_hosts(&mut self) {
        let (now, hangs) = (Instant::now(), self.hangs_since.is_some());
        let in_use = self.primary.chosen().answer.map(|answer| answer.host);
        let (is_busy, suspects_loss) = ((self.is_busy)(), self.suspects_loss());
        for (index, host) in self.hosts.iter_mut().enumerate() {
            let (is_own, since) = (in_use == Some(index), now - host.asked);
            let is_old =
                |(_, opened): &mut (_, Instant)| !hangs || now - *opened >= OWN_CONNECTION_LASTS;
            if let Some((connection, _)) = host.kept.take_if(|kept| is_own && is_old(kept)) {
                connection.close();
            }
            let is_due = match hangs {
                true => host.kept.is_some() || since >= ROUND,
                false => host.pending == 0 && (!is_own || is_busy && since >= OWN_HOST_EVERY),
            };
            if is_due {
                (host.asked, host.pending) = (now, host.pending + 1);
                let asked = ask(self.address.clone(), index, host.kept.take(), suspects_loss);
                self.asking.spawn(async move { (index, asked.await) });
            }
        }
    }

    fn suspects_loss(&self) -> bool {
        self.hangs_since.is_some_and(|since| since.elapsed() >= LOST_AFTER)
            && self.lost_at.is_none_or(|at| at.elapsed() >= LOST_AT_MOST_EVERY)
    }

    fn hear(&mut self, index: usize, heard: Option<Heard>) {
        let host = &mut self.hosts[index];
        (host.pending, host.last) = (host.pending - 1, heard.as_ref().map(|heard| heard.answer));
        let before = self.primary.sighting(&self.address);
        self.primary.hear(index, host.last);
        if before != self.primary.sighting(&self.address) {
            self.primary.alarm.send_replace(());
        }
        let known = self.primary.chosen().answer;
        let (Some(Heard { kept, answer, is_at_rest }), Some(known)) = (heard, known) else {
            return;
        };
        let spare = match index != known.host || self.hangs_since.is_some() {
            true => host.kept.replace(kept),
            false => Some(kept),
        };
        if let Some((connection, _)) = spare {
            connection.close();
        }
        if self.contradicts(&known) {
            self.survey();
        } else if is_at_rest && answer.server == known.server && self.suspects_loss() {
            tracing::warn!(
                "the database answers only new connections, so the open ones are given up"
            );
            self.lost_at = Some(Instant::now());
            self.primary.give_connections_up();
        } else if answer.role == Role::Writable
            && choice::is_newer(&known, &answer)
            && !std::mem::replace(&mut self.has_warned, true)
        {
            tracing::warn!(
                host = self.address.host_name(index),
                "an old primary accepts writes, and may have commits that the new one lacks; stop it, or make it a standby with \
                 pg_rewind (docs/reference/cluster.md#two-primaries)"
            );
        }
    }

    /// Whether the last answers speak against the primary in use.
    fn contradicts(&self, known: &Answer) -> bool {
        let mut answers = Vec::from_iter(self.hosts.iter().filter_map(|host| host.last));
        answers.extend(self.hosts[known.host].last.is_none().then_some(*known));
        match choice::choose(&answers, Some(known), &Evidence::default()) {
            Ok(index) => answers[index].server != known.server,
            Err(refusal) => refusal.is_dispute(),
        }
    }

    /// The last answers are of different ages, so only new ones decide.
    fn survey(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.last = None);
        let address = self.address.clone();
        self.surveys.spawn(async move { refresh_choice(&address).await });
    }
}

async fn ask(
    address: PostgresAddress,
    host: usize,
    kept: Option<(Connection, Instant)>,
    suspects_loss: bool,
) -> Result<Heard, Failure> {
    let (mut connection, opened) = match kept {
        Some(kept) => kept,
        None => (Connection::open_host(&address, host, Purpose::Point).await?, Instant::now()),
    };
    let answer = answer::ask(&mut connection, &address, host).await?;
    // The role may not be allowed to see the statements. The answer counts without that.
    let is_at_rest = suspects_loss
        && within(URGENT_ROUND, answer::has_slow_statement(&mut connection))
            .await
            .is_ok_and(|is_slow| !is_slow);
    Ok(Heard { kept: (connection, opened), answer, is_at_rest })
}
