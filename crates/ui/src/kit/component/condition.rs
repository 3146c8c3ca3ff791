//! The style of a condition on every page: its class, icon and word.

use std::collections::HashMap;

use maud::{Html, ToHtml, html};
use proto::steadfast::api::v1::{Condition, SummarizeWorkflowsRequest};
use proto::temporal::api::common::v1::WorkflowExecution;

use super::icon;
use crate::kit::view::View;

pub(crate) struct Style {
    pub class: &'static str,
    pub icon: &'static str,
    pub word: &'static str,
}

pub(crate) fn style(condition: Condition) -> Style {
    let (class, icon, word) = match condition {
        Condition::Unspecified | Condition::Running => ("is-run", "s-run", "Running"),
        Condition::Waiting => ("is-off", "s-wait", "Waiting"),
        Condition::Retrying => ("is-warn", "s-retry", "Retrying"),
        Condition::Stuck => ("is-warn", "s-stuck", "Stuck"),
        Condition::Paused => ("is-off", "s-pause", "Paused"),
        Condition::Completed => ("is-ok", "s-ok", "Completed"),
        Condition::Failed => ("is-bad", "s-bad", "Failed"),
        Condition::TimedOut => ("is-bad", "s-late", "Timed out"),
        Condition::Canceled => ("is-off", "s-cancel", "Canceled"),
        Condition::Terminated => ("is-off", "s-term", "Terminated"),
        Condition::ContinuedAsNew => ("is-off", "s-next", "Continued as new"),
    };
    Style { class, icon, word }
}

/// A state: a shape and a word.
pub(crate) fn st(style: &Style, word: impl ToHtml) -> Html {
    html! { span class={ "st " (style.class) } { (icon(style.icon)) (word) } }
}

/// A condition with its own word.
pub(crate) fn shown(condition: Condition) -> Html {
    let style = style(condition);
    st(&style, style.word)
}

/// What a status of the API says, if nothing more is known. Takes the name that the status has in filters, such as
/// `TimedOut`, or in the API's definition, such as `WORKFLOW_EXECUTION_STATUS_TIMED_OUT`.
pub(crate) fn of_status(name: &str) -> Condition {
    const OTHERS: [Condition; 7] = [
        Condition::Paused,
        Condition::Completed,
        Condition::Failed,
        Condition::TimedOut,
        Condition::Canceled,
        Condition::Terminated,
        Condition::ContinuedAsNew,
    ];
    let name = name.rsplit("_STATUS_").next().unwrap_or(name).replace('_', "");
    let is_named =
        |condition: &Condition| style(*condition).word.replace(' ', "").eq_ignore_ascii_case(&name);
    OTHERS.into_iter().find(is_named).unwrap_or(Condition::Running)
}

/// How things stand with some workflows. Their status does not say whether they are stuck.
pub(crate) struct Conditions(HashMap<String, Condition>);

impl Conditions {
    pub(crate) async fn read(view: &View, executions: Vec<WorkflowExecution>) -> Self {
        let run_ids: Vec<_> = executions.iter().map(|run| run.run_id.clone()).collect();
        let request = SummarizeWorkflowsRequest { namespace: view.namespace.clone(), executions };
        let found = view.call(request).await.unwrap_or_default().summaries;
        Self(run_ids.into_iter().zip(found.iter().map(|summary| summary.condition())).collect())
    }

    /// The condition of a run, or what its status says if the server gave none.
    pub(crate) fn of(&self, run_id: &str, status: &str) -> Condition {
        let known = self.0.get(run_id).filter(|known| **known != Condition::Unspecified);
        known.copied().unwrap_or_else(|| of_status(status))
    }
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::enums::v1::{ActivityExecutionStatus, WorkflowExecutionStatus};

    use super::*;

    #[test]
    fn every_status_is_a_condition() {
        for (name, condition) in [
            (WorkflowExecutionStatus::ContinuedAsNew.as_str_name(), Condition::ContinuedAsNew),
            (WorkflowExecutionStatus::Unspecified.as_str_name(), Condition::Running),
            (ActivityExecutionStatus::TimedOut.as_str_name(), Condition::TimedOut),
            ("TimedOut", Condition::TimedOut),
            ("Running", Condition::Running),
        ] {
            assert_eq!(of_status(name), condition, "{name}");
        }
    }
}
