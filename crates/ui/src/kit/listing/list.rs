//! What a list shows: everything that its address says.

use super::filter::{self, Filter};
use crate::kit::values::Values;

/// The filter that hides child workflows.
pub(crate) const NO_CHILDREN: &str = "ParentWorkflowId IS NULL";
/// Each heading has a link with all columns, so the page grows with the square of their number.
const COLUMNS_MAX: usize = 50;
/// The highest number of a page that an address may have.
const PAGE_MAX: usize = 1_000_000;
/// The number of earlier pages that an address keeps, for "Newer".
const PAGES_MAX: usize = 8;

/// The column by which a list is sorted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sort {
    pub column: String,
    pub descending: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct List {
    /// The visitor's filter, as it was typed.
    pub query: String,
    /// `None` for the server's own order: open ones first, then the latest.
    pub sort: Option<Sort>,
    /// Whether the visitor waits for this order, however long it takes.
    pub waits_for_sort: bool,
    /// Names of search attributes.
    pub columns: Vec<String>,
    /// Whether child workflows are shown, too.
    pub children: bool,
    /// The tokens of the latest pages up to this one. Empty for the first page.
    pub tokens: Vec<String>,
    /// How many pages come before this one.
    pub page: usize,
}

impl List {
    pub(crate) fn read(values: &Values) -> Self {
        let sort = Some(values.get("sort")).filter(|sort| !sort.is_empty()).map(|sort| {
            let column = sort.strip_prefix('-');
            Sort { column: column.unwrap_or(sort).to_owned(), descending: column.is_some() }
        });
        let mut columns: Vec<String> = Vec::new();
        for column in values.all("column").filter(|column| !column.is_empty()) {
            if columns.len() < COLUMNS_MAX && !columns.iter().any(|other| other == column) {
                columns.push(column.to_owned());
            }
        }
        let tokens: Vec<String> = values.all("after").map(str::to_owned).collect();
        let page = values.get("page").parse().unwrap_or(tokens.len()).max(tokens.len());
        let page = if tokens.is_empty() { 0 } else { page.min(PAGE_MAX) };
        Self {
            query: values.get("query").to_owned(),
            sort,
            waits_for_sort: values.has("wait"),
            columns,
            children: values.has("children"),
            tokens,
            page,
        }
    }

    /// The values of the address, without the page.
    pub(crate) fn values(&self) -> Values {
        let sort = self.sort.as_ref().map_or_else(String::new, |sort| {
            let sign = if sort.descending { "-" } else { "" };
            format!("{sign}{}", sort.column)
        });
        let values = Values::default().with("query", &*self.query).with("sort", sort);
        let values = values.with("wait", if self.waits_for_sort { "1" } else { "" });
        let values = values.with("children", if self.children { "1" } else { "" });
        self.columns.iter().fold(values, |values, column| values.with("column", column))
    }

    /// The address of this page of the list. `path` is that of the first page.
    pub(crate) fn address(&self, path: &str) -> String {
        let page = if self.page > 0 { self.page.to_string() } else { String::new() };
        let values =
            self.tokens.iter().fold(self.values(), |values, token| values.with("after", token));
        values.with("page", page).after(path)
    }

    /// The list with another filter, from its beginning.
    #[must_use]
    pub(crate) fn filtered(&self, filter: &Filter) -> Self {
        Self { query: filter.text(), ..self.first_page() }
    }

    #[must_use]
    pub(crate) fn first_page(&self) -> Self {
        Self { tokens: Vec::new(), page: 0, ..self.clone() }
    }

    /// Sorted by a column; by the same column again, the other way round.
    #[must_use]
    pub(crate) fn sorted(&self, column: &str, descending: bool) -> Self {
        let descending = match &self.sort {
            Some(sort) if sort.column == column => !sort.descending,
            _ => descending,
        };
        let filter = Filter::read(&self.query);
        let query =
            if filter.order.is_empty() { self.query.clone() } else { filter.conditions_text() };
        let sort = Some(Sort { column: column.to_owned(), descending });
        Self { query, sort, ..self.first_page() }
    }

    /// With one column more, or less if it is there.
    #[must_use]
    pub(crate) fn toggled(&self, column: &str) -> Self {
        let mut other = self.clone();
        match other.columns.iter().position(|name| name == column) {
            Some(index) => {
                other.columns.remove(index);
            }
            None => other.columns.push(column.to_owned()),
        }
        other
    }

