//! CheckColdStore, RecallColdRuns, PurgeColdRuns and AdoptColdStore, and the mode of a recall, which all nodes share.

use std::sync::Arc;

use bytes::Bytes;
use cold::{Cold, Purge, Step};
use engine::values::time::Timestamp;
use node::registry::{Entries, Entry, Registries, Registry, put};
use proto::steadfast::api::v1::{
    AdoptColdStoreRequest, AdoptColdStoreResponse, CheckColdStoreRequest, CheckColdStoreResponse,
    ColdFinding, ColdStep, PurgeColdRunsRequest, PurgeColdRunsResponse, RecallColdRunsRequest,
    RecallColdRunsResponse,
};
use store::StoreError;
use store::packs::PackState;
use uuid::Uuid;

use crate::schemas::recall::Began;
use crate::{Call, Frontend, WireError};

/// Each token begins with this, because only an empty one means the first or the last step.
const TOKEN_START: &[u8] = b"c";
const RECALL: &str = "recall";

/// While it is on, the nodes bring their cold runs back, and move none.
#[derive(Clone)]
pub struct RecallMode(Arc<Registry<Began>>);

impl Entry for Began {
    type Record = Self;
    const PREFIX: &'static str = "cold/";
}

impl RecallMode {
    /// # Errors
    /// The store cannot be read.
    pub async fn open(registries: &Registries) -> Result<Self, StoreError> {
        Ok(Self(Registry::open(registries).await?.into()))
    }

    pub fn is_on(&self) -> bool {
        self.0.get(RECALL).is_some()
    }

    async fn begin(&self, now: Timestamp) -> Result<(), StoreError> {
        let begin = |all: &Entries<Began>| {
            let time = all.get(RECALL).map_or(now.0, |began| began.time);
            Ok(((), put(RECALL, Began { time }).1))
        };
        self.0.change(begin).await
    }

    /// # Errors
    /// The store cannot be written.
    pub async fn end(&self) -> Result<(), StoreError> {
        self.0.remove(RECALL).await.map(drop)
    }
}

pub(crate) async fn check(
    Call { frontend, request, .. }: Call<CheckColdStoreRequest, ()>,
) -> Result<CheckColdStoreResponse, WireError> {
    let (cold, token) = (cold_of(&frontend)?, inner_token(&request.next_page_token)?);
    let total_packs = packs_at_first(cold, &request.next_page_token).await?;
    let step = cold.check(request.repair, token).await?;
    Ok(CheckColdStoreResponse { step: Some(ColdStep { total_packs, ..to_wire(step) }) })
}

pub(crate) async fn recall(
    Call { frontend, request, .. }: Call<RecallColdRunsRequest, ()>,
) -> Result<RecallColdRunsResponse, WireError> {
    let (cold, token) = (cold_of(&frontend)?, inner_token(&request.next_page_token)?);
    let mode = frontend.recall.as_ref().ok_or_else(no_cold_store)?;
    if request.stop {
        mode.end().await?;
        return Ok(RecallColdRunsResponse { step: Some(ColdStep::default()) });
    }
    if request.next_page_token.is_empty() {
        mode.begin(frontend.node.clock.now()).await?;
    } else if !mode.is_on() {
        return Err(WireError::failed_precondition("Somebody has stopped the recall."));
    }
    let total_packs = packs_at_first(cold, &request.next_page_token).await?;
    let step = cold.recall(token).await?;
    Ok(RecallColdRunsResponse { step: Some(ColdStep { total_packs, ..to_wire(step) }) })
}

pub(crate) async fn purge(
    Call { frontend, request, .. }: Call<PurgeColdRunsRequest, ()>,
) -> Result<PurgeColdRunsResponse, WireError> {
    let (cold, token) = (cold_of(&frontend)?, inner_token(&request.next_page_token)?);
    let what = Purge {
        namespace: namespace_id(&frontend, &request.namespace)?,
        workflow_id: Some(request.workflow_id.clone()).filter(|id| !id.is_empty()),
        archives: request.archives,
        unnamed: request.unnamed,
        is_dry_run: request.dry_run,
    };
    if what.workflow_id.is_some() && what.namespace.is_none() {
        return Err(WireError::invalid("A workflow id needs a namespace."));
    }
    Ok(PurgeColdRunsResponse { step: Some(to_wire(cold.purge(&what, token).await?)) })
}

pub(crate) async fn adopt(
    Call { frontend, request, .. }: Call<AdoptColdStoreRequest, ()>,
) -> Result<AdoptColdStoreResponse, WireError> {
    Ok(AdoptColdStoreResponse { doubts: cold_of(&frontend)?.adopt(request.dry_run).await? })
}

fn cold_of(frontend: &Frontend) -> Result<&Cold, WireError> {
    frontend.cold.as_deref().ok_or_else(no_cold_store)
}

fn no_cold_store() -> WireError {
    WireError::failed_precondition("This server has no cold store: it runs without --cold-store.")
}

/// The packs of a deleted namespace may outlive its name.
fn namespace_id(frontend: &Frontend, name: &str) -> Result<Option<Uuid>, WireError> {
    if name.is_empty() {
        return Ok(None);
    }
    let named = frontend.namespaces.by_name(name).map(|entry| entry.namespace.id);
    let id = named.or_else(|| Uuid::try_parse(name).ok());
    id.map(Some).ok_or_else(|| WireError::namespace_not_found(name))
}

fn inner_token(token: &[u8]) -> Result<&[u8], WireError> {
    if token.is_empty() {
        return Ok(token);
    }
    token.strip_prefix(TOKEN_START).ok_or_else(WireError::invalid_page_token)
}

/// How many packs have runs. 0 in all steps but the first.
async fn packs_at_first(cold: &Cold, token: &[u8]) -> Result<i64, StoreError> {
    if !token.is_empty() {
        return Ok(0);
    }
    let totals = cold.totals().await?.into_iter();
    let in_use = totals.filter(|total| matches!(total.state, PackState::Used | PackState::Archive));
    Ok(in_use.map(|total| total.packs).sum::<u64>().cast_signed())
}

fn to_wire(step: Step) -> ColdStep {
    let finding = |finding: cold::Finding| ColdFinding {
        kind: finding.kind.name().to_owned(),
        is_fault: finding.kind.is_fault(),
        text: finding.text,
    };
    let token = step.next.map(|next| Bytes::from([TOKEN_START, &next].concat()));
    ColdStep {
        packs: step.packs.cast_signed(),
        runs: step.runs.cast_signed(),
        bytes: step.bytes.cast_signed(),
        findings: step.findings.into_iter().map(finding).collect(),
        next_page_token: token.unwrap_or_default(),
        total_packs: 0,
        versions: step.versions.cast_signed(),
    }
}
