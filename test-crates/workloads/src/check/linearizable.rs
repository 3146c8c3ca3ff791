//! Checks that the calls to one workflow id are linearizable: each takes effect at one instant between its beginning and its
//! end (docs/internals/simulation.md#linearizability).
//!
//! The final histories give the order of all changes, so the check need not search for one. The id has a **version** after
//! each change. Each answer must fit a version that is not older than those of the calls that had ended before, and that
//! needs no request which was sent later.

use std::time::Duration;

use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;

/// One attempt of a caller. A repeated request is another call with the same mark.
#[derive(Debug, Clone)]
pub struct Call {
    pub request: Request,
    pub answer: Answer,
    /// Both times are from one clock, for all callers.
    pub began: Duration,
    pub ended: Duration,
}

/// A request to the current run. Its text is its **mark**, by which the history names it. No other request has that mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// The mark is the identity. The policies are the default ones: a start fails while a run is open.
    Start(String),
    /// The mark is the signal's name.
    Signal(String),
    /// The mark is the update's id. The workflow accepts and completes the update in one task.
    Update(String),
    /// The mark is the reason.
    Terminate(String),
    Query,
    Describe,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The request may take effect at any later time, or never.
    Unknown,
    NotFound,
    /// To a signal or a termination.
    Done,
    Started {
        run_id: String,
    },
    AlreadyStarted {
        run_id: String,
    },
    Described {
        run_id: String,
        is_open: bool,
    },
    /// To a query or an update: the marks of the run's signals and updates so far, in order.
    Received {
        run_id: String,
        marks: Vec<String>,
    },
}

/// What a history shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Started {
        run_id: String,
        mark: String,
    },
    ContinuedAsNew {
        run_id: String,
    },
    Signaled(String),
    Updated(String),
    Terminated(String),
    /// The workflow has closed by itself.
    Closed,
}

impl Change {
    fn cause(&self) -> Option<Request> {
        match self {
            Self::Started { mark, .. } => Some(Request::Start(mark.clone())),
            Self::Signaled(mark) => Some(Request::Signal(mark.clone())),
            Self::Updated(mark) => Some(Request::Update(mark.clone())),
            Self::Terminated(mark) => Some(Request::Terminate(mark.clone())),
            Self::ContinuedAsNew { .. } | Self::Closed => None,
        }
    }
}

/// Why the calls are not linearizable.
#[derive(Debug, thiserror::Error)]
pub enum Violation {
    #[error("{0:?} is not possible after the changes before it")]
    Impossible(Change),
    #[error("{0:?} has taken effect more often than it was requested")]
    Doubled(Change),
    #[error("{0:?} fits no state that the workflow id has ever had; was its request lost?")]
    Lost(Box<Call>),
    #[error("{call:?} is stale: it began after {newer:?}, which has seen a later state")]
    Stale { call: Box<Call>, newer: Box<Call> },
    #[error("{0:?} shows the effect of a request that was sent after it had ended")]
    Early(Box<Call>),
}

/// The changes in the complete histories of all runs of a workflow id. The runs may have any order.
pub fn changes<'a>(runs: impl IntoIterator<Item = (&'a str, &'a [HistoryEvent])>) -> Vec<Change> {
    let mut runs = Vec::from_iter(runs);
    // The task ids of a shard only grow. The times come from the clocks of different nodes.
    runs.sort_by_key(|(_, events)| events.first().map(|event| event.task_id));
    let change = |run_id: &str, event: &HistoryEvent| match event.attributes.as_ref()? {
        A::WorkflowExecutionStartedEventAttributes(a)
            if a.continued_execution_run_id.is_empty() =>
        {
            Some(Change::Started { run_id: run_id.to_owned(), mark: a.identity.clone() })
        }
        A::WorkflowExecutionContinuedAsNewEventAttributes(a) => {
            Some(Change::ContinuedAsNew { run_id: a.new_execution_run_id.clone() })
        }
        A::WorkflowExecutionSignaledEventAttributes(a) => {
            Some(Change::Signaled(a.signal_name.clone()))
        }
        A::WorkflowExecutionUpdateAcceptedEventAttributes(a) => {
            Some(Change::Updated(a.protocol_instance_id.clone()))
        }
        A::WorkflowExecutionTerminatedEventAttributes(a) => {
            Some(Change::Terminated(a.reason.clone()))
        }
        A::WorkflowExecutionCompletedEventAttributes(_)
        | A::WorkflowExecutionFailedEventAttributes(_)
        | A::WorkflowExecutionCanceledEventAttributes(_)
        | A::WorkflowExecutionTimedOutEventAttributes(_) => Some(Change::Closed),
        _ => None,
    };
    let of_run = |(run_id, events): (&'a str, &'a [HistoryEvent])| {
        events.iter().filter_map(move |event| change(run_id, event))
    };
    runs.into_iter().flat_map(of_run).collect()
}

