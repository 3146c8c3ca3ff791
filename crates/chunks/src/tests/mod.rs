//! Journals that the engine has written, in envelopes: their views, folds, snapshots and copies.

mod damage;
mod run;

use std::collections::BTreeSet;

use bytes::Bytes;
use engine::workflows::workflow::Record;
use engine::workflows::workflow::state::sizes::{Filler, LEAN_FACTOR};
use prost::Message as _;
use proto::temporal::api::history::v1::History;
use proto::temporal::api::history::v1::history_event::Attributes;

use crate::fold::at_once;
use crate::{Packer, Reader, View, event_ids, is_envelope, left_out_size, size_of, views};
use run::{Run, activity, marker, noise, payloads};

const KB: usize = 1000;

#[test]
fn a_conversation_is_stored_once() {
    let mut run = Run::start(&[]);
    let mut conversation = noise(0, 200 * KB);
    for call in 1..=40 {
        run.complete(vec![activity(call, &conversation)]);
        let answer = noise(call, 5 * KB);
        run.finish_activity(&answer);
        conversation.extend(answer);
    }
    run.check();
    let stored = run.stored_bytes();
    assert!(stored < 200 * KB + 40 * 20 * KB, "{stored}");
    let state = &run.state;
    assert!(state.core.history_size > 40 * 200_000);
    assert!(state.lean_size() < 40 * 7000, "{}", state.lean_size());
    assert!(state.stored_size().abs_diff(stored as i64) < 40 * 1000, "{}", state.stored_size());
    let fillers: Vec<Filler> = state.fillers().iter().map(|it| it.filler).collect();
    assert_eq!(fillers[..2], [Filler::ActivityInputs, Filler::ActivityResults]);
    assert_eq!(state.fillers().iter().map(|it| it.stored).sum::<i64>(), state.stored_size());
}

#[test]
fn a_lean_view_says_what_it_leaves_out_and_needs_no_other_record() {
    let mut run = Run::start(&[]);
    let input = noise(1, 100 * KB);
    run.signal(&input);
    run.complete(vec![activity(1, &input), activity(2, b"small")]);
    let (seq, stored) = run.journal.last().cloned().unwrap();
    let lean = at_once(Reader::in_memory(&[]).history(seq, stored.clone(), View::Lean)).unwrap();
    let events = History::decode(lean).unwrap().events;
    assert_eq!(event_ids(&stored), Some(events[0].event_id..run.state.core.next_event_id));
    let sizes = events.iter().filter_map(|event| match &event.attributes {
        Some(Attributes::ActivityTaskScheduledEventAttributes(it)) => it.input.as_ref(),
        _ => None,
    });
    let size = payloads(&input).encoded_len() as u64;
    assert_eq!(sizes.map(left_out_size).collect::<Vec<_>>(), [Some(size), None]);
    assert!(size_of(&stored, View::Lean) < KB);
    assert!(size_of(&stored, View::Whole).abs_diff(run.wholes.last().unwrap().len()) < 100);
}

#[test]
fn each_kind_of_payload_finds_the_chunks_of_the_others() {
    let data = noise(2, 100 * KB);
    let mut run = Run::start(&data);
    let first = run.stored_bytes();
    run.signal(&data);
    let task = run.claim_task();
    run.signal(&data);
    run.complete_task(&task, vec![marker(&data), activity(1, &data)]);
    let attempt = run.claim_activity();
    run.heartbeat(&attempt, &data);
    run.complete_activity(&attempt, &data);
    run.check();
    assert!(run.stored_bytes() - first < 4 * KB, "{}", run.stored_bytes() - first);
}

#[test]
fn a_snapshot_has_no_large_value_and_keeps_the_index() {
    let (prompt, input) = (noise(3, 100 * KB), noise(4, 300 * KB));
    let mut run = Run::start(&prompt);
    run.complete(vec![activity(1, &input)]);
    run.take_snapshot();
    let size = run.snapshot.as_ref().unwrap().bytes.len();
    assert!(size < 6 * KB, "{size}");
    run.finish_activity(b"done");
    run.reload();
    let before = run.stored_bytes();
    run.complete(vec![activity(2, &input), marker(&prompt)]);
    assert!(run.stored_bytes() - before < 2 * KB);
    run.check();
}

