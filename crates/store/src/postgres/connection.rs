//! One connection to the database, or to a pooler before it.
//!
//! A direct connection has its settings and prepared statements for as long as it lasts. Behind a pooler, nothing outlives a
//! transaction (docs/internals/postgresql.md#poolers).

mod backend;
mod settings;

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hashbrown::HashMap;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep};
use tokio_postgres::{AsyncMessage, Client, Row, Statement};
use tokio_postgres_rustls::MakeRustlsConnect;

use self::backend::Backend;
use self::settings::Beginnings;
pub(super) use self::settings::Purpose;
use super::address::{Connected, PostgresAddress};
use super::failure::Failure;
use super::statement::Bound;

/// The writer has one statement for each combination of parts. A few dozen occur.
const PREPARED_MAX: usize = 256;
/// Statements are prepared again after this many uses of a connection. A plan that was made for a small table must not stay
/// while the table grows.
const PLANS_LAST: u32 = 4096;
/// A backend that hangs, or a proxy in front of a dead host, keeps its connection alive.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// As [`ANSWER_TIMEOUT`], for a database that does not keep the time limit of lists.
const LIST_TIMEOUT: Duration = Duration::from_secs(70);
/// How long the last message of a connection may take to leave.
const CLOSE_TIME: Duration = Duration::from_secs(1);

pub(super) struct Connection {
    client: Client,
    driver: Driver,
    runtime: Handle,
    tls: MakeRustlsConnect,
    purpose: Purpose,
    beginnings: Beginnings,
    was_standby: bool,
    is_in_transaction: bool,
    prepared: HashMap<String, Statement>,
    uses: u32,
    /// Set when the database has stopped waiting for a synchronous standby.
    is_unconfirmed: Arc<AtomicBool>,
}

/// The task that serves the socket. By itself it would wait for the answers to all statements, which may never come.
struct Driver(AbortHandle);

impl Drop for Driver {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Connection {
    /// Connects to one host of the address, also if that accepts no writes.
    pub(super) async fn open_host(
        address: &PostgresAddress,
        index: usize,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        // A host may accept a connection and then say nothing.
        let (limit, began) = (address.connect_timeout(index), Instant::now());
        let connected = within(limit, address.connect(index)).await;
        let mut connection = Self::new(connected.map_err(Failure::of_login)?, purpose);
        match within(limit.saturating_sub(began.elapsed()), connection.set_up(address)).await {
            Ok(()) => Ok(connection),
            Err(Failure::Silent(_)) => Err(Failure::Crowded(format!(
                "no answer within {limit:?} after the login, as from a pooler that has no free connection or cannot reach its database"
            ))),
            Err(failure) => Err(failure.of_login()),
        }
    }

    fn new(Connected { client, mut socket, tls }: Connected, purpose: Purpose) -> Self {
        let is_unconfirmed = Arc::<AtomicBool>::default();
        let unconfirmed = Arc::clone(&is_unconfirmed);
        let task = tokio::spawn(async move {
            let mut has_warned = false;
            // After an error, the client's statements fail, too.
            while let Some(Ok(message)) = poll_fn(|context| socket.poll_message(context)).await {
                let AsyncMessage::Notice(notice) = message else { continue };
                if notice.routine() == Some("SyncRepWaitForLSN") {
                    unconfirmed.store(true, Ordering::Relaxed);
                } else if !std::mem::replace(&mut has_warned, true) {
                    // Some warnings come with every commit.
                    tracing::warn!("the database warns: {}", notice.message());
                }
            }
        });
        Self {
            client,
            driver: Driver(task.abort_handle()),
            runtime: Handle::current(),
            tls,
            purpose,
            beginnings: Beginnings::direct(),
            was_standby: false,
            is_in_transaction: false,
            prepared: HashMap::new(),
            uses: 0,
            is_unconfirmed,
        }
    }

    async fn set_up(&mut self, address: &PostgresAddress) -> Result<(), Failure> {
        let Backend { is_own, is_standby, needed_role } =
            Backend::of(&self.client, &address.schema).await?;
        self.was_standby = is_standby;
        if address.is_pooled.unwrap_or(!is_own) {
            self.beginnings = Beginnings::pooled(
                self.purpose,
                &address.schema,
                needed_role.as_deref(),
                is_standby,
            );
            return Ok(());
        }
        Ok(self.client.batch_execute(&self.purpose.session(&address.schema)).await?)
    }

    /// Whether the host was in recovery when the connection was opened.
    pub(super) fn was_standby(&self) -> bool {
        self.was_standby
    }

    /// Whether each transaction may get another backend.
    pub(super) fn is_pooled(&self) -> bool {
        self.beginnings.single.is_some()
    }

