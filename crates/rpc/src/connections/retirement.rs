//! How the server sends a client to another connection, and still knows which workers are there.
//!
//! A worker that has no room for another task does not poll, and may not call at all. Its open connection is the only sign
//! that it is there. So the server retires a connection with workers only while a poll waits on it. It ends the polls at
//! once, without tasks, and the worker polls again on its next connection.
//!
//! Some SDKs replace their connection by themselves, also while their worker is full. A process that dies sends no GOAWAY, so the
//! server can tell the two apart.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::sync::{Mutex, lock};
use engine::routing::matching::ConnectionEnd;
use jiff::Timestamp;
use tokio::sync::Notify;
use uuid::Uuid;

/// How many pollers a connection remembers. Those that polled last stay.
const POLLERS_MAX: usize = 16;

/// What others may know of a client's connection, also when it is gone. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct ClientConnection(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    end: ConnectionEnd,
    /// Set while `end` has the time of a refused poll, and once the connection has really ended.
    absence: Mutex<Option<Absence>>,
    /// Empty without access control.
    pollers: Mutex<Vec<Poller>>,
    /// Polls that wait now.
    polls: AtomicUsize,
    has_polled: AtomicBool,
    poll_began: Notify,
    /// For how many seconds its workers may be silent after their SDK has replaced it.
    silence_max: AtomicU64,
    goes_away: AtomicBool,
    retired: AtomicBool,
    retires: Notify,
    encryption: OnceLock<Encryption>,
}

/// A principal that access control has allowed to poll in a namespace.
struct Poller {
    principal: Arc<str>,
    namespace: Uuid,
    may_poll: MayPoll,
}

/// Whether access control would allow a poller's poll now.
pub type MayPoll = Box<dyn Fn() -> bool + Send>;

impl fmt::Debug for Poller {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} in {}", self.principal, self.namespace)
    }
}

/// Why the workers of a connection count as gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Absence {
    Refused,
    Closed,
}

/// What the TLS handshake has shown.
#[derive(Debug)]
pub(super) struct Encryption {
    pub(super) certificate_name: Option<Arc<str>>,
    pub(super) lacks_certificate: bool,
    /// When the client's certificate or one of its CAs expires. `None` if the client has shown none.
    pub(super) certificate_end: Option<Timestamp>,
}

impl ClientConnection {
    pub(super) fn encrypt(&self, encryption: Encryption) {
        // A connection has one handshake.
        let _ = self.0.encryption.set(encryption);
    }

    /// The name in the client's certificate, which a client CA has signed (docs/operate/tls.md#grant-roles-to-a-client-certificate).
    pub fn certificate_name(&self) -> Option<&Arc<str>> {
        self.0.encryption.get()?.certificate_name.as_ref()
    }

    pub fn is_encrypted(&self) -> bool {
        self.0.encryption.get().is_some()
    }

    /// Whether the client has shown a certificate, with or without a name.
    pub fn has_certificate(&self) -> bool {
        self.0.encryption.get().is_some_and(|encryption| encryption.certificate_end.is_some())
    }

    /// Whether the port demands a certificate, and the client has shown none. Only HTTP lets such a client connect.
    pub fn lacks_certificate(&self) -> bool {
        self.0.encryption.get().is_some_and(|encryption| encryption.lacks_certificate)
    }

    /// Returns when the client's certificate or one of its CAs has expired. Never returns if the client has none.
    pub(super) async fn certificate_expired(&self) {
        /// The wall clock may jump meanwhile.
        const CHECK_EVERY: Duration = Duration::from_secs(3600);
        let Some(end) = self.0.encryption.get().and_then(|it| it.certificate_end) else {
            return std::future::pending().await;
        };
        while let Ok(left) = Duration::try_from(end.duration_since(Timestamp::now())) {
            tokio::time::sleep(left.min(CHECK_EVERY)).await;
        }
    }

    pub fn end(&self) -> &ConnectionEnd {
        &self.0.end
    }

    /// The connection has ended. Its workers count as gone from this time on, in nanoseconds since the epoch.
    pub(super) fn closed(&self, at_ns: i64) {
        let mut absence = lock(&self.0.absence);
        *absence = Some(Absence::Closed);
        self.0.end.set(at_ns);
    }

    pub fn poll_admitted(
        &self,
        principal: &Arc<str>,
        namespace: Uuid,
        may_poll: impl FnOnce() -> MayPoll,
    ) {
        let mut pollers = lock(&self.0.pollers);
        // An equal name is not enough: the principal may have a new token, which has its own copy of the name.
        let is_same =
            |it: &Poller| it.namespace == namespace && Arc::ptr_eq(&it.principal, principal);
        if pollers.first().is_some_and(is_same) {
            return;
        }
        pollers.retain(|it| it.namespace != namespace || it.principal != *principal);
        pollers.truncate(POLLERS_MAX - 1);
        pollers.insert(
            0,
            Poller { principal: Arc::clone(principal), namespace, may_poll: may_poll() },
        );
    }

    /// Access control has refused a poll. A worker with a revoked key stays connected, but takes no task. So the workers of
    /// this connection count as gone until one of its polls is admitted, unless one of them may still poll: behind a proxy,
    /// the refused caller can be a stranger.
    pub fn poll_refused(&self, at_ns: i64) {
        if lock(&self.0.pollers).iter().any(|poller| (poller.may_poll)()) {
            return;
        }
        let mut absence = lock(&self.0.absence);
        if absence.is_none() {
            *absence = Some(Absence::Refused);
            self.0.end.set_refused(true);
            self.0.end.set(at_ns);
        }
    }

