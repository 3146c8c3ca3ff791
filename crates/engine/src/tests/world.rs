//! One id of a small kind and everything around it: its journal, what its steps asked for, a clock. After each step the
//! invariants are checked: those of all kinds here, those of one kind by its [`Tested::check`].

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use uuid::Uuid;

use crate::machine::{
    Effect, Machine, Record, Reply, StartOutcome, StartedRun, Transition, handle, load, snapshot,
};
use crate::routing::deployment::Routing;
use crate::values::downtime::Downtime;
use crate::values::ids::Now;
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::{Env, Namespace};

pub(crate) const START: Timestamp = Timestamp(1_790_000_000_000_000_000);

/// A kind under test.
pub(crate) trait Tested: Machine<Input: Clone> + Clone + Debug {
    /// Whether a step may write an index row that lists show as before.
    const REWRITES_ROW: bool = false;

    /// While the journal is shorter than this, each step reads it back. That takes time, so of the later steps only some
    /// do it.
    const SHORT_JOURNAL: usize = 100;

    /// The input that time has passed.
    fn deadline() -> Self::Input;

    /// Whether an execution that has closed may still record this input.
    fn may_follow_the_end(_input: &Self::Input) -> bool {
        false
    }

    /// What stays of it when it becomes cold, if the kind does.
    const STUB: Option<fn(&Self) -> Self> = None;

    /// The invariants of this kind alone. `loaded` is the state after a restart.
    fn check(&self, world: &World<Self>, loaded: &Self);
}

/// What surrounds every step.
pub(crate) struct TestEnv {
    namespace: Namespace,
    limits: Limits,
    routing: Routing,
}

impl Default for TestEnv {
    fn default() -> Self {
        Self {
            namespace: Namespace {
                id: Uuid::from_u128(1),
                name: "n".into(),
                retention: Duration::from_secs(86_400),
                is_archived: false,
                search_attributes: BTreeMap::new(),
            },
            limits: Limits::default(),
            routing: Routing::default(),
        }
    }
}

impl TestEnv {
    pub(crate) fn env(&self) -> Env<'_> {
        Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: false,
        }
    }
}

/// See the module.
pub(crate) struct World<S> {
    pub(crate) now: Now,
    pub(crate) state: Option<S>,
    /// What was asked for since the run was opened, or since the last crash.
    pub(crate) effects: Vec<Effect>,
    journal: Vec<Bytes>,
    test_env: TestEnv,
}

impl<S> Default for World<S> {
    fn default() -> Self {
        Self {
            now: Now {
                time: START,
                ahead: Duration::ZERO,
                set_back_to: Timestamp::MIN,
                seed: 7,
                task_id: 1,
            },
            state: None,
            effects: Vec::new(),
            journal: Vec::new(),
            test_env: TestEnv::default(),
        }
    }
}

