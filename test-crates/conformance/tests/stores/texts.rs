//! Filters over texts, keyword lists and ids.

use store::{
    AttributeValue, Column, Comparison, Filter, IdSearch, PART_BYTES_MAX, Row, SearchAttributeType,
    Store, StoreError, Uuid, Value,
};

use crate::support::*;

pub(crate) fn text_matches_by_words(store: &dyn Store) {
    let shard = Shard::open(store);
    let texts = ["Hello, World-wide web", "hello", "Grüße AUS Köln", "x_y 42"];
    for (number, value) in (1..).zip(texts) {
        let key = key("a", number);
        shard.begin(&key, with(row(&key), &[("t", AttributeValue::Text(value.into()))]));
    }
    let any = |tokens: &[&str]| {
        let tokens = tokens.iter().map(|token| (*token).to_owned()).collect();
        matching(
            store,
            &Filter::AnyToken { column: attribute("t", SearchAttributeType::Text), tokens },
        )
    };
    assert_eq!(any(&["HELLO"]), [1, 2]);
    assert_eq!(any(&["wide"]), [1]);
    assert_eq!(any(&["wid"]), []);
    assert_eq!(any(&["zzz", "GRÜSSE", "köln"]), [3]);
    assert_eq!(any(&["42", "world"]), [1, 4]);
    // A token is split like the text, and its words must be next to each other.
    assert_eq!(any(&["x.Y"]), [4]);
    assert_eq!(any(&["wide-web", "zzz"]), [1]);
    assert_eq!(any(&["y-x", "x-y-z", "hello-wide", "x-x"]), []);
    assert_eq!(any(&[]), []);
    let many: Vec<_> = (0..2000).map(|number| format!("w{number}")).collect();
    let mut many: Vec<_> = many.iter().map(String::as_str).collect();
    let long = many.join("-");
    many.extend(["hello", &long]);
    assert_eq!(any(&many), [1, 2]);
}

pub(crate) fn keyword_lists_match_by_member(store: &dyn Store) {
    let shard = Shard::open(store);
    let lists: [&[&str]; 3] = [&["a", "b", "b"], &["B", "c"], &["a b"]];
    for (number, list) in (1..).zip(lists) {
        let key = key("a", number);
        let list = list.iter().map(|keyword| (*keyword).to_owned()).collect();
        shard.begin(&key, with(row(&key), &[("l", AttributeValue::KeywordList(list))]));
    }
    let bare = key("a", 4);
    shard.begin(&bare, row(&bare));
    let column = attribute("l", SearchAttributeType::KeywordList);
    let contains = |values: &[&str]| {
        let values = values.iter().map(|value| (*value).to_owned()).collect();
        Filter::Contains { column: column.clone(), values }
    };
    assert_eq!(matching(store, &contains(&["a"])), [1]);
    assert_eq!(matching(store, &contains(&["a b"])), [3]);
    assert_eq!(matching(store, &not(contains(&["b"]))), [2, 3]);
    assert_eq!(matching(store, &contains(&["b", "c"])), [1, 2]);
    assert_eq!(matching(store, &not(contains(&["b", "c"]))), [3]);
    assert_eq!(matching(store, &Filter::IsNull(column)), [4]);
}

