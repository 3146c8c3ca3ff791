//! The plan of a workflow. It is random, depends on the seed, and is the workflow's input.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::random::Random;

/// The numbers of signals from a child to its parent begin here.
const FIRST_SIGNAL_OF_CHILD: u64 = 100;

/// The steps of a workflow, and the progress of earlier runs of its chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The workflow id.
    pub(super) id: String,
    /// The steps that this run must do.
    pub(super) steps: Vec<Step>,
    /// How many steps earlier runs have done.
    pub(super) offset: usize,
    /// The numbers of the signals that earlier runs have received.
    pub(super) received: BTreeSet<u64>,
    /// The first attempt of the workflow fails, and the server retries it.
    pub(super) fails_first: bool,
    /// The worker asks to run the activities itself, with eager execution.
    pub(super) eager: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Runs all these activities at once.
    Activities(Vec<Activity>),
    Timer {
        millis: u64,
    },
    /// Waits until the run has received all these signals.
    Signals(BTreeSet<u64>),
    /// Waits until the run has received this many signals and updates, or until the time is over.
    Receive {
        count: usize,
        millis: Option<u64>,
    },
    /// Starts a child, sends it the signals that it waits for, and waits until it ends. Their names count from 0.
    Child(Box<Plan>),
    /// Sends this signal to the parent.
    SignalParent(u64),
    /// Continues as new. The next run does the remaining steps.
    ContinueAsNew,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// How many attempts fail before one succeeds.
    pub failures: i32,
    /// It has `maximum_attempts: 1`. The workflow continues even if the attempt is lost.
    pub once: bool,
}

impl Plan {
    pub fn new(id: &str, steps: Vec<Step>) -> Self {
        Self {
            id: id.to_owned(),
            steps,
            offset: 0,
            received: BTreeSet::new(),
            fails_first: false,
            eager: false,
        }
    }

    /// How many signals its parent sends.
    pub(super) fn signals_from_parent(&self) -> usize {
        if let Some(Step::Receive { count, .. }) = self.steps.first() { *count } else { 0 }
    }

    pub(super) fn children(&self) -> impl Iterator<Item = &Self> {
        self.steps.iter().filter_map(|step| match step {
            Step::Child(child) => Some(&**child),
            _ => None,
        })
    }

    /// Makes a random plan.
    pub(super) fn draw(id: &str, random: &mut Random) -> Self {
        let fails_first = random.percent(8);
        let count = 1 + random.below(3);
        let mut plan = Self { fails_first, eager: random.percent(20), ..Self::new(id, Vec::new()) };
        let mut signals = 0;
        for _ in 0..count {
            let step = match random.below(100) {
                0..38 => Step::Activities(activities(random)),
                38..52 => Step::Timer { millis: random.below(600) },
                // The steps below need signals and children, which come only once. A retried workflow cannot have them.
                _ if fails_first => Step::Timer { millis: random.below(100) },
                52..68 => {
                    signals += 1 + random.below(3);
                    Step::Signals((0..signals).collect())
                }
                68..88 => child(id, plan.steps.len(), random),
                _ => Step::ContinueAsNew,
            };
            if let Step::Child(child) = &step {
                let signals_to_parent = child.signals_to_parent();
                plan.steps.push(step);
                if !signals_to_parent.is_empty() {
                    plan.steps.push(Step::Signals(signals_to_parent));
                }
            } else {
                plan.steps.push(step);
            }
        }
        plan
    }

    /// The numbers of the signals that clients send.
    pub(super) fn signals(&self) -> BTreeSet<u64> {
        let sets = self.steps.iter().filter_map(|step| match step {
            Step::Signals(numbers) => Some(numbers),
            _ => None,
        });
        sets.flatten().copied().filter(|number| *number < FIRST_SIGNAL_OF_CHILD).collect()
    }

    /// The numbers of the signals that the workflow sends to its parent.
    pub(super) fn signals_to_parent(&self) -> BTreeSet<u64> {
        let signals_to_parent = self.steps.iter().filter_map(|step| match step {
            Step::SignalParent(number) => Some(*number),
            _ => None,
        });
        signals_to_parent.collect()
    }

    /// Whether the workflow has only one run. Then this run recognises all repeated signals.
    pub(super) fn has_one_run(&self) -> bool {
        !self.fails_first && !self.steps.contains(&Step::ContinueAsNew)
    }

    /// The plan of the run that continues after step `done`.
    pub(super) fn rest(&self, done: usize, received: BTreeSet<u64>) -> Self {
        Self {
            steps: self.steps[done + 1..].to_vec(),
            offset: self.offset + done + 1,
            received,
            ..self.clone()
        }
    }

