//! How many workflows there are by status.

use crate::kit::component::{condition, payload};
use crate::kit::listing::filter::Filter;
use crate::kit::listing::list::List;
use crate::kit::listing::{self, STUCK, count_of, status_tab};
use crate::kit::view::View;
use crate::kit::words::number;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::workflowservice::v1::CountWorkflowExecutionsRequest;

const STATUS: &str = "ExecutionStatus";
/// The table of counts does not know about parents, so without children the server must read each row.
const EXACT_MAX: i64 = 20_000;

/// The statuses, as filters name them.
pub(super) const STATUSES: [&str; 8] = [
    "Running",
    "Paused",
    "Completed",
    "Failed",
    "TimedOut",
    "Canceled",
    "Terminated",
    "ContinuedAsNew",
];

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    /// The names of statuses, and how many workflows have each.
    by_status: Vec<(String, i64)>,
    stuck: Option<i64>,
    /// Child workflows are counted, although the list does not show them.
    pub(super) with_children: bool,
}

impl Counts {
    /// Counts what the list shows, for all statuses. `None` if it would take too long.
    pub(super) async fn read(view: &View, list: &List) -> Option<Self> {
        let all =
            List { query: without_status(&list.query).text(), children: true, ..list.clone() };
        let fewer = List { children: list.children, ..all.clone() };
        let stuck = fewer.filtered(&Filter::read(&fewer.query).and(STUCK)).conditions();
        let stuck = async {
            match all.query.is_empty() {
                true => view.known_problems().await.map(|found| found.stuck_count),
                false => count(view, stuck).await,
            }
        };
        let (groups, stuck) = tokio::join!(by_status(view, all.conditions()), stuck);
        let groups = groups?;
        let total: i64 = groups.iter().map(|(_, count)| count).sum();
        if !fewer.hides_children() {
            return Some(Self { by_status: groups, stuck, with_children: false });
        }
        let exact =
            if total <= EXACT_MAX { by_status(view, fewer.conditions()).await } else { None };
        let with_children = exact.is_none() && total > 0;
        Some(Self { by_status: exact.unwrap_or(groups), stuck, with_children })
    }

    /// How many of the present status the list has.
    pub(super) fn total(&self, list: &List) -> Option<i64> {
        let filter = Filter::read(&list.query);
        let removed = filter.conditions.len() - without_status(&list.query).conditions.len();
        match (removed, current(&filter)) {
            (0, _) => Some(self.by_status.iter().map(|(_, count)| count).sum()),
            (1, Some(STUCK)) => self.stuck,
            (1, Some(status)) => Some(count_of(&self.by_status, status)),
            _ => None,
        }
    }
}

/// The filter without the status that a tab has added.
pub(super) fn without_status(query: &str) -> Filter {
    let mut filter = Filter::read(query).without_attribute(STATUS);
    filter.conditions.retain(|condition| condition != STUCK);
    filter
}

/// The status to which the filter limits the list.
fn current(filter: &Filter) -> Option<&'static str> {
    let value = filter.value_of(STATUS);
    let status = STATUSES.into_iter().find(|name| Some(*name) == value.as_deref());
    let is_stuck = || filter.conditions.iter().any(|condition| condition == STUCK);
    status.or_else(|| is_stuck().then_some(STUCK))
}

fn status_is(name: &str) -> String {
    format!("{STATUS} = '{name}'")
}

/// Counts workflows by status.
async fn by_status(view: &View, conditions: String) -> Option<Vec<(String, i64)>> {
    groups(view, &conditions, STATUS).await
}

/// Counts workflows by an attribute. `None` if it takes too long, or the server refuses the filter.
pub(crate) async fn groups(view: &View, conditions: &str, by: &str) -> Option<Vec<(String, i64)>> {
    let query = format!("{conditions} GROUP BY {by}");
    let request = CountWorkflowExecutionsRequest { namespace: view.namespace.clone(), query };
    let counted = view.in_time(view.call(request)).await?.ok()?;
    let groups = counted.groups.iter().filter_map(|group| {
        let value = group.group_values.first()?;
        Some((payload::string(value)?, group.count))
    });
    Some(groups.collect())
}

/// Counts workflows. `None` if it takes too long, or the server refuses the filter.
pub(crate) async fn count(view: &View, query: String) -> Option<i64> {
    view.in_time(listing::count(view, query)).await?.ok()
}

pub(super) fn tabs(path: &str, list: &List, counts: Option<&Counts>) -> Html {
    let filter = Filter::read(&list.query);
    let base = without_status(&list.query);
    let current = current(&filter);
    let address = |condition: &str| list.filtered(&base.and(condition)).address(path);
    let all = counts.map(|counts| counts.by_status.iter().map(|(_, count)| count).sum::<i64>());
    let title = counts.filter(|counts| counts.with_children).map(|_| "With child workflows");
    html! {
        nav.tabs aria-label="Status" id="counts" title=[title] data-live {
            a href=(list.filtered(&base).address(path)) aria-current=[current.is_none().then_some("page")] {
                "All" @if let Some(all) = all { " " (number(all)) }
            }
            @for name in STATUSES {
                @let count = counts.map(|counts| count_of(&counts.by_status, name));
                @if current == Some(name) || count.is_none_or(|count| count > 0) {
                    (status_tab(&address(&status_is(name)), condition::of_status(name), count, current == Some(name)))
                }
                @if name == "Running" {
                    @let stuck = counts.and_then(|counts| counts.stuck);
                    @if current == Some(STUCK) || stuck.is_some_and(|stuck| stuck > 0) {
                        (status_tab(&address(STUCK), Condition::Stuck, stuck, current == Some(STUCK)))
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_is_that_of_the_present_tab() {
        let by_status = vec![("Running".to_owned(), 3), ("Failed".to_owned(), 2)];
        let counts = Counts { by_status, stuck: Some(1), with_children: false };
        let total =
            |query: &str| counts.total(&List { query: query.to_owned(), ..List::default() });
        assert_eq!(total("A = 1"), Some(5));
        assert_eq!(total("A = 1 AND ExecutionStatus = 'Failed'"), Some(2));
        assert_eq!(total("ExecutionStatus='Completed'"), Some(0));
        assert_eq!(total(STUCK), Some(1));
        // Not a tab: the count by status does not say how many there are.
        assert_eq!(total("ExecutionStatus != 'Failed'"), None);
    }
}
