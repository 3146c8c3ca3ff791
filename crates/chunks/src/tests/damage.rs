//! A damaged journal gives an error: never other bytes, and never a panic.

use bytes::Bytes;

use super::KB;
use super::run::{Run, activity, noise};
use crate::envelope::{Envelope, Segment};
use crate::fold::at_once;
use crate::{Error, Reader, Records, View, fold, is_envelope};

/// The last record is small, and needs the first one.
fn run() -> Run {
    let data = [noise(1, 10 * KB), vec![b'x'; 10 * KB]].concat();
    let mut run = Run::start(&data);
    run.complete(vec![activity(1, &[data, noise(2, 100)].concat())]);
    run
}

fn last_whole(journal: &Records) -> Result<Bytes, Error> {
    let (seq, stored) = journal.last().cloned().unwrap();
    at_once(Reader::in_memory(journal).record(seq, stored, View::Whole))
}

#[test]
fn each_changed_or_missing_byte_is_noticed() {
    let run = run();
    for index in [0, run.journal.len() - 1] {
        let stored = run.journal[index].1.clone();
        for at in (0..stored.len()).step_by(stored.len() / 150) {
            let mut changed = stored.to_vec();
            changed[at] ^= 0x20;
            for damaged in [changed.into(), stored.slice(..=at.min(stored.len() - 2))] {
                let mut journal = run.journal.clone();
                journal[index].1 = damaged;
                let folded = fold(&run.key(), None, &journal);
                assert!(matches!(folded, Err(Error::Damaged { .. })), "record {index}, byte {at}");
            }
        }
    }
}

#[test]
fn a_missing_record_is_not_a_deleted_run() {
    let mut journal = run().journal;
    let (seq, stored) = journal.last().cloned().unwrap();
    journal.remove(0);
    assert!(matches!(last_whole(&journal), Err(Error::Damaged { seq: 1, .. })));
    let deleted = at_once(Reader::in_memory(&[]).record(seq, stored, View::Whole));
    assert!(matches!(deleted, Err(Error::Deleted)));
}

#[test]
fn the_chunks_of_another_run_are_noticed() {
    let mut journal = run().journal;
    journal[0].1 = Run::start(&noise(9, 30 * KB)).journal[0].1.clone();
    assert!(matches!(last_whole(&journal), Err(Error::Damaged { .. })));
}

#[test]
fn segments_that_lead_nowhere_are_noticed() {
    let mut journal = run().journal;
    let (seq, stored) = journal.last().cloned().unwrap();
    let changes: [fn(Segment) -> Segment; 4] = [
        |segment| Segment { seq: u64::MAX, ..segment },
        |segment| Segment { offset: u64::MAX, ..segment },
        |segment| Segment { length: u64::MAX, ..segment },
        |segment| Segment { offset: segment.offset + 1, ..segment },
    ];
    for change in changes {
        let mut envelope = Envelope::open(seq, &stored).unwrap();
        let part = &mut envelope.inputs[0].part;
        let segments: Vec<Segment> = part.segments().map(change).collect();
        part.set_segments(segments);
        journal.last_mut().unwrap().1 = envelope.seal();
        assert!(matches!(last_whole(&journal), Err(Error::Damaged { .. })));
    }
}

#[test]
fn a_reader_that_knows_no_envelopes_fails() {
    let mut run = run();
    run.take_snapshot();
    let (key, snapshot) = (run.key(), run.snapshot.unwrap().bytes);
    let load = |snapshot, record: Option<Bytes>| {
        engine::workflows::workflow::load(key.id.clone(), key.run_id, snapshot, record)
    };
    assert!(is_envelope(&snapshot) && load(Some(snapshot), None).is_err());
    assert!(load(None, Some(run.journal[0].1.clone())).is_err());
}
