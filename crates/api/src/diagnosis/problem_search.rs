//! Finds the problems of a namespace, for `ListProblems` and for the alerts. Stuck and failed
//! workflows are counted and grouped in the store by their search attributes, so the search does
//! not have to load each workflow.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::Namespace;
use engine::events::function_run::listed;
use engine::execution::{Kind, job_queue};
use engine::explain::problem::Group;
use engine::explain::work_type::{Category, WorkType};
use engine::explain::{ExplainContext, expected, problem, workers_differ};
use engine::search::search_attributes::{CRON, PROBLEM, PROBLEM_ACTIVITY, PROBLEM_ERROR};
use engine::values::spelling::camel;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use node::matching::Survey;
use node::visibility::{
    RECENT_FOR, closed_recently, count_groups, kind_is, open, status_is, stuck, text_is,
};
use proto::steadfast::api::v1::{ExplainExecutionRequest, Explanation, Problem, Reason};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionRequest;
use serde::{Deserialize, Serialize};
use store::{Column, Comparison, ExecutionKey, Filter, OrderBy, SearchAttributeType, Value};
use uuid::Uuid;

use super::context::{Diagnosis, Inquiry};
use super::job_queues::JobProblems;
use super::orphans::orphans;
use crate::{Caller, Frontend, Metadata, WireError, own_call};

/// If the store refuses to group by error because there are too many groups, the errors are counted
/// separately for this many of the largest groups by workflow type, problem and activity.
const SPLIT_MAX: usize = 50;
/// When errors are counted separately for each workflow type and activity, a group with more
/// distinct errors than this is reported as one summary problem.
const ERRORS_MAX: usize = 20;
/// The maximum number of distinct errors that one search checks for being new. Each costs a query.
const EXAMINED_MAX: usize = 100;
/// The page size for scanning the failed runs that share an error, to check whether they still need
/// attention or were since rerun or reset.
pub(super) const UNDONE_PAGE: usize = 1000;
/// The maximum number of pages in such a scan of the failed runs that share an error.
pub(super) const UNDONE_PAGES_MAX: usize = 20;

/// The kinds of problem that are found by querying the store. Each kind has its own search, so the
/// failure of one search does not affect the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ProblemKind {
    /// Open workflows in which something, such as an activity or a workflow task, keeps failing.
    Stuck,
    Failed,
    TimedOut,
    /// Failing or overdue recurring work of every kind, not only schedules.
    Schedules,
    JobQueues,
    /// Open function runs that do not progress, and the backlogs of functions. It is serialized as
    /// `UnreachableApps`, the name under which released versions store and read these alerts.
    #[serde(rename = "UnreachableApps")]
    StuckFunctions,
    FailedFunctions,
}

/// The result of the search for one [`ProblemKind`]. The problems of different workflow types are
/// interleaved, so that truncating the list does not let one type with many errors hide the others.
#[derive(Debug, Default)]
pub struct Problems {
    pub listed: Vec<Listed>,
    /// Whether the search covered everything. Only then may a caller conclude that a problem which
    /// is no longer listed has been resolved.
    pub is_complete: bool,
    /// The earliest time at which the result may change without any write, for example because work
    /// becomes overdue. The caller should search again then.
    pub changes_at: Option<Timestamp>,
}

#[derive(Debug)]
pub struct Listed {
    /// The workflow type or function id by which alerts are grouped and limited. It is empty if the
    /// problem concerns a queue or many types. For recurring work it is the state and the kind.
    pub workflow_type: String,
    pub problem: Problem,
}

impl Problems {
    fn push(&mut self, group: &Group, problem: Problem) {
        self.listed.push(Listed { workflow_type: group.workflow_type.clone(), problem });
    }
}

impl ProblemKind {
    pub const ALL: [Self; 7] = [
        Self::Stuck,
        Self::Failed,
        Self::TimedOut,
        Self::Schedules,
        Self::JobQueues,
        Self::StuckFunctions,
        Self::FailedFunctions,
    ];

