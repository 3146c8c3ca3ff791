//! Translates filters into conditions over `executions AS e`.
//!
//! Negations move down to the single conditions. Each of these then only needs to be true for the right rows, and can have a
//! form that the planner finds an index for.

use uuid::Uuid;

use super::encoding::{encode, escape_owned};
use super::part;
use super::schema::INDEXED_BYTES;
use super::statement::Parameters;
use crate::sql::{OPEN, attribute_id, behind_prefix, operator, run_id};
use filter::{Column, Comparison, Filter, Kind, Value, phrase, words};

/// The planner may turn this many conditions on attributes into joins. Its time grows quickly with their number.
const JOINS_MAX: usize = 4;

/// A query in one namespace.
pub(super) struct Compiler {
    pub(super) parameters: Parameters<'static>,
    namespace: Uuid,
    /// The attributes that the query has joined for their values. The one at index 0 is the table `v0`.
    joined: Vec<i64>,
    attribute_conditions: usize,
}

/// What a single value must satisfy.
enum Test<'f> {
    /// All of these comparisons.
    All(Vec<(Comparison, Value)>),
    OneOf(&'f [Value]),
    HasPart(&'f str),
}

impl Compiler {
    pub(super) fn new(namespace: Uuid) -> Self {
        Self {
            parameters: Parameters::default(),
            namespace,
            joined: Vec::new(),
            attribute_conditions: 0,
        }
    }

    /// The value of a column; NULL when it is missing. For attributes, the query needs [`Self::joins`].
    pub(super) fn column(&mut self, column: &Column) -> String {
        match column {
            Column::WorkflowId => "e.workflow_id".into(),
            Column::IdAfter(skipped) => format!("substr(e.workflow_id, {skipped} + 1)"),
            Column::RunId => "e.run_id".into(),
            Column::WorkflowType => "e.workflow_type".into(),
            Column::Status => "e.status".into(),
            Column::TaskQueue => "e.task_queue".into(),
            Column::StartTime => "e.start_time".into(),
            Column::ExecutionTime => "e.execution_time".into(),
            Column::CloseTime => format!("nullif(e.close_time, {OPEN})"),
            Column::HistoryLength => "e.history_length".into(),
            Column::HistorySize => "e.history_size".into(),
            Column::StateTransitionCount => "e.state_transition_count".into(),
            Column::ExecutionDuration => format!(
                "(CASE WHEN e.close_time < {OPEN} THEN \
                 least(greatest(e.close_time::numeric - e.execution_time, 0), {OPEN})::bigint END)"
            ),
            Column::ParentWorkflowId => "e.parent_workflow_id".into(),
            Column::ParentRunId => "e.parent_run_id".into(),
            Column::RootWorkflowId => "coalesce(e.root_workflow_id, e.workflow_id)".into(),
            Column::RootRunId => "coalesce(e.root_run_id, e.run_id)".into(),
            Column::Division => "e.division".into(),
            Column::Attribute(..) => {
                self.joined.push(attribute_id(self.namespace, column));
                format!("v{}.value", self.joined.len() - 1)
            }
        }
    }

    /// The text that follows `FROM executions AS e`.
    pub(super) fn joins(&self) -> String {
        let join = |(index, id)| {
            format!(
                " LEFT JOIN attributes AS v{index} ON v{index}.run_id = e.run_id AND v{index}.attribute = {id}"
            )
        };
        self.joined.iter().enumerate().map(join).collect()
    }

    /// The condition for the rows of the namespace that a filter may see and that match it.
    pub(super) fn rows(&mut self, filter: &Filter) -> String {
        let visible = if filter.names_division() { "" } else { " AND e.division IS NULL" };
        let namespace = self.parameters.bind(self.namespace);
        format!("e.namespace = {namespace}{visible} AND {}", self.filter(filter, false))
    }

    /// A condition that is true if the filter is true, or with `negated`, if it is false.
    pub(super) fn filter(&mut self, filter: &Filter, negated: bool) -> String {
        match filter {
            Filter::True => (!negated).to_string(),
            Filter::And(parts) => self.parts(parts, negated, !negated),
            Filter::Or(parts) => self.parts(parts, negated, negated),
            Filter::Not(part) => self.filter(part, !negated),
            Filter::IsNull(column) => self.has_value(column, negated),
            Filter::Compare { column, op, value } => {
                self.test(column, &Test::All(vec![(*op, value.clone())]), negated)
            }
            Filter::Between { column, low, high } => {
                let both = vec![(Comparison::Ge, low.clone()), (Comparison::Le, high.clone())];
                self.test(column, &Test::All(both), negated)
            }
            Filter::StartsWith { column, prefix } => {
                let mut range = vec![(Comparison::Ge, Value::Text(prefix.clone()))];
                range.extend(behind_prefix(prefix).map(|end| (Comparison::Lt, Value::Text(end))));
                self.test(column, &Test::All(range), negated)
            }
            Filter::HasPart { column, text } => self.test(column, &Test::HasPart(text), negated),
            Filter::In { column, values } => self.test(column, &Test::OneOf(values), negated),
            Filter::Contains { column, values } => {
                let values: Vec<_> = values.iter().cloned().map(Value::Text).collect();
                self.test(column, &Test::OneOf(&values), negated)
            }
            Filter::AnyToken { column, tokens } => self.any_token(column, tokens, negated),
        }
    }

    fn parts(&mut self, parts: &[Filter], negated: bool, needs_all: bool) -> String {
        let parts: Vec<_> = parts.iter().map(|part| self.filter(part, negated)).collect();
        match parts.is_empty() {
            true => needs_all.to_string(),
            false => format!("({})", parts.join(if needs_all { " AND " } else { " OR " })),
        }
    }

    /// Whether a row has a value, or without `wanted`, none.
    fn has_value(&mut self, column: &Column, wanted: bool) -> String {
        match column {
            Column::Attribute(..) => self.exists(column, "true", wanted),
            Column::CloseTime => format!("e.close_time {} {OPEN}", if wanted { "<" } else { "=" }),
            _ => format!("{} IS {}NULL", self.column(column), if wanted { "NOT " } else { "" }),
        }
    }

    /// A row without a value neither passes nor fails a test.
    fn test(&mut self, column: &Column, test: &Test<'_>, negated: bool) -> String {
        let mut of = |expression: &str| self.passes(column, expression, test);
        let passes = match column {
            Column::Attribute(..) => {
                let passes = self.attribute_passes(column, test);
                return self.any_value(column, &passes, negated);
            }
            Column::CloseTime => format!("e.close_time < {OPEN} AND {}", of("e.close_time")),
            Column::RootWorkflowId => format!(
                "e.root_workflow_id IS NOT NULL AND {} OR e.root_workflow_id IS NULL AND {}",
                of("e.root_workflow_id"),
                of("e.workflow_id")
            ),
            Column::RootRunId => format!(
                "e.root_run_id IS NOT NULL AND {} OR e.root_run_id IS NULL AND {}",
                of("e.root_run_id"),
                of("e.run_id")
            ),
            _ => {
                let expression = self.column(column);
                self.passes(column, &expression, test)
            }
        };
        match negated {
            true => format!("({} AND NOT ({passes}))", self.has_value(column, true)),
            false => format!("({passes})"),
        }
    }

    /// Tests an expression that has the type of a built-in column.
    fn passes(&mut self, column: &Column, expression: &str, test: &Test<'_>) -> String {
        match test {
            Test::All(comparisons) => {
                let all = comparisons
                    .iter()
                    .map(|(op, value)| self.compare(column, expression, *op, value));
                all.collect::<Vec<_>>().join(" AND ")
            }
            Test::OneOf(values) => {
                let values = values.iter();
                let array = match column.kind() {
                    // Text that is not a run id equals none.
                    Kind::Uuid => self.parameters.array(values.filter_map(as_run_id)),
                    Kind::Text => {
                        self.parameters.array(values.map(|value| escape_owned(as_text(value))))
                    }
                    _ => self.parameters.array(values.map(as_integer)),
                };
                format!("{expression} = ANY({array})")
            }
            Test::HasPart(text) => part::in_column(&mut self.parameters, expression, text),
        }
    }

    /// Compares an expression that has the type of a column, as [`Self::column`] returns it, with a value.
    pub(super) fn compare(
        &mut self,
        column: &Column,
        expression: &str,
        op: Comparison,
        value: &Value,
    ) -> String {
        let is_text = column.kind() == Kind::Uuid && as_run_id(value).is_none();
        // A run id is compared as text with text that is not a run id.
        let cast = if is_text { "::text COLLATE \"C\"" } else { "" };
        format!("{expression}{cast}{}{}", operator(op), self.bind(column, value))
    }

    /// A value in the form in which it is compared with a column.
    pub(super) fn bind(&mut self, column: &Column, value: &Value) -> String {
        match (column, value, as_run_id(value).filter(|_| column.kind() == Kind::Uuid)) {
            (Column::Attribute(..), ..) => self.parameters.bind(stored(column, value)),
            (.., Some(run_id)) => self.parameters.bind(run_id),
            (_, Value::Text(text), _) => self.parameters.bind(escape_owned(text)),
            _ => self.parameters.bind(as_integer(value)),
        }
    }

    /// Tests `a.value`. The index has only the beginning of each value, so that is tested, too.
    fn attribute_passes(&mut self, column: &Column, test: &Test<'_>) -> String {
        let indexed = format!("substring(a.value, 1, {INDEXED_BYTES})");
        let beginning =
            |value| stored(column, value).into_iter().take(INDEXED_BYTES).collect::<Vec<_>>();
        // The beginning of a longer value differs from a short one as the whole value does. One condition is enough then,
        // and the planner knows better how many rows it has.
        let is_short = |value| stored(column, value).len() < INDEXED_BYTES;
        let mut all = Vec::new();
        match test {
            Test::HasPart(text) => all.push(part::in_attribute(&mut self.parameters, text)),
            Test::OneOf(values) => {
                all.push(format!(
                    "{indexed} = ANY({})",
                    self.parameters.array(values.iter().map(beginning))
                ));
                if !values.iter().all(is_short) {
                    let values =
                        self.parameters.array(values.iter().map(|value| stored(column, value)));
                    all.push(format!("a.value = ANY({values})"));
                }
            }
            Test::All(comparisons) => {
                for (op, value) in comparisons {
                    let left = if is_short(value) { &indexed } else { "a.value" };
                    all.push(self.compare(column, left, *op, value));
                    if *op == Comparison::Eq && !is_short(value) {
                        all.push(format!("{indexed} = {}", self.parameters.bind(beginning(value))));
                    }
                }
            }
        }
        all.join(" AND ")
    }

    /// A text has a row for each word, and one for its phrase. Only that one has spaces.
    fn any_token(&mut self, column: &Column, tokens: &[String], negated: bool) -> String {
        let (single, several): (Vec<_>, Vec<_>) =
            tokens.iter().partition(|token| words(token).nth(1).is_none());
        let single: Vec<_> =
            single.into_iter().flat_map(|token| words(token)).map(Value::Text).collect();
        let mut passes = self.attribute_passes(column, &Test::OneOf(&single));
        if !several.is_empty() {
            let phrases =
                self.parameters.array(several.into_iter().map(|token| phrase(token).into_bytes()));
            passes += &format!(
                " OR EXISTS (SELECT FROM unnest({phrases}) AS p WHERE position(p IN a.value) > 0)"
            );
        }
        self.any_value(column, &passes, negated)
    }

    /// Whether any value of an attribute passes, or with `negated`, whether it has values and none passes.
    fn any_value(&mut self, column: &Column, passes: &str, negated: bool) -> String {
        match negated {
            true => format!(
                "({} AND {})",
                self.exists(column, "true", true),
                self.exists(column, passes, false)
            ),
            false => self.exists(column, passes, true),
        }
    }

    fn exists(&mut self, column: &Column, condition: &str, wanted: bool) -> String {
        let id = attribute_id(self.namespace, column);
        let exists = format!(
            "EXISTS (SELECT FROM attributes AS a WHERE a.run_id = e.run_id AND a.attribute = {id} AND ({condition}))"
        );
        self.attribute_conditions += 1;
        match (self.attribute_conditions <= JOINS_MAX, wanted) {
            (true, true) => exists,
            (true, false) => format!("NOT {exists}"),
            // The planner makes no join of this form.
            (false, _) => format!("{exists} IS {wanted}"),
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "integers compare with doubles as doubles")]
fn stored(column: &Column, value: &Value) -> Vec<u8> {
    match (column.kind(), value) {
        (Kind::Double, Value::Int(number)) => encode(&Value::Double(*number as f64)),
        _ => encode(value),
    }
}

// `Filter::check` has refused values of other types.

fn as_run_id(value: &Value) -> Option<Uuid> {
    if let Value::Uuid(id) = value { Some(*id) } else { run_id(as_text(value)) }
}

fn as_text(value: &Value) -> &str {
    if let Value::Text(text) = value { text } else { "" }
}

fn as_integer(value: &Value) -> i64 {
    if let Value::Int(number) = value { *number } else { 0 }
}
