use std::collections::BTreeSet;
use std::io::Read as _;

use bytes::Bytes;
use store::packs::{Pack, PackState};
use uuid::Uuid;

use super::index::Writer;
use super::*;
use crate::samples::{NAMESPACE, pack, pack_id, records, run};

/// Two small runs that share a block, and a large one in two blocks.
const RUNS: [(u32, usize, usize); 3] = [(1, 2, 20), (2, 3, 30), (3, 5, 20_000)];
/// The first version of the format, with [`RUNS`]. It must never change.
const FIXTURE: &[u8] = include_bytes!("../../testdata/version-1.pack");

fn name() -> PackName {
    PackName { namespace: NAMESPACE, id: pack_id(1), generation: 1 }
}

fn records_in(object: &Object, entry: &Entry) -> Vec<Bytes> {
    let index = Index::decode(object.name(), &object.bytes()).unwrap();
    let start = index.block_bytes(entry.place.blocks()).0.start as usize;
    let mut rest = object.bytes().slice(start..);
    let blocks: Vec<_> =
        entry.place.blocks().map(|at| index.block(at, &mut rest).unwrap()).collect();
    let records = blocks.iter().flat_map(|block| block.records(entry.key.run_id));
    records.map(|(_, record)| record.clone()).collect()
}

#[tokio::test]
async fn a_pack_of_the_first_version_reads_as_a_new_one_does() {
    let new = pack(1, &RUNS).await;
    for bytes in [Bytes::from_static(FIXTURE), new.bytes()] {
        let object = Object::decode(name(), bytes).unwrap();
        assert_eq!(object.entries(), new.entries());
        for (entry, (number, count, size)) in object.entries().iter().zip(RUNS) {
            assert_eq!((entry.key.clone(), entry.row.clone()), run(number));
            assert_eq!(records_in(&object, entry), records(number, count, size));
        }
    }
}

#[tokio::test]
async fn names_pointers_and_pack_index_rows_keep_their_bytes() {
    let text = "00000000-0000-0000-0000-00000000000a/2026-01-02/019b7c01-0401-7000-8000-000000000000.1.pack";
    assert_eq!(name().to_string(), text);
    assert_eq!(PackName::parse(text), Some(name()));
    for (right, wrong) in
        [("01-02", "01-03"), (".1.", ".01."), (".pack", ".pack#1"), ("00a/", "00A/")]
    {
        assert_eq!(PackName::parse(&text.replace(right, wrong)), None, "{wrong}");
    }
    let object = pack(1, &RUNS).await;
    let place = object.entries()[2].place;
    assert_eq!(place.pointer_body(b"stub"), b"\x01\x01\x02stub"[..]);
    assert_eq!(Place::read(&place.pointer_body(b"stub")), Some((place, "stub".into())));
    for wrong in [&b""[..], b"\x02\x01\x02", b"\x01\x01", b"\x01\xff\xff\xff\xff\x7f\x01"] {
        assert_eq!(Place::read(&Bytes::from_static(wrong)), None);
    }
    let row = object.row(PackState::Used, 9);
    assert_eq!((row.runs, row.closed, PackName::of(&row)), (3, (1, 3), name()));
    let body = "08011a1000000000000000000000000000000001221000000000000000000000000000000003\
        2a2000045144401100b800a1814a0144020e5240020686dc00104180a8a404104304";
    assert_eq!(base::digest::hex(&row.body), body);
}

#[test]
fn each_wrong_byte_and_each_wrong_length_is_noticed() {
    for at in 0..FIXTURE.len() {
        let mut bytes = FIXTURE.to_vec();
        bytes[at] ^= 1 << (at % 8);
        assert!(Object::decode(name(), bytes.into()).is_err(), "byte {at}");
        assert!(Object::decode(name(), FIXTURE[..at].into()).is_err(), "length {at}");
    }
    assert!(Object::decode(name(), [FIXTURE, b"x"].concat().into()).is_err());
    let other = PackName { generation: 2, ..name() };
    assert_eq!(
        Object::decode(other, FIXTURE.into()).err(),
        Some("it has the content of another pack")
    );
}

