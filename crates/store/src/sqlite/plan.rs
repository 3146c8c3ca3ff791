//! Chooses the index from which a list or a count starts, by the conditions of the filter.
//!
//! SQLite's planner cannot know how many rows have a value. So the plan first counts the rows of an indexed condition,
//! up to a small limit. If there are few, the list starts from those, in whatever order. Otherwise it reads rows in its
//! order from the narrowest index that has that order, and skips those that do not match the filter.

use rusqlite::types::Value as SqlValue;
use rusqlite::{Connection, OptionalExtension, Statement, params_from_iter};
use uuid::Uuid;

use super::compile::{Sql, operand};
use super::row::unsigned;
use crate::sql::{OPEN, attribute_id, behind_prefix, operator};
use filter::{Column, Comparison, Filter, Kind, Value, words};

/// A list always starts from a condition with at most this many rows: to read and sort them takes 20 ms.
const FEW: u64 = 5000;
/// Without a narrow index, it starts from a condition with up to this many rows if these are few among all rows of the
/// namespace. Otherwise it might search a million rows for one page, which takes a second.
const FEW_AMONG_MANY: u64 = 30_000;
/// If one row of this many has a value, a search soon finds enough of them for a page.
const MANY: u64 = 32;

pub(super) struct Query {
    pub(super) namespace: Uuid,
    pub(super) all_divisions: bool,
    pub(super) filter: Filter,
}

/// The way to carry out a query on the present data.
pub(super) struct Plan<'a> {
    query: &'a Query,
    start: Option<Sql>,
    /// Whether all rows are open. The default order is that of their start then.
    is_open: bool,
    /// An index in the default order that only has the rows with a certain value.
    narrow: Option<&'static str>,
    /// Conditions that follow from the filter, and limit the part of a default-order index that SQLite reads.
    bounds: Sql,
}

impl Query {
    pub(super) fn new(namespace: Uuid, filter: &Filter) -> Self {
        Self { namespace, all_divisions: filter.names_division(), filter: filter.clone() }
    }
}

impl<'a> Plan<'a> {
    pub(super) fn new(conn: &Connection, query: &'a Query) -> rusqlite::Result<Self> {
        let mut conditions = Conditions::new(query);
        conditions.read(&query.filter);
        let starts = conditions.starts();
        let mut plan = Self {
            query,
            start: None,
            is_open: conditions.is_open,
            narrow: narrowest(conn, query, &conditions)?,
            bounds: conditions.bounds,
        };
        let few = match plan.narrow {
            None if !starts.is_empty() => few(conn, query.namespace)?,
            _ => FEW,
        };
        for start in starts {
            if has_at_most(conn, &start, few)? {
                plan.start = Some(start);
                break;
            }
        }
        Ok(plan)
    }

    /// As [`Plan::new`], for a count. A count reads all matching rows, so any start is better than none.
    pub(super) fn for_count(conn: &Connection, query: &'a Query) -> rusqlite::Result<Self> {
        let mut plan = Self::new(conn, query)?;
        if plan.start.is_none() && plan.narrow.is_none() {
            let mut conditions = Conditions::new(query);
            conditions.read(&query.filter);
            plan.start = conditions.starts().into_iter().next();
        }
        Ok(plan)
    }

    /// Whether it reads rows in the order of an index.
    pub(super) fn is_ordered(&self) -> bool {
        self.start.is_none()
    }

    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// The best index in the default order.
    pub(super) fn index(&self) -> &'static str {
        self.narrow.unwrap_or("executions_list")
    }

    /// The SQL from `FROM` on, up to the conditions. Without a start, rows come from `index`, or from the index that
    /// SQLite chooses.
    pub(super) fn conditions(&self, index: Option<&str>) -> Sql {
        let mut sql = Sql::new(" FROM executions AS e", self.query.namespace);
        match (&self.start, index) {
            (Some(start), _) => {
                sql.push(" NOT INDEXED WHERE e.number IN (");
                sql.append(start.clone());
                sql.push(") AND ");
            }
            (None, Some(index)) => sql.push(&format!(" INDEXED BY {index} WHERE ")),
            (None, None) => sql.push(" WHERE "),
        }
        sql.push("e.namespace = ");
        sql.bind(self.query.namespace.as_bytes().to_vec());
        if self.start.is_none() {
            sql.append(self.bounds.clone());
        }
        sql.append(self.filter());
        sql
    }

    /// All conditions on a row except its namespace.
    pub(super) fn filter(&self) -> Sql {
        let mut sql = Sql::new("", self.query.namespace);
        if !self.query.all_divisions {
            sql.push(" AND e.division IS NULL");
        }
        sql.push(" AND ");
        sql.filter(&self.query.filter);
        sql
    }
}

