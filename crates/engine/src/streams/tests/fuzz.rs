//! Random worlds: a reader that takes small pages gets each accepted entry once, in order.

use std::collections::BTreeMap;
use std::time::Duration;

use super::*;
use crate::tests::random::{Random, seeds};

#[test]
fn random_worlds_give_a_reader_all_that_was_accepted() {
    for seed in seeds(100) {
        play(&mut Random(seed));
    }
}

fn play(random: &mut Random) {
    let mut world = World::with(of_workflow());
    // The latest epoch of each producer, its next sequence number, and the attempt that readers get.
    let mut producers = BTreeMap::<&str, (u64, u64, u64)>::new();
    // The appends with which the writers of earlier attempts would go on.
    let mut replaced = Vec::new();
    let (mut accepted, mut got, mut offset) = (Vec::new(), Vec::new(), String::new());
    for step in 0..60 {
        match random.below(12) {
            0 => drop(world.crash()),
            1 => drop(world.until(world.now.time.after(Duration::from_secs(100)))),
            2 => world.sees(Some(world.ended())),
            3 | 4 => world.sees(of_workflow().owner),
            5 | 6 => _ = read(&world, &mut offset, &mut got, 1 + random.below(3) as u32),
            _ => {
                let id = random.pick(&["p", "q"]);
                let known = producers.get(id).copied();
                let (attempt, next, mut shown) = known.unwrap_or((1, 0, 0));
                let asked = [
                    (attempt, next),
                    (attempt, next),
                    (attempt + 1, 0),
                    (attempt, 0),
                    (0, 1),
                    (attempt, next + 1),
                ];
                let asked = asked[random.below(asked.len())];
                // A large one does not fit into the tail.
                let filling = "x".repeat(if random.percent(3) { 70_000 } else { 0 });
                let words =
                    Vec::from_iter((0..=random.below(3)).map(|it| format!("{step}.{it}{filling}")));
                let fits = (asked == (attempt, next) || asked.1 == 0)
                    && !world.view().unwrap().is_closed();
                let answer = world.append(by((id, asked.0, asked.1), &words.join(" ")));
                let is_true = match answer.as_str() {
                    "ok" => fits,
                    _ if fits => false,
                    "Closed" => world.view().unwrap().is_closed(),
                    "Fenced" => {
                        known.is_some() && asked.0 < attempt || replaced.contains(&(id, asked))
                    }
                    "SequenceGap" | "Invalid" => {
                        asked.1 > if asked.0 == attempt { next } else { 0 }
                    }
                    _ => false,
                };
                assert!(is_true, "{answer} for {asked:?} after {known:?}");
                if fits {
                    if asked.1 == 0 {
                        replaced.push((id, (attempt, next)));
                        shown = asked.0.max(shown + 1);
                        accepted.extend(known.map(|_| format!("!{id}{shown}")));
                    }
                    accepted.extend(words);
                    producers.insert(id, (asked.0, asked.1 + 1, shown));
                }
            }
        }
    }
    while !read(&world, &mut offset, &mut got, 2) {}
    assert!(got == accepted, "the reader has got other entries");
    assert_eq!(offset, world.view().unwrap().info().end_offset);
}

/// Reads the next page. Returns whether it was the last.
fn read(world: &World<State>, offset: &mut String, got: &mut Vec<String>, entries: u32) -> bool {
    let page = world.page(offset, entries).unwrap();
    for entry in &page.entries {
        assert!(entry.offset > *offset, "offsets sort as text");
        offset.clone_from(&entry.offset);
        got.push(word(entry));
    }
    *offset = page.next_offset;
    page.up_to_date
}
