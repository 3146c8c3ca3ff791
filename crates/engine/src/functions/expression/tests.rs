use serde_json::json;

use super::*;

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
        ("event.data.id * 1.5 + 1 / 2", json!(11)),
        ("event.data.user + '-' + event.data.id", json!("Ada-7")),
        ("event.data.none.deeper == null && event.data.none != 'a'", json!(true)),
        ("!event.data.none && event.data.user", json!(true)),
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
        ("event.data.tags.all(a, event.data.tags.all(b, a == b))", "a loop in a loop"),
        ("event.data.tags.map(a, [a, a]).map(a, [a, a])", "a loop in a loop"),
        (&deep, "levels"),
        (&brackets, "is not valid"),
    ] {
        let error = Expression::compile(text, Variables::Event).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn costly_expressions_fail_before_they_run() {
    let event = json!({"list": vec![1; 5000], "text": "a".repeat(1 << 20)});
    let copies = format!("size([{}]) > 0", ["event"; 10].join(","));
    let costly = ["event.list.all(item, item in event.list)", "event.text.matches('(a*)*b')"];
    let cases = format!("{}event.text{}", "lowercase(".repeat(10), ")".repeat(10));
    for text in costly.into_iter().chain(["size('' + ['' + [event.text]]) > 0", &copies, &cases]) {
        let mut work = Work::default();
        assert!(compile(text).matches(&event, &mut work).is_err(), "{text}");
        assert!(work.amount() >= 40_000, "{text} has looked at the event for free");
    }
}

#[test]
fn a_loop_may_run_over_the_longest_list_of_ids() {
    let ids = Vec::from_iter((0..280).map(|id| format!("'user-{id:06}'")));
    let text = format!("[{}, 'Ada'].exists(id, id == event.data.user)", ids.join(","));
    assert_eq!(compile(&text).matches(&event(), &mut Work::default()), Ok(true));
}

/// With our own `+`, each pass would copy the result so far.
#[test]
fn a_macro_collects_its_result_with_the_operator_of_the_library() {
    for text in ["[1].map(x, x)", "[1].filter(x, x)", "[1].map(x, x > 0, x)"] {
        assert!(!format!("{:?}", compile(text).tree).contains("@add"), "{text}");
    }
    let text = "[1, 2].map(x, x + 0.5) + [[1, 2].exists_one(x, x == 2)]";
    assert_eq!(compile(text).value(&event(), &mut Work::default()), Ok(json!([1.5, 2.5, true])));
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
        assert!(run(text).unwrap_err().contains("too long"), "{text}");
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
