//! `FindWork`: finds any kind of work by its id, by a part of the id, or by its content
//! (docs/internals/search.md).
//!
//! The first call looks the text up as a whole id. Then every call scans each source (a kind of
//! execution, jobs, schedulers or events), newest first, until its time budget is spent, and
//! returns the cursors in a page token.
//!
//! - [`executions`]: searches the executions that have an index row.
//! - [`jobs`], [`events`]: search the rows of the queue sets and of the event bus.
//! - [`content`]: finds the field that contains the text.
//! - [`raised_errors`]: reads the original errors of a workflow, which its index row lacks.
//! - [`named`]: searches the names of job queues, functions and task queues.
//! - [`position`]: the cursors in the page token.
//!
//! Reading any of these kinds needs the role `read`, as this call does, so results need no further
//! access check. May use the node and the code that the RPCs share.

mod content;
mod events;
mod executions;
mod jobs;
mod named;
mod position;
mod raised_errors;

use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::events::functions::id_bits;
use engine::jobs::api::Queue;
use engine::values::time::Timestamp;
use futures_util::future::try_join_all;
use node::Node;
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1::{
    FindWorkRequest, FindWorkResponse, FoundWork, SearchProgress, WorkKind,
};
use rpc::page_token::PageTokens;
use store::PART_BYTES_MAX;
use text::search::Needle;
use tokio::time::Instant;
use uuid::Uuid;

use self::position::Position;
use crate::{Call, Frontend, WireError};

/// The time budget of one call: after it, no source starts another step of its scan. It is chosen
/// so that the web page which shows the results takes less than 200 ms.
const BUDGET: Duration = Duration::from_millis(if cfg!(debug_assertions) { 500 } else { 70 });
/// A source stops scanning for this call once it has found this many results.
const FOUND_MAX: usize = 20;
/// The maximum length of the search text in bytes. No id is longer.
const TEXT_MAX: usize = 10_000;

/// The parameters and the deadline of one `FindWork` call, which all sources share.
struct Search<'s> {
    frontend: &'s Arc<Frontend>,
    node: &'s Node,
    namespace: &'s Arc<Namespace>,
    request: &'s FindWorkRequest,
    /// The search text without leading and trailing whitespace.
    text: &'s str,
    needle: Needle,
    /// The ids that count as an exact match: the text as typed, trimmed, and in the canonical form
    /// of a ULID or UUID.
    exact_ids: Vec<String>,
    /// The ids that the first call looks up directly, because a scan may take long to reach them:
    /// `exact_ids` and, unless the request is exact, the text in lower and in upper case.
    likely_ids: Vec<String>,
    /// The namespace's job queues, sorted by name. Empty if no kind that lives in them is wanted.
    queues: Vec<Queue>,
    until: Instant,
}

/// What a source has produced in this call: its matches, the number of items that it has examined,
/// and the oldest time that its scan has reached.
#[derive(Default)]
struct Results {
    found: Vec<FoundWork>,
    examined: usize,
    reached: Option<Timestamp>,
    /// The number of workflows whose original errors could not be read.
    unreadable: i64,
}

