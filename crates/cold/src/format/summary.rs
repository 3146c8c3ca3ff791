//! The body of a pack's row in the pack index: its generation, and enough to rule out most runs without the bucket.

use bytes::Bytes;
use prost::Message;
use store::packs::Pack;
use uuid::Uuid;

use super::{Entry, PackName};
pub use crate::schemas::pack::Summary;

/// With these, the Bloom filter lets one in 2,000 foreign ids pass.
const BYTES_PER_ID: usize = 2;
const BITS_SET_PER_ID: u64 = 11;
const FILTER_BYTES_MIN: usize = 32;

impl PackName {
    /// The generation that the pack index names.
    #[must_use]
    pub fn of(row: &Pack) -> Self {
        Self { namespace: row.namespace, id: row.id, generation: Summary::of(row).generation }
    }
}

impl Summary {
    pub(super) fn new(generation: u32, entries: &[Entry]) -> Self {
        let mut filter = vec![0_u8; FILTER_BYTES_MIN.max(entries.len() * 2 * BYTES_PER_ID)];
        for Entry { key, .. } in entries {
            let ids = [key.id.as_bytes(), key.run_id.as_bytes()];
            for (byte, bit) in ids.map(|id| bits(id, filter.len())).into_iter().flatten() {
                filter[byte] |= bit;
            }
        }
        let run_ids = entries.iter().map(|entry| entry.key.run_id);
        Self {
            generation,
            note: Bytes::new(),
            least_run_id: run_ids.clone().min().unwrap_or_default().into(),
            greatest_run_id: run_ids.max().unwrap_or_default().into(),
            filter: filter.into(),
            is_hidden: entries.iter().all(|entry| entry.row.division.is_some()),
        }
    }

    /// A damaged body rules out nothing, and names the first generation, from which a reader finds the newest.
    #[must_use]
    pub fn of(row: &Pack) -> Self {
        let summary = Self::decode(row.body.clone()).unwrap_or_default();
        Self { generation: summary.generation.max(1), ..summary }
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    #[must_use]
    pub fn may_have_id(&self, workflow_id: &str) -> bool {
        self.passes(workflow_id.as_bytes())
    }

    #[must_use]
    pub fn may_have_run(&self, run_id: Uuid) -> bool {
        let least = Uuid::from_slice(&self.least_run_id).unwrap_or(Uuid::nil());
        let greatest = Uuid::from_slice(&self.greatest_run_id).unwrap_or(Uuid::max());
        (least..=greatest).contains(&run_id) && self.passes(run_id.as_bytes())
    }

    fn passes(&self, id: &[u8]) -> bool {
        self.filter.is_empty()
            || bits(id, self.filter.len()).all(|(byte, bit)| self.filter[byte] & bit != 0)
    }
}

/// The bits of an id in a filter of this many bytes: FNV-1a gives the seed of SplitMix64. Stored rows depend on this.
fn bits(id: &[u8], filter_bytes: usize) -> impl Iterator<Item = (usize, u8)> + use<> {
    let fold = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    let seed = id.iter().fold(0xcbf2_9ce4_8422_2325, fold);
    (1..=BITS_SET_PER_ID).map(move |step| {
        let mut number = seed.wrapping_add(step.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        number ^= number >> 31;
        (((number >> 3) % filter_bytes as u64) as usize, 1 << (number & 7))
    })
}
