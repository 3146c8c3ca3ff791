//! Runs many seeds on all cores. Each gets a process, so that it runs exactly as it does alone.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use crate::shared::Shared;

/// No more seeds begin after this many have failed.
const FAILURES_MAX: usize = 10;
const PROGRESS_EVERY: u64 = 1_000;
const COUNT_PREFIX: &str = "count ";

#[derive(Default)]
struct Totals {
    done: u64,
    failed: Vec<u64>,
    counts: BTreeMap<String, u64>,
}

pub(crate) fn count_line(name: &str, count: u64) -> String {
    format!("{COUNT_PREFIX}{count:9} {name}")
}

/// Returns whether all seeds have passed. Each gets the `flags`.
pub(crate) fn run(seeds: Range<u64>, flags: &[&str]) -> bool {
    let began = Instant::now();
    let (seeds, totals) = (Shared::new(seeds), Shared::new(Totals::default()));
    let next = || seeds.lock().next().filter(|_| totals.lock().failed.len() < FAILURES_MAX);
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(seed) = next() {
                    let output = run_process(seed, flags);
                    totals.lock().add((seed, flags), output, began.elapsed());
                }
            });
        }
    });
    let Totals { done, failed, counts } = &*totals.lock();
    counts.iter().for_each(|(name, count)| println!("{}", count_line(name, *count)));
    println!("{done} seeds in {:.0?}, {} failed: {failed:?}", began.elapsed(), failed.len());
    failed.is_empty()
}

fn run_process(seed: u64, flags: &[&str]) -> io::Result<Output> {
    // This path stays valid if a build replaces the program meanwhile.
    Command::new("/proc/self/exe")
        .args(["--outline", "--seed", &seed.to_string()])
        .args(flags)
        .output()
}

impl Totals {
    fn add(
        &mut self,
        (seed, flags): (u64, &[&str]),
        output: io::Result<Output>,
        elapsed: Duration,
    ) {
        let (has_passed, text) = match output {
            Ok(Output { status, stdout, stderr }) => (
                status.success(),
                format!("{}{status}", String::from_utf8_lossy(&[stdout, stderr].concat())),
            ),
            Err(error) => (false, format!("its process does not start: {error}")),
        };
        let mut outline = Vec::new();
        for line in text.lines() {
            match line.strip_prefix(COUNT_PREFIX).and_then(|rest| rest.trim().split_once(' ')) {
                Some((count, name)) => {
                    *self.counts.entry(name.to_owned()).or_default() += count.parse().unwrap_or(0)
                }
                None => outline.push(line),
            }
        }
        self.done += 1;
        if !has_passed {
            self.failed.push(seed);
            println!("seed {seed} has failed:\n{}", outline.join("\n"));
            println!("repeat it with: cargo xtask sim --seed {seed} {}\n", flags.join(" "));
        }
        if self.done.is_multiple_of(PROGRESS_EVERY) {
            println!("{} seeds after {elapsed:.0?}", self.done);
        }
    }
}
