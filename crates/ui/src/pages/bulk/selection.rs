//! The executions that an action is for.

use std::collections::HashMap;

use crate::kit::api::Failure;
use crate::kit::component::{condition, payload};
use crate::kit::listing::STUCK;
use crate::kit::listing::filter::{Filter, quoted};
use crate::kit::values::{Values, as_submitted};
use crate::kit::view::View;
use crate::kit::words::{counted, number};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::workflowservice::v1::{
    CountActivityExecutionsRequest, CountWorkflowExecutionsRequest,
};

/// The names of the kinds of executions, as the address has them.
pub(crate) const WORKFLOWS: &str = "workflows";
pub(crate) const ACTIVITIES: &str = "activities";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Selection {
    /// [`WORKFLOWS`] or [`ACTIVITIES`].
    pub(super) about: &'static str,
    /// A filter for exactly these executions.
    pub(super) query: String,
    /// Whether they were selected one by one.
    pub(super) is_named: bool,
    /// Leaves out what has started since the visitor saw the number. Empty until then.
    pub(super) until: String,
}

impl Selection {
    /// What was selected in a list: some runs, or all that match.
    pub(super) fn read(values: &Values) -> Self {
        let about = if values.get("about") == ACTIVITIES { ACTIVITIES } else { WORKFLOWS };
        let runs = values.all("run").map(quoted).collect::<Vec<_>>();
        // Without any selection, it must not be all.
        let is_named = !values.has("all");
        let query = match is_named {
            true if runs.is_empty() => "RunId = ''".to_owned(),
            true => format!("RunId IN ({})", runs.join(", ")),
            false => values.get("query").to_owned(),
        };
        // The preview must count what the form will send.
        let query = as_submitted(&query);
        Self { about, query, is_named, until: values.get("until").to_owned() }
    }

    /// Only those that are still open, or all.
    pub(super) fn filter(&self, only_open: bool) -> String {
        let filter = Filter::read(&self.query);
        let filter = if only_open { filter.and("CloseTime IS NULL") } else { filter };
        let filter = match &*self.until {
            until if until.is_empty() || self.is_named => filter,
            until => filter.and(format!("StartTime <= {}", quoted(until))),
        };
        match filter.conditions_text() {
            // The server wants a filter, even for all.
            text if text.is_empty() => "RunId IS NOT NULL".to_owned(),
            text => text,
        }
    }

    /// "1 workflow", "212 activities".
    pub(super) fn counted(&self, count: i64) -> String {
        match (self.about == ACTIVITIES, count) {
            (false, _) => counted(count, "workflow"),
            (true, 1) => "1 activity".to_owned(),
            (true, _) => format!("{} activities", number(count)),
        }
    }
}

/// Executions that are alike, and how many there are.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub(super) struct Group {
    /// Empty for activities, which the server counts only by status.
    pub(super) kind: String,
    pub(super) condition: Condition,
    /// The activity that fails, and its error. Only for workflows that are stuck or have failed.
    pub(super) activity: String,
    pub(super) error: String,
    pub(super) count: i64,
}

/// To count by problems, the server must read each workflow.
const DETAILED_MAX: i64 = 20_000;

/// `by` has the attributes of a [`Group`] in their order.
async fn workflows(view: &View, filter: &str, by: &str) -> Result<Vec<Group>, Failure> {
    let (namespace, query) = (view.namespace.clone(), format!("{filter} GROUP BY {by}"));
    let found = view.call(CountWorkflowExecutionsRequest { namespace, query }).await?;
    let groups = found.groups.iter().map(|group| {
        let mut values = group.group_values.iter().map(payload::string);
        let mut next = || values.next().flatten().unwrap_or_default();
        let [kind, status, activity, error] = [next(), next(), next(), next()];
        Group {
            kind,
            condition: condition::of_status(&status),
            activity,
            error,
            count: group.count,
        }
    });
    Ok(groups.collect())
}

/// Gives the stuck workflows groups of their own. The total stays that of `all`.
fn split(all: Vec<Group>, stuck: &[Group]) -> Vec<Group> {
    let key = |group: &Group| Group { count: 0, ..group.clone() };
    let stuck: HashMap<_, _> = stuck.iter().map(|group| (key(group), group.count)).collect();
    let parts = all.into_iter().flat_map(|group| {
        let count = stuck.get(&key(&group)).map_or(0, |count| group.count.min(*count));
        [
            Group { condition: Condition::Stuck, count, ..group.clone() },
            Group { count: group.count - count, ..group },
        ]
    });
    parts.filter(|group| group.count > 0).collect()
}

/// Counts what an action affects. It is exact, however long it takes.
pub(super) async fn count(
    view: &View,
    selection: &Selection,
    only_open: bool,
) -> Result<Vec<Group>, Failure> {
    let filter = selection.filter(only_open);
    let by = "WorkflowType, ExecutionStatus";
    let mut groups = if selection.about == ACTIVITIES {
        let (namespace, query) =
            (view.namespace.clone(), format!("{filter} GROUP BY ExecutionStatus"));
        let found = view.call(CountActivityExecutionsRequest { namespace, query }).await?;
        let groups = found.groups.iter().filter_map(|group| {
            let status = payload::string(group.group_values.first()?)?;
            Some(Group {
                condition: condition::of_status(&status),
                count: group.count,
                ..Group::default()
            })
        });
        groups.collect()
    } else {
        workflows(view, &filter, by).await?
    };
    if selection.about == WORKFLOWS
        && groups.iter().map(|group| group.count).sum::<i64>() <= DETAILED_MAX
    {
        let by = format!("{by}, SteadfastProblemActivity, SteadfastProblemError");
        let stuck = Filter::read(&filter).and(STUCK).conditions_text();
        if let Ok(all) = workflows(view, &filter, &by).await {
            groups = split(all, &workflows(view, &stuck, &by).await.unwrap_or_default());
        }
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.count));
    Ok(groups)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selected_rows_are_a_filter() {
        let rows = Values::default().with("run", "a").with("run", "b").with("query", "X = 1");
        let selection = Selection::read(&rows);
        assert_eq!(selection.filter(true), "RunId IN ('a', 'b') AND CloseTime IS NULL");
        let all = Selection::read(&rows.clone().with("all", "1"));
        assert_eq!(all.filter(false), "X = 1");
        let seen = Selection::read(&rows.with("all", "1").with("until", "2026-12-24T10:00:00Z"));
        assert_eq!(seen.filter(false), "X = 1 AND StartTime <= '2026-12-24T10:00:00Z'");
        let nothing = Selection::read(&Values::default().with("query", "X = 1"));
        assert_eq!(nothing.filter(false), "RunId = ''");
        let everything = Selection::read(&Values::default().with("all", "1"));
        assert_eq!(everything.filter(false), "RunId IS NOT NULL");
    }

    #[test]
    fn stuck_workflows_are_counted_apart() {
        let running = |kind: &str, count| Group {
            kind: kind.to_owned(),
            condition: Condition::Running,
            count,
            ..Group::default()
        };
        let stuck = |kind, count| Group { condition: Condition::Stuck, ..running(kind, count) };
        let groups =
            split(vec![running("a", 5), running("b", 1)], &[running("a", 2), running("b", 2)]);
        assert_eq!(groups, [stuck("a", 2), running("a", 3), stuck("b", 1)]);
    }
}
