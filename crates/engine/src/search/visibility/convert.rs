//! Converts what a query says into what it means.

use std::collections::BTreeSet;

use filter::{
    Column, Comparison, DEPTH_MAX, Filter, OrderBy, PART_BYTES_MAX, PARTS_MAX, SearchAttributeType,
    VALUES_MAX, Value,
};

use super::fields::{attribute_type, resolve};
use super::literals::{invalid, keyword_statuses, status_name, typed, value};
use super::syntax::{Condition, Literal, Operand, Operator, Statement};
use super::{FilterError, Options, Query, Scope};

/// Converts a statement into a query.
pub(super) fn convert(
    statement: Statement,
    attributes: &dyn Fn(&str) -> Option<SearchAttributeType>,
    options: Options,
) -> Result<Query, FilterError> {
    let mut converter =
        Converter { attributes, options, names: BTreeSet::new(), mentions_division: false };
    let filter = match statement.condition {
        Some(condition) => converter.condition(condition, false)?,
        None => Filter::True,
    };
    if !filter.fits(0) {
        return Err(FilterError::NotSupported(format!(
            "a filter of more than {PARTS_MAX} conditions, {VALUES_MAX} values or {DEPTH_MAX} \
             levels"
        )));
    }
    let group_by = converter.group_by(statement.group_by)?;
    let order_by = converter.order_by(statement.order_by)?;
    Ok(Query {
        filter,
        group_by,
        order_by,
        mentions_division: converter.mentions_division,
        names: converter.names,
    })
}

struct Converter<'a> {
    attributes: &'a dyn Fn(&str) -> Option<SearchAttributeType>,
    options: Options,
    names: BTreeSet<String>,
    mentions_division: bool,
}

/// A column, and its name in the query.
struct Named {
    column: Column,
    name: String,
}

