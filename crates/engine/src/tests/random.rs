//! Random numbers from a seed, for the random worlds of all machines.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// A story under way.
pub(crate) trait Player: Default {
    /// Plays a line; what it did, in words.
    fn play(&mut self, line: &str) -> Result<String, String>;

    /// Whether the execution has closed.
    fn is_closed(&self) -> bool;
}

/// Random worlds: anything at any time, twice, late, stale or never. Every input is a line of a story, so that a failure
/// prints a story that can be kept. Gives the share of the worlds in
/// which the execution closed.
pub(crate) fn worlds<P: Player>(
    seeds: u64,
    start: fn(&mut Random) -> String,
    next_line: fn(&mut Random) -> String,
) -> f64 {
    const STEPS: usize = 60;
    let seeds = self::seeds(seeds);
    let mut closed = 0;
    for seed in seeds.clone() {
        let mut random = Random(seed);
        let mut script = P::default();
        let mut story = vec![start(&mut random)];
        let mut has_closed = false;
        while story.len() < STEPS {
            let line = story.last().cloned().unwrap_or_default();
            // A line that makes no sense here, such as a poll without an offer, is passed over.
            let played = catch_unwind(AssertUnwindSafe(|| drop(script.play(&line))));
            if let Err(panic) = played {
                let text = panic.downcast_ref::<String>().cloned().unwrap_or_default();
                panic!("seed {seed}: {text}\n{}", story.join("\n----\n\n"));
            }
            has_closed |= script.is_closed();
            story.push(next_line(&mut random));
        }
        closed += u32::from(has_closed);
    }
    f64::from(closed) / seeds.count() as f64
}

/// SplitMix64. The same seed gives the same world.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    /// From 0 to `end`, without `end`. 0 if `end` is 0.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % end.max(1) as u64) as usize
    }

    /// True in this many cases of a hundred.
    pub(crate) fn percent(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }

    pub(crate) fn pick<'a>(&mut self, from: &[&'a str]) -> &'a str {
        from[self.below(from.len())]
    }
}

/// The seeds of a fuzz test: `STEADFAST_FUZZ_SEEDS` of them, from `STEADFAST_FUZZ_FROM` on.
pub(crate) fn seeds(usual_count: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().map(|text| text.parse().expect("a number"));
    let from: u64 = number("STEADFAST_FUZZ_FROM").unwrap_or(0);
    from..from + number("STEADFAST_FUZZ_SEEDS").unwrap_or(usual_count)
}
