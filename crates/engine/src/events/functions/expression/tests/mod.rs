mod inngest;
mod patterns;

use serde_json::{Value, json};

use super::{Expression, Variables, Work};
use crate::values::time::Timestamp;

fn event() -> Value {
    json!({"name": "shop/paid", "data": {
        "id": 7, "total": 12.5, "user": "Ada", "vip": true, "tags": ["a", "b"], "a-b": {"c/d": 1}, "whole": 2.0,
    }})
}

fn compile(text: &str) -> Expression {
    Expression::compile(text, Variables::EventAndAsync).unwrap()
}

#[test]
fn expressions_accept_what_javascript_would() {
    for (text, expected) in [
        ("event.data.total > 10 && event.data.id < 7.5", json!(true)),
        ("event.data.id == 7.0 && event.data.whole % 2 == 0", json!(true)),
        ("event.data.id * 1.5 + event.data.id / 14 + 1 / 2", json!(11)),
        ("event.data.user + '-' + event.data.id", json!("Ada-7")),
        ("event.data.none.deeper == null && event.data.none != 'a'", json!(true)),
        ("!event.data.none && event.data.user", json!("Ada")),
        ("event.data.none || event.data.other || 'nobody'", json!("nobody")),
        ("event.data.none == null || event.data.none.contains('a')", json!(true)),
        ("event.data.none ? 120 : event.data.vip ? -5 : 0", json!(-5)),
        ("event.data.none == event.data.other", json!(false)),
        ("has(event.data.id) && !has(event.data.none.deeper)", json!(true)),
        ("event.data['a-b']['c/d'] == 1 && event.data.tags[1] == 'b'", json!(true)),
        ("'a' in event.data.tags && event.data.tags.exists(tag, tag == 'b')", json!(true)),
        ("event.data.tags.filter(tag, tag != 'a')", json!(["b"])),
        (
            "event.name.matches('^shop/') && event.name.startsWith('s') && size(event.name) == 9",
            json!(true),
        ),
        (
            "{'who': lowercase(event.data.user), 'n': string(event.data.id)}",
            json!({"who": "ada", "n": "7"}),
        ),
    ] {
        assert_eq!(compile(text).value(&event(), &mut Work::default()), Ok(expected), "{text}");
    }
}

