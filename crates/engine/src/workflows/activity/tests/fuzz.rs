//! Random worlds.

use super::script::Script;
use crate::tests::random::{Random, worlds};

#[test]
fn random_worlds_keep_the_invariants() {
    let closed = worlds::<Script>(400, start, next_line);
    // Most activities must close. Otherwise the worlds test too little.
    assert!(closed > 0.25, "{closed}");
}

fn start(random: &mut Random) -> String {
    let parts = [
        random.pick(&["", " s2c=30s", " s2c=300s"]),
        random.pick(&["", " s2s=5s"]),
        random.pick(&["", " stc=10s", " stc=1s"]),
        random.pick(&["", " hb=3s"]),
        random.pick(&["", " attempts=1", " attempts=3"]),
        random.pick(&["", " interval=1s", " interval=20s"]),
        random.pick(&["", "", " delay=4s"]),
        random.pick(&["", " conflict=use"]),
        random.pick(&["", " reuse=failed", " reuse=reject"]),
        random.pick(&["", " request=r1", " request=r2"]),
        random.pick(&["", " attach", " attach"]),
        random.pick(&["", " callback-to=https://h/c"]),
        random.pick(&["", " callback-for=w"]),
    ];
    format!("start{}", parts.concat())
}

fn next_line(random: &mut Random) -> String {
    match random.below(21) {
        0..=4 => format!("worker polls{}", random.pick(&["", "", " again", " offer=0"])),
        5 | 6 => {
            format!("worker heartbeats{}", random.pick(&[" details=x", "", " by-id", " task=0"]))
        }
        7 => format!("worker completes{}", random.pick(&["", " by-id", " task=0"])),
        8..=10 => format!(
            "worker fails{}",
            random.pick(&["", "", " for-good", " delay=5s", " by-id", " task=0", " silently"])
        ),
        11 => random
            .pick(&["worker cancels", "worker cancels", "worker cancels", "delete"])
            .to_owned(),
        12 => format!("cancel{}", random.pick(&["", " request=c"])),
        13 => random.pick(&["pause", "pause request=p", "terminate"]).to_owned(),
        14 => random.pick(&["unpause", "unpause request=u jitter=3s"]).to_owned(),
        15 => random.pick(&["reset", "reset keep-paused", "reset heartbeat options"]).to_owned(),
        16 => random
            .pick(&[
                "crash",
                "update stc=5s",
                "update interval=3s",
                "update original",
                "update delay=9s",
                "update queue=z",
            ])
            .to_owned(),
        17 => start(random),
        18 => {
            let answer = random.pick(&["taken", "refused", "refused final"]);
            let who = random.pick(&["callback", "callback", "message"]);
            let index = random.pick(&["", " index=1", " index=2"]);
            let answer = match (who, answer) {
                ("message", "taken") => "taken",
                ("message", _) => "missing",
                _ => answer,
            };
            format!("{who} {answer}{index}")
        }
        _ => format!("clock {}", random.pick(&["+1s", "+4s", "+20s", "+200s"])),
    }
}