impl Converter<'_> {
    /// `negated`: whether there is a NOT around this condition. See [`two_valued`].
    fn condition(&mut self, condition: Condition, negated: bool) -> Result<Filter, FilterError> {
        match condition {
            Condition::All(parts) => Ok(Filter::all(self.conditions(parts, negated)?)),
            Condition::Any(parts) => Ok(Filter::any(self.conditions(parts, negated)?)),
            Condition::Not(inner) => Ok(self.condition(*inner, true)?.negate_if(true)),
            Condition::Compare { left, operator, right } => {
                self.comparison(left, operator, right, negated)
            }
            Condition::Between { left, negated, low, high } => {
                self.between(left, negated, low, high)
            }
            Condition::Is { left, negated, is_null } => {
                let Named { column, .. } = self.named(left)?;
                if !is_null {
                    return Err(invalid(
                        "'IS' operator can only be used as 'IS NULL' or 'IS NOT NULL'".to_owned(),
                    ));
                }
                Ok(Filter::IsNull(column).negate_if(negated))
            }
            Condition::Lone(Operand::Name(_)) => Err(invalid("incomplete expression".to_owned())),
            Condition::Lone(Operand::Function { .. }) => {
                Err(FilterError::NotSupported("function expression".to_owned()))
            }
            Condition::Lone(other) => {
                let kind = type_name(&other);
                Err(FilterError::NotSupported(format!("expression of type {kind}")))
            }
        }
    }

    fn conditions(
        &mut self,
        parts: Vec<Condition>,
        negated: bool,
    ) -> Result<Vec<Filter>, FilterError> {
        parts.into_iter().map(|part| self.condition(part, negated)).collect()
    }

    fn named(&mut self, operand: Operand) -> Result<Named, FilterError> {
        let Operand::Name(name) = operand else {
            let kind = type_name(&operand);
            return Err(invalid(format!("must be a column name but was {kind}")));
        };
        let column = resolve(&name, self.attributes, self.options.scope)?;
        self.mentions_division |= column == Column::Division;
        self.names.insert(name.clone());
        Ok(Named { column, name })
    }

    fn comparison(
        &mut self,
        left: Operand,
        operator: Operator,
        right: Operand,
        negated: bool,
    ) -> Result<Filter, FilterError> {
        let named = self.named(left)?;
        let values = self.values(right, &named)?;
        check_operator(&named, operator)?;
        let Named { column, name } = named;
        match attribute_type(&column) {
            SearchAttributeType::KeywordList => {
                let values = values.into_iter().filter_map(text).collect();
                let holds = Filter::Contains { column: column.clone(), values };
                Ok(two_valued(holds, column, operator, negated))
            }
            SearchAttributeType::Text => {
                let words = values.into_iter().filter_map(text);
                let words: Vec<String> = words
                    .flat_map(|text| text.split(' ').map(str::to_owned).collect::<Vec<_>>())
                    .filter(|word| !word.is_empty())
                    .collect();
                if words.is_empty() {
                    return Err(invalid(format!(
                        "no tokens found filtering on Text type search attribute {name}"
                    )));
                }
                let holds = Filter::AnyToken { column: column.clone(), tokens: words };
                Ok(two_valued(holds, column, operator, negated))
            }
            _ if self.is_keyword_status(&column) => {
                let scope = self.options.scope;
                Ok(keyword_status(scope, column, operator, &values))
            }
            _ => single(column, operator, values),
        }
    }

    fn is_keyword_status(&self, column: &Column) -> bool {
        matches!(self.options.scope, Scope::Activities | Scope::NexusOperations)
            && *column == Column::Status
    }

    fn between(
        &mut self,
        left: Operand,
        negated: bool,
        low: Operand,
        high: Operand,
    ) -> Result<Filter, FilterError> {
        let named = self.named(left)?;
        if matches!(
            attribute_type(&named.column),
            SearchAttributeType::Text
                | SearchAttributeType::Bool
                | SearchAttributeType::KeywordList
        ) {
            return Err(invalid(format!(
                "cannot do range condition on search attribute '{}' of type {}",
                named.name,
                attribute_type(&named.column).name()
            )));
        }
        let low = self.one_value(low, &named)?;
        let high = self.one_value(high, &named)?;
        let column = named.column;
        if let (true, Value::Text(low), Value::Text(high)) =
            (self.is_keyword_status(&column), &low, &high)
        {
            let scope = self.options.scope;
            let values = keyword_statuses(scope, |name| **low <= *name && *name <= **high);
            return Ok(Filter::In { column, values }.negate_if(negated));
        }
        let within = if matches!((&low, &high), (Value::Int(_), Value::Int(_)))
            || attribute_type(&column) != SearchAttributeType::Int
        {
            Filter::Between { column, low, high }
        } else {
            let least = compare(column.clone(), Comparison::Ge, low);
            Filter::all(vec![least, compare(column, Comparison::Le, high)])
        };
        Ok(within.negate_if(negated))
    }

    /// The right side of a comparison: one value, or the values of a list.
    fn values(&self, operand: Operand, named: &Named) -> Result<Vec<Value>, FilterError> {
        match operand {
            Operand::List(items) => {
                items.into_iter().map(|item| self.one_value(item, named)).collect()
            }
            one => Ok(vec![self.one_value(one, named)?]),
        }
    }

    fn one_value(&self, operand: Operand, named: &Named) -> Result<Value, FilterError> {
        match operand {
            Operand::Literal(literal) => self.literal(literal, named),
            Operand::Name(name) => Err(FilterError::NotSupported(format!(
                "column name on the right side of comparison expression (did you forget to quote \
                 {name:?}?)"
            ))),
            Operand::Unparsable(text) => Err(invalid(format!("unable to parse value {text:?}"))),
            Operand::Function { is_group_concat } => Err(FilterError::NotSupported(
                if is_group_concat { "'group_concat'" } else { "nested func" }.to_owned(),
            )),
            other => Err(invalid(format!("unexpected value type {}", type_name(&other)))),
        }
    }

    fn literal(&self, literal: Literal, named: &Named) -> Result<Value, FilterError> {
        if self.is_keyword_status(&named.column) {
            return typed(literal, attribute_type(&named.column), &named.name);
        }
        value(literal, &named.column, &named.name)
    }

    fn group_by(&mut self, operands: Vec<Operand>) -> Result<Vec<Column>, FilterError> {
        let not_supported = |text| Err(FilterError::NotSupported(text));
        if operands.len() > 1 && !self.options.extended {
            return not_supported("'GROUP BY' clause supports only a single field".to_owned());
        }
        let mut columns = vec![];
        for operand in operands {
            let Named { column, name } = self.named(operand)?;
            let allowed = match &column {
                Column::Status | Column::Division => true,
                other => self.options.extended && is_single(other),
            };
            if !allowed {
                return not_supported(format!(
                    "'GROUP BY' clause is not supported for search attribute {name}"
                ));
            }
            columns.push(column);
        }
        Ok(columns)
    }

    fn order_by(&mut self, operands: Vec<(Operand, bool)>) -> Result<Vec<OrderBy>, FilterError> {
        let mut order = vec![];
        for (operand, descending) in operands {
            let Named { column, .. } = self.named(operand)?;
            if !is_single(&column) {
                let kind = attribute_type(&column).name();
                return Err(FilterError::NotSupported(format!(
                    "unable to sort by search attribute type {kind}"
                )));
            }
            order.push(OrderBy { column, descending });
        }
        if !order.is_empty() && !self.options.extended {
            return Err(FilterError::NotSupported("'ORDER BY' clause".to_owned()));
        }
        Ok(order)
    }
}

