//! When a schedule was due, and which workflows it has started beyond the runs that it keeps itself.

use std::collections::BTreeMap;

use crate::kit::api::Failure;
use crate::kit::listing::filter::quoted;
use crate::kit::view::View;
use crate::kit::words::{time, wire_time};
use jiff::Timestamp;
use proto::job_queue;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use proto::temporal::api::schedule::v1::Schedule;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    ListScheduleMatchingTimesRequest, ListWorkflowExecutionsRequest,
};

use super::started;
use crate::pages::namespaces::settings;

/// The server lists this many times at once.
const TIMES_PAGE: usize = 1000;
const RUNS_PAGE: i32 = 1000;

/// The queue to which a schedule adds jobs, unless it starts workflows.
pub(super) fn job_queue_of(schedule: &Schedule) -> Option<&str> {
    job_queue(&started(schedule)?.task_queue.as_ref()?.name)
}

/// A filter for the runs of a schedule that were due from one time to another. `schedule` is its present definition.
fn query(schedule_id: &str, schedule: &Schedule, [from, until]: [Timestamp; 2]) -> String {
    let workflow_id = started(schedule).map_or("", |started| &started.workflow_id);
    let keeps_id = schedule.policies.is_some_and(|policies| policies.keep_original_workflow_id);
    if workflow_id.is_empty() || keeps_id {
        let id = quoted(schedule_id);
        return format!(
            "TemporalScheduledById = {id} AND TemporalScheduledStartTime BETWEEN '{from}' AND '{until}'"
        );
    }
    // The workflow id of a run ends with the second at which it was due. To find a range of ids, the server reads only
    // these runs, and not all that the schedule has ever started.
    let second = |time: Timestamp| Timestamp::from_second(time.as_second()).unwrap_or(time);
    let id = |time: Timestamp| quoted(&format!("{workflow_id}-{}", second(time)));
    format!("WorkflowId BETWEEN {} AND {}", id(from), id(until))
}

/// Whether each run has failed, by the second at which it was due and its id.
pub(super) type Failed = BTreeMap<(i64, String), bool>;

/// The workflows of a schedule that were due within a range of time. `None` if there are more than `most`.
pub(super) async fn workflows(
    view: &View,
    schedule_id: &str,
    schedule: &Schedule,
    range: [Timestamp; 2],
    most: usize,
) -> Result<Option<Failed>, Failure> {
    let mut request = ListWorkflowExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: RUNS_PAGE,
        query: query(schedule_id, schedule, range),
        ..ListWorkflowExecutionsRequest::default()
    };
    let mut all = Vec::new();
    while all.len() < most {
        let listed = view.call(request.clone()).await?;
        all.extend(listed.executions.iter().filter_map(|info| {
            let has_failed = matches!(info.status(), Status::Failed | Status::TimedOut);
            Some((time(info.start_time.as_ref()), due_and_id(info, schedule_id)?, has_failed))
        }));
        if listed.next_page_token.is_empty() {
            // Of a workflow that continued as new, or was retried, the latest run counts.
            all.sort();
            return Ok(Some(
                all.into_iter().map(|(_, run, has_failed)| (run, has_failed)).collect(),
            ));
        }
        request.next_page_token = listed.next_page_token;
    }
    Ok(None)
}

fn due_and_id(info: &WorkflowExecutionInfo, schedule_id: &str) -> Option<(i64, String)> {
    let fields = &info.search_attributes.as_ref()?.indexed_fields;
    let text = |name: &str| serde_json::from_slice::<String>(&fields.get(name)?.data).ok();
    text("TemporalScheduledById").filter(|id| id == schedule_id)?;
    let due: Timestamp = text("TemporalScheduledStartTime")?.parse().ok()?;
    Some((due.as_second(), info.execution.as_ref()?.workflow_id.clone()))
}

/// The times at which the schedule is due, after one time and up to another. The second value says whether there are
/// more.
pub(super) async fn due_times(
    view: &View,
    schedule_id: &str,
    [after, until]: [Timestamp; 2],
    most: usize,
) -> Result<(Vec<Timestamp>, bool), Failure> {
    let mut times: Vec<Timestamp> = Vec::new();
    while times.len() < most {
        let start = times.last().copied().unwrap_or(after);
        let found = view
            .call(ListScheduleMatchingTimesRequest {
                namespace: view.namespace.clone(),
                schedule_id: schedule_id.to_owned(),
                start_time: Some(wire_time(start)),
                end_time: Some(wire_time(until)),
            })
            .await?;
        let found: Vec<Timestamp> =
            found.start_time.iter().filter_map(|at| time(Some(at))).collect();
        let is_last = found.len() < TIMES_PAGE;
        times.extend(found);
        if is_last {
            return Ok((times, false));
        }
    }
    Ok((times, true))
}

/// The namespace has all runs that have closed since then.
pub(super) async fn retained_since(view: &View) -> Result<Timestamp, Failure> {
    let retention = settings::retention(view).await?;
    Ok(view.now.checked_sub(retention).unwrap_or(Timestamp::UNIX_EPOCH))
}
