mod bounds;
mod filters;

use std::borrow::Cow;
use std::collections::BTreeMap;

use filter::{RowValue, Value, phrase};

use super::*;

fn custom(name: &str) -> Option<SearchAttributeType> {
    let name = name.strip_prefix("My")?;
    SearchAttributeType::ALL.into_iter().find(|known| known.name() == name)
}

const REFERENCE: Options = Options { scope: Scope::Workflows, extended: false };
const EXTENDED: Options = Options { scope: Scope::Workflows, extended: true };

fn error(query: &str, options: Options) -> String {
    parse(query, &custom, options).map_or_else(|error| error.to_string(), |_| String::new())
}

/// A short text for a filter.
fn show(expr: &Filter) -> String {
    let join = |parts: &[Filter], word: &str| -> String {
        let parts: Vec<String> = parts.iter().map(show).collect();
        format!("({})", parts.join(word))
    };
    let list = |values: &[Value]| -> String {
        let values: Vec<String> = values.iter().map(show_value).collect();
        format!("[{}]", values.join(" "))
    };
    match expr {
        Filter::True => "true".to_owned(),
        Filter::And(parts) => join(parts, " & "),
        Filter::Or(parts) => join(parts, " | "),
        Filter::Not(part) => format!("!{}", show(part)),
        Filter::Compare { column, op, value } => {
            format!("{} {op:?} {}", attribute_name(column), show_value(value))
        }
        Filter::In { column, values } => format!("{} In {}", attribute_name(column), list(values)),
        Filter::Between { column, low, high } => {
            format!("{} {}..{}", attribute_name(column), show_value(low), show_value(high))
        }
        Filter::IsNull(column) => format!("{} null", attribute_name(column)),
        Filter::StartsWith { column, prefix } => {
            format!("{} begins {prefix:?}", attribute_name(column))
        }
        Filter::HasPart { column, text } => format!("{} part {text:?}", attribute_name(column)),
        Filter::AnyToken { column, tokens } => {
            format!("{} words {tokens:?}", attribute_name(column))
        }
        Filter::Contains { column, values } => format!("{} has {values:?}", attribute_name(column)),
    }
}

fn show_value(value: &Value) -> String {
    match value {
        Value::Text(text) => format!("{text:?}"),
        Value::Int(number) => number.to_string(),
        Value::Double(number) => format!("{number:?}"),
        Value::Bool(value) => value.to_string(),
        other => format!("{other:?}"),
    }
}

fn check(options: Options, cases: &[(&str, &str)]) {
    for (query, expected) in cases {
        let query = parse(query, &custom, options).unwrap_or_else(|e| panic!("{query}: {e}"));
        assert_eq!(show(&query.filter), *expected);
    }
}

#[test]
fn the_reference_takes_and_refuses_the_same() {
    let text = include_str!("observed.txt");
    let is_case = |line: &&str| !line.is_empty() && !line.starts_with('#');
    let mut lines = text.lines().filter(is_case).peekable();
    let mut refused = 0;
    while let Some(query) = lines.next() {
        let expected = lines.next_if(|line| line.starts_with("    ")).map(str::trim_start);
        refused += usize::from(expected.is_some());
        let expected = expected.map(|text| format!("invalid query: {text}")).unwrap_or_default();
        assert_eq!(error(query, REFERENCE), expected, "{query}");
    }
    assert!(refused > 100, "{refused}");
}

#[test]
fn where_we_differ_from_the_reference() {
    let cases = [
        // Temporal's server fails here in its store.
        (
            "MyInt = (1,2)",
            "invalid query: invalid expression: unexpected value type sqlparser.ValTuple",
        ),
        // Temporal's server ignores it.
        (
            "GROUP BY ExecutionStatus HAVING ExecutionStatus = 'Running'",
            "invalid query: operation is not supported: 'HAVING' clause",
        ),
        (
            "ExecutionDuration > '01:02:03x'",
            "invalid query: invalid expression: invalid duration \
            value for search attribute ExecutionDuration: 01:02:03x",
        ),
        // In Temporal's server, it is a column of a table.
        ("Keyword01 = 'a'", "invalid query: invalid search attribute: Keyword01"),
        // In Temporal's server, names are ASCII, and some are changed to lower case.
        ("日本 = 'x'", "invalid query: invalid search attribute: 日本"),
        ("Status = 'x'", "invalid query: invalid search attribute: Status"),
    ];
    for (query, expected) in cases {
        assert_eq!(error(query, REFERENCE), expected, "{query}");
    }
}

