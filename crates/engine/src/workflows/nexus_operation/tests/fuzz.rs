//! Random worlds.

use super::script::Script;
use crate::tests::random::{Random, worlds};

#[test]
fn random_worlds_keep_the_invariants() {
    let closed = worlds::<Script>(200, start, next_line);
    // Most operations must close. Otherwise the worlds test too little.
    assert!(closed > 0.5, "{closed}");
}

fn start(random: &mut Random) -> String {
    let parts = [
        random.pick(&["", " s2c=30s", " s2c=300s", " s2c=1s"]),
        random.pick(&["", "", " s2s=5s"]),
        random.pick(&["", " stc=10s"]),
        random.pick(&["", " conflict=use"]),
        random.pick(&["", " reuse=failed", " reuse=reject"]),
        random.pick(&["", " request=r1", " request=r2"]),
    ];
    format!("start{}", parts.concat())
}

fn next_line(random: &mut Random) -> String {
    match random.below(20) {
        0..=4 => format!(
            "handler refuses{}",
            random.pick(&["", "", "", " attempt=0", " type=BAD_REQUEST"])
        ),
        5 | 6 => "handler starts".to_owned(),
        7 => random.pick(&["handler succeeds", "handler fails", "handler cancels"]).to_owned(),
        8 => format!("handler takes-cancel{}", random.pick(&["", "", " attempt=0"])),
        9 | 10 => format!("handler refuses-cancel{}", random.pick(&["", "", " type=NOT_FOUND"])),
        11 => format!("handler completes{}", random.pick(&["", " canceled", " request=other"])),
        12 | 13 => format!("cancel{}", random.pick(&[" request=a", " request=b"])),
        14 => random.pick(&["crash", "crash", "terminate request=t", "delete", "start"]).to_owned(),
        15 => "crash".to_owned(),
        16 => start(random),
        _ => format!("clock {}", random.pick(&["+1s", "+4s", "+20s", "+200s"])),
    }
}
