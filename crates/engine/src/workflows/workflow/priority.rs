//! Priorities: what a task's own priority leaves open comes from the workflow's. Events keep what was asked for; the
//! two are merged when a task is offered or a child is started (docs/reference/behaviour.md#links-and-priorities).

use proto::temporal::api::common::v1::Priority as Wire;

use super::state::State;

/// The priority in effect for a task or a child of this run that asks for `own`.
pub(crate) fn in_effect(own: Option<&Wire>, state: &State) -> Option<Wire> {
    let Some(base) = state.priority() else {
        return own.cloned();
    };
    let mut priority = own.cloned().unwrap_or_default();
    if priority.priority_key == 0 {
        priority.priority_key = base.priority_key;
    }
    if priority.fairness_key.is_empty() {
        priority.fairness_key.clone_from(&base.fairness_key);
    }
    if priority.fairness_weight == 0.0 {
        priority.fairness_weight = base.fairness_weight;
    }
    Some(priority)
}
