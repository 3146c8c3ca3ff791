//! Decides which host of an address is used (docs/internals/postgresql.md#which-host-is-used).

mod answer;
mod choice;
pub(super) mod health_monitor;
mod sighting;
mod survey;
mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::sleep;

use self::answer::{Answer, Role};
use self::choice::{Evidence, Refusal};
pub(super) use self::sighting::Sighting;
use super::address::PostgresAddress;
use super::connection::{Connection, Purpose};
use super::failure::Failure;
use crate::sync::lock;

/// After this time without an answer, a statement counts as hanging.
const HANGS_AFTER: Duration = Duration::from_millis(500);

/// What this process knows of the primary behind one address.
#[derive(Default)]
pub(super) struct Primary {
    chosen: watch::Sender<Chosen>,
    /// How many statements hang.
    hanging: watch::Sender<usize>,
    /// Sent to the writers when the primary or the [`Sighting`] has changed, or a read has trouble.
    alarm: watch::Sender<()>,
    /// The last answer of each host that has not failed since.
    present: Mutex<BTreeMap<usize, Answer>>,
}

#[derive(Clone, Copy, Default)]
struct Chosen {
    /// The answer by which it was last chosen.
    answer: Option<Answer>,
    /// Whether it has had a rival since.
    is_disputed: bool,
    /// Why the last survey has chosen none.
    refusal: Option<Refusal>,
    /// Grows when the open connections must not be used any more.
    changes: u64,
}

impl Primary {
    /// It outlives the stores. A node that starts again after a failover must not go back to the old primary, even if the new
    /// one is away just then.
    pub(super) fn of(address: &PostgresAddress) -> Arc<Self> {
        static ALL: Mutex<BTreeMap<String, Arc<Primary>>> = Mutex::new(BTreeMap::new());
        Arc::clone(lock(&ALL).entry(address.to_string()).or_default())
    }

    /// A connection may only be used while this number is the one from before it was opened.
    pub(super) fn changes(&self) -> u64 {
        self.chosen.borrow().changes
    }

    pub(super) fn alarms(&self) -> watch::Receiver<()> {
        self.alarm.subscribe()
    }

    /// Waits for work on a connection that was opened after this many `changes`. `None` means that the connection must be given up.
    /// While urgent work hangs, the [`health_monitor`] searches for another primary.
    pub(super) async fn attend<T>(
        &self,
        changes: u64,
        is_urgent: bool,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let mut chosen = self.chosen.subscribe();
        if chosen.borrow_and_update().changes != changes {
            return None;
        }
        let hang = async {
            let _hanging = match is_urgent && Handle::try_current().is_ok() {
                true => Some(Hanging::after_a_while(self).await),
                false => None,
            };
            std::future::pending().await
        };
        let changed = async { chosen.wait_for(|chosen| chosen.changes != changes).await.is_ok() };
        tokio::select! {
            // The work may be the connect that has found the change.
            biased;
            done = work => Some(done),
            _ = changed => None,
            never = hang => never,
        }
    }

    pub(super) fn awaits_host(&self) -> bool {
        matches!(self.chosen().refusal, Some(Refusal::Unproven { .. }))
    }

    /// `None` if the address has only one host.
    pub(super) fn sighting(&self, address: &PostgresAddress) -> Option<Sighting> {
        let primary = self.chosen().answer.filter(|_| address.hosts().count() > 1)?;
        Some(Sighting::of(primary.server, lock(&self.present).values()))
    }

    /// `None` means that the host has failed.
    fn hear(&self, host: usize, answer: Option<Answer>) {
        match answer {
            Some(answer) => lock(&self.present).insert(host, answer),
            None => lock(&self.present).remove(&host),
        };
    }

    /// The hosts that have last answered as another primary, which is not older than the chosen one.
    fn rivals(&self) -> BTreeSet<usize> {
        let Some(known) = self.chosen().answer else { return BTreeSet::new() };
        let is_rival = |it: &&Answer| {
            it.role == Role::Writable && it.server != known.server && !choice::is_newer(&known, it)
        };
        lock(&self.present).values().filter(is_rival).map(|it| it.host).collect()
    }