/// Whether a row has at most one value of this column, so that rows can be sorted by it.
fn is_single(column: &Column) -> bool {
    !matches!(attribute_type(column), SearchAttributeType::Text | SearchAttributeType::KeywordList)
}

fn text(value: Value) -> Option<String> {
    match value {
        Value::Text(text) => Some(text),
        _ => None,
    }
}

/// Checks that the column's type supports the operator.
fn check_operator(named: &Named, operator: Operator) -> Result<(), FilterError> {
    let kind = attribute_type(&named.column);
    let allowed = match (kind, operator) {
        (_, Operator::Other(_)) => false,
        (_, Operator::Compare(Comparison::Eq | Comparison::Ne)) => true,
        (SearchAttributeType::Text, _) => false,
        (_, Operator::In | Operator::NotIn) => true,
        (SearchAttributeType::KeywordList, _) => false,
        (kind, Operator::StartsWith | Operator::NotStartsWith) => {
            kind == SearchAttributeType::Keyword
        }
        // The status of a workflow is a number.
        (kind, Operator::Contains | Operator::NotContains) => {
            kind == SearchAttributeType::Keyword && named.column != Column::Status
        }
        (_, Operator::Compare(_)) => true,
    };
    if allowed {
        return Ok(());
    }
    Err(FilterError::NotSupported(format!(
        "operator '{}' not supported for {} type search attribute '{}'",
        operator.name(),
        kind.name(),
        named.name
    )))
}

/// Lists and texts are searched in an index, and a row without a value is not in it. So a comparison with them is false
/// for such a row, and its negation is true, unlike all other comparisons.
fn two_valued(holds: Filter, column: Column, operator: Operator, negated: bool) -> Filter {
    let missing = Filter::IsNull(column);
    if matches!(operator, Operator::Compare(Comparison::Ne) | Operator::NotIn) {
        return Filter::Or(vec![missing, holds.negate_if(true)]);
    }
    // Without a negation around it, "unknown" has the same effect as "false".
    if negated { Filter::And(vec![missing.negate_if(true), holds]) } else { holds }
}

/// A comparison of a column that has one value per row.
fn single(column: Column, operator: Operator, values: Vec<Value>) -> Result<Filter, FilterError> {
    let op = match operator {
        Operator::Compare(op) => op,
        Operator::In | Operator::NotIn => {
            return Ok(is_in(column, values).negate_if(operator == Operator::NotIn));
        }
        Operator::StartsWith | Operator::NotStartsWith => {
            return starts_with(column, operator, values);
        }
        Operator::Contains | Operator::NotContains => {
            return Ok(has_part(column, values)?.negate_if(operator == Operator::NotContains));
        }
        Operator::Other(_) => return Ok(Filter::True),
    };
    // Only lists have several values.
    let comparisons = values.into_iter().map(|value| compare(column.clone(), op, value));
    Ok(Filter::all(comparisons.collect()))
}

fn is_in(column: Column, values: Vec<Value>) -> Filter {
    let integral = attribute_type(&column) == SearchAttributeType::Int;
    let fitting = |value: Value| match value {
        Value::Double(number) if integral => as_integer(number).map(Value::Int),
        other => Some(other),
    };
    Filter::In { column, values: values.into_iter().filter_map(fitting).collect() }
}

fn has_part(column: Column, values: Vec<Value>) -> Result<Filter, FilterError> {
    let text = values.into_iter().find_map(text).unwrap_or_default();
    if text.len() > PART_BYTES_MAX {
        return Err(FilterError::NotSupported(format!(
            "'CONTAINS' with a text of more than {PART_BYTES_MAX} bytes"
        )));
    }
    Ok(Filter::HasPart { column, text })
}

