//! Changes the pack index and the journals of cold runs, with one commit of the writer.
//!
//! The answer to a commit may be lost, so its result must follow from whether it got through. Only this node writes the runs of its
//! shards, so a read before the commit decides which cuts and recalls are made. Any node may change the row of a pack, so a wrong
//! revision fails the whole statement.

use std::fmt::Write as _;

use super::super::node::{CommitStatement, Node, WriteError};
use super::super::statement::bigint;
use super::read::{extents, read_extents};
use crate::group::Shards;
use crate::packs::change::{Made, PackChange, admitted};
use crate::packs::sql::PACK;
use crate::packs::{Cut, Pack, Pointer, Recall};

/// The part that fails a statement whose part `changed` has changed no row.
const REFUSED: &str = ", refused AS (INSERT INTO packs (id) SELECT NULL::uuid WHERE NOT EXISTS (SELECT FROM changed))";

pub(in crate::postgres) async fn carry_out(
    node: &mut Node,
    change: &PackChange,
    shards: &Shards,
) -> Result<Made, WriteError> {
    let (keys, mut made) = (change.keys(), Vec::new());
    if !keys.is_empty() {
        let (text, parameters) = extents(&keys);
        let rows = node.read(&text, &parameters).await?;
        made = change.admit(&read_extents(keys.len(), &rows)?, shards);
    }
    match node.commit(&statement(change, &made)).await {
        Ok(_) => Ok(Some(made)),
        Err(WriteError::Content(failure)) if failure.is_of_pack() => Ok(None),
        Err(error) => Err(error),
    }
}

fn statement<'a>(change: &'a PackChange, made: &[bool]) -> CommitStatement<'a> {
    let mut commit = CommitStatement::default();
    match change {
        PackChange::Put { pack, cuts } => {
            put(&mut commit, pack);
            cut(&mut commit, pack, &admitted(cuts, made));
        }
        PackChange::Remove { id, revision } => {
            let (id, revision) =
                (commit.parameters.bind(*id), commit.parameters.bind(bigint(*revision)));
            change_row(
                &mut commit,
                &format!("DELETE FROM packs WHERE id = {id} AND revision = {revision}"),
            );
        }
        PackChange::Recall(recalls) => recall(&mut commit, &admitted(recalls, made)),
        // It does not need the writer.
        PackChange::Prepare => {}
    }
    commit
}

fn change_row(commit: &mut CommitStatement<'_>, statement: &str) {
    let _ = write!(commit.parts, ", changed AS ({statement} RETURNING 1){REFUSED}");
}

fn put<'a>(commit: &mut CommitStatement<'a>, pack: &'a Pack) {
    let parameters = &mut commit.parameters;
    let (id, revision) = (parameters.bind(pack.id), parameters.bind(bigint(pack.revision)));
    let values = format!(
        "({id}, {}, {revision}, {}, {}, {}, {}, {}, {}, {})",
        parameters.bind(pack.namespace),
        parameters.bind(pack.state.number()),
        parameters.bind(pack.since),
        parameters.bind(bigint(pack.bytes)),
        parameters.bind(bigint(pack.runs)),
        parameters.bind(pack.closed.0),
        parameters.bind(pack.closed.1),
        parameters.bind(&pack.body[..]),
    );
    let statement = match pack.revision {
        1 => format!("INSERT INTO packs ({PACK}) VALUES {values} ON CONFLICT DO NOTHING"),
        _ => format!(
            "UPDATE packs SET ({PACK}) = {values} WHERE id = {id} AND revision + 1 = {revision}"
        ),
    };
    change_row(commit, &statement);
}

/// The parts do not see each other's changes, so the first one leaves the pointers alone.
fn cut(commit: &mut CommitStatement<'_>, pack: &Pack, cuts: &[&Cut]) {
    if cuts.is_empty() {
        return;
    }
    let run_ids = commit.parameters.array(cuts.iter().map(|cut| cut.key.run_id));
    let pointers = commit
        .parameters
        .table(cuts)
        .column("run_id", |cut| cut.key.run_id)
        .column("seq", |cut| bigint(cut.last))
        .column("bytes", |cut| Pointer { pack: pack.id, body: cut.body.clone() }.encode().to_vec())
        .insert_into("pointers");
    let _ = write!(
        commit.parts,
        ", old_records AS (DELETE FROM ONLY journal WHERE run_id = ANY({run_ids})), \
         old_snapshots AS (DELETE FROM snapshots WHERE run_id = ANY({run_ids})), new_pointers AS ({pointers})"
    );
}

fn recall<'a>(commit: &mut CommitStatement<'a>, recalls: &[&'a Recall]) {
    if recalls.is_empty() {
        return;
    }
    let run_ids = commit.parameters.array(recalls.iter().map(|recall| recall.key.run_id));
    let mut records: Vec<(uuid::Uuid, i64, &'a [u8])> = Vec::new();
    for &Recall { key, records: of_run, .. } in recalls {
        records.extend((1..).zip(of_run).map(|(seq, record)| (key.run_id, seq, &record[..])));
    }
    let records = commit
        .parameters
        .table(&records)
        .column("run_id", |(run_id, ..)| *run_id)
        .column("seq", |(_, seq, _)| *seq)
        .column("bytes", |(.., bytes)| *bytes)
        .insert_into("journal");
    let _ = write!(
        commit.parts,
        ", old_pointers AS (DELETE FROM pointers WHERE run_id = ANY({run_ids})), \
         old_snapshots AS (DELETE FROM snapshots WHERE run_id = ANY({run_ids})), new_records AS ({records})"
    );
}