    /// A host that accepts writes on an earlier timeline. An answer from before the choice may be the last one of a dead host.
    pub(super) fn predecessor(&self) -> Option<usize> {
        let known = self.chosen().answer?;
        let is_old = |it: &&Answer| {
            it.role == Role::Writable && choice::is_newer(&known, it) && it.answered > known.asked
        };
        lock(&self.present).values().find(is_old).map(|it| it.host)
    }

    /// Whether this process has a writer, and no statement hangs.
    fn has_sound_writer(&self) -> bool {
        self.alarm.receiver_count() > 0 && *self.hanging.borrow() == 0
    }

    fn chosen(&self) -> Chosen {
        *self.chosen.borrow()
    }

    /// Chooses among the answers. Returns the index of one, and the number of changes that its connection has.
    fn choose(&self, answers: &[Answer], evidence: &Evidence) -> Result<(usize, u64), Refusal> {
        let mut result = Err(Refusal::NoWritable);
        let is_changed = self.chosen.send_if_modified(|chosen| {
            let choice = choice::choose(answers, chosen.answer.as_ref(), evidence);
            let before = *chosen;
            chosen.refusal = choice.err();
            match choice {
                Ok(index) => (chosen.answer, chosen.is_disputed) = (Some(answers[index]), false),
                Err(refusal) => chosen.is_disputed |= refusal.is_dispute(),
            }
            let in_use = |it: &Chosen| it.answer.filter(|_| !it.is_disputed).map(|it| it.server);
            let is_changed = in_use(&before).is_some() && in_use(&before) != in_use(chosen);
            chosen.changes += u64::from(is_changed);
            result = choice.map(|index| (index, chosen.changes));
            is_changed
        });
        // A heartbeat shows whether the primary still commits.
        if is_changed || matches!(result, Err(Refusal::StillCommits(_))) {
            self.alarm.send_replace(());
        }
        result
    }

    fn give_connections_up(&self) {
        self.chosen.send_modify(|chosen| chosen.changes += 1);
        self.alarm.send_replace(());
    }
}

/// Counts a statement as hanging, until it is dropped.
struct Hanging<'p>(&'p Primary);

impl<'p> Hanging<'p> {
    async fn after_a_while(primary: &'p Primary) -> Self {
        sleep(HANGS_AFTER).await;
        primary.hanging.send_modify(|count| *count += 1);
        primary.alarm.send_replace(());
        Self(primary)
    }
}

impl Drop for Hanging<'_> {
    fn drop(&mut self) {
        self.0.hanging.send_modify(|count| *count -= 1);
    }
}

/// Connects to the primary. A connection for writing always asks all hosts. One for reading only checks that the chosen host
/// is still the same server.
pub(super) async fn connect(
    address: &PostgresAddress,
    purpose: Purpose,
) -> Result<Connection, Failure> {
    let primary = Primary::of(address);
    let Chosen { answer, is_disputed, .. } = primary.chosen();
    let Some(known) = answer.filter(|_| !is_disputed && purpose != Purpose::Write) else {
        return Ok(survey::of_all(address, &primary, purpose, None).await?.0);
    };
    let opened = match answer::open(address, known.host, purpose).await {
        Ok((connection, it)) if it.server == known.server && it.role == Role::Writable => {
            return Ok(connection);
        }
        opened => survey::of_all(address, &primary, purpose, Some((known.host, opened))).await,
    };
    if opened.is_err() {
        primary.alarm.send_replace(());
    }
    Ok(opened?.0)
}

/// As [`connect`] for writing. It also returns the number of [changes](Primary::changes) that the connection has.
pub(super) async fn connect_writer(
    address: &PostgresAddress,
    primary: &Primary,
) -> Result<(Connection, u64), Failure> {
    survey::of_all(address, primary, Purpose::Write, None).await
}

/// Asks all hosts, only to bring the choice up to date. The writer reports a refusal, when it connects again.
pub(super) async fn refresh_choice(address: &PostgresAddress) {
    let primary = Primary::of(address);
    if let Ok((connection, _)) = survey::of_all(address, &primary, Purpose::Point, None).await {
        connection.close();
    }
}
