//! The operator who recalls and purges, and the checks of the cold store (docs/internals/simulation.md#cold-runs-and-expiry).

use std::sync::Arc;

use bytes::Bytes;
use cold::{Buckets, PackName, Reader, Tiered};
use engine::execution::COLD_KINDS;
use proto::steadfast::api::v1::{
    CheckColdStoreRequest, ColdStep, PurgeColdRunsRequest, RecallColdRunsRequest,
};
use proto::temporal::api::enums::v1::WorkflowIdReusePolicy;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use store::packs::{ClosedQuery, Pack, PackQuery, PackState};
use store::{ExecutionKey, RecordRange, Store as _};
use tonic::Code;
use uuid::Uuid;

use super::aging::{Aging, ERASED, LASTING, SETTLING_MAX};
use crate::bucket::ColdStore;
use crate::database::BRIEF;
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

/// Enough for a node to take all shards over, and for a run to expire.
const CUT_OFF: Millis = 20_000;
const COMMAND_TIME: Millis = 30_000;
const EVERY_SLOT: std::ops::Range<u16> = 0..u16::MAX;
const ALL: RecordRange = RecordRange {
    from: 1,
    to: u64::MAX,
    count_max: usize::MAX,
    bytes_max: usize::MAX,
    reverse: false,
};

impl Aging {
    /// Recalls and purges until a time.
    pub(super) async fn operate(self: Arc<Self>, until: Millis) {
        while scheduler::now() < until {
            sleep(chance::within(1_000..6_000)).await;
            match chance::percent(25) {
                true => self.recall().await,
                // Two at once must do no harm.
                false => _ = tokio::join!(self.purge(), self.purge()),
            }
        }
    }

    async fn recall(&self) {
        trace::outline("a recall begins");
        let request = |next_page_token| RecallColdRunsRequest { stop: false, next_page_token };
        let faults = self.command(request, |answer| answer.step).await;
        let cold = self.closed(true).await;
        if !faults.is_empty() || !cold.is_empty() {
            trace::problem(format_args!(
                "a recall has ended with {faults:?}, and these are cold: {cold:?}"
            ));
        }
        let stop = RecallColdRunsRequest { stop: true, ..Default::default() };
        self.client(LASTING).must("a recall", &stop).await;
    }

    async fn purge(&self) -> Vec<String> {
        let request =
            |next_page_token| PurgeColdRunsRequest { next_page_token, ..Default::default() };
        let count = |step: &ColdStep| (0..step.runs).for_each(|_| trace::count("purged runs"));
        self.command(request, |answer| answer.step.inspect(count)).await
    }

    /// Takes all steps of a command, and begins again after a refusal. Returns the faults that it has found.
    async fn command<R: proto::Request>(
        &self,
        request: impl Fn(Bytes) -> R,
        step_of: impl Fn(R::Response) -> Option<ColdStep>,
    ) -> Vec<String> {
        let (sdk, mut token, mut faults) = (self.client(LASTING), Bytes::new(), Vec::new());
        loop {
            let Ok(answer) = sdk.call("the cold store", &request(std::mem::take(&mut token))).await
            else {
                sleep(chance::within(100..1_000)).await;
                continue;
            };
            let step = step_of(answer).unwrap_or_default();
            faults.extend(step.findings.into_iter().filter(|it| it.is_fault).map(|it| it.text));
            if step.next_page_token.is_empty() {
                return faults;
            }
            token = step.next_page_token;
        }
    }

    pub(super) async fn settle_cold_runs(&self) {
        let hot = || self.closed(false);
        self.await_none("have not moved", SETTLING_MAX, hot).await;
        let commands = async {
            let mut faults = self.purge().await;
            let check = |next_page_token| CheckColdStoreRequest { repair: false, next_page_token };
            faults.extend(self.command(check, |answer| answer.step).await);
            faults
                .into_iter()
                .for_each(|fault| trace::problem(format_args!("a command finds: {fault}")));
        };
        if chance::percent(50) {
            self.in_time("a purge with a check", COMMAND_TIME, commands).await;
            self.await_none("are in a bucket after a purge", 0, || self.in_buckets(ERASED)).await;
        }
        self.await_none("are still in a bucket", SETTLING_MAX, || self.in_buckets(BRIEF)).await;
        self.await_none("are left from uploads", SETTLING_MAX, || self.leftovers()).await;
        // For the time without buckets.
        let last = async {
            tokio::join!(self.close_one(LASTING, LASTING), self.close_one(BRIEF, BRIEF));
        };
        self.in_time("a start", COMMAND_TIME, last).await;
        self.await_none("have not moved", COMMAND_TIME, hot).await;
    }

