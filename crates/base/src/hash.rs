//! Fast hash tables whose order the simulation can repeat (docs/internals/simulation.md#a-seed-repeats-exactly).
//!
//! `hashbrown` seeds its tables with addresses, which differ in each process. These take their seeds from the random
//! numbers of the operating system, as the tables of the standard library do.

#![expect(clippy::disallowed_types, reason = "the others use these")]

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use foldhash::SharedSeed;
use foldhash::fast::{FoldHasher, SeedableRandomState};
pub use hashbrown::Equivalent;

pub type HashMap<K, V> = hashbrown::HashMap<K, V, Seeded>;
pub type HashSet<T> = hashbrown::HashSet<T, Seeded>;

#[derive(Debug, Clone)]
pub struct Seeded(SeedableRandomState);

impl Default for Seeded {
    fn default() -> Self {
        static SHARED: LazyLock<SharedSeed> = LazyLock::new(|| SharedSeed::from_u64(random()));
        Self(SeedableRandomState::with_seed(random(), &SHARED))
    }
}

impl BuildHasher for Seeded {
    type Hasher = FoldHasher<'static>;

    #[inline]
    fn build_hasher(&self) -> Self::Hasher {
        self.0.build_hasher()
    }
}

fn random() -> u64 {
    RandomState::new().hash_one(())
}
