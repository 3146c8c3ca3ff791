//! The rules, one story for each.

use std::time::Duration;

use super::*;
use crate::machine::ExecutionState;
use crate::streams::home_of;
use crate::tests::world::START;
use crate::values::time::wire;

const SECOND: Duration = Duration::from_secs(1);
/// The retention in the world.
const DAY: Duration = Duration::from_secs(86_400);

fn world() -> World<State> {
    World::with(named(own::CreateStreamRequest::default()))
}

fn closing(request: own::AppendStreamRequest) -> own::AppendStreamRequest {
    own::AppendStreamRequest { close: true, ..request }
}

#[test]
fn a_producer_is_stored_once_in_order_and_fenced_by_its_retry() {
    let mut world = world();
    for (producer, words, expected) in [
        (("p", 1, 1), "x", "SequenceGap"),
        (("p", 1, 0), "a", "ok"),
        (("p", 1, 0), "a", "repeat"),
        (("p", 1, 2), "x", "SequenceGap"),
        (("p", 1, 1), "b c", "ok"),
        (("q", 0, 0), "d", "ok"),
        (("p", 2, 1), "x", "Invalid"),
        (("p", 2, 0), "e", "ok"),
        (("p", 1, 2), "x", "Fenced"),
    ] {
        assert_eq!(world.append(by(producer, words)), expected, "{producer:?}");
        world.crash();
    }
    assert_eq!(world.text(), "a b c d !p2 e");
}

#[test]
fn a_request_id_gets_its_first_offsets_even_after_a_retry() {
    let asked = |order: &'static str, request_id: &str, words| {
        let (id, request_id) = ("p".to_owned(), request_id.to_owned());
        let producer = own::StreamProducer {
            id,
            request_id,
            attempt_order: order.into(),
            ..Default::default()
        };
        own::AppendStreamRequest { producer: Some(producer), ..plain(words) }
    };
    let mut world = world();
    let first = world.answer(asked("m", "r", "a b")).unwrap();
    let retry = world.answer(asked("n", "r", "c d")).unwrap();
    let again = world.answer(asked("m", "r", "a b")).unwrap();
    assert_eq!(
        (&again.first_offset, &again.last_offset),
        (&first.first_offset, &first.last_offset)
    );
    assert_eq!(world.append(asked("m", "other", "x")), "Fenced");
    assert_eq!(world.text(), "a b !p2 c d");
    let entries = world.page("", 0).unwrap().entries;
    assert_eq!((&entries[3].offset, &entries[4].offset), (&retry.first_offset, &retry.last_offset));
}

#[test]
fn a_closed_stream_only_knows_the_append_that_has_closed_it() {
    let mut world = world();
    let ordered =
        |at: &str| own::AppendStreamRequest { writer_sequence: Some(at.into()), ..plain(at) };
    let html = own::AppendStreamRequest { content_type: "text/html".into(), ..plain("x") };
    for (request, expected) in [
        (ordered("2"), "ok"),
        (ordered("10"), "OutOfOrder"),
        (html.clone(), "OtherContentType"),
        (closing(by(("p", 0, 0), "a")), "ok"),
        (closing(by(("p", 0, 0), "a")), "repeat"),
        (closing(by(("p", 0, 1), "")), "Closed"),
        (closing(plain("")), "repeat"),
        (html, "Closed"),
    ] {
        assert_eq!(world.append(request.clone()), expected, "{request:?}");
    }
    assert!(!world.page("-1", 1).unwrap().closed && world.page("-1", 2).unwrap().closed);
}

#[test]
fn a_creation_finds_the_stream_with_its_settings() {
    let text = |content_type: &str| own::CreateStreamRequest {
        content_type: content_type.into(),
        ..Default::default()
    };
    let first = own::CreateStreamRequest {
        request_id: "r".into(),
        messages: messages("a"),
        ..text("text/plain")
    };
    let mut world = World::with(named(first.clone()));
    for (request, expected) in [
        (first, "created"),
        (text("TEXT/plain; charset=utf-8"), "exists"),
        (text(""), "Exists"),
        (own::CreateStreamRequest { closed: true, ..text("text/plain") }, "Exists"),
        (own::CreateStreamRequest { ttl: Some(wire(DAY)), ..text("text/plain") }, "Exists"),
    ] {
        assert_eq!(world.create(named(request)), expected);
    }
    assert_eq!(world.text(), "a");
}