/// Prepares a query. When SQLite sees that no row can match, it does not use the index that the query names, and
/// reports an error. Then the query is prepared without that index.
pub(super) fn prepare<'c>(conn: &'c Connection, text: &str) -> rusqlite::Result<Statement<'c>> {
    match conn.prepare(text) {
        Err(error) if error.to_string().contains("no query solution") => {
            let mut free = String::new();
            for (place, piece) in text.split(" INDEXED BY ").enumerate() {
                let name = piece.find(' ').filter(|_| place > 0).unwrap_or(0);
                free.push_str(&piece[name..]);
            }
            conn.prepare(&free)
        }
        prepared => prepared,
    }
}

/// From how many rows a list can start, instead of a search through all rows.
fn few(conn: &Connection, namespace: Uuid) -> rusqlite::Result<u64> {
    Ok((count_all(conn, namespace)? / MANY).clamp(FEW, FEW_AMONG_MANY))
}

/// How many rows a namespace has.
pub(super) fn count_all(conn: &Connection, namespace: Uuid) -> rusqlite::Result<u64> {
    conn.prepare_cached("SELECT ifnull(sum(count), 0) FROM counts WHERE namespace = ?1")?
        .query_row([namespace.as_bytes().as_slice()], |row| unsigned(row, 0))
}

fn has_at_most(conn: &Connection, start: &Sql, few: u64) -> rusqlite::Result<bool> {
    let probe = format!("SELECT count(*) FROM (SELECT 1 FROM ({}) LIMIT {})", start.text, few + 1);
    let mut probe = prepare(conn, &probe)?;
    let count = probe.query_row(params_from_iter(&start.params), |row| unsigned(row, 0))?;
    Ok(count <= few)
}

/// The index of the value that the fewest rows have.
fn narrowest(
    conn: &Connection,
    query: &Query,
    conditions: &Conditions<'_>,
) -> rusqlite::Result<Option<&'static str>> {
    let mut best: Option<(i64, &'static str)> = None;
    for (index, column, value) in &conditions.narrow {
        let sql = format!(
            "SELECT sum(count) FROM counts WHERE namespace = ?1 AND division = 0 AND {column} = ?2"
        );
        let mut select = conn.prepare_cached(&sql)?;
        let count = select
            .query_row((query.namespace.as_bytes().as_slice(), value), |row| {
                row.get::<_, Option<i64>>(0)
            })
            .optional()?;
        let count = count.flatten().unwrap_or(0);
        if best.is_none_or(|(least, _)| count < least) {
            best = Some((count, index));
        }
    }
    Ok(best.map(|(_, index)| index))
}

/// The conditions that must all hold and for which there are indexes.
struct Conditions<'a> {
    query: &'a Query,
    starts: Vec<Sql>,
    /// Limits by column. All limits of one column make one start.
    ranges: Vec<(Column, Vec<(Comparison, SqlValue)>)>,
    /// The index, the column of `counts`, and the value.
    narrow: Vec<(&'static str, &'static str, SqlValue)>,
    statuses: Vec<SqlValue>,
    is_open: bool,
    is_closed: bool,
    bounds: Sql,
}

impl<'a> Conditions<'a> {
    fn new(query: &'a Query) -> Self {
        Self {
            query,
            starts: Vec::new(),
            ranges: Vec::new(),
            narrow: Vec::new(),
            statuses: Vec::new(),
            is_open: false,
            is_closed: false,
            bounds: Sql::new("", query.namespace),
        }
    }

    fn read(&mut self, filter: &Filter) {
        self.part(filter);
        if self.is_closed {
            let statuses = std::mem::take(&mut self.statuses).into_iter();
            let narrow = statuses.map(|status| ("executions_status", "status", status));
            self.narrow.extend(narrow);
        }
    }

    /// The possible starts. Those from equalities come first.
    fn starts(&mut self) -> Vec<Sql> {
        let ranges = std::mem::take(&mut self.ranges);
        for (column, bounds) in ranges {
            self.start_within(&column, &bounds);
        }
        std::mem::take(&mut self.starts)
    }

