//! The simulation's own random numbers. Those of the servers come from [`crate::os`].

use std::cell::RefCell;
use std::ops::Range;

use workloads::random::Random;

thread_local! {
    static RANDOM: RefCell<Random> = RefCell::new(Random::new(0));
}

pub(crate) fn seed(seed: u64) {
    RANDOM.set(Random::named(seed, "simulation"));
}

pub(crate) fn within(range: Range<u64>) -> u64 {
    range.start + RANDOM.with_borrow_mut(|random| random.below(range.end - range.start))
}

pub(crate) fn index(count: usize) -> usize {
    within(0..count as u64) as usize
}

pub(crate) fn percent(percent: u64) -> bool {
    within(0..100) < percent
}

pub(crate) fn one_of<T: Copy>(choices: &[T]) -> T {
    choices[index(choices.len())]
}
