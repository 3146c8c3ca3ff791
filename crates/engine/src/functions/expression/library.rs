//! The functions that expressions can call, and the conversion of their values.

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Arc;

use cel::common::ast::{IdedExpr, operators};
use cel::extractors::This;
use cel::objects::Key;
use cel::{Context, ExecutionError, ResolveResult, Value};
use regex_lite::RegexBuilder;
use serde_json::Value as Json;

use super::Work;

/// No expression can name these: they are not identifiers.
pub(super) const IS_TRUE: &str = "@isTrue";
pub(super) const EITHER: &str = "@either";

/// An operator, the function in its place, and what it does to numbers.
type Arithmetic = (&'static str, &'static str, fn(f64, f64) -> f64);
const ARITHMETIC: [Arithmetic; 4] = [
    (operators::ADD, "@add", |one, other| one + other),
    (operators::SUBSTRACT, "@subtract", |one, other| one - other),
    (operators::MULTIPLY, "@multiply", |one, other| one * other),
    (operators::DIVIDE, "@divide", |one, other| one / other),
];
const NAMED: [&str; 15] = [
    "bool",
    "bytes",
    "contains",
    "double",
    "dyn",
    "endsWith",
    "int",
    "lowercase",
    "matches",
    "size",
    "startsWith",
    "string",
    "type",
    "uint",
    "uppercase",
];
/// The sizes that a compiled pattern may have, in bytes.
const PATTERN_SIZES: [usize; 6] = [1 << 9, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14];

thread_local! {
    static LIBRARY: Context<'static, 'static> = library();
    /// The work of the expression that is running. The library cannot pass it to a function.
    static WORK: Cell<Work> = Cell::default();
}

pub(super) fn knows(function: &str) -> bool {
    let is_operator = function.contains(['@', '!', '-'])
        || function.starts_with('_')
            && function.contains(|c: char| c.is_ascii_punctuation() && c != '_');
    is_operator || NAMED.contains(&function)
}

/// The function in the place of an arithmetic operator.
pub(super) fn arithmetic(operator: &str) -> Option<&'static str> {
    ARITHMETIC.iter().find(|(known, ..)| *known == operator).map(|(_, name, _)| *name)
}

pub(super) fn evaluate(
    tree: &IdedExpr,
    variables: impl Iterator<Item = (String, Value)>,
    work: &mut Work,
) -> ResolveResult {
    WORK.set(*work);
    let result = LIBRARY.with(|library| {
        let mut scope = library.new_inner_scope();
        variables.for_each(|(name, value)| scope.add_variable_from_value(name, value));
        scope.resolve(tree)
    });
    *work = WORK.get();
    result
}

fn library() -> Context<'static, 'static> {
    let mut context = Context::default();
    let mut added = vec![
        context.add_function(IS_TRUE, is_true),
        context.add_function(
            EITHER,
            |one: Value, other: Value| if is_true(one.clone()) { one } else { other },
        ),
        context.add_function("lowercase", |text: Arc<String>| {
            count(text.len()).map(|()| Value::from(text.to_lowercase()))
        }),
        context.add_function("uppercase", |text: Arc<String>| {
            count(text.len()).map(|()| Value::from(text.to_uppercase()))
        }),
        context.add_function("matches", matches),
    ];
    for row in ARITHMETIC {
        added.push(
            context.add_function(row.1, move |one: Value, other: Value| calculate(row, one, other)),
        );
    }
    debug_assert!(added.iter().all(Result::is_ok), "the standard library has one of these names");
    context
}

pub(super) fn is_true(value: Value) -> bool {
    match value {
        Value::Bool(truth) => truth,
        Value::Null => false,
        Value::String(text) => !text.is_empty(),
        other => number(&other) != Some(0.0),
    }
}

fn number(value: &Value) -> Option<f64> {
    match *value {
        Value::Int(number) => Some(number as f64),
        Value::UInt(number) => Some(number as f64),
        Value::Float(number) => Some(number),
        _ => None,
    }
}

/// JSON does not tell `2` from `2.0`.
fn of_number(number: f64) -> Value {
    const EXACT_MAX: f64 = (1_u64 << 53) as f64;
    if number.fract() == 0.0 && number.abs() <= EXACT_MAX {
        Value::Int(number as i64)
    } else {
        Value::Float(number)
    }
}

fn calculate((operator, _, apply): Arithmetic, one: Value, other: Value) -> ResolveResult {
    let text = |value: &Value| match to_json(value) {
        Json::String(text) => text,
        other => other.to_string(),
    };
    match (number(&one).zip(number(&other)), &one, &other) {
        (Some((one, other)), ..) => Ok(of_number(apply(one, other))),
        // Not with a list or a map: each round through JSON would double the escapes in a text.
        (_, Value::String(_), part) | (_, part, Value::String(_))
            if operator == operators::ADD && !matches!(part, Value::List(_) | Value::Map(_)) =>
        {
            Ok((text(&one) + &text(&other)).into())
        }
        (_, Value::List(one), Value::List(other)) if operator == operators::ADD => {
            Ok([&one[..], &other[..]].concat().into())
        }
        _ => Err(ExecutionError::UnsupportedBinaryOperator(operator.trim_matches('_'), one, other)),
    }
}

/// Counts the work of a function before it is done.
fn count(more: usize) -> Result<(), ExecutionError> {
    let mut work = WORK.get();
    let fits = work.try_add(more);
    WORK.set(work);
    let error = || ExecutionError::function_error("a function", "its arguments are too long");
    if fits { Ok(()) } else { Err(error()) }
}

fn matches(This(text): This<Arc<String>>, pattern: Arc<String>) -> ResolveResult {
    // A search takes the length of the text times the compiled size, which `a{400}` makes large. The library does not tell that
    // size. It only refuses a pattern that exceeds a limit.
    let mut refusal = String::new();
    for size in PATTERN_SIZES {
        count(64 * pattern.len() + 4 * size)?;
        match RegexBuilder::new(&pattern).size_limit(size).build() {
            Ok(regex) => {
                count(text.len().saturating_mul(size / 4))?;
                return Ok(regex.is_match(&text).into());
            }
            Err(error) => refusal = error.to_string(),
        }
    }
    Err(ExecutionError::function_error("matches", refusal))
}

pub(super) fn from_json(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(truth) => Value::Bool(*truth),
        Json::Number(number) => number
            .as_i64()
            .map_or_else(|| of_number(number.as_f64().unwrap_or_default()), Value::Int),
        Json::String(text) => text.as_str().into(),
        Json::Array(list) => Vec::from_iter(list.iter().map(from_json)).into(),
        Json::Object(map) => HashMap::<_, _>::from_iter(
            map.iter().map(|(key, value)| (key.clone(), from_json(value))),
        )
        .into(),
    }
}

/// Values that JSON does not have become `null`.
pub(super) fn to_json(value: &Value) -> Json {
    match value {
        Value::Bool(truth) => (*truth).into(),
        Value::Int(number) => (*number).into(),
        Value::UInt(number) => (*number).into(),
        Value::Float(number) => (*number).into(),
        Value::String(text) => text.as_str().into(),
        Value::List(list) => list.iter().map(to_json).collect(),
        Value::Map(map) => {
            let field = |(key, value): (&Key, &Value)| (key.to_string(), to_json(value));
            Json::Object(map.map.iter().map(field).collect())
        }
        _ => Json::Null,
    }
}
