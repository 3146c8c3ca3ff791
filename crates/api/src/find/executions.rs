//! Finds workflows, standalone activities, schedules and function runs in the index.

use engine::events::function_run::listed::Listed;
use engine::execution::Kind;
use engine::values::time::Timestamp;
use engine::workflows::schedule::{self, WORKFLOW_ID_PREFIX};
use futures_util::future::try_join_all;
use node::shard::slot_of;
use node::visibility::text_is;
use prost::Message as _;
use proto::steadfast::api::v1::{FoundWork, FunctionRunStatus, WorkKind};
use proto::temporal::api::common::v1::Memo;
use proto::temporal::api::enums::v1::{ActivityExecutionStatus, WorkflowExecutionStatus};
use store::{Column, ExecutionKey, Filter, IdSearch, Row, Value};
use uuid::Uuid;

use super::content::has_masked_error;
use super::position::InIndex;
use super::{FOUND_MAX, Results, Search, raised_errors, word};
use crate::WireError;

const KINDS: [(WorkKind, Kind); 4] = [
    (WorkKind::Workflow, Kind::Workflow),
    (WorkKind::Activity, Kind::Activity),
    (WorkKind::Schedule, Kind::Schedule),
    (WorkKind::FunctionRun, Kind::FunctionRun),
];
/// How many index rows one step of an id scan examines. A step must be short, because the SQLite
/// store restarts a read that takes more than 20 ms.
const STEP: usize = 5000;
/// How many index rows one step of a content search examines. It is fewer than in an id scan,
/// because whole rows are read.
const WHOLE_ROWS_STEP: usize = 1000;
/// The minimum length in bytes of a text that is also searched in run ids. A shorter text would
/// match some random run id by chance.
const RUN_ID_PART_MIN: usize = 8;

fn any_division() -> Filter {
    let none = Filter::IsNull(Column::Division);
    Filter::Or(vec![none.clone(), none.negate_if(true)])
}

/// Looks up, without a scan, the current run of each of the search's likely ids. If the text is a
/// UUID, also looks up the run with that run id.
pub(super) async fn look_up(search: &Search<'_>) -> Result<Vec<FoundWork>, WireError> {
    let (store, namespace) = (&search.node.store, search.namespace.id);
    let mut current = Vec::new();
    for (_, kind) in KINDS.into_iter().filter(|(kind, _)| search.wants(*kind)) {
        for id in &search.likely_ids {
            let id = if kind == Kind::Schedule { schedule::workflow_id(id) } else { id.clone() };
            current.push(store.current(slot_of(namespace, &id), namespace, kind.number(), &id));
        }
    }
    let current = try_join_all(current).await?.into_iter().flatten().map(|key| key.run_id);
    let values = Vec::from_iter(current.chain(Uuid::try_parse(search.text).ok()).map(Value::Uuid));
    if values.is_empty() {
        return Ok(Vec::new());
    }
    let count = values.len();
    let filter = Filter::And(vec![Filter::In { column: Column::RunId, values }, any_division()]);
    let page = store.list(namespace, &filter, &[], None, count).await?;
    Ok(page.rows.iter().filter_map(|(key, row)| shown(search, key, row)).collect())
}

/// Returns an initial cursor for each wanted kind of execution that has rows and could match the
/// text, and the total number of rows of those kinds.
pub(super) async fn begin(search: &Search<'_>) -> Result<(Vec<InIndex>, u64), WireError> {
    let counts =
        search.node.store.count(search.namespace.id, &any_division(), &[Column::Division]).await?;
    let (mut positions, mut total) = (Vec::new(), 0);
    for (work_kind, kind) in KINDS {
        let division = [kind.division().map_or(Value::Null, |name| Value::Text(name.to_owned()))];
        let count =
            counts.iter().find(|(group, _)| *group == division).map_or(0, |(_, count)| *count);
        let is_possible =
            kind != Kind::FunctionRun || search.is_in_content() || may_be_in_ulid(search.text);
        let has_types = kind == Kind::Workflow && search.is_in_content();
        let is_wanted =
            search.wants(work_kind) || (has_types && search.wants(WorkKind::WorkflowType));
        if count > 0 && is_possible && is_wanted {
            positions.push(InIndex { kind: work_kind.into(), ..InIndex::default() });
            total += count;
        }
    }
    Ok((positions, total))
}