/// Checks all calls that were ever made to a workflow id against all its changes.
///
/// # Errors
/// The first violation.
pub fn check(changes: &[Change], calls: &[Call]) -> Result<(), Violation> {
    let mut calls = Vec::from_iter(calls);
    calls.sort_by_key(|call| call.began);
    let versions = versions(changes, &calls)?;
    // The oldest version that fits leaves the most choices to later calls.
    let mut placed: Vec<(usize, &Call)> = Vec::new();
    for call in calls.into_iter().filter(|call| call.answer != Answer::Unknown) {
        let before = placed.iter().filter(|(_, other)| other.ended < call.began);
        let newest = before.max_by_key(|(number, _)| *number);
        let oldest = newest.map_or(0, |(number, _)| *number);
        let fits = |number: &usize| versions[*number].fits(call);
        let boxed = |call: &Call| Box::new(call.clone());
        match ((oldest..versions.len()).find(fits), newest) {
            (Some(number), _) if versions[number].not_before <= call.ended => {
                placed.push((number, call));
            }
            (_, Some((_, newer))) if (0..oldest).any(|number| fits(&number)) => {
                return Err(Violation::Stale { call: boxed(call), newer: boxed(newer) });
            }
            (Some(_), _) => return Err(Violation::Early(boxed(call))),
            (None, _) => return Err(Violation::Lost(boxed(call))),
        }
    }
    Ok(())
}

/// The state of a workflow id between two changes.
#[derive(Clone, Default)]
struct Version<'a> {
    /// The mark and the first run of each chain of runs so far.
    starts: Vec<(&'a String, &'a String)>,
    /// The runs of the last chain, with the marks that each has received. The last run is the current one.
    chain: Vec<(&'a String, Vec<&'a String>)>,
    is_open: bool,
    terminated_by: Option<&'a String>,
    /// When the last of the requests was sent that this version needs.
    not_before: Duration,
}

/// `calls` are in the order in which they began.
fn versions<'a>(changes: &'a [Change], calls: &[&Call]) -> Result<Vec<Version<'a>>, Violation> {
    // A server recognises a repeated request only within a chain of runs. So each call may take effect, but only once.
    let is_refused =
        |call: &&Call| matches!(call.answer, Answer::NotFound | Answer::AlreadyStarted { .. });
    let mut causes = Vec::from_iter(calls.iter().copied().filter(|call| !is_refused(call)));
    let mut version = Version::default();
    let mut versions = vec![version.clone()];
    for change in changes {
        version = version.after(change)?;
        if let Some(request) = change.cause() {
            let cause = causes.iter().position(|call| call.request == request);
            let cause = causes.remove(cause.ok_or_else(|| Violation::Doubled(change.clone()))?);
            version.not_before = version.not_before.max(cause.began);
        }
        versions.push(version.clone());
    }
    Ok(versions)
}

impl<'a> Version<'a> {
    fn after(mut self, change: &'a Change) -> Result<Self, Violation> {
        if self.is_open == matches!(change, Change::Started { .. }) {
            return Err(Violation::Impossible(change.clone()));
        }
        match change {
            Change::Started { mark, .. } if self.was_started_by(mark) => {
                return Err(Violation::Doubled(change.clone()));
            }
            Change::Signaled(mark) | Change::Updated(mark) if self.has_received(mark) => {
                return Err(Violation::Doubled(change.clone()));
            }
            Change::Started { run_id, mark } => {
                self.starts.push((mark, run_id));
                (self.chain, self.is_open, self.terminated_by) =
                    (vec![(run_id, Vec::new())], true, None);
            }
            Change::ContinuedAsNew { run_id } => self.chain.push((run_id, Vec::new())),
            Change::Signaled(mark) | Change::Updated(mark) => {
                self.chain.last_mut().into_iter().for_each(|(_, received)| received.push(mark));
            }
            Change::Terminated(mark) => (self.is_open, self.terminated_by) = (false, Some(mark)),
            Change::Closed => self.is_open = false,
        }
        Ok(self)
    }