#[test]
fn a_keyword_contains_a_part() {
    check(
        REFERENCE,
        &[
            ("WorkflowId CONTAINS '1009'", "WorkflowId part \"1009\""),
            ("MyKeyword not contains 'Ü'", "!MyKeyword part \"Ü\""),
            ("RunId CONTAINS 'ab'", "RunId part \"ab\""),
        ],
    );
    let long = format!("WorkflowId CONTAINS '{}'", "x".repeat(1001));
    for query in
        ["MyText CONTAINS 'a'", "MyInt CONTAINS 1", "ExecutionStatus CONTAINS 'Failed'", &long]
    {
        assert!(error(query, REFERENCE).contains("'CONTAINS'"), "{query}");
    }
    // The word is not reserved.
    assert!(parse("Contains = 1", &|_| Some(SearchAttributeType::Int), REFERENCE).is_ok());
}

/// A row and the queries that match it, as observed on Temporal's server.
#[test]
fn rows_that_match() {
    let text = |text: &str| RowValue::One(Value::Text(text.to_owned()));
    let row: BTreeMap<&str, RowValue> = BTreeMap::from([
        ("WorkflowId", text("x1")),
        ("MyText", RowValue::Many([phrase("Hello, World foo-bar Café")].into())),
        ("MyKeyword", text("Abc_d%e")),
        ("MyKeywordList", RowValue::Many(["a b".to_owned(), "C".to_owned()].into())),
        ("MyDouble", RowValue::One(Value::Double(2.5))),
        ("HistoryLength", RowValue::One(Value::Int(7))),
        ("StartTime", RowValue::One(Value::Int(1000))),
        ("MyBool", RowValue::One(Value::Bool(true))),
    ]);
    let cases = [
        ("", true),
        ("WorkflowId = 'x1'", true),
        ("CloseTime > '2020-01-01T00:00:00Z'", false),
        ("CloseTime != '2020-01-01T00:00:00Z'", false),
        ("MyInt != 5", false),
        ("NOT MyInt = 5", false),
        ("MyInt = 5 OR WorkflowId = 'x1'", true),
        ("NOT (MyInt = 5 AND WorkflowId = 'zz')", true),
        ("NOT (MyInt = 5 AND WorkflowId = 'x1')", false),
        ("MyKeyword != 'q'", true),
        ("MyKeyword = 'abc_d%e'", false),
        ("MyKeyword STARTS_WITH 'Abc_'", true),
        ("MyKeyword STARTS_WITH 'Ab%'", false),
        ("MyText = 'hello'", true),
        ("MyText = 'HELLO'", true),
        ("MyText = 'hell'", false),
        ("MyText = 'bar zzz'", true),
        ("MyText = 'CAFÉ'", true),
        ("MyText = '!!!'", false),
        ("MyText = 'foo-bar'", true),
        ("MyText = 'zzz world.foo'", true),
        ("MyText = 'bar-foo'", false),
        ("MyText = 'foo-baz'", false),
        ("MyText != 'foo-baz'", true),
        ("MyText != 'zzz'", true),
        ("MyKeywordList = 'a b'", true),
        ("MyKeywordList = 'a'", false),
        ("MyKeywordList != 'zzz'", true),
        ("MyInt IS NULL", true),
        ("MyText IS NULL", false),
        // The row has no value for these lists and texts, and so is not in their index.
        ("BuildIds != 'zzz'", true),
        ("NOT BuildIds = 'zzz'", true),
        ("BuildIds = 'zzz'", false),
        ("NOT (BuildIds = 'zzz' OR MyInt = 1)", false),
        ("MyDouble > 2 AND MyDouble < 2.75", true),
        ("MyDouble BETWEEN 3 AND 4", false),
        ("MyDouble NOT BETWEEN 3 AND 4", true),
        ("HistoryLength > 6.5", true),
        ("HistoryLength != 7.5", true),
        ("HistoryLength IN (1, 7)", true),
        ("HistoryLength NOT IN (1, 7)", false),
        ("StartTime = 1000", true),
        ("MyBool = true", true),
        ("MyBool != true", false),
    ];
    for (query, expected) in cases {
        let query_parsed = parse(query, &custom, REFERENCE).unwrap();
        let value = |column: &Column| row.get(attribute_name(column)).map(Cow::Borrowed);
        assert_eq!(query_parsed.filter.matches(&value), expected, "{query}");
    }
}
