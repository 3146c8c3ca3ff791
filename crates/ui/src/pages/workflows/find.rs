//! The search box: takes any id, the beginning of one, or a filter.

use proto::steadfast::api::v1::{DescribeEventRequest, ExplainExecutionRequest};
use proto::temporal::api::workflowservice::v1::ListWorkflowExecutionsRequest;

use crate::component::workflow_address;
use crate::listing::filter::{looks_like_filter, quoted};
use crate::listing::list::List;
use crate::pages::workflow::load;
use crate::pages::workflow::target::Target;
use crate::pages::{activities, schedules};
use crate::view::View;

/// The page that a search leads to.
pub(super) async fn find(view: &View, text: &str) -> String {
    let text = text.trim();
    let workflows = view.link(["workflows"]);
    if text.is_empty() {
        return workflows;
    }
    let (workflow, run, activity, schedule, job_queue, by_ulid) = tokio::join!(
        workflow(view, text),
        run(view, text),
        activity(view, text),
        schedule(view, text),
        job_queue(view, text),
        event_or_function_run(view, text)
    );
    if let Some(found) = workflow.or(run).or(activity).or(schedule).or(job_queue).or(by_ulid) {
        return found;
    }
    let query = match looks_like_filter(text) {
        true => text.to_owned(),
        false => format!("WorkflowId STARTS_WITH {}", quoted(text)),
    };
    List { query, ..List::default() }.address(&workflows)
}

async fn workflow(view: &View, id: &str) -> Option<String> {
    let target = Target { id: id.to_owned(), run_id: String::new() };
    load::describe(view, &target).await.ok()?;
    Some(target.address(view))
}

async fn run(view: &View, id: &str) -> Option<String> {
    let is_uuid = id.len() == 36
        && id.chars().all(|character| character.is_ascii_hexdigit() || character == '-');
    if !is_uuid {
        return None;
    }
    let request = ListWorkflowExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: 1,
        query: format!("RunId = {}", quoted(&id.to_lowercase())),
        ..Default::default()
    };
    let found = view.call(request).await.ok()?.executions.into_iter().next()?.execution?;
    Some(workflow_address(view, &found.workflow_id, &found.run_id))
}

async fn activity(view: &View, id: &str) -> Option<String> {
    activities::describe(view, id, "", false).await?;
    Some(view.link(["activities", id]))
}

async fn job_queue(view: &View, name: &str) -> Option<String> {
    view.explain(ExplainExecutionRequest { job_queue: name.to_owned(), ..Default::default() })
        .await?;
    Some(view.link(["job-queues", name]))
}

async fn event_or_function_run(view: &View, id: &str) -> Option<String> {
    const ULID_LENGTH: usize = 26;
    if id.len() != ULID_LENGTH {
        return None;
    }
    let event = DescribeEventRequest { namespace: view.namespace.clone(), id: id.to_owned() };
    if view.call(event).await.is_ok() {
        return Some(view.link(["events", id]));
    }
    view.explain(ExplainExecutionRequest { function_run_id: id.to_owned(), ..Default::default() })
        .await?;
    Some(view.link(["function-runs", id]))
}

async fn schedule(view: &View, id: &str) -> Option<String> {
    schedules::describe(view, id).await.ok()?;
    Some(view.link(["schedules", id]))
}