/// Whether `text` can be a substring of a ULID, which is what the id of a function run is. A ULID
/// has 26 digits and letters, and never contains I, L, O or U.
fn may_be_in_ulid(text: &str) -> bool {
    let is_digit =
        |byte: u8| byte.is_ascii_alphanumeric() && !b"ILOU".contains(&byte.to_ascii_uppercase());
    text.len() <= 26 && text.bytes().all(is_digit)
}

pub(super) async fn go_on(search: &Search<'_>, at: &mut InIndex) -> Result<Results, WireError> {
    let known = KINDS.into_iter().find(|(kind, _)| i32::from(*kind) == at.kind);
    let (_, kind) = known.ok_or_else(WireError::invalid_page_token)?;
    let mut results = Results::default();
    loop {
        let after = at.after.take();
        at.after = match search.is_in_content() {
            true => step_in_content(search, kind, after, &mut results).await?,
            false => step_in_ids(search, kind, after, &mut results).await?,
        };
        at.is_at_end = at.after.is_none();
        if at.is_at_end || search.is_over(&results) {
            return Ok(results);
        }
    }
}

fn is_in_run_ids(search: &Search<'_>, kind: Kind) -> bool {
    matches!(kind, Kind::Workflow | Kind::Activity)
        && search.text.len() >= RUN_ID_PART_MIN
        && search.text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// One step of an id scan: the store compares the ids of up to [`STEP`] rows after the cursor
/// `after`. Returns the cursor for the next step, or `None` at the end.
async fn step_in_ids(
    search: &Search<'_>,
    kind: Kind,
    after: Option<Vec<u8>>,
    results: &mut Results,
) -> Result<Option<Vec<u8>>, WireError> {
    let step = IdSearch {
        namespace: search.namespace.id,
        division: kind.division().map(str::to_owned),
        text: search.text.to_owned(),
        skipped: if kind == Kind::Schedule { WORKFLOW_ID_PREFIX.len() as u8 } else { 0 },
        in_run_ids: is_in_run_ids(search, kind),
        after,
        examined_max: STEP,
        found_max: FOUND_MAX - results.found.len(),
    };
    let searched = search.node.store.search_ids(step).await?;
    let found = searched.rows.iter().filter_map(|(key, row)| shown(search, key, row));
    results.add(found, searched.examined, searched.reached.map(Timestamp));
    Ok(searched.next)
}

/// One step of a content search: reads a page of whole rows and compares them in the server,
/// because errors and attributes are stored in an encoding that the stores cannot search. Returns
/// the cursor for the next step, or `None` at the end.
async fn step_in_content(
    search: &Search<'_>,
    kind: Kind,
    after: Option<Vec<u8>>,
    results: &mut Results,
) -> Result<Option<Vec<u8>>, WireError> {
    let rows =
        kind.division().map_or(Filter::True, |name| text_is(Column::Division, name.to_owned()));
    let list =
        |count| search.node.store.list(search.namespace.id, &rows, &[], after.as_deref(), count);
    let mut page = list(WHOLE_ROWS_STEP).await?;
    // The store returns a cursor only for the end of a page. If the page has more candidates than
    // this call has room for, read a shorter page that ends before the first excess candidate, so
    // that the next call resumes there.
    let is_candidate = |(_, (key, row)): &(usize, &(ExecutionKey, Row))| {
        has_masked_error(kind, row) || matching(search, kind, key, row).is_some()
    };
    let room = FOUND_MAX - results.found.len();
    if let Some((count, _)) = page.rows.iter().enumerate().filter(is_candidate).nth(room) {
        page = list(count).await?;
    }
    for (key, row) in &page.rows {
        let is_new = |it: &FoundWork| {
            results.found.iter().all(|other| (other.kind, &other.id) != (it.kind, &it.id))
        };
        let its_type = workflow_type(search, kind, row).filter(is_new);
        let run = match has_masked_error(kind, row) {
            true => with_raised_error(search, key, row, results).await,
            false => None,
        };
        let run = run.or_else(|| matching(search, kind, key, row));
        let time = Timestamp(row.close_time.unwrap_or(row.start_time));
        results.add(its_type.into_iter().chain(run), 1, Some(time));
    }
    Ok(page.next)
}

/// Reads the original errors from a workflow's run, and returns the workflow as a result if one of
/// them contains the search text. An unreadable run is only counted in `results`, so that a cold
/// store that is down does not fail the search in all other runs.
async fn with_raised_error(
    search: &Search<'_>,
    key: &ExecutionKey,
    row: &Row,
    results: &mut Results,
) -> Option<FoundWork> {
    let errors = match raised_errors::of(search, key, row).await {
        Ok(errors) => errors,
        Err(error) => {
            // An outage fails many runs for one cause, so only the first of a page is logged.
            if results.unreadable == 0 {
                let (workflow_id, cause) = (&*key.id, &error.message);
                tracing::warn!(workflow_id, %cause, "a search cannot read the history of a workflow");
            }
            results.unreadable += 1;
            return None;
        }
    };
    let matched = errors.iter().find_map(|error| search.in_error(error));
    matched.zip(shown(search, key, row)).map(|(matched, run)| matched.add_to(run))
}

/// Returns the run as a result if its id, run id or content contains the search text. Only the
/// current run of an id matches by that id, so that an id with many runs is listed once.
fn matching(search: &Search<'_>, kind: Kind, key: &ExecutionKey, row: &Row) -> Option<FoundWork> {
    let id =
        if kind == Kind::Schedule { key.id.strip_prefix(WORKFLOW_ID_PREFIX)? } else { &key.id };
    let has_run_id = || is_in_run_ids(search, kind) && search.needle.is_in(&key.run_id.to_string());
    if (row.current && search.needle.is_in(id)) || has_run_id() {
        return shown(search, key, row);
    }
    if kind == Kind::Schedule {
        return None;
    }
    Some(search.in_row(kind, row)?.add_to(shown(search, key, row)?))
}

fn workflow_type(search: &Search<'_>, kind: Kind, row: &Row) -> Option<FoundWork> {
    let is_match = kind == Kind::Workflow && search.needle.is_in(&row.workflow_type);
    is_match.then(|| search.found(WorkKind::WorkflowType, &row.workflow_type))
}

/// Converts an index row into a search result. `None` for a deleted schedule, and for kinds of
/// execution that are not in [`KINDS`].
fn shown(search: &Search<'_>, key: &ExecutionKey, row: &Row) -> Option<FoundWork> {
    let (work_kind, kind) = KINDS.into_iter().find(|(_, kind)| kind.number() == key.kind)?;
    let state = match kind {
        Kind::Schedule => return shown_schedule(search, key, row),
        Kind::Activity => {
            ActivityExecutionStatus::try_from(row.status).unwrap_or_default().as_str_name()
        }
        Kind::FunctionRun if Listed::of_memo(&row.memo).is_some_and(|listed| listed.is_stuck) => {
            "stuck"
        }
        Kind::FunctionRun => {
            FunctionRunStatus::try_from(row.status).unwrap_or_default().as_str_name()
        }
        _ => WorkflowExecutionStatus::try_from(row.status).unwrap_or_default().as_str_name(),
    };
    let run_id = if kind == Kind::FunctionRun { String::new() } else { key.run_id.to_string() };
    Some(FoundWork {
        is_exact: search.is_exact(&key.id) || search.is_exact(&run_id),
        run_id,
        name: row.workflow_type.to_string(),
        state: word(state),
        create_time: Some(Timestamp(row.start_time).to_proto()),
        ..search.found(work_kind, &key.id)
    })
}

fn shown_schedule(search: &Search<'_>, key: &ExecutionKey, row: &Row) -> Option<FoundWork> {
    let id = key.id.strip_prefix(WORKFLOW_ID_PREFIX).filter(|_| row.close_time.is_none())?;
    let info = schedule::list_info(&Memo::decode(row.memo.clone()).unwrap_or_default())
        .unwrap_or_default();
    Some(FoundWork {
        name: info.workflow_type.unwrap_or_default().name,
        state: if info.paused { "paused".to_owned() } else { String::new() },
        create_time: Some(Timestamp(row.start_time).to_proto()),
        ..search.found(WorkKind::Schedule, id)
    })
}
