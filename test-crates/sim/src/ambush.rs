//! Lets a fault hit a node right after a step in the life of a pack has taken effect, before the node hears of that. A step takes a few
//! milliseconds, so faults at random times would seldom hit it.

use std::cell::RefCell;

use tokio::sync::oneshot;

use crate::network::Host;
use crate::scheduler::{Millis, timeout};
use crate::{chance, trace};

/// How long an ambush waits for its step.
const TIMEOUT: Millis = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Row,
    Upload,
    ReadBack,
    Cut,
    Deletion,
    Recall,
}

const STEPS: [(Step, &str); 6] = [
    (Step::Row, "kills after a pack's row"),
    (Step::Upload, "kills after an upload"),
    (Step::ReadBack, "kills after a pack was read back"),
    (Step::Cut, "kills after a cut"),
    (Step::Deletion, "kills after the deletion of an object"),
    (Step::Recall, "kills after a recall"),
];

thread_local! {
    static AMBUSH: RefCell<Option<(Step, oneshot::Sender<Host>)>> = RefCell::default();
}

/// The database or a bucket has carried out a step for a node.
pub(crate) fn reach(step: Step, by: Host) {
    let ambush = AMBUSH.with_borrow_mut(|ambush| ambush.take_if(|(awaited, _)| *awaited == step));
    if let Some((_, reached)) = ambush {
        // The ambush may be over.
        let _ = reached.send(by);
    }
}

/// Waits for any one step, and returns the node that has taken it.
pub(crate) async fn catch() -> Option<usize> {
    let ((step, name), (reached, heard)) = (chance::one_of(&STEPS), oneshot::channel());
    AMBUSH.set(Some((step, reached)));
    let Some(Ok(Host::Node(node))) = timeout(TIMEOUT, heard).await else { return None };
    trace::outline(format_args!("node {node} has taken the step {step:?}"));
    trace::count(name);
    Some(node)
}
