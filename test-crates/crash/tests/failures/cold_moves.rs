//! The server is killed at each step in the life of a pack. No history changes, and no object is left behind.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use client::{Client, payload};
use http::Method;
use prost::Message as _;
use proto::steadfast::api::v1::{PurgeColdRunsRequest, RecallColdRunsRequest};
use proto::temporal::api::workflowservice::v1::{
    DeleteWorkflowExecutionRequest, TerminateWorkflowExecutionRequest,
};
use rusqlite::{Connection, OpenFlags};
use steadfast_crash::process::{Server, Start};
use test_postgres::Postgres;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use workloads::api::{self, NAMESPACE};

use crate::bucket::{Bucket, Moment};
use crate::scene::QUEUE;

const TIMEOUT: Duration = Duration::from_secs(90);
/// This many runs close while an upload waits. The server is killed in their move.
const RUNS: usize = 5;

#[tokio::test]
async fn a_kill_at_any_step_of_a_pack_loses_nothing_on_sqlite() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("steadfast.db");
    kill_at_each_step(Start::on(&file).unwrap(), Database::Sqlite(file)).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_kill_at_any_step_of_a_pack_loses_nothing_on_postgres() {
    let postgres = Postgres::start();
    kill_at_each_step(Start::on_store(&postgres.url()).unwrap(), Database::Postgres(postgres))
        .await;
}

async fn kill_at_each_step(start: Start, database: Database) {
    let mut scene = Scene::new(start, database).await;
    // The last kill races with the cut.
    for (method, moment) in [
        (Method::PUT, Moment::Before),
        (Method::PUT, Moment::Unanswered),
        (Method::GET, Moment::Unanswered),
        (Method::GET, Moment::Answered),
    ] {
        scene.kill_in_move(method, moment).await;
    }
    scene.await_order().await;
    for (method, moment) in
        [(Method::PUT, Moment::Unanswered), (Method::DELETE, Moment::Unanswered)]
    {
        scene.kill_in_purge(method, moment).await;
    }
    scene.kill_in_recall().await;
}

enum Database {
    Sqlite(PathBuf),
    Postgres(Postgres),
}

impl Database {
    /// The pack of each cold run, by workflow id. A pointer has a mark of 5 bytes, and then the id of its pack.
    fn packs_of_runs(&self) -> BTreeMap<String, String> {
        let lines = self.lines(match self {
            Self::Sqlite(_) => {
                "SELECT workflow_id || ' ' || hex(substr(bytes, 6, 16)) \
                 FROM journal JOIN executions ON execution = number WHERE substr(bytes, 1, 5) = x'00636f6c64'"
            }
            Self::Postgres(_) => {
                "SELECT workflow_id || ' ' || encode(substr(bytes, 6, 16), 'hex') \
                 FROM steadfast.pointers JOIN steadfast.executions USING (run_id)"
            }
        });
        let pairs = lines.iter().map(|line| line.split_once(' ').unwrap());
        pairs.map(|(id, pack)| (id.to_owned(), pack.to_owned())).collect()
    }

    /// Also counts a pointer that has outlived its run.
    fn cold_runs(&self) -> usize {
        let pointers = self.lines(match self {
            Self::Sqlite(_) => {
                "SELECT 'cold' FROM journal WHERE substr(bytes, 1, 5) = x'00636f6c64'"
            }
            Self::Postgres(_) => {
                "SELECT 'cold' FROM steadfast.journal WHERE substr(bytes, 1, 5) = '\\x00636f6c64'"
            }
        });
        pointers.len()
    }

    /// The packs in the pack index, in any state.
    fn packs(&self) -> BTreeSet<String> {
        BTreeSet::from_iter(self.lines(match self {
            Self::Sqlite(_) => "SELECT hex(id) FROM packs",
            Self::Postgres(_) => "SELECT encode(uuid_send(id), 'hex') FROM steadfast.packs",
        }))
    }

    fn lines(&self, query: &str) -> Vec<String> {
        match self {
            Self::Sqlite(file) => {
                let database =
                    Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
                let mut query = database.prepare(query).unwrap();
                query.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
            }
            Self::Postgres(postgres) => postgres.sql(query).lines().map(str::to_owned).collect(),
        }
    }
}

struct Scene {
    bucket: Bucket,
    database: Database,
    start: Start,
    server: Server,
    client: Client,
    /// By workflow id, as they were read from the database.
    histories: BTreeMap<String, Vec<Vec<u8>>>,
}

impl Scene {
    async fn new(start: Start, database: Database) -> Self {
        let bucket = Bucket::start().await;
        let start = start
            .on_free_ports()
            .with(["--cold-store", &bucket.url, "--cold-after", "0s", "--cold-keep", "1s"])
            .with(["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"])
            .with_variable("AWS_ACCESS_KEY_ID", "key")
            .with_variable("AWS_SECRET_ACCESS_KEY", "secret");
        let server = start.serve().await.unwrap();
        let client = server.client().await.unwrap();
        Self { bucket, database, start, server, client, histories: BTreeMap::new() }
    }