    /// Searches a namespace for problems of this kind on behalf of the server itself, as alerts and
    /// metrics do. `max` bounds how many problems are examined in detail: see `Diagnosis::search`.
    ///
    /// # Errors
    /// Errors of the store.
    pub fn search<'a>(
        self,
        frontend: &'a Arc<Frontend>,
        namespace: &'a Arc<Namespace>,
        max: usize,
    ) -> BoxFuture<'a, Result<Problems, WireError>> {
        Box::pin(async move {
            let metadata = &Metadata::of(Caller::Program);
            let diagnosis = Diagnosis {
                frontend,
                namespace,
                metadata,
                inquiry: &Inquiry::new(frontend, false),
            };
            // Search as if the server had no fault. A fault has its own alert, and would otherwise
            // become the explanation of every execution and hide the real causes.
            diagnosis.search(self, &diagnosis.sound_server(), max).await
        })
    }
}

/// Lists the task queues whose workers differ from each other or are missing, and the job queues
/// whose stuck jobs block workflows. The number is the total of the workflows that wait for a
/// missing worker or a stuck job.
pub fn unserved_problems<'a>(
    frontend: &'a Arc<Frontend>,
    survey: &'a Survey,
    namespace: Uuid,
    now: Timestamp,
) -> BoxFuture<'a, (Vec<Problem>, i64)> {
    Box::pin(async move {
        let counted = frontend.unserved(namespace).count(survey).await;
        // Skip queues where no workflow or activity waits any more: workers may have arrived since
        // the queue was found to have none.
        let queues = counted.queues.iter().filter(|(_, counts)| *counts != (0, 0));
        let queues =
            queues.map(|(queue, counts)| problem::unserved(queue, *counts, node::LISTED_MAX, now));
        let lost = counted.lost.iter().filter_map(|(queue, lost)| match job_queue(queue) {
            Some(queue) => problem::waiting_for_jobs(queue, lost),
            None => problem::lost(queue, lost),
        });
        let mut problems: Vec<_> = queues.chain(lost).collect();
        problems.sort_by_key(|problem| std::cmp::Reverse(problem.count));
        let differences = survey.differences(namespace).await;
        let of_queues = differences.chunk_by(|one, other| one.task_queue == other.task_queue);
        problems.splice(0..0, of_queues.filter_map(workers_differ::problem));
        (problems, i64::try_from(counted.workflows).unwrap_or(i64::MAX))
    })
}

fn work_type_of(kind: ProblemKind, group: &Group) -> WorkType {
    match kind {
        ProblemKind::FailedFunctions => Category::Function.named(&group.workflow_type),
        _ => Category::WorkflowType.named(&group.workflow_type),
    }
}

fn execution_of(key: &ExecutionKey) -> WorkflowExecution {
    WorkflowExecution { workflow_id: key.id.to_string(), run_id: key.run_id.to_string() }
}

fn attribute(name: &str) -> Column {
    Column::Attribute(name.into(), SearchAttributeType::Keyword)
}

/// A filter for the runs that closed with `status` and are marked as failed or timed out. It
/// excludes the runs of recurring work, whose schedule or cron reports their failures until a run
/// succeeds. Runs that match `orphans` are included anyway, because their schedule was deleted.
fn ended(status: WorkflowExecutionStatus, orphans: Option<Filter>) -> Filter {
    let single = Filter::IsNull(Column::Attribute(CRON.into(), SearchAttributeType::Bool));
    let name = match status {
        WorkflowExecutionStatus::TimedOut => "TimedOut",
        _ => "Failed",
    };
    Filter::And(vec![
        Filter::Not(Box::new(open())),
        status_is(status),
        text_is(attribute(PROBLEM), name.to_owned()),
        match orphans {
            Some(orphans) => Filter::Or(vec![single, orphans]),
            None => single,
        },
    ])
}

fn columns() -> [Column; 4] {
    let attributes = [PROBLEM, PROBLEM_ACTIVITY, PROBLEM_ERROR].map(attribute);
    let [problem, activity, error] = attributes;
    [Column::WorkflowType, problem, activity, error]
}

/// The run that is shown as the example of a group of runs with the same problem.
pub(super) struct Example {
    pub(super) execution: WorkflowExecution,
    /// The run's start time or close time, whichever the group was sorted by to select the example.
    pub(super) time: Timestamp,
    /// For a function run, the original text of its error. It is empty for a workflow, whose index
    /// row stores only the error's fingerprint.
    pub(super) function_error: String,
}

