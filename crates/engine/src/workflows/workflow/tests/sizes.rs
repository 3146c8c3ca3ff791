//! The sizes of a history. The crate `chunks` tests them with real envelopes.

use bytes::BufMut as _;
use prost::Message as _;

use super::script::Script;
use crate::values::formats::workflow::Snapshot;
use crate::workflows::workflow::record::Stored;
use crate::workflows::workflow::state::sizes::Filler;
use crate::workflows::workflow::{State, load, snapshot};

fn played(lines: &[&str]) -> Script {
    let mut script = Script::new();
    for line in lines {
        script.play(line).expect(line);
    }
    script
}

fn signalled() -> State {
    played(&["start", "signal"]).world.runs[0].state.clone()
}

#[test]
fn without_envelopes_all_sizes_are_the_same() {
    let state = signalled();
    let size = state.core.history_size;
    assert_eq!([state.stored_size(), state.lean_size(), state.size_for_limit()], [size; 3]);
    assert_eq!(state.fillers().iter().map(|it| it.size).sum::<i64>(), size);
    assert!(state.fillers().iter().any(|it| it.filler == Filler::Signals));
}

#[test]
fn the_events_of_an_older_snapshot_are_of_no_kind() {
    let state = signalled();
    let bytes = snapshot(&state).expect("a snapshot");
    let mut older = Snapshot::decode(bytes.slice(1..)).expect("a snapshot");
    older.core.as_mut().expect("a core").event_sizes.clear();
    let mut stored = Vec::from(&bytes[..1]);
    stored.put_slice(&older.encode_to_vec());
    let loaded =
        load(state.workflow_id.clone(), state.run_id, Some(stored.into()), []).expect("a state");
    assert!(loaded.same_durable(&state));
    let fillers: Vec<_> = loaded.fillers().iter().map(|it| (it.filler, it.stored)).collect();
    assert_eq!(fillers, [(Filler::Other, state.core.history_size)]);
}

#[test]
fn a_run_never_counts_more_than_its_events() {
    let mut state = signalled();
    state.note_stored(&Stored { left_out: Vec::new(), saved: vec![-1000] });
    assert_eq!(state.stored_size(), state.core.history_size);
}