#[test]
fn the_limit_counts_what_is_stored() {
    const LIMIT: i64 = 500_000;
    let calls_until_the_end = |data: &dyn Fn(u64) -> Vec<u8>, as_marker: bool| {
        let mut run = Run::start(&[]);
        run.limits.history_size_error = LIMIT;
        let ended = (1..=60).find(|call| {
            let data = data(*call);
            let commands = match as_marker {
                true => vec![marker(&data), activity(*call, b"small")],
                false => vec![activity(*call, &data)],
            };
            run.complete(commands);
            if run.state.is_open() {
                run.finish_activity(b"done");
            }
            !run.state.is_open()
        });
        run.check();
        ended
    };
    assert_eq!(calls_until_the_end(&|_| noise(0, 100 * KB), false), None);
    assert_eq!(calls_until_the_end(&|call| noise(call, 100 * KB), false), Some(5));
    // A worker must replay each marker.
    let ceiling = (LIMIT * LEAN_FACTOR / 100_000) as u64;
    assert_eq!(calls_until_the_end(&|_| noise(0, 100 * KB), true), Some(ceiling));
}

#[test]
fn a_worker_that_must_replay_large_inputs_gets_more_time() {
    let mut run = Run::start(&[]);
    let input = vec![b'x'; 2000 * KB];
    run.complete((1..=11).map(|id| activity(id, &input)).collect());
    run.signal(b"wake up");
    run.claim_task();
    let task = run.state.core.workflow_task.as_ref().unwrap();
    let time = task.due().unwrap().since(task.started.as_ref().unwrap().time);
    assert_eq!(time.as_secs(), task.timeout.as_secs() + 1);
}

#[test]
fn the_inputs_of_pending_activities_are_bounded() {
    let mut run = Run::start(&[]);
    run.limits.history_size_error = 500_000;
    let input = noise(0, 100 * KB);
    for call in 1..=60 {
        if run.state.is_open() {
            run.signal(b"more");
            run.complete(vec![activity(call, &input)]);
        }
    }
    assert!(!run.state.is_open());
    assert!((35..40).contains(&run.state.activities.len()), "{}", run.state.activities.len());
}

#[test]
fn buffered_events_count_once_and_heartbeats_never() {
    let mut run = Run::start(&noise(0, 100 * KB));
    run.complete(vec![activity(1, &noise(0, 100 * KB))]);
    let attempt = run.claim_activity();
    let before = run.state.stored_size();
    run.heartbeat(&attempt, &noise(1, 100 * KB));
    assert_eq!(run.state.stored_size(), before);
    run.signal(b"wake up");
    let task = run.claim_task();
    run.signal(&noise(2, 50 * KB));
    run.complete_task(&task, Vec::new());
    assert!((50_000..53_000).contains(&(run.state.stored_size() - before)));
    let signals = run.state.fillers().into_iter().find(|it| it.filler == Filler::Signals).unwrap();
    assert!((49_000..52_000).contains(&signals.stored), "{signals:?}");
    run.check();
}

#[test]
fn a_copy_has_the_chunks_of_records_that_are_not_copied() {
    let (progress, input) = (noise(5, 100 * KB), noise(6, 100 * KB));
    let mut run = Run::start(&[]);
    run.complete(vec![activity(1, b"small"), activity(2, &input)]);
    let attempt = run.claim_activity();
    run.heartbeat(&attempt, &progress);
    run.complete_activity(&attempt, &progress);
    run.complete(vec![marker(&progress)]);
    let finish = run.state.core.last_completed_event_id;
    assert!(run.try_reset(finish, 10 * KB).is_none());

    let mut copy = run.try_reset(finish, usize::MAX).unwrap();
    copy.check();
    assert_eq!(copy.pending_inputs(), [payloads(&input)]);
    assert!((200_000..210_000).contains(&copy.state.stored_size()), "{}", copy.state.stored_size());
    copy.complete(vec![marker(&progress), activity(3, &input)]);
    assert!(copy.stored_bytes() < 210 * KB, "{}", copy.stored_bytes());
    copy.check();
}