    /// Starts and expiries must not wait for a bucket.
    pub(super) async fn work_without(&self, cold_store: &ColdStore) {
        let work = async {
            let repeated = StartWorkflowExecutionRequest {
                namespace: LASTING.to_owned(),
                workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
                ..workloads::api::start("unserved", LASTING, None)
            };
            let answer = self.client(LASTING).call(LASTING, &repeated).await;
            if !answer.is_err_and(|status| status.code() == Code::AlreadyExists) {
                trace::problem("a start does not see the cold run of its id");
            }
            self.close_one(LASTING, LASTING).await;
            trace::count("starts while the buckets are cut off");
            self.await_none("have not expired", CUT_OFF, || async { self.unexpired() }).await;
        };
        tokio::join!(
            cold_store.cut_off(CUT_OFF),
            self.in_time("work without buckets", CUT_OFF, work)
        );
    }

    /// Each bucket alone must give each journal as it was committed.
    pub(super) async fn compare_histories(&self, cold_store: &ColdStore) {
        let (data, runs) = (self.cluster.database.data(), self.cluster.database.closed_runs());
        for buckets in cold_store.each() {
            let url = buckets.each().first().map(|it| it.url().to_owned()).unwrap_or_default();
            let reader = Reader::new(buckets);
            let tiered = Tiered::new(Arc::clone(&data), reader.clone());
            for (key, committed) in &runs.journals {
                let read = match runs.archived.get(key) {
                    Some((last, pointer)) => {
                        reader.journal(key, *last, pointer).await.map_err(Into::into)
                    }
                    None => tiered
                        .records(key, ALL)
                        .await
                        .map(|all| all.into_iter().map(|it| it.1).collect()),
                };
                trace::count("cold histories compared");
                match read {
                    Ok(records) if records == *committed => {}
                    Ok(_) => {
                        trace::problem(format_args!("{} has another history in {url}", key.id))
                    }
                    Err(error) => trace::problem(format_args!(
                        "{} cannot be read from {url}: {error}",
                        key.id
                    )),
                }
            }
        }
    }

    /// The ids of the closed runs that are cold, or of those that are not.
    async fn closed(&self, is_cold: bool) -> Vec<String> {
        let Some(packs) = self.cluster.database.data().packs() else { return Vec::new() };
        let keys = self.cluster.database.closed_runs().journals.into_keys();
        let namespaces =
            std::collections::BTreeSet::<Uuid>::from_iter(keys.map(|key| key.namespace));
        let mut ids = Vec::new();
        for namespace in namespaces {
            for division in COLD_KINDS.iter().map(|kind| kind.division().map(str::to_owned)) {
                let (slots, closed_before) = (Vec::from([EVERY_SLOT]), i64::MAX);
                let query = ClosedQuery {
                    namespace,
                    division,
                    slots,
                    closed_before,
                    after: None,
                    limit: 10_000,
                };
                let runs = packs.closed(query).await.unwrap_or_default();
                ids.extend(
                    runs.iter()
                        .filter(|run| run.is_cold == is_cold)
                        .map(|run| run.key.id.to_string()),
                );
            }
        }
        ids
    }

    /// The ids with this beginning that any intact object has.
    async fn in_buckets(&self, prefix: &str) -> Vec<String> {
        let mut keys = Vec::<ExecutionKey>::new();
        for (buckets, name) in self.objects().await {
            // The directory is enough, and reading it costs little.
            let directory = Reader::new(buckets).directory(name).await;
            keys.extend(directory.iter().flat_map(|it| &it.entries).map(|entry| entry.key.clone()));
        }
        keys.iter().map(|key| key.id.to_string()).filter(|id| id.starts_with(prefix)).collect()
    }

    /// Needs a restart of all nodes: the garbage collector leaves an upload for an hour if its node lives and has failed to retire it.
    pub(super) async fn settle_uploads(&self) {
        self.await_none("uploads are not given up", SETTLING_MAX, || self.uploads()).await;
    }

    async fn uploads(&self) -> Vec<String> {
        let rows = self.pack_rows().await;
        let uploads = rows.iter().filter(|row| row.state == PackState::Uploading);
        uploads.map(|row| PackName::of(row).to_string()).collect()
    }

    /// The objects that the pack index does not name.
    async fn leftovers(&self) -> Vec<String> {
        let rows = self.pack_rows().await;
        let names = self.objects().await.into_iter().map(|(_, name)| name);
        let unnamed = names.filter(|name| rows.iter().all(|row| row.id != name.id));
        unnamed.map(|name| name.to_string()).collect()
    }

    async fn pack_rows(&self) -> Vec<Pack> {
        let Some(packs) = self.cluster.database.data().packs() else { return Vec::new() };
        packs.list(PackQuery { limit: 10_000, ..PackQuery::default() }).await.unwrap_or_default()
    }

    async fn objects(&self) -> Vec<(Buckets, PackName)> {
        let mut objects = Vec::new();
        for buckets in self.cluster.cold_store.as_ref().map(ColdStore::each).unwrap_or_default() {
            for bucket in buckets.each() {
                for folder in bucket.folders(None).await.unwrap_or_default() {
                    let names = bucket.list(folder).await.unwrap_or_default();
                    objects.extend(names.into_iter().map(|(name, _)| (buckets.clone(), name)));
                }
            }
        }
        objects
    }
}
