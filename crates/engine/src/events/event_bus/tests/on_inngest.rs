//! Replays what Inngest's own server has done with the same functions and events (docs/migrate/from-inngest.md#flow-control-and-events).

use serde::Deserialize;
use serde_json::{Value, json};

use super::world::World;

/// The recorded times are in whole seconds, and Inngest's queue may be late by this many.
const TOLERANCE: u64 = 4;

#[derive(Deserialize)]
struct Case {
    /// The options of the function. Its only step `takes` this many seconds.
    options: Value,
    takes: u64,
    events: Vec<Sent>,
    inngest: Vec<Start>,
    /// Where Steadfast differs on purpose: its own runs, and the reason.
    here: Option<(Vec<Start>, String)>,
}

/// The data of an event also has its position in the list as `n`.
#[derive(Deserialize)]
struct Sent {
    at: u64,
    data: Value,
    id: Option<String>,
    ts: Option<u64>,
}

/// The positions of the events of a run, and the second at which its step began.
type Start = (String, u64);

fn replay(case: &Case) -> Vec<Start> {
    let mut function = case.options.clone();
    function["id"] = json!("f");
    function["program"] = json!([{"id": "a", "takes": case.takes}]);
    let mut world = World::new(&function, 0);
    for (n, Sent { at, data, id, ts }) in case.events.iter().enumerate() {
        let mut event =
            json!({"name": "f", "data": data, "id": id, "ts": ts.map(World::millis_at)});
        event["data"]["n"] = json!(n);
        world.until(*at);
        world.send_all(&event);
    }
    world.until(3600);
    let start = |entry: &String| {
        let (events, second) = entry["a(".len()..].split_once(") at ").unwrap();
        (events.to_owned(), second.parse().unwrap())
    };
    world.log.iter().map(start).collect()
}

/// Inngest does not keep the order of a queue, so the events and the times are compared apart.
fn is_like(ours: &[Start], theirs: &[Start]) -> bool {
    let apart = |starts: &[Start]| {
        let (mut events, mut seconds): (Vec<_>, Vec<_>) = starts.iter().cloned().unzip();
        events.sort();
        seconds.sort_unstable();
        (events, seconds)
    };
    let (ours, theirs) = (apart(ours), apart(theirs));
    ours.0 == theirs.0
        && ours.1.iter().zip(theirs.1).all(|(our, their)| our.abs_diff(their) <= TOLERANCE)
}

#[test]
fn flow_control_starts_the_runs_that_inngest_starts() {
    let table = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/functions/flow-on-inngest.jsonl");
    let table = std::fs::read_to_string(table).unwrap();
    let mut wrong = Vec::new();
    for (number, line) in (1..).zip(table.lines()) {
        let case: Case = serde_json::from_str(line).unwrap();
        let ours = replay(&case);
        let is_right = match &case.here {
            Some((expected, _)) => ours == *expected && !is_like(&ours, &case.inngest),
            None => is_like(&ours, &case.inngest),
        };
        wrong.extend((!is_right).then(|| format!("line {number}: {}", json!(ours))));
    }
    assert!(wrong.is_empty() && !table.is_empty(), "{}", wrong.join("\n"));
}