    #[must_use]
    pub(crate) fn older(&self, token: String) -> Self {
        let mut tokens = self.tokens.clone();
        tokens.push(token);
        tokens.drain(..tokens.len().saturating_sub(PAGES_MAX));
        Self { tokens, page: self.page + 1, ..self.clone() }
    }

    /// The page before this one; the first page if the address has forgotten it.
    pub(crate) fn newer(&self) -> Option<Self> {
        let (_, earlier) = self.tokens.split_last()?;
        let page = if earlier.is_empty() { 0 } else { self.page - 1 };
        Some(Self { tokens: earlier.to_vec(), page, ..self.clone() })
    }

    /// Whether the list leaves out child workflows. A filter that names a workflow or its relatives means them.
    pub(crate) fn hides_children(&self) -> bool {
        const RELATIONS: [&str; 7] = [
            "WorkflowId",
            "RunId",
            "ParentWorkflowId",
            "ParentRunId",
            "RootWorkflowId",
            "RootRunId",
            "TemporalNamespaceDivision",
        ];
        // These find a child that has a problem, but not its parent.
        const PROBLEMS: [&str; 5] = [
            "SteadfastStuck",
            "SteadfastProblem",
            "SteadfastProblemActivity",
            "SteadfastProblemError",
            "SteadfastProblemQueue",
        ];
        let filter = Filter::read(&self.query);
        !self.children && !filter.names_any(&RELATIONS) && !filter.names_any(&PROBLEMS)
    }

    /// The conditions for the server.
    pub(crate) fn conditions(&self) -> String {
        let filter = Filter::read(&self.query);
        if !self.hides_children() {
            return filter.conditions_text();
        }
        filter.and(NO_CHILDREN).conditions_text()
    }

    /// The conditions and the order for the server.
    pub(crate) fn request(&self) -> String {
        let written = Filter::read(&self.query).order;
        let order = match &self.sort {
            _ if !written.is_empty() => written,
            None => String::new(),
            Some(sort) => {
                let direction = if sort.descending { " DESC" } else { "" };
                format!("ORDER BY {}{direction}", filter::name(&sort.column))
            }
        };
        format!("{} {order}", self.conditions()).trim().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(query: &str) -> List {
        List { query: query.to_owned(), ..List::default() }
    }

    #[test]
    fn the_address_says_everything() {
        let list = List {
            waits_for_sort: true,
            query: "A = 'x&y'".to_owned(),
            sort: Some(Sort { column: "StartTime".to_owned(), descending: true }),
            columns: vec!["Country".to_owned(), "My Key".to_owned()],
            children: true,
            tokens: vec!["a1".to_owned()],
            page: 1,
        };
        let address = list.address("/w");
        assert_eq!(
            address,
            "/w?query=A%20%3D%20%27x%26y%27&sort=-StartTime&wait=1&children=1&column=Country&column=My%20Key&after=a1&page=1"
        );
        let values = list.values().with("after", "a1").with("page", "1");
        assert_eq!(List::read(&values), list);
    }

    #[test]
    fn pages_lead_back_to_the_first() {
        let mut here = list("");
        for page in 0..20 {
            here = here.older(format!("t{page}"));
        }
        assert_eq!((here.page, here.tokens.len()), (20, 8));
        let newer = here.newer().unwrap_or_default();
        assert_eq!((newer.page, newer.tokens.last().map(String::as_str)), (19, Some("t18")));
        let first = std::iter::successors(Some(here), List::newer).last().unwrap_or_default();
        assert_eq!(first, list(""));
    }

    #[test]
    fn children_are_hidden_unless_the_filter_names_relatives() {
        assert_eq!(list("").request(), "ParentWorkflowId IS NULL");
        assert_eq!(
            list("A = 1 OR B = 2").request(),
            "(A = 1 OR B = 2) AND ParentWorkflowId IS NULL"
        );
        assert_eq!(list("WorkflowId = 'x'").request(), "WorkflowId = 'x'");
        assert_eq!(
            list("A = 'WorkflowId'").request(),
            "A = 'WorkflowId' AND ParentWorkflowId IS NULL"
        );
    }

    #[test]
    fn headings_sort_and_replace_a_written_order() {
        let sorted = list("A = 1 ORDER BY B").sorted("StartTime", true);
        assert_eq!(sorted.request(), "A = 1 AND ParentWorkflowId IS NULL ORDER BY StartTime DESC");
        assert_eq!(sorted.sorted("StartTime", true).sort.map(|sort| sort.descending), Some(false));
        assert_eq!(
            list("A = 1 ORDER BY B").request(),
            "A = 1 AND ParentWorkflowId IS NULL ORDER BY B"
        );
    }
}
