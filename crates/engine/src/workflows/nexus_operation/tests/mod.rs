//! Stories of standalone Nexus operations (`testdata/nexus_operation/*.txt`, rewritten by `UPDATE=1`) and random
//! worlds. `invariants.rs` checks each step.

mod fuzz;
mod invariants;
mod script;

use crate::tests::random::Player;
use crate::tests::story;

#[test]
fn stories() {
    story::run_all("nexus_operation", || {
        let mut script = script::Script::default();
        move |line: &str| script.play(line)
    });
}