impl Results {
    fn add(
        &mut self,
        found: impl IntoIterator<Item = FoundWork>,
        examined: usize,
        reached: Option<Timestamp>,
    ) {
        self.found.extend(found);
        self.examined += examined;
        self.reached = self.reached.into_iter().chain(reached).min();
    }
}

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<FindWorkRequest>,
) -> Result<FindWorkResponse, WireError> {
    check(&request)?;
    let tokens = PageTokens::new(FindWorkRequest::METHOD, namespace.id).of_workflow(&request.text);
    let earlier = tokens.position(&request.next_page_token)?;
    let search = Search::new(&frontend, &namespace, &request).await?;
    let (mut position, mut found) = match earlier {
        Some(bytes) => {
            (Position::decode(bytes).map_err(|_| WireError::invalid_page_token())?, Vec::new())
        }
        None => tokio::try_join!(search.begin(), search.look_up())?,
    };
    found.retain(|work| position.is_new(work, true));
    let results = search.go_on(&mut position).await?;
    let is_name =
        |work: &FoundWork| matches!(work.kind(), WorkKind::EventName | WorkKind::WorkflowType);
    found.extend(results.found.into_iter().filter(|work| position.is_new(work, is_name(work))));
    found.retain(|work| search.wants(work.kind()) && (work.is_exact || !request.is_exact));
    let newest = |work: &FoundWork| work.create_time.as_ref().map(Timestamp::from_proto);
    found.sort_by_key(|work| {
        std::cmp::Reverse((work.is_exact, search.is_whole(&work.id), newest(work)))
    });
    let progress = SearchProgress {
        examined: i64::try_from(results.examined).unwrap_or(i64::MAX),
        // The event bus keeps no count of its events, so the total is unknown (0) once the search
        // has examined any event.
        total: if position.has_seen_events { 0 } else { position.total },
        reached_time: results.reached.map(Timestamp::to_proto),
    };
    let next = (!position.is_at_end()).then(|| tokens.token(&position.encode_to_vec()));
    Ok(FindWorkResponse {
        found,
        progress: Some(progress),
        next_page_token: next.unwrap_or_default(),
        unreadable_count: results.unreadable,
    })
}

fn check(request: &FindWorkRequest) -> Result<(), WireError> {
    let is_known =
        |kind: &i32| WorkKind::try_from(*kind).is_ok_and(|kind| kind != WorkKind::Unspecified);
    if request.text.is_empty() || request.text.len() > TEXT_MAX {
        return Err(WireError::invalid(format!(
            "`text` must be an id or a part of one, with 1 to {TEXT_MAX} bytes."
        )));
    }
    match request.kinds.iter().all(is_known) {
        true => Ok(()),
        false => Err(WireError::invalid("Each of `kinds` must be a kind such as WORK_KIND_JOB.")),
    }
}

impl<'s> Search<'s> {
    async fn new(
        frontend: &'s Arc<Frontend>,
        namespace: &'s Arc<Namespace>,
        request: &'s FindWorkRequest,
    ) -> Result<Self, WireError> {
        let text =
            Some(request.text.trim()).filter(|text| !text.is_empty()).unwrap_or(&request.text);
        let exact_ids = exact_ids(&request.text, text);
        let other_cases =
            [text.to_lowercase(), text.to_uppercase()].into_iter().filter(|_| !request.is_exact);
        let node = &frontend.node;
        let mut search = Self {
            frontend,
            node,
            namespace,
            request,
            text,
            needle: Needle::new(text),
            likely_ids: distinct(exact_ids.iter().cloned().chain(other_cases)),
            exact_ids,
            queues: Vec::new(),
            until: Instant::now() + BUDGET,
        };
        if search.wants_any(&[WorkKind::Job, WorkKind::JobQueue, WorkKind::JobScheduler]) {
            search.queues = node.shards.all_job_queues(namespace, node.clock.now()).await?;
        }
        Ok(search)
    }

    fn wants(&self, kind: WorkKind) -> bool {
        self.request.kinds.is_empty() || self.request.kinds.contains(&kind.into())
    }

    fn is_in_content(&self) -> bool {
        self.request.in_content && !self.request.is_exact
    }

    fn wants_any(&self, kinds: &[WorkKind]) -> bool {
        kinds.iter().any(|kind| self.wants(*kind))
    }

    fn is_exact(&self, id: &str) -> bool {
        self.exact_ids.iter().any(|exact| exact == id)
    }

    /// Whether the search text equals the whole of `id`, ignoring letter case.
    fn is_whole(&self, id: &str) -> bool {
        id.chars().count() == self.text.chars().count() && self.needle.is_in(id)
    }

    /// Whether a source must stop scanning for this call, because it has enough results or the time
    /// budget is spent.
    fn is_over(&self, results: &Results) -> bool {
        results.found.len() >= FOUND_MAX || Instant::now() >= self.until
    }

    /// Creates a result with the fields that all kinds share. The caller fills in the rest.
    fn found(&self, kind: WorkKind, id: &str) -> FoundWork {
        FoundWork {
            kind: kind.into(),
            id: id.to_owned(),
            is_exact: self.is_exact(id),
            ..FoundWork::default()
        }
    }