#[test]
fn the_index_forgets_the_chunks_that_are_not_used() {
    let record = |data: &[u8]| Record {
        history: payloads(data).encode_to_vec().into(),
        ..Record::default()
    };
    let (mut packer, used) = (Packer::default(), record(&noise(0, 50 * KB)));
    let mut weights = BTreeSet::new();
    packer.pack(1, &used);
    for seq in 1..=12 {
        packer.pack(2 * seq, &record(&noise(seq, 2000 * KB)));
        assert!(packer.pack(2 * seq + 1, &used).bytes.len() < KB);
        weights.insert(packer.weight());
    }
    assert!(weights.last() > Some(&packer.weight()), "{weights:?}");
}

#[test]
fn bytes_that_repeat_within_a_record_are_stored_once() {
    let mut run = Run::start(&[]);
    let input = noise(7, 100 * KB);
    run.complete((1..=10).map(|id| activity(id, &input)).collect());
    assert!(run.stored_bytes() < 105 * KB, "{}", run.stored_bytes());
    run.signal(&vec![b'x'; 1000 * KB]);
    assert!(run.stored_bytes() < 107 * KB, "{}", run.stored_bytes());
    run.check();
}

/// The bytes of a stored envelope, which every later version must read.
#[test]
fn the_format_stays() {
    let stored = Bytes::from_static(
        b"\x00\x63\x68\x75\x6e\x6b\x73\x02\x87\x44\xd7\x0a\x1b\x0a\x04\x0a\x02\x08\x01\x12\
        \x01\x04\x1a\x10\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\x68\
        \x12\x0c\x12\x03\x00\x00\x04\x18\x04\x25\x88\x51\xa3\xf2\x1a\x0b\x0a\x09\x19\x07\
        \x00\x00\x00\x00\x00\x00\x00\x28\x01\x30\x01",
    );
    let record =
        Record { history: Bytes::from_static(b"\x0a\x02\x08\x01"), time: 7, ..Record::default() };
    assert!(is_envelope(&stored));
    assert_eq!(event_ids(&stored), Some(1..2));
    assert_eq!(views(&[(1, stored)], View::Whole).next().unwrap().unwrap(), record.encode());
}

#[test]
fn random_runs_come_back_byte_for_byte() {
    for seed in 0..12 {
        println!("seed {seed}");
        let mut random = fastrand::Rng::with_seed(seed);
        let mut text = noise(seed, 30 * KB);
        let mut run = Run::start(&text);
        for id in 0..30 {
            // Most payloads are edits of the one before.
            let at = random.usize(..=text.len());
            let removed = at..text.len().min(at + random.usize(..8 * KB));
            text.splice(removed, noise(random.u64(..), random.usize(..10 * KB)));
            let data =
                &text[..if random.u8(..4) == 0 { random.usize(..=text.len()) } else { text.len() }];
            act(&mut run, &mut random, id, data);
        }
        run.check();
    }
}

fn act(run: &mut Run, random: &mut fastrand::Rng, id: u64, data: &[u8]) {
    match random.u8(..10) {
        0..4 => {
            run.signal(if random.bool() { data } else { b"small" });
            let task = run.claim_task();
            if random.bool() {
                run.signal(data);
            }
            let mut commands = vec![activity(id, data), marker(data), activity(100 + id, data)];
            commands.truncate(random.usize(..=3));
            run.complete_task(&task, commands);
        }
        4..7 if !run.state.activities.is_empty() => {
            let attempt = run.claim_activity();
            if random.bool() {
                run.heartbeat(&attempt, data);
            }
            run.complete_activity(&attempt, data);
        }
        7 => run.take_snapshot(),
        8 if run.state.core.last_completed_event_id > 0 => {
            run.check();
            *run = run.try_reset(run.state.core.last_completed_event_id, usize::MAX).unwrap();
        }
        _ => run.reload(),
    }
}
