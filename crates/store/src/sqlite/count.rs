//! Counts. They use the table of counts if possible, else the index of an attribute, else single rows.

use rusqlite::{Connection, params_from_iter};
use uuid::Uuid;

use super::compile::Sql;
use super::list::value;
use super::plan::{Plan, Query, count_all, prepare};
use super::reader::Failure;
use super::row::unsigned;
use crate::error::StoreError;
use crate::sql::{OPEN, attribute_id, is_counted};
use filter::{Column, Filter, Value, check_groups, groups_max};

/// A count that is ready to run.
pub(super) struct Count {
    query: Query,
    group_by: Vec<Column>,
}

/// Groups, with the number of rows in each.
type Groups = Vec<(Vec<Value>, u64)>;

impl Count {
    pub(super) fn new(
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> Result<Self, StoreError> {
        filter.check()?;
        group_by.iter().try_for_each(Column::check_single)?;
        Ok(Self { query: Query::new(namespace, filter), group_by: group_by.to_vec() })
    }

    pub(super) fn run(&self, conn: &Connection) -> Result<Groups, Failure> {
        let groups = self.read(conn)?;
        check_groups(groups.len(), &self.group_by).map_err(StoreError::from)?;
        Ok(groups)
    }

    fn read(&self, conn: &Connection) -> Result<Groups, Failure> {
        if is_counted(&self.query.filter, &self.group_by) {
            return self.counted(conn);
        }
        if let Some(groups) = self.without_children(conn)? {
            return Ok(groups);
        }
        let plan = Plan::for_count(conn, &self.query)?;
        if let [column @ Column::Attribute(..)] = &self.group_by[..]
            && self.query.filter == Filter::True
            && !self.has_divisions(conn)?
        {
            return self.by_attribute(conn, column);
        }
        let mut sql = Sql::new("SELECT count(*)", self.query.namespace);
        self.columns(&mut sql);
        let index = (!self.query.all_divisions).then(|| plan.index());
        sql.append(plan.conditions(index));
        self.groups(conn, sql)
    }

    /// Counts workflows without a parent: all of them, less the children, for which there is an index. People usually hide
    /// child workflows, so most counts are of this kind.
    fn without_children(&self, conn: &Connection) -> Result<Option<Groups>, Failure> {
        let has_no_parent = Filter::IsNull(Column::ParentWorkflowId);
        let all = without(&self.query.filter, &has_no_parent);
        let Some(all) = all.filter(|all| is_counted(all, &self.group_by)) else { return Ok(None) };
        let count = |filter| {
            let query = Query::new(self.query.namespace, &filter);
            Self { query, group_by: self.group_by.clone() }.read(conn)
        };
        let children = Filter::And(vec![all.clone(), Filter::Not(Box::new(has_no_parent))]);
        let children = count(children)?;
        let mut groups = count(all)?;
        for (values, count) in &mut groups {
            let of_group = children.iter().find(|(of, _)| of == values);
            *count = count.saturating_sub(of_group.map_or(0, |(_, children)| *children));
        }
        groups.retain(|(values, count)| values.is_empty() || *count > 0);
        Ok(Some(groups))
    }

    /// Reads the table of counts, whose rows stand for many executions.
    fn counted(&self, conn: &Connection) -> Result<Groups, Failure> {
        let mut sql = Sql::new("SELECT ifnull(sum(e.count), 0)", self.query.namespace);
        self.columns(&mut sql);
        sql.push(&format!(
            " FROM (SELECT nullif(division, 0) AS division, workflow_type, task_queue, status, \
             iif(open, {OPEN}, 0) AS close_time, count FROM counts WHERE namespace = "
        ));
        sql.bind(self.query.namespace.as_bytes().to_vec());
        sql.push(") AS e WHERE ");
        if !self.query.all_divisions {
            sql.push("e.division IS NULL AND ");
        }
        sql.filter(&self.query.filter);
        self.groups(conn, sql)
    }

    /// Counts all rows by an attribute, whose index has the rows with a value.
    fn by_attribute(&self, conn: &Connection, column: &Column) -> Result<Groups, Failure> {
        let id = attribute_id(self.query.namespace, column);
        // To check the namespace of each row would take too long. One row of each group keeps the values of others secret.
        let text = format!(
            "SELECT count(*), value FROM attributes AS a INDEXED BY attributes_value WHERE attribute = {id} \
             GROUP BY value HAVING (SELECT namespace FROM executions WHERE number = a.execution) = "
        );
        let mut sql = Sql::new(&text, self.query.namespace);
        sql.bind(self.query.namespace.as_bytes().to_vec());
        sql.push(" ORDER BY value");
        let mut groups = self.groups_of(conn, &sql)?;
        let all = count_all(conn, self.query.namespace)?;
        let with: u64 = groups.iter().map(|(_, count)| count).sum();
        if all > with {
            groups.push((vec![Value::Null], all - with));
        }
        Ok(groups)
    }

    fn has_divisions(&self, conn: &Connection) -> rusqlite::Result<bool> {
        conn.prepare_cached("SELECT 1 FROM counts WHERE namespace = ?1 AND division > 0")?
            .exists([self.query.namespace.as_bytes().as_slice()])
    }

    fn columns(&self, sql: &mut Sql) {
        for column in &self.group_by {
            sql.push(", ");
            sql.column(column);
        }
    }

    fn groups(&self, conn: &Connection, mut sql: Sql) -> Result<Groups, Failure> {
        let places: Vec<_> = (2..self.group_by.len() + 2).map(|place| place.to_string()).collect();
        if !places.is_empty() {
            sql.push(&format!(" GROUP BY {} ORDER BY ", places.join(", ")));
            sql.push(&format!("{} NULLS LAST", places.join(" NULLS LAST, ")));
        }
        self.groups_of(conn, &sql)
    }

    /// Refuses the count if there is one group more than allowed.
    fn groups_of(&self, conn: &Connection, sql: &Sql) -> Result<Groups, Failure> {
        let limit = groups_max(&self.group_by) + 1;
        let mut statement = prepare(conn, &format!("{} LIMIT {limit}", sql.text))?;
        let groups = statement.query_map(params_from_iter(&sql.params), |row| {
            let values = (1..).zip(&self.group_by).map(|(index, column)| value(row, index, column));
            Ok((values.collect::<rusqlite::Result<Vec<_>>>()?, unsigned(row, 0)?))
        })?;
        Ok(groups.collect::<rusqlite::Result<Vec<_>>>()?)
    }
}

/// The filter without a condition that must hold. `None` if it does not have this condition.
fn without(filter: &Filter, condition: &Filter) -> Option<Filter> {
    match filter {
        filter if filter == condition => Some(Filter::True),
        Filter::And(parts) => {
            let mut found = parts.iter().enumerate();
            let (index, rest) =
                found.find_map(|(index, part)| Some((index, without(part, condition)?)))?;
            let mut parts = parts.clone();
            parts[index] = rest;
            Some(Filter::And(parts))
        }
        _ => None,
    }
}
