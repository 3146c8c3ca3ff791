//! A run that moves to a node with another clock.

use std::time::Duration;

use super::script::Script;
use crate::values::time::Timestamp;

#[test]
fn times_do_not_run_backwards_unless_a_clock_was_wrong() {
    for (behind_s, keeps_time) in [(5, true), (3600, false)] {
        let mut script = Script::new();
        for line in ["start", "worker completes"] {
            script.play(line).expect(line);
        }
        let before = script.world.now;
        script.world.now = Timestamp(before.0 - behind_s * 1_000_000_000);
        let line = "worker completes commands=(StartTimer id=t after=1s)";
        script.play("signal name=go").and_then(|_| script.play(line)).expect(line);
        let began = if keeps_time { before } else { script.world.now };
        assert_eq!(
            script.world.runs[0].state.next_deadline(),
            Some(began.after(Duration::from_secs(1)))
        );
    }
}