#[test]
fn mistakes_are_named() {
    let deep = vec!["1"; 1000].join("+");
    let brackets = "(".repeat(2000);
    for (text, expected) in [
        ("event.data.id == == 1", "at line 1, column 18"),
        ("event.data.plan == pro", "names `pro`"),
        ("async.data.id == 1", "names `async`"),
        ("event.name.reverse()", "calls `reverse`"),
        ("event.data.tags.all(a, true) && a", "names `a`"),
        (&deep, "levels"),
        (&brackets, "is not valid"),
    ] {
        let error = Expression::compile(text, Variables::Event).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn stored_expressions_that_can_never_match_still_compile() {
    for text in ["tags.exists(tags, true)", "size()", "'a'.matches('(')", "contains(1, 2, 3)"] {
        assert!(compile(text).matches(&event(), &mut Work::default()).is_err(), "{text}");
    }
}

#[test]
fn a_condition_says_why_it_has_not_matched() {
    for (text, expected) in [
        ("int(event.data.user) == 1", r#"`int` is not defined for ("Ada")"#),
        ("!(event.data.user > 3)", r#"`>` is not defined for ("Ada", 3)"#),
        ("date(event.data.user) < now() || false", r#"`date` is not defined for ("Ada")"#),
        ("event.data.none.all(it, it)", "needs a list or a map, not a missing field"),
        ("event.name.matches('[a')", "a class is not closed"),
        ("event.name.matches('a{999}') != true", "is too large"),
    ] {
        let error = compile(text).matches(&event(), &mut Work::default()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let is_ordinary = compile("event.data.none.startsWith('a')");
    assert_eq!(is_ordinary.matches(&event(), &mut Work::default()), Ok(false));
}

#[test]
fn a_key_is_a_text_unless_there_is_none() {
    for (text, expected) in [
        ("event.data.none", None),
        ("event.data.vip ? false : event.data.user", None),
        ("'user-' + int(event.data.user)", None),
        ("lowercase(event.data.id)", None),
        ("null", Some("null")),
        ("''", Some(r#""""#)),
        ("double(event.data.id)", Some("7")),
        ("event.data.none || event.data.user + event.data.id", Some("Ada7")),
        ("event.data.vip && event.data.user", Some("Ada")),
        ("event.data.user + event.data.none + event.data.tags", Some(r#"Ada["a","b"]"#)),
        ("int(event.data.total) / 5", Some("2")),
        ("date('2020-05-01') + duration('90m')", Some("2020-05-01T01:30:00Z")),
    ] {
        let key = compile(text).key_if_any(&event(), &mut Work::default());
        assert_eq!(key.as_deref(), expected, "{text}");
    }
}

#[test]
fn the_id_of_a_workflow_gets_no_substitutes() {
    for (text, expected) in [
        ("'order-' + string(event.data.none)", ""),
        ("'order-' + lowercase(event.data.none)", ""),
        ("event.data.none + '-' + event.data.user", "null-Ada"),
        ("'order-' + (event.data.none || 'other')", "order-other"),
        ("event.data.none < 3 ? 'low' : 'high'", "low"),
        ("uppercase('ß')", "SS"),
    ] {
        assert_eq!(compile(text).id(&event(), &mut Work::default()), expected, "{text}");
        let is_whole = !["", "null-Ada"].contains(&expected);
        assert_eq!(compile(text).is_whole_id(&event(), &mut Work::default()), is_whole, "{text}");
    }
}

#[test]
fn the_time_is_an_argument() {
    let work = &mut Work::at(Timestamp::from_millis(86_400_500));
    let times = compile("[now(), now_plus('1w'), now_minus('1d')]").value(&event(), work);
    let expected = ["1970-01-02T00:00:00.5Z", "1970-01-09T00:00:00.5Z", "1970-01-01T00:00:00.5Z"];
    assert_eq!(times, Ok(json!(expected)));
}

#[test]
fn costly_expressions_use_up_their_work_and_fail() {
    let event = json!({"list": Vec::from_iter(0..5000), "text": "a".repeat(1 << 20)});
    let doubled = |step: &str| format!("['ab']{}", format!(".map(a, {step})").repeat(32));
    for text in [
        "event.list.all(item, item in event.list)",
        "event.list.all(a, event.list.all(b, event.list.all(c, true)))",
        "event.list.exists(a, event.list.exists(b, int('x') > 1))",
        "event.list.exists(a, event.list.exists(b, date('x') && date('y')))",
        "event.list.all(a, json_parse(event.text) != 1)",
        "event.list.all(a, 'é'.matches('(?i)\\\\pL'))",
        "event.text.matches('(a*)*b') != true",
        &format!("{}event.text{}", "lowercase(".repeat(10), ")".repeat(10)),
        &doubled("a + a"),
        &doubled("'' + [a]"),
        &doubled("[a, a]"),
        &format!("{0} == {0}", doubled("{1: a, 2: a}")),
    ] {
        let mut work = Work::default();
        let error = compile(text).value(&event, &mut work).unwrap_err().to_string();
        assert!(error.contains("too much data"), "{error}");
        assert_eq!(work.amount(), 8 << 20, "{text}");
    }
}

#[test]
fn a_macro_may_run_over_thousands_of_items() {
    let event = json!({"items": vec![json!({"sku": "x", "count": 1}); 10_000]});
    let text = "event.items.filter(it, it.gift != true).all(it, it.count > 0)";
    assert_eq!(compile(text).matches(&event, &mut Work::default()), Ok(true));
}

#[test]
fn a_loop_may_run_over_the_longest_list_of_ids() {
    let ids = Vec::from_iter((0..280).map(|id| format!("'user-{id:06}'")));
    let text = format!("[{}, 'Ada'].exists(id, id == event.data.user)", ids.join(","));
    assert_eq!(compile(&text).matches(&event(), &mut Work::default()), Ok(true));
}

#[test]
fn conditions_copy_only_so_much_of_an_event_together() {
    let (event, mut work) = (json!({"text": "a".repeat(60_000)}), Work::default());
    let condition = compile("async.text == event.text");
    let copies = (0..1000).filter_map(|_| condition.known(&event, &mut work));
    assert!((100..200).contains(&copies.count()));
}

#[test]
fn a_pattern_costs_its_compiled_size_each_time() {
    let event = json!({"text": "a".repeat(20_000), "short": "a".repeat(1000)});
    let run = |text: &str| compile(text).matches(&event, &mut Work::default());
    assert_eq!(run("event.text.matches('^a+$')"), Ok(true));
    assert_eq!(run("event.short.matches('a{400}b')"), Ok(false));
    let repeated = ["event.short.matches('a{400}b')"; 3].join("||");
    let in_a_loop = format!("[{}].exists(n, 'a'.matches('a{{400}}b'))", ["1"; 100].join(","));
    for text in ["event.text.matches('a{400}b')", &repeated, &in_a_loop] {
        assert!(run(text).unwrap_err().to_string().contains("too much data"), "{text}");
    }
}

#[test]
fn the_index_gets_a_term_that_all_accepted_events_have() {
    for (text, expected) in [
        ("event.data.id == async.data.id", Some(("/data/id", json!(7)))),
        (
            "async.data.kind == 'a' && async.data.who == event.data.user && async.data.n > 1",
            Some(("/data/who", json!("Ada"))),
        ),
        ("async.data.key == 'order-' + event.data.id", Some(("/data/key", json!("order-7")))),
        ("async.data.none == event.data.none", Some(("/data/none", json!(null)))),
        ("async.data.day == now().getDate()", None),
        ("async.data.id == 1 || async.data.id == 2", None),
        ("!(async.data.id == 1)", None),
        ("async.data.id == async.data.other", None),
        ("async.data.tags == event.data.tags", None),
    ] {
        let expression = compile(text);
        assert_eq!(
            expression.equality(
                &expression.known(&event(), &mut Work::default()).unwrap(),
                &mut Work::default()
            ),
            expected,
            "{text}"
        );
    }
}