#[test]
fn each_wrong_offset_has_its_reason() {
    let mut world = world();
    let end = world.answer(plain("a b")).unwrap().end_offset;
    let tag = &end[..12];
    for (offset, expected) in [
        ("7".to_owned(), "BadOffset"),
        (format!("{end}_"), "BadOffset"),
        (format!("{tag}_0000000000_00000"), "BadOffset"),
        (format!("{tag}_0000000001_00001"), "BadOffset"),
        (format!("{tag}_0000000002_00002"), "BadOffset"),
        (format!("{tag}_0000000003_00001"), "OffsetTooHigh"),
        (end.replace(tag, "000000000000"), "OffsetGone"),
    ] {
        assert_eq!(reason(&world.page(&offset, 0).unwrap_err()), expected, "{offset}");
    }
}

#[test]
fn an_append_is_small_and_leaves_the_wake_time_alone() {
    let mut world =
        World::with(named(own::CreateStreamRequest { ttl: Some(wire(DAY)), ..Default::default() }));
    let wake_at = world.state.as_ref().unwrap().wake_at();
    for sequence in 0..400 {
        world.now.time = world.now.time.after(SECOND / 50);
        world.append(by((&"p".repeat(100), 1, sequence), "token123"));
    }
    assert!(world.journal_size() < 400 * 35, "{}", world.journal_size());
    assert_eq!(world.state.unwrap().wake_at(), wake_at);
}

#[test]
fn reads_renew_a_ttl_with_few_records() {
    let mut world = World::with(named(own::CreateStreamRequest {
        ttl: Some(wire(2 * SECOND)),
        ..Default::default()
    }));
    for _ in 0..10 {
        world.now.time = world.now.time.after(SECOND);
        world.step(Input::Read);
        world.step(Input::Expire);
    }
    assert_eq!(world.journal().len(), 3);
    world.now.time = world.now.time.after(2 * SECOND);
    world.step(Input::Expire);
    assert!(world.view().is_none());
}

#[test]
fn a_stream_ends_with_its_owner_and_only_later_news_open_it_again() {
    let mut world = World::with(of_workflow());
    world.append(by(("p", 0, 0), "a"));
    let next_run = Owner { run_id: id(2), ..of_workflow().owner.unwrap() };
    let late = world.view().unwrap().news(Some(next_run.clone())).unwrap();
    world.sees(Some(world.ended()));
    world.step(late);
    assert_eq!(world.append(by(("p", 0, 0), "a")), "repeat");
    assert_eq!(world.append(by(("p", 0, 1), "b")), "Closed");
    assert_eq!(world.create(of_workflow()), "Closed");
    world.sees(Some(next_run));
    assert_eq!(world.append(by(("p", 0, 1), "b")), "ok");
    world.sees(None);
    assert!(world.view().is_none());
}

#[test]
fn checks_are_few_and_one_follows_the_expiry_of_the_owner() {
    let mut world = World::with(of_workflow());
    world.sees(Some(world.ended()));
    let checks = world.until(START.after(DAY)).effects.len();
    assert!((1..10).contains(&checks), "{checks}");
    assert_eq!(world.state.unwrap().next_deadline(), Some(START.after(DAY + 3 * SECOND)));
}

#[test]
fn the_stream_of_a_job_that_removes_itself_stays_for_its_readers() {
    let mut world = World::with(of_job(1, true));
    world.append(plain("a"));
    world.sees(None);
    assert!(world.page("-1", 0).unwrap().closed);
    let view = world.view().unwrap();
    let has_expired = |seconds: u32| view.has_expired(DAY, START.after(seconds * SECOND));
    assert!(!has_expired(59) && has_expired(60));
    assert_eq!(world.create(of_job(2, false)), "created");
    assert_eq!(world.text(), "");
    world.sees(None);
    assert!(world.view().is_none());
}

/// Stored keys have these ids and their slots.
#[test]
fn an_id_leads_to_its_owner() {
    let of_workflow = of_workflow().id();
    assert_eq!(of_workflow, "workflow/1:w/00000000000000000000000000000001/s");
    assert_eq!(of_job(1, false).id(), "job/1:q/1:j/s");
    for (id, home) in [
        (of_workflow.as_str(), "w"),
        ("activity/5:a/1:b/01/s", "a/1:b"),
        ("job/4:{t}q/1:j/s", "{t}"),
        ("named/1:w", "named/1:w"),
    ] {
        assert_eq!(home_of(id), home);
    }
}