/// One group in the result of a grouped count. `values` has the value of each grouping column, from
/// which a filter for the group's runs can be built.
pub(super) struct Counted {
    pub(super) group: Group,
    values: Vec<(Column, Value)>,
}

impl Counted {
    fn new(columns: &[Column], values: Vec<Value>, count: u64) -> Self {
        let values: Vec<_> = columns.iter().cloned().zip(values).collect();
        let text = |column| match values.iter().find(|(its, _)| *its == column) {
            Some((_, Value::Text(text))) => text.to_string(),
            _ => String::new(),
        };
        let [workflow_type, problem, activity, error] = self::columns().map(text);
        Self {
            group: Group {
                workflow_type,
                problem,
                activity,
                error,
                stored_errors: Vec::new(),
                count,
            },
            values,
        }
    }

    /// Returns a filter for the runs that belong to this group and also match `also`.
    pub(super) fn filter(&self, also: Filter) -> Filter {
        let stored = &self.group.stored_errors;
        let parts = self.values.iter().cloned().map(|(column, value)| match value {
            _ if !stored.is_empty() && column == attribute(PROBLEM_ERROR) => {
                Filter::In { column, values: stored.iter().cloned().map(Value::Text).collect() }
            }
            Value::Null => Filter::IsNull(column),
            value => Filter::Compare { column, op: Comparison::Eq, value },
        });
        Filter::And(parts.chain([also]).collect())
    }
}

/// Merges the groups whose stored errors normalize to the same fingerprint, and sorts the largest
/// first. Rows written by earlier releases have fingerprints that still contain addresses.
/// `stored_errors` keeps the stored values for filters, unless they equal the fingerprint.
fn by_form(groups: Vec<Counted>) -> Vec<Counted> {
    let (mut joined, mut places) = (Vec::<Counted>::new(), BTreeMap::new());
    for mut counted in groups {
        let Group { workflow_type, problem, activity, error, count, .. } = counted.group.clone();
        let form = text::updated_fingerprint(&error);
        let place =
            *places.entry((workflow_type, problem, activity, form.clone())).or_insert(joined.len());
        if place == joined.len() {
            (counted.group.error, counted.group.count) = (form, 0);
            joined.push(counted);
        }
        joined[place].group.count += count;
        joined[place].group.stored_errors.push(error);
    }
    for Counted { group, .. } in &mut joined {
        group.stored_errors.sort();
        if group.stored_errors == [group.error.as_str()] {
            group.stored_errors.clear();
        }
    }
    joined.sort_by_key(|counted| std::cmp::Reverse(counted.group.count));
    joined
}

/// Interleaves the groups round-robin by workflow type: the first group of every type, then the
/// second of every type, and so on. The sort is stable.
fn take_turns(groups: Vec<Counted>) -> Vec<Counted> {
    let mut turns = BTreeMap::<String, usize>::new();
    let with_turn = |counted: Counted| {
        let turn = turns.entry(counted.group.workflow_type.clone()).or_default();
        *turn += 1;
        (*turn, counted)
    };
    let mut groups: Vec<_> = groups.into_iter().map(with_turn).collect();
    groups.sort_by_key(|(turn, _)| *turn);
    groups.into_iter().map(|(_, counted)| counted).collect()
}