    async fn kill_in_move(&mut self, method: Method, moment: Moment) {
        // While the first pack waits for room, the runs of the second one close, and are read from the database.
        self.bucket.fill();
        let cold = self.histories.len();
        self.close_one().await;
        self.until("an upload", || self.bucket.has_refused()).await;
        for _ in 0..RUNS {
            self.close_one().await;
        }
        assert_eq!(self.database.cold_runs(), cold);
        self.kill_in(self.bucket.trap(method, moment, 1)).await;
        self.until("the moves", || self.database.cold_runs() == self.histories.len()).await;
        self.compare_histories().await;
    }

    async fn kill_in_purge(&mut self, method: Method, moment: Moment) {
        let id = self.run_in_a_shared_pack();
        self.histories.remove(&id);
        let workflow_execution = api::execution(&id, "");
        let delete =
            DeleteWorkflowExecutionRequest { namespace: NAMESPACE.to_owned(), workflow_execution };
        self.client.call(delete).await.unwrap();
        self.until("the deletion", || self.database.cold_runs() == self.histories.len()).await;
        let trap = self.bucket.trap(method, moment, 0);
        tokio::spawn(purge(self.client.clone()));
        self.kill_in(trap).await;
        self.compare_histories().await;
        purge(self.client.clone()).await.unwrap();
        assert_eq!(self.bucket.objects(), self.database.packs().len(), "an old generation is left");
        self.compare_histories().await;
    }

    /// A purge writes the pack of such a run anew.
    fn run_in_a_shared_pack(&self) -> String {
        let mut seen = BTreeSet::new();
        let mut runs = self.database.packs_of_runs().into_iter();
        runs.find_map(|(id, pack)| (!seen.insert(pack)).then_some(id)).unwrap()
    }

    /// The recall goes on without its command. Then the garbage collector deletes the packs.
    async fn kill_in_recall(&mut self) {
        // So that the recall finds no pack in a cache.
        self.restart().await;
        let (trap, client) =
            (self.bucket.trap(Method::GET, Moment::Answered, 3), self.client.clone());
        tokio::spawn(async move { client.call(RecallColdRunsRequest::default()).await });
        self.kill_in(trap).await;
        self.kill_in(self.bucket.trap(Method::DELETE, Moment::Unanswered, 0)).await;
        self.until("the recall", || self.database.cold_runs() == 0).await;
        self.until("an empty pack index", || self.database.packs().is_empty()).await;
        assert_eq!(self.bucket.objects(), 0);
        self.compare_histories().await;
    }

    /// Waits until the garbage collector has removed what the kills have left.
    async fn await_order(&self) {
        // Their number varies: a run that has only just closed waits for the next pack.
        let needed = BTreeSet::from_iter(self.database.packs_of_runs().into_values());
        self.until("the garbage collector", || self.database.packs() == needed).await;
        assert_eq!(self.bucket.objects(), needed.len());
    }

    async fn kill_in(&mut self, trap: oneshot::Receiver<()>) {
        let sprung = timeout(TIMEOUT, trap).await;
        assert!(sprung.is_ok(), "the request does not come: {}", self.server.stderr());
        self.server.kill().await.unwrap();
        self.serve().await;
    }

    async fn restart(&mut self) {
        self.server.terminate().unwrap();
        self.server.ended().await.unwrap();
        self.serve().await;
    }

    async fn serve(&mut self) {
        self.server = self.start.serve().await.unwrap();
        self.client = self.server.client().await.unwrap();
    }

    async fn close_one(&mut self) {
        let id = format!("order-{:03}", self.histories.len());
        let input = payload::of_bytes(api::request_id().repeat(100).into());
        self.client.call(api::start(QUEUE, &id, Some(input))).await.unwrap();
        self.client.call(api::signal(&id, "paid", None)).await.unwrap();
        let (namespace, workflow_execution) = (NAMESPACE.to_owned(), api::execution(&id, ""));
        let end = TerminateWorkflowExecutionRequest {
            namespace,
            workflow_execution,
            ..Default::default()
        };
        self.client.call(end).await.unwrap();
        let history = self.history(&id).await;
        self.histories.insert(id, history);
    }

    async fn history(&self, id: &str) -> Vec<Vec<u8>> {
        let events = api::whole_history(&self.client, id, "").await.unwrap();
        events.iter().map(|event| event.encode_to_vec()).collect()
    }

    async fn compare_histories(&self) {
        for (id, history) in &self.histories {
            assert!(self.history(id).await == *history, "{id} has another history");
        }
    }

    async fn until(&self, what: &str, condition: impl Fn() -> bool) {
        let end = Instant::now() + TIMEOUT;
        while !condition() {
            assert!(Instant::now() < end, "the test waits for {what}: {}", self.server.stderr());
            sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn purge(client: Client) -> Result<(), tonic::Status> {
    let mut next_page_token = Bytes::new();
    loop {
        let answer =
            client.call(PurgeColdRunsRequest { next_page_token, ..Default::default() }).await?;
        next_page_token = answer.step.unwrap().next_page_token;
        if next_page_token.is_empty() {
            return Ok(());
        }
    }
}