#[tokio::test]
async fn nonsense_with_right_checksums_is_refused() {
    let entries = pack(1, &[(1, 1, 5)]).await.entries().to_vec();
    let forged = |entries: &[Entry], block: &[u8]| {
        let mut writer = Writer::default();
        writer.add(block, 1);
        let directory =
            Directory { name: name(), namespace_name: String::new(), entries: entries.to_vec() };
        Object::decode(name(), writer.finish(&directory, (0, 0))).map(drop)
    };
    let piece = |rest: &[u8]| [&Uuid::from_u128(1).as_bytes()[..], rest].concat();
    assert_eq!(forged(&entries, &piece(b"\x01\x01\x01x")), Ok(()));
    let huge = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    let many = [&b"\x01\x80\x80\x08"[..], &vec![0; 1 << 17]].concat();
    let tails = [
        [&huge[..], b"\x01\x00"].concat(),
        [&b"\x01"[..], huge].concat(),
        [&b"\x01\x01"[..], huge].concat(),
        many,
    ];
    for tail in tails {
        assert_eq!(forged(&entries, &piece(&tail)), Err("a block does not decode"));
    }
    for block in [Vec::new(), piece(b"\x02\x01\x01x"), piece(b"\x01\x02\x01x\x01y")] {
        assert_eq!(forged(&entries, &block), Err("its blocks do not match its directory"));
    }
    let too_many = vec![entries[0].clone(); PACK_RUNS_MAX + 1];
    assert_eq!(forged(&too_many, &[]), Err("its directory does not decode"));
}

#[tokio::test]
async fn the_next_generation_has_nothing_of_the_dropped_runs_and_keeps_all_places() {
    let first = pack(1, &[(1, 2, 20), (2, 3, 30), (3, 5, 20_000), (4, 1, 20)]).await;
    let next = first.without(BTreeSet::from([1, 3].map(Uuid::from_u128)), 2).await.unwrap();
    let next = Object::decode(PackName { generation: 2, ..name() }, next.bytes()).unwrap();
    assert_eq!(next.entries(), [1, 3].map(|at| first.entries()[at].clone()));
    assert_eq!(records_in(&next, &next.entries()[1]), records(4, 1, 20));
    let index = Index::decode(next.name(), &next.bytes()).unwrap();
    let parts = (0..index.block_count()).map(|at| index.block_bytes(at..at + 1));
    let mut all = Vec::new();
    for (range, _) in parts.chain([index.directory_bytes()]) {
        let part = next.bytes().slice(range.start as usize..range.end as usize);
        flate2::read::DeflateDecoder::new(&part[..]).read_to_end(&mut all).unwrap();
    }
    let has = |text| String::from_utf8_lossy(&all).contains(text);
    assert_eq!(
        ["run 1", "order-1", "run 3", "run 2", "order-2"].map(has),
        [false, false, false, true, true]
    );
    let empty = next.without(BTreeSet::from([2, 4].map(Uuid::from_u128)), 3).await.unwrap();
    assert_eq!(Object::decode(empty.name(), empty.bytes()).unwrap().entries(), []);
}

#[test]
fn a_builder_takes_any_first_run_and_then_keeps_its_limits() {
    let (mut builder, (key, row)) = (Builder::new(NAMESPACE, "shop"), run(1));
    let large = records(1, 2, PACK_BYTES_MAX);
    assert!(builder.has_room(&row, &large));
    assert_eq!(builder.add(key.clone(), row.clone(), &[]), None);
    builder.add(key.clone(), row.clone(), &records(1, 1, 0)).unwrap();
    assert!(!builder.has_room(&row, &large[..1]));
    assert_eq!(builder.add(key, row.clone(), &records(1, 1, 0)), None);
    for (key, row) in (2..=PACK_RUNS_MAX as u32).map(run) {
        builder.add(key, row, &records(1, 1, 0)).unwrap();
    }
    assert!(!builder.has_room(&row, &[]));
}

#[tokio::test]
async fn a_summary_has_all_its_runs_and_few_others() {
    let runs: Vec<_> = (0..1000).map(|number| (number * 20, 1, 1)).collect();
    let row = pack(1, &runs).await.row(PackState::Archive, 0);
    let summary = Summary::of(&row);
    let passing = |offsets: std::ops::Range<u32>| {
        let keys =
            (0..20_000).filter(|number| offsets.contains(&(number % 20))).map(|it| run(it).0);
        let passes =
            keys.flat_map(|key| [summary.may_have_id(&key.id), summary.may_have_run(key.run_id)]);
        passes.filter(|passes| *passes).count()
    };
    assert_eq!(passing(0..1), 2000);
    assert!(passing(1..20) < 40, "{} of 38,000", passing(1..20));
    assert!(row.body.len() < 4100);
    let damaged = Summary::of(&Pack { body: "\x07".into(), ..row });
    assert!(
        damaged.generation == 1 && damaged.may_have_id("any") && damaged.may_have_run(Uuid::max())
    );
}