    fn part(&mut self, filter: &Filter) {
        match filter {
            Filter::And(parts) => parts.iter().for_each(|part| self.part(part)),
            Filter::Or(parts) => self.starts.extend(self.start_from_each(parts)),
            Filter::Compare { column, op, value } => {
                if *op == Comparison::Eq {
                    self.is_one_of(column, std::slice::from_ref(value));
                }
                self.bound(column, *op, value);
            }
            Filter::In { column, values } => self.is_one_of(column, values),
            Filter::Between { column, low, high } => {
                self.bound(column, Comparison::Ge, low);
                self.bound(column, Comparison::Le, high);
            }
            Filter::IsNull(Column::CloseTime) => {
                self.is_open = true;
                self.bounds.push(&format!(" AND e.close_time = {OPEN}"));
            }
            Filter::Not(part) if **part == Filter::IsNull(Column::CloseTime) => {
                self.is_closed = true;
                self.bounds.push(&format!(" AND e.close_time < {OPEN}"));
            }
            Filter::Not(part) if **part == Filter::IsNull(Column::ParentWorkflowId) => {
                let children = "SELECT number FROM executions INDEXED BY executions_parent \
                                WHERE parent_workflow_id IS NOT NULL AND namespace = ";
                let mut sql = Sql::new(children, self.query.namespace);
                sql.bind(self.query.namespace.as_bytes().to_vec());
                self.starts.push(sql);
            }
            Filter::StartsWith { column, prefix } => {
                let mut bounds = vec![(Comparison::Ge, SqlValue::Text(prefix.clone()))];
                let high = behind_prefix(prefix).map(SqlValue::Text);
                bounds.extend(high.map(|high| (Comparison::Lt, high)));
                self.start_within(column, &bounds);
            }
            Filter::Contains { column, values } => {
                let keywords: Vec<_> = values.iter().cloned().map(Value::Text).collect();
                self.is_one_of(column, &keywords);
            }
            Filter::AnyToken { column, tokens } => {
                // Of several words in a phrase, the longest is usually the rarest.
                let longest = |token: &String| words(token).max_by_key(String::len);
                let words = tokens.iter().filter_map(longest).map(Value::Text);
                self.is_one_of(column, &words.collect::<Vec<_>>());
            }
            _ => {}
        }
    }

    /// The rows of all these parts together, if each of them has a start.
    fn start_from_each(&self, parts: &[Filter]) -> Option<Sql> {
        // No row has one of no values. SQLite refuses to search an index for that.
        let is_possible =
            |part: &&Filter| !matches!(part, Filter::In { values, .. } if values.is_empty());
        let starts = parts.iter().filter(is_possible).map(|part| {
            let mut conditions = Conditions::new(self.query);
            conditions.read(part);
            conditions.starts().into_iter().next()
        });
        starts.collect::<Option<Vec<_>>>()?.into_iter().reduce(|mut all, start| {
            all.push(" UNION ALL ");
            all.append(start);
            all
        })
    }

    fn is_one_of(&mut self, column: &Column, values: &[Value]) {
        let operands = || values.iter().map(|value| operand(column, value));
        let in_divisions = self.query.all_divisions;
        match (column, values) {
            (Column::WorkflowType, [value]) if !in_divisions => {
                let value = operand(column, value);
                self.narrow.push(("executions_type", "workflow_type", value));
            }
            (Column::TaskQueue, [value]) if !in_divisions => {
                let value = operand(column, value);
                self.narrow.push(("executions_queue", "task_queue", value));
            }
            (Column::Status, [value]) if !in_divisions => {
                self.statuses.push(operand(column, value));
            }
            (Column::WorkflowType, _) if !in_divisions => {
                self.start_from(&["workflow_type"], "executions_type", operands);
            }
            (Column::TaskQueue, _) if !in_divisions => {
                self.start_from(&["task_queue"], "executions_queue", operands);
            }
            (Column::WorkflowId, _) => {
                self.start_from(&["workflow_id"], "executions_workflow", operands);
            }
            (Column::ParentWorkflowId, _) => {
                self.start_from(&["parent_workflow_id"], "executions_parent", operands);
            }
            (Column::RunId, _) => self.start_from(&["run_id"], "executions_run", operands),
            (Column::ParentRunId, _) => {
                self.start_from(&["parent_run_id"], "executions_parent_run", operands);
            }
            (Column::RootWorkflowId, _) => {
                self.start_from(&["root_workflow_id", "workflow_id"], "", operands);
            }
            (Column::RootRunId, _) => {
                self.start_from(&["root_run_id", "run_id"], "", operands);
            }
            (Column::Attribute(..), _) => {
                let mut sql = self.attribute_start(column);
                sql.push(" AND value IN ");
                sql.bind_list(operands());
                self.starts.push(sql);
            }
            _ => {}
        }
    }

