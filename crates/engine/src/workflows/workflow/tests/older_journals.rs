//! Journals that older versions wrote are folded by the rules of those versions.

use prost::Message;

use super::script::Script;
use super::world::Run;
use crate::machine::Effect;
use crate::workflows::workflow::record::{ChangeKind, Record};
use crate::workflows::workflow::state::State;
use crate::workflows::workflow::{load, ready};

fn play(lines: &[&str]) -> Script {
    let mut script = Script::new();
    for line in lines {
        script.play(line).expect(line);
    }
    script
}

/// The state of a run whose journal was rewritten.
fn rewritten(run: &Run, rewrite: impl Fn(&mut ChangeKind) -> bool) -> State {
    let journal = run.journal.iter().map(|bytes| {
        let mut record = Record::decode(bytes.clone()).expect("a record");
        let kept = |change: &mut crate::workflows::workflow::record::Change| {
            change.kind.as_mut().is_some_and(&rewrite)
        };
        record.changes.retain_mut(kept);
        record.encode()
    });
    let (workflow_id, run_id) = (run.state.workflow_id.clone(), run.state.run_id);
    load(workflow_id, run_id, None, journal).expect("a journal")
}

#[test]
fn no_child_starts_long_after_its_parent_closed() {
    for close in ["Complete", "Fail", "Cancel", "ContinueAsNew"] {
        let completes = format!(
            "worker completes commands=(StartChild id=kid on-parent-close=Abandon, {close})"
        );
        let script = play(&["start", "cancel", &completes]);
        let parent = &script.world.runs[0];
        let sent = |mut state: State| {
            let effects = ready(&mut state, script.world.now).into_iter();
            let sent = effects.filter(|effect| matches!(effect, Effect::Send(_)));
            sent.count()
        };
        assert_eq!(sent(rewritten(parent, |_| true)), 1, "{close}");
        // Older versions did not start the child, and recorded nothing about it.
        let older =
            rewritten(parent, |change| !matches!(change, ChangeKind::AbandonedChildKept(_)));
        assert_eq!(sent(older), 0, "{close}");
    }
}

#[test]
fn messages_that_an_earlier_run_took_are_known() {
    let script = play(&[
        "start",
        "start wf=sender",
        "worker completes wf=sender commands=(SignalExternal id=order-1)",
        "deliver",
        "worker completes commands=(ContinueAsNew)",
    ]);
    let next = script.world.runs.last().expect("the next run");
    let older = rewritten(next, |change| {
        if let ChangeKind::Created(created) = change {
            let taken = std::mem::take(&mut created.taken_requests);
            created.taken_messages = taken.into_iter().map(|taken| taken.request_id).collect();
            assert_eq!(created.taken_messages.len(), 1);
        }
        true
    });
    assert_eq!(older.request_ids, next.state.request_ids);
}
