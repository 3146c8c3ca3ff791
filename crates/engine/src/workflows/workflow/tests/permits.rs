//! What a workflow under a limit rule tells the event bus when it ends.

use std::sync::Arc;

use proto::steadfast::api::v1 as api;

use super::script::Script;
use crate::events::functions::{Catalog, LimitRule};
use crate::execution::permits::{Limited, Permits};
use crate::machine::Effect;

/// The first run ends while its offer is held back. Returns whether the bus frees its permit without asking the current run.
fn frees_at_once(ending: &str) -> bool {
    let subject = api::limit_rule::Subject::Workflows.into();
    let rule = api::LimitRule { name: "r".into(), subject, concurrency: 1, ..Default::default() };
    let catalog = Catalog::default().with_limits([Arc::new(LimitRule::new(rule).unwrap())]);
    let (mut script, mut permits) = (Script::new(), Permits::default());
    let mut follow = |script: &Script, effects: &mut [Effect]| {
        let world = &script.world;
        permits.follow(Limited::Workflow(&world.runs[0].state), &catalog, effects, world.now)
    };
    script.play("start").unwrap();
    let offer = script.world.runs[0].workflow_offer.clone().unwrap();
    let reservation = follow(&script, &mut [Effect::OfferWorkflowTask(offer)]).remove(0);
    script.play(ending).unwrap();
    follow(&script, &mut []).remove(0).ticket == reservation.ticket
}

#[test]
fn a_workflow_that_ends_in_the_line_leaves_it() {
    assert!(frees_at_once("terminate"));
}

#[test]
fn a_successor_keeps_the_permit_although_a_repeated_offer_was_held_back() {
    assert!(!frees_at_once("worker completes commands=(ContinueAsNew)"));
}