impl Diagnosis<'_> {
    /// Searches for the problems of one kind. `max` bounds the work: only this many groups of stuck
    /// runs get an example, and the search for new failures stops when it has found more than
    /// `max`. Recurring work is always listed in full.
    pub(crate) async fn search(
        self,
        kind: ProblemKind,
        server: &ExplainContext,
        max: usize,
    ) -> Result<Problems, WireError> {
        let new_failures = |status: WorkflowExecutionStatus| async move {
            let recent = closed_recently(status, server.now);
            let orphans = orphans(&*self.frontend.node.store, self.namespace.id, recent).await?;
            let ended = ended(status, orphans.filter);
            let found = self.new_failures(status, ended, server.now, max, kind).await?;
            Ok(Problems { is_complete: found.is_complete && orphans.is_complete, ..found })
        };
        match kind {
            ProblemKind::Stuck => self.stuck(server, max).await,
            ProblemKind::Failed => new_failures(WorkflowExecutionStatus::Failed).await,
            ProblemKind::TimedOut => new_failures(WorkflowExecutionStatus::TimedOut).await,
            ProblemKind::Schedules => self.recurring_problems(server.now).await,
            ProblemKind::StuckFunctions => {
                let (apps, mut found) =
                    (self.unreachable_apps(max).await?, self.function_problems(server, max).await?);
                found.listed.splice(0..0, apps.listed);
                Ok(Problems { is_complete: found.is_complete && apps.is_complete, ..found })
            }
            ProblemKind::FailedFunctions => {
                let mut found =
                    self.failed_functions(WorkflowExecutionStatus::Failed, server.now, max).await?;
                let timed_out = self
                    .failed_functions(WorkflowExecutionStatus::Canceled, server.now, max)
                    .await?;
                found.listed.extend(timed_out.listed);
                Ok(Problems { is_complete: found.is_complete && timed_out.is_complete, ..found })
            }
            ProblemKind::JobQueues => {
                let JobProblems { problems, is_complete, changes_at } =
                    self.job_problems(server, max).await?;
                let listed = |problem| Listed { workflow_type: String::new(), problem };
                Ok(Problems {
                    listed: problems.into_iter().map(listed).collect(),
                    is_complete,
                    changes_at,
                })
            }
        }
    }

    /// Finds the new errors of function runs that closed with `status`. A run that times out is
    /// stored as canceled, so `Canceled` finds the timeouts. Other canceled runs have no problem
    /// attribute, and do not match.
    async fn failed_functions(
        self,
        status: WorkflowExecutionStatus,
        now: Timestamp,
        max: usize,
    ) -> Result<Problems, WireError> {
        let ended = Filter::And(vec![kind_is(Kind::FunctionRun), ended(status, None)]);
        let mut found =
            self.new_failures(status, ended, now, max, ProblemKind::FailedFunctions).await?;
        for Listed { workflow_type, problem } in &mut found.listed {
            // A problem without a function id is a summary for too many distinct errors, which is
            // worded for workflows. Reword it for functions.
            if problem.function_id.is_empty() {
                *problem = problem::many_function_failures(workflow_type, problem.count);
            }
            if status == WorkflowExecutionStatus::Canceled {
                problem.set_reason(Reason::TimedOut);
            }
        }
        Ok(found)
    }

    async fn stuck(self, server: &ExplainContext, max: usize) -> Result<Problems, WireError> {
        let (groups, mut problems) = self.groups(stuck()).await?;
        for (index, counted) in groups.iter().enumerate() {
            let mut oldest = None;
            if index < max
                && let Some(Example { execution, .. }) =
                    self.first(counted.filter(open()), Column::StartTime).await?
            {
                oldest = self.explained(&execution, server).await.map(|why| (execution, why));
            }
            problems.push(&counted.group, problem::stuck(&counted.group, oldest));
        }
        Ok(problems)
    }

    /// Explains the example workflow of a problem, without querying a worker. `None` if the
    /// workflow cannot be read, in which case the problem is listed without an explanation.
    pub(crate) async fn explained(
        self,
        example: &WorkflowExecution,
        server: &ExplainContext,
    ) -> Option<Explanation> {
        let asked = vec![(example.workflow_id.as_str(), example.run_id.parse().ok(), false)];
        self.workflows(asked, server, 1).await.pop()?.ok()
    }

    /// Lists one problem for each app that open function runs cannot reach. The index row of a
    /// function run stores the app as its task queue, and the function as its workflow type.
    async fn unreachable_apps(self, max: usize) -> Result<Problems, WireError> {
        let reason = camel(Reason::AppUnreachable.as_str_name(), "REASON_");
        let has_problem = text_is(attribute(PROBLEM), reason);
        let filter = Filter::And(vec![kind_is(Kind::FunctionRun), open(), has_problem]);
        let groups = self.count_by(&filter, &[Column::TaskQueue, Column::WorkflowType]).await?;
        let mut apps = BTreeMap::new();
        for Counted { group, values } in groups.iter().flatten() {
            if let Some((_, Value::Text(app))) = values.first() {
                // Choose the smallest function id, so that each search names the same function. An
                // alert is identified by the page that it links to, here the function's page.
                let (function, count) = apps.entry(app).or_insert((&group.workflow_type, 0));
                *function = (&group.workflow_type).min(function);
                *count += group.count;
            }
        }
        let mut listed = Vec::new();
        for (app, (function_id, count)) in apps.iter().take(max + 1) {
            let mut problem = problem::unreachable_app(app, function_id, *count);
            let of_app =
                Filter::And(vec![filter.clone(), text_is(Column::TaskQueue, (*app).clone())]);
            if let Some(oldest) = self.first(of_app, Column::StartTime).await? {
                problem.since = self.stuck_since(oldest.execution.workflow_id).await;
                problem.error_text = oldest.function_error;
            }
            listed.push(Listed { workflow_type: String::new(), problem });
        }
        let is_complete = groups.is_some() && apps.len() <= max;
        Ok(Problems { listed, is_complete, changes_at: None })
    }

    /// Since when a function run is stuck. It asks through the API, because another node may own
    /// the run.
    async fn stuck_since(self, function_run_id: String) -> Option<proto::Timestamp> {
        let namespace = self.namespace.name.to_string();
        let request = ExplainExecutionRequest { namespace, function_run_id, ..Default::default() };
        own_call::call(self.frontend, request).await.ok()?.explanation?.since
    }

    /// Lists the errors that are new: among the retained runs that match `ended`, the error first
    /// occurred within the last day (`RECENT_FOR`). Errors marked as expected are skipped, and so
    /// are failures that need no more attention because the runs were rerun or reset.
    async fn new_failures(
        self,
        status: WorkflowExecutionStatus,
        ended: Filter,
        now: Timestamp,
        max: usize,
        kind: ProblemKind,
    ) -> Result<Problems, WireError> {
        let recent = Filter::And(vec![ended.clone(), closed_recently(status, now)]);
        let (mut groups, mut problems) = match kind {
            // Group function runs only by function and error. The problem and activity attributes
            // are the same for all of them, and each grouping attribute costs a lookup per run.
            ProblemKind::FailedFunctions => {
                self.groups_by(recent.clone(), &[Column::WorkflowType]).await?
            }
            _ => self.groups(recent.clone()).await?,
        };
        // Ignore runs that are still stored although their retention has ended. Otherwise such an
        // old failure would keep an error that returns from counting as new.
        let value = Value::Int(now.before(self.namespace.retention.max(RECENT_FOR)).0);
        let is_retained = Filter::Compare { column: Column::CloseTime, op: Comparison::Ge, value };
        let ended = Filter::And(vec![ended, is_retained]);
        groups.retain(|it| !self.is_expected(kind, &it.group));
        for (index, counted) in groups.iter().enumerate() {
            if index == EXAMINED_MAX || problems.listed.len() > max {
                problems.is_complete = false;
                break;
            }
            let group = &counted.group;
            let first = self.first(counted.filter(ended.clone()), Column::CloseTime).await?;
            let Some(first) = first.filter(|first| first.time >= now.before(RECENT_FOR)) else {
                continue;
            };
            let problem = match kind {
                ProblemKind::FailedFunctions => {
                    match self.undone_count(&counted.filter(recent.clone()), group.count).await? {
                        0 => continue,
                        count => {
                            let group = Group { count, ..group.clone() };
                            let problem = problem::new_function_failure(
                                &group,
                                (first.execution, first.time),
                            );
                            Problem { error_text: first.function_error, ..problem }
                        }
                    }
                }
                _ => match self.first_latest(&counted.filter(recent.clone())).await? {
                    Some(example) => problem::new_failure(group, (example, first.time)),
                    None => continue,
                },
            };
            let error_key = expected::key_of(&work_type_of(kind, group), &group.error);
            problems.push(group, Problem { error_key, ..problem });
        }
        Ok(problems)
    }

    /// Picks the example for the failed runs that match `filter`: the earliest run that is still
    /// the current run of its workflow id, or else the last run scanned. `None` if all runs are
    /// superseded and the last one was reset (or continued, which is a reset), so that no action is
    /// left. A retry or a new start under the same id does not count as a repair.
    async fn first_latest(self, filter: &Filter) -> Result<Option<WorkflowExecution>, WireError> {
        let order = [OrderBy { column: Column::CloseTime, descending: false }];
        let (store, mut after, mut last) = (&self.frontend.node.store, None::<Vec<u8>>, None);
        // The first row is usually a current run, so begin with a page of one row.
        for size in [1].into_iter().chain([UNDONE_PAGE; UNDONE_PAGES_MAX]) {
            let page =
                store.list(self.namespace.id, filter, &order, after.as_deref(), size).await?;
            let latest = page.rows.iter().find(|(_, row)| row.current);
            last = latest.or(page.rows.last()).map(|(key, _)| execution_of(key)).or(last);
            if latest.is_some() {
                break;
            }
            after = page.next;
            if after.is_none() {
                return Ok(if self.is_reset(last.clone()).await { None } else { last });
            }
        }
        Ok(last)
    }

    async fn is_reset(self, execution: Option<WorkflowExecution>) -> bool {
        let namespace = self.namespace.name.to_string();
        let request = DescribeWorkflowExecutionRequest { namespace, execution };
        let described = own_call::call(self.frontend, request).await.unwrap_or_default();
        described.workflow_extended_info.is_some_and(|it| !it.reset_run_id.is_empty())
    }

    fn is_expected(self, kind: ProblemKind, group: &Group) -> bool {
        let all = &self.frontend.node.expected_errors;
        all.of(self.namespace.id, &work_type_of(kind, group)).contains(&group.error)
    }

    /// Groups the runs that match `filter` by type, problem, activity and error, interleaved by
    /// [`take_turns`]. If the store refuses that many groups, the types with too many distinct
    /// errors are returned as summary problems in the second value, so that they do not hide the
    /// other types. That value is then marked as incomplete.
    pub(super) async fn groups(
        self,
        filter: Filter,
    ) -> Result<(Vec<Counted>, Problems), WireError> {
        let [by_activity @ .., _] = columns();
        self.groups_by(filter, &by_activity).await
    }

    /// Like [`Self::groups`], but groups by `columns` and the error.
    async fn groups_by(
        self,
        filter: Filter,
        columns: &[Column],
    ) -> Result<(Vec<Counted>, Problems), WireError> {
        let by_error = [columns, &[attribute(PROBLEM_ERROR)]].concat();
        if let Some(groups) = self.count_by(&filter, &by_error).await? {
            return Ok((
                take_turns(by_form(groups)),
                Problems { is_complete: true, ..Problems::default() },
            ));
        }
        let (mut groups, mut problems) = (Vec::new(), Problems::default());
        if let Some(coarse) = self.count_by(&filter, columns).await? {
            for counted in coarse.iter().take(SPLIT_MAX) {
                match self.count_by(&counted.filter(filter.clone()), &by_error).await? {
                    Some(errors) if errors.len() <= ERRORS_MAX => groups.extend(errors),
                    _ => problems.push(&counted.group, problem::many_errors(&counted.group)),
                }
            }
        } else {
            let coarse = self.count_by(&filter, &[attribute(PROBLEM)]).await?;
            for counted in coarse.iter().flatten() {
                problems.push(&counted.group, problem::many_types(&counted.group));
            }
        }
        Ok((take_turns(by_form(groups)), problems))
    }

    /// Counts the runs that match `filter`, grouped by `columns`, with the largest group first.
    /// `None` if the store refuses the query because there are too many groups.
    async fn count_by(
        self,
        filter: &Filter,
        columns: &[Column],
    ) -> Result<Option<Vec<Counted>>, WireError> {
        let store = &*self.frontend.node.store;
        let counted = count_groups(store, self.namespace.id, filter, columns).await?;
        Ok(counted.map(|mut counted| {
            counted.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
            counted
                .into_iter()
                .map(|(values, count)| Counted::new(columns, values, count))
                .collect()
        }))
    }

    /// Returns the earliest run that matches `filter`, ordered by the column `by`, which is the
    /// start time or the close time. `None` if no run matches.
    pub(super) async fn first(
        self,
        filter: Filter,
        by: Column,
    ) -> Result<Option<Example>, WireError> {
        let order = [OrderBy { column: by.clone(), descending: false }];
        let store = &self.frontend.node.store;
        let page = store.list(self.namespace.id, &filter, &order, None, 1).await?;
        Ok(page.rows.into_iter().next().map(|(key, row)| {
            let at = if by == Column::CloseTime { row.close_time } else { None };
            Example {
                execution: execution_of(&key),
                time: Timestamp(at.unwrap_or(row.start_time)),
                function_error: listed::Listed::of_memo(&row.memo).unwrap_or_default().error,
            }
        }))
    }
}
