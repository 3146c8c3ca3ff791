use std::collections::BTreeSet;

use bytes::Bytes;
use proto::temporal::api::workflowservice::v1::{
    StartActivityExecutionRequest, StartWorkflowExecutionRequest,
};
use uuid::Uuid;

use super::*;
use crate::execution::{Execution, JournalError, Kind, StartInput, start};
use crate::machine;
use crate::tests::world::{START, TestEnv};
use crate::values::formats::{OF_LEVEL_0, UNMARKED, batch, schedule};
use crate::values::ids::Now;
use crate::values::level::Marks;
use crate::values::time::Timestamp;
use crate::workflows::workflow;

#[test]
fn each_field_of_a_journal_is_ignorable_or_has_a_level() {
    let list = include_str!("../../../testdata/fields-before-marks.txt");
    let old = list.lines().filter(|line| !line.starts_with('#')).flat_map(|line| {
        let (message, fields) = line.split_once(": ").unwrap();
        fields.split(' ').map(move |field| format!("steadfast.{message}.{field}"))
    });
    let old = BTreeSet::from_iter(old);
    let unmarked = BTreeSet::from_iter(UNMARKED.iter().map(|field| (*field).to_owned()));
    let new = Vec::from_iter(unmarked.difference(&old));
    assert!(new.is_empty(), "mark {new:?} (docs/internals/stored-formats.md#levels)");
    assert_eq!(old, unmarked, "the list names a field that has a mark or is gone");
    assert_eq!(OF_LEVEL_0, 100, "no released server knows a new change, so it cannot have level 0");
}

#[test]
fn a_record_has_the_highest_level_among_its_changes_and_the_fields_inside_them() {
    let created = |only_retries| {
        let job = batch::Job { only_retries, ..Default::default() };
        batch::change::Kind::Created(Box::new(batch::Created { job, ..Default::default() }))
    };
    let stopping = batch::change::Kind::Stopping(String::new());
    let level_of = |kinds: &[batch::change::Kind]| {
        let changes = kinds.iter().map(|kind| batch::Change { kind: Some(kind.clone()) });
        let record = machine::Record::new(changes.collect(), 0);
        Record::Encoded(prost::Message::encode_to_vec(&record).into()).level()
    };
    assert_eq!(level_of(&[created(false)]), 0);
    assert_eq!(level_of(&[created(false), stopping.clone()]), level::BULK);
    assert_eq!(level_of(&[created(true), stopping]), level::SAFEGUARDS);

    let passed_over = schedule::change::Kind::PassedOver(Default::default());
    let marks = Marks::of(&[schedule::Change { kind: Some(passed_over) }]);
    assert_eq!(marks, Marks { level: 0, has_ignorable: true });
}

/// The numbers of the fields `changes`, `level` and `has_ignorable` in a record.
fn numbers(kind: Kind) -> [u8; 3] {
    if kind == Kind::Workflow { [2, 5, 6] } else { [1, 3, 4] }
}

fn with_level(kind: Kind, level: u32) -> Vec<u8> {
    vec![numbers(kind)[1] << 3, u8::try_from(level).unwrap()]
}

/// A change that only has the field 999.
fn unknown_change(kind: Kind) -> Vec<u8> {
    vec![numbers(kind)[0] << 3 | 2, 3, 0xb8, 0x3e, 1]
}

fn load(kind: Kind, journal: &[Vec<u8>]) -> Result<Execution, JournalError> {
    let records = &mut journal.iter().cloned().map(Bytes::from);
    Execution::load(kind.number(), "id".into(), Uuid::nil(), None, records)
}

#[test]
fn each_kind_refuses_a_higher_level_and_an_unknown_change() {
    for kind in (0..=u8::MAX).filter_map(Kind::of) {
        let higher = load(kind, &[with_level(kind, level::OWN + 1)]).unwrap_err();
        assert!(matches!(higher, JournalError::Level { seq: 1, .. }), "{kind:?}: {higher}");
        assert!(higher.is_of_newer_version() && higher.to_string().contains(level::VERSION));
        if !kind.owns_rows() {
            let unknown = load(kind, &[unknown_change(kind)]).unwrap_err();
            assert!(matches!(unknown, JournalError::UnknownChange { .. }), "{kind:?}: {unknown}");
        }
    }
}

#[test]
fn a_fold_skips_an_unknown_change_only_if_its_writer_has_allowed_that() {
    let workflow = workflow::StartInput::Start(Box::<StartWorkflowExecutionRequest>::default());
    let activity = Box::<StartActivityExecutionRequest>::default();
    for input in [StartInput::Workflow(workflow), StartInput::Activity(activity)] {
        let kind = input.kind();
        let (ahead, set_back_to) = (Default::default(), Timestamp::MIN);
        let mut now = Now { time: START, ahead, set_back_to, seed: 7, task_id: 1 };
        let started = start(None, input, &mut now, TestEnv::default().env()).unwrap();
        let first = started.new_run.unwrap().into_parts().1.encode().to_vec();
        let then = |parts: &[&[u8]]| load(kind, &[first.clone(), parts.concat()]);
        let (unknown, ignorable) = (unknown_change(kind), [numbers(kind)[2] << 3, 1]);

        assert_eq!(then(&[&with_level(kind, level::OWN)]).unwrap().seq(), 2);
        assert_eq!(then(&[&unknown, &ignorable]).unwrap().seq(), 2);
        assert!(matches!(then(&[&unknown]), Err(JournalError::UnknownChange { seq: 2, .. })));
        let higher = then(&[&unknown, &ignorable, &with_level(kind, level::OWN + 1)]);
        assert!(matches!(higher, Err(JournalError::Level { seq: 2, .. })));
    }
}
