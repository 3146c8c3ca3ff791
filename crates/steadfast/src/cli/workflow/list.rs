//! Lists and searches the runs of workflows.

use engine::explain::problem::quoted;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::ListWorkflowExecutionsRequest;

use super::run::status_word;
use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::cli::json::{Json, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::words::{of_wire, rfc_3339};
use crate::config::workflow_command::{ListWorkflows, Status};

const PAGE_MAX: usize = 1000;

pub(super) async fn list(context: &Context<'_>, asked: &ListWorkflows) -> Result<()> {
    let (namespace, query) = (context.namespace.clone(), query(asked));
    let mut request = ListWorkflowExecutionsRequest { namespace, query, ..Default::default() };
    let mut listing = Listing::new(context, asked.limit);
    loop {
        request.page_size = listing.wanted().min(PAGE_MAX) as i32;
        let page = context.call(request.clone()).await?;
        listing.add(&page.executions)?;
        if page.next_page_token.is_empty() || listing.wanted() == 0 {
            return listing.end(!page.next_page_token.is_empty(), "No workflow matches.");
        }
        request.next_page_token = page.next_page_token;
    }
}

/// The list filter for all flags together.
fn query(asked: &ListWorkflows) -> String {
    let of_flags = [
        asked.status.map(condition),
        asked.workflow_type.as_ref().map(|name| format!("WorkflowType = {}", quoted(name))),
        asked.task_queue.as_ref().map(|name| format!("TaskQueue = {}", quoted(name))),
        asked.after.map(|time| format!("StartTime >= '{time}'")),
        asked.before.map(|time| format!("StartTime < '{time}'")),
    ];
    let of_flags = Vec::from_iter(of_flags.into_iter().flatten()).join(" AND ");
    match asked.query.as_deref().map(text::typed::plain_quotes) {
        None => of_flags,
        Some(query) if of_flags.is_empty() => query.into_owned(),
        Some(query) => match split_order(&query) {
            ("", order) => format!("{of_flags} {order}"),
            (conditions, order) => format!("({conditions}) AND {of_flags} {order}"),
        },
    }
}

/// The conditions of a query, and its `ORDER BY`. If a quote follows these words, they are part of a string.
fn split_order(query: &str) -> (&str, &str) {
    let start = query.to_ascii_lowercase().rfind("order by ");
    let start = start.filter(|start| !query[*start..].contains(['\'', '"']));
    let (conditions, order) = query.split_at(start.unwrap_or(query.len()));
    (conditions.trim(), order)
}

fn condition(status: Status) -> String {
    let name = match status {
        Status::Stuck => return "SteadfastStuck = true".to_owned(),
        Status::Running => "Running",
        Status::Paused => "Paused",
        Status::Completed => "Completed",
        Status::Failed => "Failed",
        Status::Canceled => "Canceled",
        Status::Terminated => "Terminated",
        Status::ContinuedAsNew => "ContinuedAsNew",
        Status::TimedOut => "TimedOut",
    };
    format!("ExecutionStatus = '{name}'")
}

impl Item for WorkflowExecutionInfo {
    const COLUMNS: &'static [Column] =
        &[Whole("ID"), Whole("STATUS"), Whole("STARTED"), Cut("TYPE"), Cut("QUEUE"), Cut("RUN")];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let execution = self.execution.clone().unwrap_or_default();
        vec![
            execution.workflow_id,
            status_word(self.status()),
            context.short_time(of_wire(self.start_time)),
            self.r#type.clone().unwrap_or_default().name,
            self.task_queue.clone(),
            execution.run_id,
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let execution = self.execution.clone().unwrap_or_default();
        object! {
            "id": execution.workflow_id, "runId": execution.run_id,
            "type": self.r#type.as_ref().map(|it| &it.name), "taskQueue": self.task_queue,
            "status": status_word(self.status()),
            "parentId": self.parent_execution.as_ref().map(|it| &it.workflow_id),
            "startedAt": rfc_3339(of_wire(self.start_time)),
            "finishedAt": rfc_3339(of_wire(self.close_time)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_no_condition() {
        assert_eq!(split_order("A = 'b' ORDER BY C"), ("A = 'b'", "ORDER BY C"));
        assert_eq!(split_order("A = 'order by c'"), ("A = 'order by c'", ""));
    }
}
