//! The pure rule that decides a workflow's next commands from how far its history says it came.

use crate::progress::{Numbers, Progress};
use crate::script::{OPEN_TIMER_MS, Plan, Script};

/// What the worker asks for next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Schedule the activity with this number.
    Schedule(u64),
    StartTimer {
        millis: u64,
    },
    Complete(String),
}

/// The next commands of a workflow that has come as far as `progress`.
pub(crate) fn decide(plan: &Plan, progress: &Progress) -> Vec<Step> {
    let complete =
        |numbers: &Numbers| vec![Step::Complete(plan.result(numbers.count(), numbers.sum()))];
    match plan.script {
        Script::Sequential { activities } => {
            let done = progress.completed.count();
            if done >= activities {
                complete(&progress.completed)
            } else if progress.scheduled == done {
                vec![Step::Schedule(progress.scheduled)]
            } else {
                vec![]
            }
        }
        Script::Parallel { activities } => {
            if progress.completed.count() >= activities {
                complete(&progress.completed)
            } else {
                (progress.scheduled..activities).map(Step::Schedule).collect()
            }
        }
        Script::Signals { signals } if progress.signals.count() >= signals => {
            complete(&progress.signals)
        }
        Script::Updates { updates } if progress.updates.count() >= updates => {
            complete(&progress.updates)
        }
        Script::Signals { .. } | Script::Updates { .. } => vec![],
        Script::Timer { .. } if progress.timers_fired > 0 => complete(&progress.completed),
        Script::Timer { millis } if progress.timers_started == 0 => {
            vec![Step::StartTimer { millis }]
        }
        Script::Open { timer: true } if progress.timers_started == 0 => {
            vec![Step::StartTimer { millis: OPEN_TIMER_MS }]
        }
        Script::Timer { .. } | Script::Open { .. } => vec![],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(script: Script) -> Plan {
        Plan { script, echo: String::from("e") }
    }

    fn progress(scheduled: u64, completed: &[u64]) -> Progress {
        let completed = completed.iter().copied().collect::<Numbers>();
        Progress { scheduled, completed, ..Progress::default() }
    }

    fn done(text: &str) -> Vec<Step> {
        vec![Step::Complete(String::from(text))]
    }

    #[test]
    fn no_activities_complete_at_once() {
        let plan = plan(Script::Sequential { activities: 0 });
        assert_eq!(decide(&plan, &Progress::default()), done("e/0/0"));
        assert_eq!(plan.expected_result(), "e/0/0");
    }

    #[test]
    fn sequential_activities_wait_for_each_other() {
        let plan = plan(Script::Sequential { activities: 3 });
        assert_eq!(decide(&plan, &progress(0, &[])), [Step::Schedule(0)]);
        assert_eq!(decide(&plan, &progress(1, &[])), []);
        assert_eq!(decide(&plan, &progress(1, &[0])), [Step::Schedule(1)]);
        assert_eq!(decide(&plan, &progress(3, &[0, 1, 2])), done("e/3/3"));
        assert_eq!(plan.expected_result(), "e/3/3");
    }

    #[test]
    fn parallel_activities_start_together_and_complete_together() {
        let plan = plan(Script::Parallel { activities: 3 });
        let all = [Step::Schedule(0), Step::Schedule(1), Step::Schedule(2)];
        assert_eq!(decide(&plan, &progress(0, &[])), all);
        assert_eq!(decide(&plan, &progress(3, &[2, 0])), []);
        assert_eq!(decide(&plan, &progress(3, &[2, 0, 1])), done("e/3/3"));
    }

    #[test]
    fn a_wrong_set_of_completions_gives_a_wrong_result() {
        let plan = plan(Script::Parallel { activities: 2 });
        assert_ne!(decide(&plan, &progress(2, &[0, 7])), done(&plan.expected_result()));
    }

    #[test]
    fn signals_are_counted() {
        let plan = plan(Script::Signals { signals: 2 });
        let with = |signals: &[u64]| Progress {
            signals: signals.iter().copied().collect(),
            ..Progress::default()
        };
        assert_eq!(decide(&plan, &with(&[0])), []);
        assert_eq!(decide(&plan, &with(&[0, 1])), done("e/2/1"));
        assert_eq!(plan.expected_result(), "e/2/1");
    }

    #[test]
    fn updates_are_counted() {
        let plan = plan(Script::Updates { updates: 2 });
        let with = |updates: &[u64]| Progress {
            updates: updates.iter().copied().collect(),
            ..Progress::default()
        };
        assert_eq!(decide(&plan, &with(&[1])), []);
        assert_eq!(decide(&plan, &with(&[0, 1])), done("e/2/1"));
        assert_eq!(plan.expected_result(), "e/2/1");
    }

    #[test]
    fn a_timer_is_started_once_and_then_completes() {
        let plan = plan(Script::Timer { millis: 5 });
        let with = |timers_started, timers_fired| Progress {
            timers_started,
            timers_fired,
            ..Progress::default()
        };
        assert_eq!(decide(&plan, &with(0, 0)), [Step::StartTimer { millis: 5 }]);
        assert_eq!(decide(&plan, &with(1, 0)), []);
        assert_eq!(decide(&plan, &with(1, 1)), done(&plan.expected_result()));
    }

    #[test]
    fn an_open_workflow_never_completes() {
        let start = [Step::StartTimer { millis: OPEN_TIMER_MS }];
        assert_eq!(decide(&plan(Script::Open { timer: true }), &Progress::default()), start);
        assert_eq!(decide(&plan(Script::Open { timer: false }), &Progress::default()), []);
    }
}