    /// Finds the results that need no scan: direct lookups of the likely ids, and matches among the
    /// names of queues and functions. Only the first call of a search does this.
    async fn look_up(&self) -> Result<Vec<FoundWork>, WireError> {
        let found = tokio::try_join!(
            executions::look_up(self),
            jobs::look_up(self),
            events::look_up(self),
            named::find(self)
        )?;
        Ok([found.0, found.1, found.2, found.3].concat())
    }

    /// Returns the initial cursors of the sources to scan, and the total number of items to
    /// examine. An exact search, or a text too long for a substring search, scans nothing.
    async fn begin(&self) -> Result<Position, WireError> {
        if self.request.is_exact || self.text.len() > PART_BYTES_MAX {
            return Ok(Position::default());
        }
        let (executions, count) = executions::begin(self).await?;
        Ok(Position {
            total: i64::try_from(count + jobs::count(self)).unwrap_or(i64::MAX),
            executions,
            jobs: self.wants(WorkKind::Job).then(Default::default),
            schedulers: self.wants(WorkKind::JobScheduler).then(Default::default),
            events_before: self
                .wants_any(&[WorkKind::Event, WorkKind::EventName])
                .then_some(i64::MAX),
            ..Position::default()
        })
    }

    /// Scans all sources concurrently and advances their cursors in `position`. Each source makes
    /// at least one step even if the time budget is spent, so that every call makes progress.
    async fn go_on(&self, position: &mut Position) -> Result<Results, WireError> {
        let (of_index, jobs, schedulers, events) = tokio::try_join!(
            try_join_all(position.executions.iter_mut().map(|at| executions::go_on(self, at))),
            jobs::go_on(self, WorkKind::Job, &mut position.jobs),
            jobs::go_on(self, WorkKind::JobScheduler, &mut position.schedulers),
            events::go_on(self, &mut position.events_before),
        )?;
        position.executions.retain(|at| !at.is_at_end);
        position.has_seen_events |= events.examined > 0;
        let mut all = Results::default();
        for results in of_index.into_iter().chain([jobs, schedulers, events]) {
            all.add(results.found, results.examined, results.reached);
            all.unreadable += results.unreadable;
        }
        Ok(all)
    }
}

/// The ids that count as an exact match: the text as typed and as trimmed. A ULID or a UUID is
/// case-insensitive, so its canonical spelling is added.
fn exact_ids(typed: &str, trimmed: &str) -> Vec<String> {
    let ulid = id_bits(trimmed).map(|_| trimmed.to_ascii_uppercase());
    let uuid = Uuid::try_parse(trimmed).ok().map(|uuid| uuid.to_string());
    distinct([typed.to_owned(), trimmed.to_owned()].into_iter().chain(ulid).chain(uuid))
}

fn distinct(ids: impl Iterator<Item = String>) -> Vec<String> {
    std::collections::BTreeSet::from_iter(ids).into_iter().collect()
}

/// Turns the name of a protobuf status or state into words for display: "timed out" for
/// `WORKFLOW_EXECUTION_STATUS_TIMED_OUT`.
fn word(name: &str) -> String {
    let own = name.split_once("_STATUS_").or_else(|| name.split_once("_STATE_"));
    own.map_or(name, |(_, own)| own).to_ascii_lowercase().replace('_', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ulids_and_uuids_are_exact_in_another_case() {
        let ids = |text: &str| exact_ids(text, text.trim());
        assert_eq!(ids(" Order-1"), [" Order-1", "Order-1"]);
        assert_eq!(ids("01jq8z5v0000000000000000ab")[0], "01JQ8Z5V0000000000000000AB");
        assert_eq!(
            ids("0192AAAA-0000-7000-8000-000000000001")[1],
            "0192aaaa-0000-7000-8000-000000000001"
        );
    }

    #[test]
    fn a_state_is_a_word() {
        assert_eq!(word("WORKFLOW_EXECUTION_STATUS_TIMED_OUT"), "timed out");
        assert_eq!(word("JOB_STATE_WAITING_CHILDREN"), "waiting children");
    }
}