    /// The expected result of the workflow: its id, the steps of earlier runs, and a summary of each step of the last
    /// run.
    pub(super) fn result(&self) -> String {
        let continued = self.steps.iter().rposition(|step| *step == Step::ContinueAsNew);
        let first = continued.map_or(0, |at| at + 1);
        let shapes: Vec<String> = self.steps[first..].iter().map(Step::shape).collect();
        format!("{}:{}:{}", self.id, self.offset + first, shapes.join(","))
    }

    /// The plan of a workflow that receives signals until number 0 comes.
    pub(super) fn hub(id: &str) -> Self {
        Self::new(id, vec![Step::Signals(BTreeSet::from([0]))])
    }

    /// The id of the workflow that a client has started: this one or its parent.
    pub(super) fn root_id(id: &str) -> &str {
        id.split_once("-child-").map_or(id, |(root, _)| root)
    }

    /// The id of the child in step `index`.
    pub(super) fn child_id(id: &str, index: usize) -> String {
        format!("{id}-child-{index}")
    }
}

impl Step {
    /// A summary of this step for the workflow's result.
    fn shape(&self) -> String {
        match self {
            Self::Activities(activities) => format!("a{}", activities.len()),
            Self::Timer { .. } => String::from("t"),
            Self::Signals(numbers) => format!("s{}", numbers.len()),
            Self::Receive { .. } => String::from("r"),
            Self::Child(plan) => format!("c({})", plan.result()),
            Self::SignalParent(number) => format!("p{number}"),
            Self::ContinueAsNew => String::from("n"),
        }
    }
}

fn activities(random: &mut Random) -> Vec<Activity> {
    let count = if random.percent(50) { 1 } else { 1 + random.below(4) };
    let draw = |_| {
        let once = random.percent(25);
        let failures = if !once && random.percent(25) { 1 + random.below(2) } else { 0 };
        Activity { failures: failures as i32, once }
    };
    (0..count).map(draw).collect()
}

fn child(parent: &str, index: usize, random: &mut Random) -> Step {
    // 70 signals do not fit into one request between nodes.
    let count = if random.percent(5) { 70 } else { random.below(4) as usize };
    let mut steps = vec![Step::Receive { count, millis: None }];
    if random.percent(20) {
        steps.push(Step::ContinueAsNew);
    }
    steps.push(Step::Activities(activities(random)));
    if random.percent(60) {
        steps.push(Step::SignalParent(FIRST_SIGNAL_OF_CHILD + index as u64));
    }
    if random.percent(30) {
        steps.push(Step::Timer { millis: random.below(200) });
    }
    Step::Child(Box::new(Plan::new(&Plan::child_id(parent, index), steps)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn() -> Vec<Plan> {
        (0..300).map(|n| Plan::draw("w", &mut Random::new(n))).collect()
    }

    #[test]
    fn random_plans_have_every_kind_of_step() {
        let plans = drawn();
        let steps: Vec<&Step> = plans.iter().flat_map(|plan| &plan.steps).collect();
        let has = |test: fn(&Step) -> bool| steps.iter().any(|step| test(step));
        assert!(has(|s| matches!(s, Step::Activities(list) if list.iter().any(|a| a.once))));
        assert!(has(
            |s| matches!(s, Step::Activities(list) if list.iter().any(|a| a.failures > 1))
        ));
        assert!(has(|s| matches!(s, Step::Timer { .. })));
        assert!(has(|s| matches!(s, Step::Signals(numbers) if numbers.len() > 1)));
        assert!(has(|s| matches!(s, Step::Child(plan) if !plan.signals_to_parent().is_empty())));
        assert!(has(|s| *s == Step::ContinueAsNew));
        assert!(plans.iter().any(|plan| plan.fails_first && !plan.has_one_run()));
    }

    #[test]
    fn a_parent_waits_for_the_signals_of_its_children() {
        for plan in drawn() {
            let signals_to_parent: BTreeSet<u64> = plan
                .steps
                .iter()
                .filter_map(|step| match step {
                    Step::Child(child) => Some(child.signals_to_parent()),
                    _ => None,
                })
                .flatten()
                .collect();
            let waited: BTreeSet<u64> = plan
                .steps
                .iter()
                .filter_map(|step| match step {
                    Step::Signals(numbers) => Some(numbers.clone()),
                    _ => None,
                })
                .flatten()
                .filter(|number| *number >= FIRST_SIGNAL_OF_CHILD)
                .collect();
            assert_eq!(signals_to_parent, waited);
        }
    }

    #[test]
    fn the_rest_of_a_plan_ends_with_the_same_result() {
        let plan = Plan {
            steps: vec![
                Step::Timer { millis: 1 },
                Step::ContinueAsNew,
                Step::Signals(BTreeSet::from([0, 1])),
            ],
            ..drawn().remove(0)
        };
        let rest = plan.rest(1, BTreeSet::from([0]));
        assert_eq!(rest.steps, [Step::Signals(BTreeSet::from([0, 1]))]);
        assert_eq!((rest.offset, rest.result()), (2, plan.result()));
    }
}