    /// Runs a statement as a transaction of its own, unless one is open.
    pub(super) async fn query(
        &mut self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<Vec<Row>, Failure> {
        let (runtime, is_list) = (self.runtime.clone(), self.purpose == Purpose::List);
        let rows = async {
            match is_list || self.is_pooled() {
                true => self.run(self.client.query_typed(text, bound)).await,
                false => self.query_prepared(text, bound).await,
            }
        };
        // Callers may be outside of the runtime.
        let answer = {
            let _inside = runtime.enter();
            within(if is_list { LIST_TIMEOUT } else { ANSWER_TIMEOUT }, rows)
        };
        answer.await
    }

    /// As [`Self::query`], for a statement without parameters that returns one row.
    pub(super) async fn query_one(&mut self, text: &str) -> Result<Row, Failure> {
        only(self.query(text, &[]).await?)
    }

    async fn query_prepared(
        &mut self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<Vec<Row>, Failure> {
        self.uses += 1;
        if self.uses >= PLANS_LAST || self.prepared.len() >= PREPARED_MAX {
            (self.uses, self.prepared) = (0, HashMap::new());
        }
        let statement = match self.prepared.get(text) {
            Some(statement) => statement.clone(),
            None => {
                let types: Vec<_> = bound.iter().map(|(_, of_type)| of_type.clone()).collect();
                let statement = self.client.prepare_typed(text, &types).await?;
                self.prepared.entry(text.to_owned()).or_insert(statement).clone()
            }
        };
        let values: Vec<_> = bound.iter().map(|(value, _)| *value).collect();
        let rows = self.client.query(&statement, &values).await?;
        self.confirm().map(|()| rows)
    }

    /// Runs statements without parameters as one transaction, unless one is open. They must not begin or end one, and may
    /// change settings only with `SET LOCAL`.
    pub(super) async fn execute(&self, text: &str) -> Result<(), Failure> {
        self.run(self.client.batch_execute(text)).await
    }

    /// Behind a pooler, this wraps a request into a transaction with our settings. The driver sends each of the three when it
    /// is first polled, so they take one round trip.
    async fn run<T>(
        &self,
        request: impl Future<Output = Result<T, tokio_postgres::Error>>,
    ) -> Result<T, Failure> {
        let answer = match &self.beginnings.single {
            Some(begin) if !self.is_in_transaction => {
                let begin = self.client.batch_execute(begin);
                // After a failure, COMMIT rolls back.
                let commit = self.client.batch_execute("COMMIT");
                let (begun, answer, committed) = tokio::join!(biased; begin, request, commit);
                begun.map_err(Failure::of_beginning)?;
                answer.and_then(|answer| committed.map(|()| answer))?
            }
            _ => request.await?,
        };
        self.confirm().map(|()| answer)
    }

    /// If somebody cancels the wait for a synchronous standby, the database only warns, and reports success.
    fn confirm(&self) -> Result<(), Failure> {
        match self.is_unconfirmed.load(Ordering::Relaxed) {
            true => Err(Failure::Other("a standby may not have the commit".to_owned())),
            false => Ok(()),
        }
    }

    /// Opens a transaction. It is rolled back if the connection is dropped before [`Self::commit`].
    pub(super) async fn begin(&mut self) -> Result<(), Failure> {
        self.is_in_transaction = true;
        self.execute(&self.beginnings.explicit).await
    }

    /// Opens a transaction that only reads, sees one state, and may last for any time.
    pub(super) async fn begin_snapshot(&mut self) -> Result<(), Failure> {
        self.is_in_transaction = true;
        self.execute(&self.beginnings.snapshot).await
    }

    /// Ends the open transaction. If one of its statements has failed, this rolls it back.
    pub(super) async fn commit(&mut self) -> Result<(), Failure> {
        let committed = self.execute("COMMIT").await;
        self.is_in_transaction = false;
        committed
    }

    /// Stops the statement that runs, and closes the connection.
    pub(super) fn cancel(self) {
        // A late request could hit the statement of another program. The pooler closes the backend's connection when we close
        // ours in the middle of a transaction, and the backend notices that within a second.
        if self.is_pooled() {
            return;
        }
        let (token, tls) = (self.client.cancel_token(), self.tls.clone());
        // If this fails, the statement only runs to its end.
        self.runtime.spawn(async move { token.cancel_query(tls).await });
    }

    /// Says goodbye, so that the log of the database or the pooler shows no broken connection.
    pub(super) fn close(self) {
        let Self { client, driver, runtime, .. } = self;
        drop(client);
        runtime.spawn(async move {
            sleep(CLOSE_TIME).await;
            drop(driver);
        });
    }
}

pub(super) fn only(mut rows: Vec<Row>) -> Result<Row, Failure> {
    rows.pop().ok_or_else(|| Failure::Other("the database has returned no row".to_owned()))
}

/// The time begins with this call, which needs the runtime.
pub(super) fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> impl Future<Output = Result<T, Failure>> {
    let limited = tokio::time::timeout(limit, work);
    async move { limited.await.unwrap_or(Err(Failure::Silent(limit))) }
}
