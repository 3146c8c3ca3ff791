//! The envelopes of a reset's new run (docs/internals/chunks.md#reset). They have the blocks of the old ones, so nothing is chunked again.
//!
//! The new journal has only the records with events, so their numbers change. If an envelope refers to a record that is not copied, such
//! as that of a buffered event, it takes over that record's blocks.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use engine::values::ids::EventId;
use engine::workflows::workflow::Record;
use engine::workflows::workflow::record::Stored;
use prost::Message as _;
use proto::temporal::api::common::v1::Payloads;

use crate::envelope::{Envelope, OWN, Part, Segment, is_envelope};
use crate::events::events;
use crate::packer::rest_of;
use crate::savings::saved;
use crate::{Error, Packed, Packer, Reader};

/// Collects the envelopes of the run that is reset.
#[derive(Debug)]
pub struct Copier {
    /// The last event to copy.
    up_to: EventId,
    /// The records of the new journal so far.
    count: u64,
    /// By their old numbers, with their new ones.
    envelopes: BTreeMap<u64, (u64, Envelope)>,
    /// The old record of each input that is left out.
    input_records: BTreeMap<EventId, u64>,
}

/// The envelopes of the new run, by their numbers. They lack only the changes, which the engine decides.
#[derive(Debug, Default)]
pub struct Copies {
    envelopes: BTreeMap<u64, Envelope>,
    packer: Option<Packer>,
}

/// For an old record: the new one that has its chunks, and where they begin in it.
type Moves = BTreeMap<u64, (u64, u64)>;

impl Copier {
    /// `up_to` is the last event that the new run copies.
    pub fn new(up_to: EventId) -> Self {
        Self { up_to, count: 0, envelopes: BTreeMap::new(), input_records: BTreeMap::new() }
    }

    /// Adds the next stored record, with its lean view.
    ///
    /// # Errors
    /// The record is damaged.
    pub fn add(&mut self, seq: u64, stored: &Bytes, lean: &Bytes) -> Result<(), Error> {
        let record = Record::decode(lean.clone()).map_err(|error| Error::damaged(seq, error))?;
        let copied = events(&record.history).take_while(|event| event.id <= self.up_to);
        let Some((event_count, last)) = (1..).zip(copied).last() else { return Ok(()) };
        self.count += 1;
        if !is_envelope(stored) {
            return Ok(());
        }
        let mut envelope = Envelope::open(seq, stored)?;
        if event_count < envelope.event_count {
            envelope.event_count = event_count;
            envelope.events = envelope.events.beginning(&record.history[..last.place.end]);
            envelope.inputs.retain(|input| input.scheduled_event_id <= last.id);
        }
        envelope.rest = Part::default();
        let inputs = envelope.inputs.iter().map(|input| (input.scheduled_event_id, seq));
        self.input_records.extend(inputs);
        self.envelopes.insert(seq, (self.count, envelope));
        Ok(())
    }

    /// An input that the lean view of a copied event leaves out.
    ///
    /// # Errors
    /// It cannot be read.
    pub async fn input(
        &self,
        event_id: EventId,
        reader: &mut Reader<'_>,
    ) -> Result<Payloads, Error> {
        let seq = self.input_records.get(&event_id).copied().unwrap_or_default();
        let missing = || Error::damaged(seq, "it lacks the input of an activity");
        let (_, envelope) = self.envelopes.get(&seq).ok_or_else(missing)?;
        reader.input(seq, envelope, event_id).await
    }

    /// Makes the envelopes refer to the new journal. `None` if they would take over more than `bytes_max` from records that are not copied.
    ///
    /// # Errors
    /// A record that has some of their chunks cannot be read.
    pub async fn finish(
        self,
        reader: &mut Reader<'_>,
        bytes_max: usize,
    ) -> Result<Option<Copies>, Error> {
        let mut moves: Moves =
            self.envelopes.iter().map(|(old, (new, _))| (*old, (*new, 0))).collect();
        let (mut copies, mut taken_over) = (Copies::default(), 0);
        for (seq, mut envelope) in self.envelopes.into_values() {
            let mut dropped = BTreeSet::new();
            for part in envelope.parts_mut() {
                let sources = part.segments().map(|segment| segment.seq);
                dropped.extend(sources.filter(|old| *old != OWN && !moves.contains_key(old)));
            }
            while !dropped.is_empty() {
                for (old, source) in reader.next_envelopes(&mut dropped).await? {
                    taken_over += source.stored_size();
                    if taken_over > bytes_max {
                        return Ok(None);
                    }
                    moves.insert(old, (seq, envelope.chunks_size()));
                    envelope.blocks.extend(source.blocks);
                }
            }
            envelope.parts_mut().for_each(|part| relocate(part, seq, &moves));
            copies.packer.get_or_insert_default().note(seq, &envelope);
            copies.envelopes.insert(seq, envelope);
        }
        Ok(Some(copies))
    }
}

fn relocate(part: &mut Part, own: u64, moves: &Moves) {
    let moved = |segment: Segment| match moves.get(&segment.seq) {
        Some(&(seq, start)) => {
            let seq = if seq == own { OWN } else { seq };
            Segment { seq, offset: segment.offset.saturating_add(start), ..segment }
        }
        None => segment,
    };
    let segments: Vec<Segment> = part.segments().map(moved).collect();
    part.set_segments(segments);
}

impl Copies {
    /// The envelope of a record that the engine has copied. `None` if it is a plain record.
    ///
    /// The new run is the fold of lean views, so it knows what they leave out. It must only note what the envelope saves.
    pub fn pack(&mut self, seq: u64, lean: &Record) -> Option<Packed> {
        let mut envelope = self.envelopes.remove(&seq)?;
        debug_assert_eq!(
            events(&lean.history).next().map(|it| it.id),
            Some(envelope.first_event_id)
        );
        envelope.rest = Part::literal(rest_of(lean));
        envelope.saved = saved(&envelope, &lean.history, &lean.changes);
        let stored = Stored { left_out: Vec::new(), saved: envelope.saved.clone() };
        Some(Packed { bytes: envelope.seal(), lean_history: lean.history.clone(), stored })
    }

    /// The packer for the new run's next records. `None` if it has no envelope.
    pub fn into_packer(self) -> Option<Packer> {
        self.packer
    }
}