fn starts_with(
    column: Column,
    operator: Operator,
    values: Vec<Value>,
) -> Result<Filter, FilterError> {
    let negated = operator == Operator::NotStartsWith;
    match values.into_iter().next() {
        Some(Value::Text(prefix)) => Ok(Filter::StartsWith { column, prefix }.negate_if(negated)),
        // The status: its value is a number already.
        Some(Value::Int(number)) => {
            let name = i32::try_from(number).ok().and_then(status_name);
            Err(invalid(format!(
                "right-hand side of {:?} operator must be a literal string (got: {})",
                operator.name().to_lowercase(),
                name.unwrap_or_default()
            )))
        }
        _ => Ok(Filter::True),
    }
}

/// A comparison. A column of integers can also be compared with a fraction, by the integers next to it.
fn compare(column: Column, op: Comparison, value: Value) -> Filter {
    let number = match value {
        Value::Double(number) if attribute_type(&column) == SearchAttributeType::Int => number,
        value => return Filter::Compare { column, op, value },
    };
    if let Some(integer) = as_integer(number) {
        return Filter::Compare { column, op, value: Value::Int(integer) };
    }
    let none = Filter::In { column: column.clone(), values: vec![] };
    // No integer equals the fraction. The integers below it end at its floor, if that fits into 64 bits.
    let (floor, above_all, below_all) =
        (number.floor(), number >= 2_f64.powi(63), number < -(2_f64.powi(63)));
    match op {
        Comparison::Eq => none,
        Comparison::Ne => none.negate_if(true),
        Comparison::Lt | Comparison::Le if above_all => none.negate_if(true),
        Comparison::Lt | Comparison::Le if below_all => none,
        Comparison::Gt | Comparison::Ge if above_all => none,
        Comparison::Gt | Comparison::Ge if below_all => none.negate_if(true),
        Comparison::Lt | Comparison::Le => {
            Filter::Compare { column, op: Comparison::Le, value: Value::Int(floor as i64) }
        }
        Comparison::Gt | Comparison::Ge => {
            Filter::Compare { column, op: Comparison::Gt, value: Value::Int(floor as i64) }
        }
    }
}

/// The 64-bit integer that equals a number, if any.
fn as_integer(number: f64) -> Option<i64> {
    let fits = number.fract() == 0.0 && number >= -(2_f64.powi(63)) && number < 2_f64.powi(63);
    fits.then_some(number as i64)
}

/// For standalone activities and operations, the status is a keyword. There are few statuses, so any condition on the
/// name becomes a list of numbers.
fn keyword_status(scope: Scope, column: Column, operator: Operator, values: &[Value]) -> Filter {
    let texts: Vec<&str> = values
        .iter()
        .filter_map(|value| match value {
            Value::Text(text) => Some(text.as_str()),
            _ => None,
        })
        .collect();
    let any = |fits: &dyn Fn(&str, &str) -> bool| {
        keyword_statuses(scope, |name| texts.iter().any(|text| fits(name, text)))
    };
    let (values, negated) = match operator {
        Operator::In => (any(&|name, text| name == text), false),
        Operator::Compare(Comparison::Ne) | Operator::NotIn => {
            (any(&|name, text| name == text), true)
        }
        Operator::Compare(op) => (any(&|name, text| op.holds(name.cmp(text))), false),
        Operator::StartsWith => (any(&|name, text| name.starts_with(text)), false),
        Operator::NotStartsWith => (any(&|name, text| name.starts_with(text)), true),
        Operator::Contains | Operator::NotContains | Operator::Other(_) => (vec![], false),
    };
    Filter::In { column, values }.negate_if(negated)
}

/// The name that Temporal's server gives to an unexpected expression.
fn type_name(operand: &Operand) -> &'static str {
    match operand {
        Operand::Name(_) => "*sqlparser.ColName",
        Operand::Literal(Literal::Bool(_)) => "sqlparser.BoolVal",
        Operand::Literal(_) | Operand::Unparsable(_) => "*sqlparser.SQLVal",
        Operand::List(_) => "sqlparser.ValTuple",
        Operand::Function { is_group_concat: true } => "*sqlparser.GroupConcatExpr",
        Operand::Function { is_group_concat: false } => "*sqlparser.FuncExpr",
        Operand::Other(name) => name,
    }
}
