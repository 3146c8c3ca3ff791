//! `why`: the explanation of a run in a story, with a context from the words.

use proto::steadfast::api::v1::Condition;

use super::script::{Played, Script};
use crate::explain;
use crate::explain::Workflow;
use crate::tests::why::{context, queue, shown};
use crate::tests::words::Words;
use crate::workflows::continuation::Steps;

impl Script {
    /// `why wf=W activity=A`, and the words of [`crate::tests::why`].
    pub(super) fn why(&mut self, words: &mut Words) -> Played {
        let run = self.target(words)?;
        let (state, now) = (&self.world.runs[run].state, self.world.now);
        let activity = words.text("activity");
        let workflow = match &activity {
            Some(id) => Workflow::of_activity(state, id, now).ok_or("no such activity")?,
            None => Workflow::of(state, now),
        };
        let mut context = context(words, self.world.now);
        let queue = queue(words, self.world.now);
        context.queues = workflow.queues().into_iter().map(|name| (name, queue.clone())).collect();
        if activity.is_some() {
            return Ok(shown(&explain::activity(&workflow, &context)));
        }
        context.recent = explain::Recent::read(&self.world.runs[run].audit.history);
        if context.recent.has_steps() {
            context.contents = explain::Contents::read(&self.world.runs[run].audit.history);
        }
        if workflow.may_be_continued() {
            let mut steps = Steps::default();
            self.world.runs[run].audit.history.iter().for_each(|event| steps.add(event.clone()));
            context.continuable = steps.plan("").map(explain::Continuable::By).unwrap_or_default();
        }
        for (initiated, id) in workflow.awaited("default") {
            let Some(child) = self.world.current(id) else { continue };
            let child = Workflow::of(&self.world.runs[child].state, self.world.now);
            context.children.insert(initiated, explain::workflow(&child, &context));
        }
        Ok(shown(&explain::workflow(&workflow, &context)))
    }
}

/// The rules look at some activities of a workflow, but people can ask about each of them.
#[test]
fn one_of_many_activities_is_explained() {
    let mut script = Script::new();
    script.quiet = true;
    let mut play = |line: &str| script.play(line).map_err(|fault| fault.to_string());
    let ids = 0..=explain::LOOKED_AT_MAX;
    let commands: Vec<_> = ids.clone().map(|id| format!("ScheduleActivity id=a{id}")).collect();
    play("start").unwrap();
    play(&format!("worker completes commands=({})", commands.join(", "))).unwrap();
    for id in ids {
        let why = play(&format!("why activity=a{id}")).unwrap();
        assert!(why.contains("is about to run on a worker"), "a{id}: {why}");
    }
    assert!(play("why activity=other").is_err());
    play("activity starts id=a0").unwrap();
    let why = play("why").unwrap();
    assert!(why.contains("At least 49 others wait for a free worker."), "{why}");
}

#[test]
fn long_texts_from_outside_are_cut() {
    let long = "x".repeat(100_000);
    for line in ["terminate reason=", "pause reason=", "worker fails failure="] {
        let mut script = Script::new();
        script.quiet = true;
        let mut play = |line: &str| script.play(line).map_err(|fault| fault.to_string()).unwrap();
        play("start");
        play(&format!("{line}{long}"));
        let why = play("why");
        assert!(why.contains("xx…") && why.len() < 2000, "{line}: {} bytes", why.len());
    }
}

/// Lists and filters have no markers. They know a step by the timer of its retry.
#[test]
fn a_step_is_stuck_for_filters_when_it_is_for_why() {
    for (attempt, condition, problem) in
        [(4, Condition::Retrying, None), (5, Condition::Stuck, Some("ActivityFails"))]
    {
        let mut script = Script::new();
        script.play("start").map_err(|fault| fault.to_string()).unwrap();
        let line =
            format!("worker completes commands=(StartTimer id=1-retry-{attempt}-charge after=16s)");
        script.play(&line).map_err(|fault| fault.to_string()).unwrap();
        let workflow = Workflow::of(&script.world.runs[0].state, script.world.now);
        let row = explain::workflow_summary(&workflow, &explain::ExplainContext::default());
        assert_eq!((row.condition(), &*row.step), (condition, "charge"));
        let group = workflow.group().map(|group| (group.problem, group.activity));
        assert_eq!(group, problem.map(|problem| (problem.to_owned(), "charge".to_owned())));
    }
}