    fn was_started_by(&self, mark: &String) -> bool {
        self.starts.last().is_some_and(|(found, _)| *found == mark)
    }

    fn has_received(&self, mark: &String) -> bool {
        self.chain.iter().any(|(_, received)| received.contains(&mark))
    }

    /// Whether a call that ends with this version may get its answer. A repeated request gets the answer to the first one.
    fn fits(&self, call: &Call) -> bool {
        let current = |run_id| self.chain.last().filter(|(found, _)| *found == run_id);
        match (&call.request, &call.answer) {
            (Request::Start(mark), Answer::Started { run_id }) => {
                self.starts.contains(&(mark, run_id))
            }
            (Request::Start(mark), Answer::AlreadyStarted { run_id }) => {
                current(run_id).is_some() && self.is_open && !self.was_started_by(mark)
            }
            (Request::Signal(mark), Answer::Done) => self.has_received(mark),
            (Request::Update(mark), Answer::Received { run_id, marks }) => {
                let run = self.chain.iter().find(|(found, _)| *found == run_id);
                let is_so_far =
                    |received: &[&String]| received.iter().copied().take(marks.len()).eq(marks);
                marks.last() == Some(mark) && run.is_some_and(|(_, received)| is_so_far(received))
            }
            (Request::Terminate(mark), Answer::Done) => self.terminated_by == Some(mark),
            (Request::Query, Answer::Received { run_id, marks }) => {
                current(run_id).is_some_and(|(_, received)| received.iter().copied().eq(marks))
            }
            (Request::Describe, Answer::Described { run_id, is_open }) => {
                current(run_id).is_some() && self.is_open == *is_open
            }
            (Request::Signal(_) | Request::Update(_) | Request::Terminate(_), Answer::NotFound) => {
                !self.is_open
            }
            (Request::Query | Request::Describe, Answer::NotFound) => self.chain.is_empty(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn call(request: Request, answer: Answer, time: Range<u64>) -> Call {
        let (began, ended) = (Duration::from_secs(time.start), Duration::from_secs(time.end));
        Call { request, answer, began, ended }
    }

    fn signal(mark: &str, answer: Answer, time: Range<u64>) -> Call {
        call(Request::Signal(mark.into()), answer, time)
    }

    fn received(marks: &str) -> Answer {
        Answer::Received { run_id: "r".into(), marks: marks.chars().map(String::from).collect() }
    }

    fn query(marks: &str, time: Range<u64>) -> Call {
        call(Request::Query, received(marks), time)
    }

    fn signaled(marks: &str) -> Vec<Change> {
        marks.chars().map(|mark| Change::Signaled(mark.into())).collect()
    }

    /// The name of the violation in what follows the start of the run `r`.
    fn verdict(changes: &[Change], calls: &[Call]) -> &'static str {
        let started = Change::Started { run_id: "r".into(), mark: "s".into() };
        let start = call(Request::Start("s".into()), Answer::Started { run_id: "r".into() }, 0..1);
        match check(&[&[started], changes].concat(), &[&[start], calls].concat()) {
            Ok(()) => "ok",
            Err(Violation::Impossible(_)) => "impossible",
            Err(Violation::Doubled(_)) => "doubled",
            Err(Violation::Lost(_)) => "lost",
            Err(Violation::Stale { .. }) => "stale",
            Err(Violation::Early(_)) => "early",
        }
    }

    #[test]
    fn only_calls_that_overlap_may_take_effect_in_any_order() {
        let overlapping = [signal("a", Answer::Done, 2..5), signal("b", Answer::Done, 4..6)];
        assert_eq!(verdict(&signaled("ab"), &overlapping), "ok");
        assert_eq!(verdict(&signaled("ba"), &overlapping), "ok");
        let in_turn = [signal("a", Answer::Done, 2..3), signal("b", Answer::Done, 4..6)];
        assert_eq!(verdict(&signaled("ab"), &in_turn), "ok");
        assert_eq!(verdict(&signaled("ba"), &in_turn), "early");
    }

    #[test]
    fn a_request_without_an_answer_takes_effect_later_or_never() {
        let calls = [signal("a", Answer::Unknown, 2..3), query("", 4..5)];
        assert_eq!(verdict(&[], &calls), "ok");
        assert_eq!(verdict(&signaled("a"), &calls), "ok");
    }

    #[test]
    fn what_was_acknowledged_or_seen_must_stay() {
        assert_eq!(verdict(&[], &[signal("a", Answer::Done, 2..3)]), "lost");
        assert_eq!(verdict(&[], &[signal("a", Answer::Unknown, 2..3), query("a", 4..5)]), "lost");
        let other_run = Answer::Started { run_id: "other".into() };
        assert_eq!(verdict(&[], &[call(Request::Start("t".into()), other_run, 0..1)]), "lost");
    }

    #[test]
    fn a_read_must_see_what_has_ended_before_it() {
        let changes = signaled("a");
        assert_eq!(verdict(&changes, &[signal("a", Answer::Done, 2..4), query("", 3..6)]), "ok");
        assert_eq!(verdict(&changes, &[signal("a", Answer::Done, 2..4), query("", 5..6)]), "stale");
        let reads = [signal("a", Answer::Done, 2..9), query("a", 3..4), query("", 5..6)];
        assert_eq!(verdict(&changes, &reads), "stale");
    }

    #[test]
    fn a_closed_run_must_not_look_open() {
        let run_id = || "r".to_owned();
        let stale = [
            (Request::Describe, Answer::Described { run_id: run_id(), is_open: true }),
            (Request::Start("t".into()), Answer::AlreadyStarted { run_id: run_id() }),
        ];
        for (request, answer) in stale {
            let calls = [signal("a", Answer::NotFound, 2..3), call(request, answer, 4..5)];
            assert_eq!(verdict(&[Change::Closed], &calls), "stale");
        }
    }

    #[test]
    fn a_repeated_request_takes_effect_once_in_a_chain() {
        let calls = [signal("a", Answer::Unknown, 2..3), signal("a", Answer::Done, 4..5)];
        let twice = |between: &[Change]| [&signaled("a"), between, &signaled("a")].concat();
        assert_eq!(verdict(&signaled("a"), &calls), "ok");
        assert_eq!(verdict(&twice(&[]), &calls), "doubled");
        let continued = Change::ContinuedAsNew { run_id: "next".into() };
        assert_eq!(verdict(&twice(&[continued]), &calls), "doubled");

        let started = Change::Started { run_id: "next".into(), mark: "t".into() };
        let in_two_chains = twice(&[Change::Closed, started]);
        let calls =
            [&calls[..], &[call(Request::Start("t".into()), Answer::Unknown, 3..4)]].concat();
        assert_eq!(verdict(&in_two_chains, &calls), "ok");
        assert_eq!(verdict(&in_two_chains, &calls[1..]), "doubled");
    }

    #[test]
    fn a_refused_request_has_no_effect() {
        let changes = [Change::Signaled("a".into()), Change::Closed];
        assert_eq!(verdict(&changes, &[signal("a", Answer::NotFound, 2..3)]), "doubled");
    }

    #[test]
    fn an_update_answers_with_the_state_that_it_has_made() {
        let changes = [Change::Signaled("a".into()), Change::Updated("u".into())];
        for (marks, expected) in [("au", "ok"), ("u", "lost"), ("a", "lost")] {
            let update = call(Request::Update("u".into()), received(marks), 2..5);
            assert_eq!(verdict(&changes, &[signal("a", Answer::Done, 2..5), update]), expected);
        }
    }

    #[test]
    fn two_runs_are_never_open() {
        let second = Change::Started { run_id: "other".into(), mark: "t".into() };
        assert_eq!(verdict(&[second], &[]), "impossible");
    }
}