/// A kind's own function that starts executions.
type Start<S, R> = fn(Option<&mut S>, R, &mut Now, Env<'_>) -> Result<StartOutcome<S>, Rejection>;

/// What a step did.
pub(crate) struct Outcome<S: Machine> {
    /// `None` when several steps were taken, or none.
    pub(crate) reply: Option<Result<Reply, Rejection>>,
    pub(crate) changes: Vec<S::Change>,
    pub(crate) effects: Vec<Effect>,
}

impl<S: Machine> Default for Outcome<S> {
    fn default() -> Self {
        Self { reply: None, changes: Vec::new(), effects: Vec::new() }
    }
}

impl<S: Tested> World<S> {
    /// A start by the kind's own function.
    pub(crate) fn start<R: Clone>(
        &mut self,
        start: Start<S, R>,
        request: R,
    ) -> (Option<StartedRun>, Outcome<S>) {
        let before = self.state.clone();
        let mut outcome = Outcome::default();
        let env = self.test_env.env();
        self.stub_answers_alike(|run, now| start(Some(run), request.clone(), now, env));
        let started = match start(self.state.as_mut(), request, &mut self.now, env) {
            Ok(started) => started,
            Err(rejection) => {
                let same = before.zip(self.state.as_ref()).is_none_or(|(b, s)| b.same_durable(s));
                assert!(same, "a refused start changed something");
                outcome.reply = Some(Err(rejection));
                return (None, outcome);
            }
        };
        if let Some(transition) = started.current {
            self.keep(transition.record, transition.effects, &mut outcome);
        }
        if let Some(new_run) = started.new_run {
            self.journal.clear();
            self.effects.clear();
            self.state = Some(new_run.state);
            self.keep(Some(new_run.record), new_run.effects, &mut outcome);
        }
        self.check();
        (Some(started.reply), outcome)
    }

    /// An input to the run that is there.
    pub(crate) fn step(&mut self, input: S::Input) -> Outcome<S> {
        self.stub_answers_alike(|run, now| handle(run, input.clone(), now, self.test_env.env()));
        let state = self.state.as_mut().expect("nothing was started");
        let before = state.clone();
        let may_change = before.is_open() || S::may_follow_the_end(&input);
        let mut outcome = Outcome::default();
        match handle(state, input, &mut self.now, self.test_env.env()) {
            Ok(Transition { record, reply, effects, row_changed }) => {
                assert!(may_change || record.is_none(), "a closed execution changed");
                let same = before.same_durable(state);
                assert_eq!(record.is_none(), same, "what changed is what was recorded");
                let listed = |state: &S| {
                    let row = state.row(&self.test_env.namespace);
                    (row.status, row.task_queue, row.execution_time, row.close_time)
                };
                let shows_change = listed(&before) != listed(state);
                assert!(row_changed || !shows_change, "what lists show changed without its row");
                assert!(
                    !row_changed || shows_change || S::REWRITES_ROW,
                    "a row was written in vain"
                );
                self.keep(record, effects, &mut outcome);
                outcome.reply = Some(Ok(reply));
            }
            Err(rejection) => {
                assert!(before.same_durable(state), "a rejected step changed something");
                outcome.reply = Some(Err(rejection));
            }
        }
        self.check();
        outcome
    }

    /// If the run could be cold, its stub must answer as it does.
    fn stub_answers_alike<T: Debug>(&self, take: impl Fn(&mut S, &mut Now) -> T) {
        let is_done = |run: &&S| !run.is_open() && !run.is_deleting() && run.wake_at().is_none();
        let Some((whole, stub)) = self.state.as_ref().filter(is_done).zip(S::STUB) else { return };
        let stub = load(Arc::clone(whole.id()), whole.run_id(), snapshot(&stub(whole)), []);
        let [of_whole, of_stub] = [whole.clone(), stub.expect("a stub")].map(|mut run| {
            let answer = take(&mut run, &mut self.now.clone());
            format!("{:?}", (answer, run.identity(), run.seq(), run.close_time(), run.wake_at()))
        });
        assert_eq!(of_whole, of_stub, "the stub answers differently");
    }

    /// The process dies and is started again: what was in memory is gone.
    pub(crate) fn crash(&mut self) -> Outcome<S> {
        let mut outcome = Outcome::default();
        self.effects.clear();
        if let Some(state) = &self.state {
            let mut state = self.folded(state, None);
            state.server_came_back(Downtime::restart(self.now.time));
            let effects = state.ready(self.now.time);
            self.state = Some(state);
            self.keep(None, effects, &mut outcome);
            self.check();
        }
        outcome
    }

    /// Everything that is due by a time fires, one thing after the other.
    pub(crate) fn until(&mut self, at: Timestamp) -> Outcome<S> {
        let mut all = Outcome::default();
        for _ in 0..1000 {
            let due = self.state.as_ref().and_then(S::next_deadline);
            let Some(due) = due.filter(|due| *due <= at) else {
                self.now.time = self.now.time.max(at);
                return all;
            };
            self.now.time = self.now.time.max(due);
            let outcome = self.step(S::deadline());
            all.changes.extend(outcome.changes);
            all.effects.extend(outcome.effects);
        }
        panic!("a deadline does not go away");
    }

    fn keep(&mut self, record: Option<Bytes>, mut effects: Vec<Effect>, outcome: &mut Outcome<S>) {
        let count = effects.len();
        effects.retain(|effect| !matches!(effect, Effect::Observe(_)));
        assert!(record.is_some() || effects.len() == count, "what is counted is recorded");
        if let Some(bytes) = record {
            self.journal.push(bytes.clone());
            let record = Record::<S::Change>::decode(bytes).expect("a record");
            outcome.changes = record.changes;
        }
        self.effects.extend(effects.iter().cloned());
        outcome.effects = effects;
    }

    /// The state as it is read back, from a snapshot of everything on or from the beginning.
    fn folded(&self, state: &S, snapshot: Option<Bytes>) -> S {
        let skip = if snapshot.is_some() { self.journal.len() } else { 0 };
        let records = self.journal.iter().skip(skip).cloned();
        load(Arc::clone(state.id()), state.run_id(), snapshot, records).expect("the journal folds")
    }

    pub(crate) fn limits(&mut self) -> &mut Limits {
        &mut self.test_env.limits
    }

    pub(crate) fn journal(&self) -> &[Bytes] {
        &self.journal
    }

    /// Bytes of the journal.
    pub(crate) fn journal_size(&self) -> i64 {
        let size: usize = self.journal.iter().map(Bytes::len).sum();
        i64::try_from(size).expect("short")
    }

    fn check(&self) {
        let Some(state) = &self.state else { return };
        let records = self.journal.len();
        if records < S::SHORT_JOURNAL || (records < 2000 && records.is_multiple_of(32)) {
            let folded = self.folded(state, None);
            assert!(
                folded.same_durable(state),
                "not the fold of its journal: {state:#?}\nfolded: {folded:#?}"
            );
        }
        let restored = self.folded(state, Some(snapshot(state).expect("a snapshot")));
        assert!(restored.same_durable(state), "not its snapshot");
        assert_eq!(state.seq(), self.journal.len() as u64);
        let (wake, next) = (state.wake_at(), state.next_deadline());
        assert!(
            next.is_none_or(|next| wake.is_some_and(|wake| wake <= next)),
            "found too late: {wake:?} {next:?}"
        );
        if state.has_messages() {
            assert_eq!(wake, Some(Timestamp::MIN), "a message that is not sent again");
        }
        for effect in restored.clone().ready(self.now.time) {
            if let Effect::Send(sent) = effect {
                assert_eq!(state.message(sent.seq), Some(sent), "another message");
            }
        }
        state.check(self, &restored);
    }
}