    /// Starts from the rows that have one of the values in one of the columns.
    fn start_from<V: Iterator<Item = SqlValue>>(
        &mut self,
        columns: &[&str],
        index: &str,
        values: impl Fn() -> V,
    ) {
        if values().next().is_none() {
            return;
        }
        let mut sql = Sql::new("", self.query.namespace);
        for column in columns {
            let by = match index {
                "" => String::new(),
                index => format!(" INDEXED BY {index}"),
            };
            let union = if sql.text.is_empty() { "" } else { " UNION ALL " };
            sql.push(&format!("{union}SELECT number FROM executions{by} WHERE namespace = "));
            sql.bind(self.query.namespace.as_bytes().to_vec());
            if matches!(index, "executions_type" | "executions_queue") {
                sql.push(" AND division IS NULL");
            }
            sql.push(&format!(" AND {column} IN "));
            sql.bind_list(values());
        }
        self.starts.push(sql);
    }

    fn attribute_start(&self, column: &Column) -> Sql {
        let id = attribute_id(self.query.namespace, column);
        let text = format!("SELECT execution FROM attributes WHERE attribute = {id}");
        Sql::new(&text, self.query.namespace)
    }

    fn start_within(&mut self, column: &Column, bounds: &[(Comparison, SqlValue)]) {
        let namespace = |sql: &mut Sql, namespace: Uuid| {
            sql.bind(namespace.as_bytes().to_vec());
        };
        let (mut sql, name) = match column {
            Column::WorkflowId => {
                let mut sql = Sql::new(
                    "SELECT number FROM executions INDEXED BY executions_workflow \
                     WHERE namespace = ",
                    self.query.namespace,
                );
                namespace(&mut sql, self.query.namespace);
                (sql, "workflow_id")
            }
            Column::StartTime if !self.query.all_divisions => {
                let mut sql = Sql::new(
                    "SELECT number FROM executions INDEXED BY executions_start \
                     WHERE division IS NULL AND namespace = ",
                    self.query.namespace,
                );
                namespace(&mut sql, self.query.namespace);
                (sql, "start_time")
            }
            Column::Attribute(..) if !matches!(column.kind(), Kind::Words | Kind::Set) => {
                (self.attribute_start(column), "value")
            }
            _ => return,
        };
        for (op, value) in bounds {
            sql.push(&format!(" AND {name}{}", operator(*op)));
            sql.bind(value.clone());
        }
        self.starts.push(sql);
    }

    fn bound(&mut self, column: &Column, op: Comparison, value: &Value) {
        if op == Comparison::Ne {
            return;
        }
        let value = operand(column, value);
        match (column, op) {
            // A limit on the close time is repeated without the function around the column.
            (Column::CloseTime, op) => self.close_bound(op, value),
            (Column::StartTime, op) => self.range(column, op, value),
            (_, Comparison::Eq) => {}
            _ => self.range(column, op, value),
        }
    }

    fn close_bound(&mut self, op: Comparison, value: SqlValue) {
        self.bounds.push(" AND e.close_time");
        self.bounds.push(operator(op));
        self.bounds.bind(value);
    }

    fn range(&mut self, column: &Column, op: Comparison, value: SqlValue) {
        match self.ranges.iter_mut().find(|(known, _)| known == column) {
            Some((_, bounds)) => bounds.push((op, value)),
            None => self.ranges.push((column.clone(), vec![(op, value)])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::open;
    use super::*;

    #[test]
    fn a_part_without_values_does_not_cost_the_index() {
        let folder = std::env::temp_dir().join(format!("steadfast-plan-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let (conn, _lock) = open::open(&folder.join("steadfast.db")).unwrap();
        let one_of = |column, values| Filter::In { column, values };
        let named = one_of(Column::WorkflowId, vec![Value::Text("w".to_owned())]);
        for parts in [vec![named.clone()], vec![named, one_of(Column::RunId, Vec::new())]] {
            let query = Query::new(Uuid::nil(), &Filter::Or(parts));
            let plan = Plan::new(&conn, &query).unwrap();
            assert!(!plan.is_ordered());
            conn.prepare(&format!("SELECT e.number{}", plan.conditions(None).text)).unwrap();
        }
        std::fs::remove_dir_all(folder).unwrap();
    }
}