    /// Counts a poll until the result is dropped.
    pub fn poll(&self) -> Polling<'_> {
        let mut absence = lock(&self.0.absence);
        if absence.take_if(|absence| *absence == Absence::Refused).is_some() {
            self.0.end.set(i64::MAX);
            self.0.end.set_refused(false);
        }
        drop(absence);
        self.0.polls.fetch_add(1, Ordering::SeqCst);
        self.0.has_polled.store(true, Ordering::SeqCst);
        self.0.poll_began.notify_waiters();
        Polling { connection: self, has_ended: false }
    }

    /// A worker on this connection may be full. If its SDK replaces the connection, it calls again within this time.
    pub fn expect_silence(&self, silence_max: Duration) {
        self.0.silence_max.store(silence_max.as_secs(), Ordering::Relaxed);
    }

    /// The client has sent GOAWAY.
    pub(super) fn goes_away(&self) {
        self.0.goes_away.store(true, Ordering::Relaxed);
    }

    /// How long its workers still count as connected when the client has ended the connection.
    pub(super) fn silence_after_end(&self) -> Duration {
        match self.0.goes_away.load(Ordering::Relaxed) {
            true => Duration::from_secs(self.0.silence_max.load(Ordering::Relaxed)),
            false => Duration::ZERO,
        }
    }

    /// Stands for a connection to another node.
    pub fn elsewhere(has_polled: bool) -> Self {
        Self(Arc::new(Shared { has_polled: has_polled.into(), ..Shared::default() }))
    }

    /// Whether a worker uses the connection.
    pub fn has_polled(&self) -> bool {
        self.0.has_polled.load(Ordering::SeqCst)
    }

    /// Waits until the connection can be retired.
    pub async fn may_retire(&self) {
        loop {
            let began = self.0.poll_began.notified();
            let is_busy = self.0.polls.load(Ordering::SeqCst) == 0;
            if !is_busy || !self.has_polled() {
                return;
            }
            began.await;
        }
    }

    /// Ends all polls. The caller asks the client to use another connection.
    pub fn retire(&self) {
        self.0.retired.store(true, Ordering::SeqCst);
        self.0.retires.notify_waiters();
    }

    pub fn is_retired(&self) -> bool {
        self.0.retired.load(Ordering::SeqCst)
    }

    pub async fn retired(&self) {
        loop {
            let retires = self.0.retires.notified();
            if self.is_retired() {
                return;
            }
            retires.await;
        }
    }
}

pub struct Polling<'a> {
    connection: &'a ClientConnection,
    has_ended: bool,
}

impl Polling<'_> {
    /// A poll that is dropped without this was canceled by its worker, which then stops.
    pub fn end(mut self) {
        self.has_ended = true;
    }
}

impl Drop for Polling<'_> {
    fn drop(&mut self) {
        self.connection.0.polls.fetch_sub(1, Ordering::SeqCst);
        if !self.has_ended {
            self.connection.expect_silence(Duration::ZERO);
        }
    }
}

#[cfg(test)]
mod tests {
    use engine::routing::matching::Departure;
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn workers_are_gone_while_none_of_them_may_poll() {
        let connection = ClientConnection::default();
        let ended = || connection.end().departure(9);
        let admit = |name: &str, may_poll: bool| {
            connection.poll_admitted(&name.into(), Uuid::nil(), || Box::new(move || may_poll));
        };
        admit("a", true);
        admit("b", false);
        connection.poll_refused(1);
        assert_eq!(ended(), None);
        admit("a", true);
        admit("a", false);
        connection.poll_refused(2);
        assert_eq!(ended(), Some((2, Departure::Refused)));
        drop(connection.poll());
        assert_eq!(ended(), None, "they are back");
        connection.closed(3);
        drop(connection.poll());
        assert_eq!(ended(), Some((3, Departure::LostConnection)));
    }

    #[test]
    fn only_a_full_worker_that_ends_its_connection_on_purpose_may_be_silent() {
        let (connection, minute) = (ClientConnection::default(), Duration::from_secs(60));
        connection.expect_silence(minute);
        assert_eq!(connection.silence_after_end(), Duration::ZERO, "it was killed");
        connection.goes_away();
        connection.poll().end();
        assert_eq!(
            connection.silence_after_end(),
            minute,
            "another worker of its process has polled"
        );
        drop(connection.poll());
        assert_eq!(connection.silence_after_end(), Duration::ZERO, "it has canceled its poll");
    }

    #[test]
    fn a_poller_that_polls_again_costs_nothing() {
        let (connection, name) = (ClientConnection::default(), Arc::from("a"));
        connection.poll_admitted(&name, Uuid::nil(), || Box::new(|| true));
        connection.poll_admitted(&name, Uuid::nil(), || panic!("it is known"));
    }

    #[test]
    fn the_connection_of_a_busy_worker_stays() {
        let connection = ClientConnection::default();
        assert!(connection.may_retire().now_or_never().is_some(), "no worker");
        drop(connection.poll());
        let mut idle = Box::pin(connection.may_retire());
        assert!((&mut idle).now_or_never().is_none(), "the worker is busy");
        let mut ends = Box::pin(connection.retired());
        assert!((&mut ends).now_or_never().is_none());
        let _poll = connection.poll();
        assert!(idle.now_or_never().is_some());
        connection.retire();
        assert!(ends.now_or_never().is_some());
        assert!(connection.retired().now_or_never().is_some());
    }
}