pub(crate) fn prefixes_are_taken_literally(store: &dyn Store) {
    let shard = Shard::open(store);
    let ids = ["a", "a%", "a_", "ab", "a\u{10FFFF}", "a\u{10FFFF}b", "b", "A"];
    for (number, id) in (1..).zip(ids) {
        let key = key(id, number);
        let keyword = ("k", AttributeValue::Keyword(id.to_owned()));
        shard.begin(&key, with(row(&key), &[keyword]));
    }
    for column in [Column::WorkflowId, attribute("k", SearchAttributeType::Keyword)] {
        let starting = |prefix: &str| {
            let filter = Filter::StartsWith { column: column.clone(), prefix: prefix.into() };
            let rest = matching(store, &not(filter.clone()));
            let found = matching(store, &filter);
            assert_eq!(rest.len() + found.len(), ids.len());
            found
        };
        assert_eq!(starting(""), [1, 2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(starting("a"), [1, 2, 3, 4, 5, 6]);
        assert_eq!(starting("a%"), [2]);
        assert_eq!(starting("a_"), [3]);
        assert_eq!(starting("a\u{10FFFF}"), [5, 6]);
        assert_eq!(starting("\u{10FFFF}"), []);
        assert_eq!(starting("abc"), []);
    }
}

pub(crate) fn a_part_is_found_in_any_letter_case(store: &dyn Store) {
    let shard = Shard::open(store);
    let long = "Ü".repeat(PART_BYTES_MAX / 2);
    let ids = ["order-1009", "MÜLLER", "οδός", "İzmir", "a%_\\.", "a\0b", "\x01\x01\x02", &long];
    for (number, id) in (1..).zip(ids) {
        let key = key(id, number);
        shard.begin(&key, with(row(&key), &[("k", AttributeValue::Keyword(id.to_owned()))]));
    }
    let has =
        |column: &Column, text: &str| Filter::HasPart { column: column.clone(), text: text.into() };
    let keyword = attribute("k", SearchAttributeType::Keyword);
    for column in [&Column::WorkflowId, &Column::RootWorkflowId, &keyword] {
        for (text, expected) in [
            ("", &[1, 2, 3, 4, 5, 6, 7, 8][..]),
            ("Order-1009", &[1]),
            ("ER", &[1, 2]),
            ("mül", &[2]),
            ("mul", &[]),
            ("ΔΌΣ", &[3]),
            ("IZ", &[4]),
            ("%", &[5]),
            ("_\\.", &[5]),
            ("t", &[]),
            ("\0", &[6]),
            ("\0B", &[6]),
            ("\x01", &[7]),
            ("\x01\x02", &[7]),
            ("\x02\x01", &[]),
            (&long.to_lowercase(), &[8]),
        ] {
            assert_eq!(matching(store, &has(column, text)), expected, "{column:?} {text:?}");
            assert_eq!(matching(store, &not(has(column, text))).len(), ids.len() - expected.len());
        }
    }
    assert_eq!(matching(store, &has(&Column::IdAfter(2), "L")), [2]);
    assert_eq!(matching(store, &has(&Column::IdAfter(3), "LL")), []);
    assert_eq!(matching(store, &has(&Column::RunId, &run(3).to_string()[20..])), [3]);
    assert_eq!(matching(store, &not(has(&Column::ParentWorkflowId, "x"))), []);
    for refused in [has(&Column::StartTime, "1"), has(&keyword, &format!("{long}x"))] {
        let listed = wait(store.list(NAMESPACE, &refused, &[], None, 1));
        assert!(matches!(listed, Err(StoreError::InvalidFilter { .. })));
    }
}

pub(crate) fn a_search_of_ids_sees_each_row_once(store: &dyn Store) {
    let shard = Shard::open(store);
    for number in 1..=30_u8 {
        let key = key(&format!("Order-{number}"), number.into());
        let close_time = (number <= 15).then_some(100 + i64::from(number / 2));
        let division = (number == 30).then(|| "other".into());
        let (start_time, current) = (i64::from(number / 2), number != 12);
        shard.begin(&key, Row { start_time, close_time, division, current, ..row(&key) });
    }
    let first = IdSearch {
        namespace: NAMESPACE,
        division: None,
        text: "oRDER-1".into(),
        skipped: 0,
        in_run_ids: false,
        after: None,
        examined_max: 100,
        found_max: 100,
    };
    let all = |mut search: IdSearch| {
        let (mut found, mut examined) = (Vec::new(), 0);
        loop {
            let step = wait(store.search_ids(search.clone())).unwrap();
            assert!(step.examined <= search.examined_max && step.rows.len() <= search.found_max);
            found.extend(step.rows.iter().map(|(key, _)| key.run_id.as_u128()));
            examined += step.examined;
            search.after = step.next;
            if search.after.is_none() {
                return (found, examined);
            }
        }
    };
    for (examined_max, found_max) in [(100, 100), (1, 1), (4, 100), (29, 100), (100, 3)] {
        let found = all(IdSearch { examined_max, found_max, ..first.clone() });
        assert_eq!(found, (vec![19, 18, 17, 16, 15, 14, 13, 11, 10, 1], 29));
    }
    let other = |text: &str| IdSearch {
        division: Some("other".into()),
        text: text.into(),
        ..first.clone()
    };
    assert_eq!(all(other("R-3")), (vec![30], 1));
    assert_eq!(all(IdSearch { skipped: 5, ..other("R-3") }), (vec![], 1));
    assert_eq!(all(IdSearch { text: "0000C".into(), in_run_ids: true, ..first.clone() }).0, [12]);
    let step = wait(store.search_ids(IdSearch { examined_max: 15, ..first.clone() })).unwrap();
    assert_eq!(step.reached, Some(107));
    let forged = wait(store.search_ids(IdSearch { after: Some(vec![1]), ..first }));
    assert_eq!(forged, Err(StoreError::InvalidCursor));
}

pub(crate) fn run_ids_compare_as_ids_and_as_text(store: &dyn Store) {
    let shard = Shard::open(store);
    let ids = ["0192aaaa-0000-7000-8000-000000000001", "0192bbbb-0000-7000-8000-000000000002"];
    for id in ids {
        let key = key("a", Uuid::try_parse(id).unwrap().as_u128());
        shard.begin(&key, row(&key));
    }
    let numbers = ids.map(|id| Uuid::try_parse(id).unwrap().as_u128());
    let is = |value: Value| matching(store, &compare(&Column::RunId, Comparison::Eq, value));
    assert_eq!(is(text(ids[0])), [numbers[0]]);
    assert_eq!(is(Value::Uuid(run(numbers[1]))), [numbers[1]]);
    assert_eq!(is(text("no run")), []);
    // Text from which a run id could be parsed, but that is not written like one.
    assert_eq!(is(text(&ids[0].to_uppercase())), []);
    assert_eq!(is(text(&ids[0].replace('-', ""))), []);
    assert_eq!(matching(store, &compare(&Column::RunId, Comparison::Ne, text("no run"))), numbers);
    assert_eq!(
        matching(store, &compare(&Column::RunId, Comparison::Gt, text("0192b"))),
        numbers[1..]
    );
    let values = vec![text("no run"), text(ids[1])];
    let among = Filter::In { column: Column::RunId, values };
    assert_eq!(matching(store, &among), numbers[1..]);
    assert_eq!(matching(store, &not(among)), numbers[..1]);
    let between = Filter::Between { column: Column::RunId, low: text("0192"), high: text(ids[0]) };
    assert_eq!(matching(store, &between), numbers[..1]);
    for (prefix, expected) in [("0192", &numbers[..]), ("0192a", &numbers[..1]), ("0192A", &[])] {
        let filter = Filter::StartsWith { column: Column::RunId, prefix: prefix.into() };
        assert_eq!(matching(store, &filter), expected);
        let root = Filter::StartsWith { column: Column::RootRunId, prefix: prefix.into() };
        assert_eq!(matching(store, &root), expected);
    }
}
