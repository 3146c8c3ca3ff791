//! More signals between workflows than a story can show.

use proto::temporal::api::enums::v1::EventType;

use super::script::Script;

#[test]
fn the_next_run_knows_a_burst_of_signals_whose_answers_were_lost() {
    const SIGNALS: usize = 100;
    let commands = vec!["SignalExternal id=order-1"; SIGNALS].join(", ");
    let sends = format!("worker completes wf=sender commands=({commands})");
    let lines = ["start", "start wf=sender", &sends].into_iter().chain(["deliver"; SIGNALS]);
    let mut script = Script::new();
    for line in lines.chain(["worker completes commands=(ContinueAsNew)", "crash", "deliver all"]) {
        script.play(line).expect(line);
    }
    let events = script.world.runs.iter().flat_map(|run| &run.audit.history);
    let signals = events.filter(|event| event.event_type() == EventType::WorkflowExecutionSignaled);
    assert_eq!(signals.count(), SIGNALS);
}
