//! Work that runs again without a higher epoch.

use super::*;
use crate::values::formats::streams::Dispatch;

/// The pieces of work that run, each as its token and its attempt.
type Running<'r> = &'r [(u64, u32)];

/// Each append has its epoch and sequence number, its words and its answer.
fn play(world: &mut World<State>, running: Running<'_>, appends: &[(u64, u64, &str, &str)]) {
    let dispatch = |(work, &(token, attempt))| Dispatch { work, token, attempt };
    let work = Work { dispatches: (0..).zip(running).map(dispatch).collect(), ..Work::default() };
    for &(epoch, sequence, words, expected) in appends {
        let answer = world.append_during(work.clone(), by(("p", epoch, sequence), words));
        assert_eq!(answer, expected, "{words} as {epoch}/{sequence} after {}", world.text());
    }
    world.crash();
}

fn written(running: Running<'_>, epoch: u64) -> World<State> {
    let mut world = World::with(of_workflow());
    play(
        &mut world,
        running,
        &[(epoch, 0, "a", "ok"), (epoch, 1, "b", "ok"), (epoch, 2, "c", "ok")],
    );
    world
}

#[test]
fn the_same_words_are_a_repeat_until_their_work_runs_again() {
    let mut world = written(&[(1, 1), (1, 1)], 1);
    let repeats = [(1, 0, "a", "repeat"), (1, 2, "c", "repeat")];
    play(&mut world, &[(1, 1), (2, 2), (3, 1)], &repeats);
    play(&mut world, &[], &repeats);
    play(&mut world, &[(4, 1)], &[(1, 2, "c", "repeat"), (1, 0, "a", "ok"), (1, 0, "a", "repeat")]);
    assert_eq!(world.text(), "a b c !p2 a");
}

#[test]
fn the_earlier_writer_is_fenced_ahead_of_the_later_one_and_behind_it() {
    let mut world = written(&[(1, 1)], 1);
    let zombie = [(1, 0, "a", "Fenced"), (1, 2, "c", "Fenced"), (1, 3, "d", "Fenced")];
    play(&mut world, &[(2, 1)], &[(1, 0, "w", "ok")]);
    play(&mut world, &[(2, 1)], &zombie);
    play(&mut world, &[(2, 1)], &[(1, 1, "x", "ok"), (1, 2, "y", "ok"), (1, 3, "z", "ok")]);
    play(&mut world, &[(2, 1)], &zombie);
    play(&mut world, &[], &[(1, 0, "late", "Fenced")]);
    assert_eq!(world.text(), "a b c !p2 w x y z");
}

#[test]
fn a_lower_epoch_wins_only_after_a_reset() {
    let mut world = written(&[(1, 3)], 3);
    play(&mut world, &[(1, 3)], &[(1, 0, "x", "Fenced")]);
    play(&mut world, &[(2, 4)], &[(1, 0, "x", "Fenced")]);
    play(&mut world, &[(3, 1)], &[(1, 0, "x", "ok"), (3, 3, "d", "Fenced"), (3, 0, "a", "Fenced")]);
    play(&mut world, &[(4, 3)], &[(3, 0, "a", "ok"), (1, 1, "y", "Fenced")]);
    assert_eq!(world.text(), "a b c !p4 x !p5 a");
}

#[test]
fn appends_that_overtake_the_first_one_are_asked_for_again() {
    for epoch in 1..=3 {
        let (mut world, running) = (written(&[(1, 2)], 2), [(2, epoch as u32)]);
        play(
            &mut world,
            &running,
            &[(epoch, 1, "b", "SequenceGap"), (epoch, 3, "z", "SequenceGap")],
        );
        play(&mut world, &running, &[(epoch, 0, "a", "ok"), (epoch, 1, "b", "ok")]);
        assert_eq!(world.text(), "a b c !p3 a b");
    }
}

#[test]
fn other_words_show_a_rerun_that_the_owner_does_not() {
    let mut world = written(&[], 1);
    play(&mut world, &[], &[(1, 0, "a", "repeat"), (1, 1, "b", "repeat"), (1, 2, "x", "ok")]);
    play(&mut world, &[], &[(1, 2, "x", "repeat"), (1, 0, "a", "repeat")]);
    // The crash has made it forget the beginning.
    play(&mut world, &[], &[(1, 1, "y", "Fenced"), (1, 0, "z", "ok")]);
    assert_eq!(world.text(), "a b c !p2 a b x !p3 z");
}

#[test]
fn only_a_retry_of_the_producer_that_has_closed_a_stream_opens_it() {
    let mut world = World::with(of_workflow());
    let closing = own::AppendStreamRequest { close: true, ..by(("p", 1, 0), "a") };
    assert_eq!([world.append(closing.clone()), world.append(closing)], ["ok", "repeat"]);
    assert_eq!(world.append(by(("q", 1, 0), "x")), "Closed");
    assert_eq!(world.create(of_workflow()), "exists");
    play(&mut world, &[], &[(1, 1, "x", "Closed"), (1, 0, "b", "ok"), (1, 1, "c", "ok")]);
    assert_eq!(world.text(), "a !p2 b c");
}

#[test]
fn a_rerun_may_use_its_request_ids_again() {
    let mut world = World::with(of_workflow());
    for (token, request_id, words) in [(1, "0", "a"), (1, "1", "b"), (2, "0", "c"), (2, "1", "d")] {
        let (id, request_id) = ("p".to_owned(), request_id.to_owned());
        let producer = own::StreamProducer { id, request_id, attempt: 1, ..Default::default() };
        let request = own::AppendStreamRequest { producer: Some(producer), ..plain(words) };
        for expected in ["ok", "repeat"] {
            let work = Some(Dispatch { work: 0, token, attempt: 1 }).into();
            assert_eq!(world.append_during(work, request.clone()), expected);
        }
    }
    assert_eq!(world.text(), "a b !p2 c d");
}
