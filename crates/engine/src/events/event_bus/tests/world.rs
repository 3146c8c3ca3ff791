//! The test harness: a deterministic simulation of one bus, its function runs and a fake app, with
//! an in-memory store and a simulated clock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1 as api;
use proto::steadfast::api::v1::{FunctionRun, FunctionRunStatus};
use serde_json::{Value, json};
use uuid::Uuid;

use super::app::react;
use super::timeline::{self, Timeline};
use crate::events::event_bus::keys::{TIMER_ROW_AT, Table};
use crate::events::event_bus::read::{QueryResults, Read};
use crate::events::event_bus::search::Search;
use crate::events::event_bus::{BusContext, Request, Response, State};
use crate::events::function_run::answer::Answer;
use crate::events::function_run::endpoint::EndpointStart;
use crate::events::function_run::{self, Input, Sdk};
use crate::events::functions::event::FirstId;
use crate::events::functions::{
    BUS_ID, Catalog, Event, LimitRule, Rule, event, id_bits, read_functions,
};
use crate::machine::{
    AddressedMessage, Effect, ExecutionState as _, FunctionCall, Journaled as _, Message,
    MessageAnswer, Reply, handle, load,
};
use crate::owned_rows::RowOwner as _;
use crate::owned_rows::driver::Driver;
use crate::owned_rows::rules::Rules as _;
use crate::tests::random::Random;
use crate::tests::rows::{Rows, find};
use crate::tests::world::TestEnv;
use crate::values::formats::functions::request::Kind;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::values::steady_time::SteadyTime;
use crate::values::time::Timestamp;

/// The simulated time at which each test begins: Thursday, 1 January 2026, 00:00 UTC.
const BEGIN: Timestamp = Timestamp(1_767_225_600_000_000_000);
pub(super) const DAY: u64 = 86_400;

struct Run {
    state: function_run::State,
    records: Vec<Bytes>,
}

enum Pending {
    /// A message to deliver, with the id of the run that has sent it, or `None` if the bus has.
    Deliver(Option<String>, AddressedMessage),
    Claim(String, String),
}

pub(super) struct Call {
    pub(super) run_id: String,
    pub(super) token: Uuid,
    pub(super) body: Value,
    ends: Timestamp,
    answer: Answer,
}

pub(super) struct World {
    env: TestEnv,
    pub(super) catalog: Arc<Catalog>,
    programs: BTreeMap<String, Value>,
    pub(super) retention: Duration,
    pub(super) time: Timestamp,
    /// By how much the wall clock was set back, and at what `time`. The gap between `time` and the
    /// wall clock then shrinks gradually.
    set_back: (Duration, Timestamp),
    bus_behind: Duration,
    bus: State,
    pub(super) stored: Rows,
    pub(super) commits: u64,
    runs: BTreeMap<String, Run>,
    work: Vec<Pending>,
    responses: BTreeMap<u64, Result<Response, Rejection>>,
    pub(super) calls: Vec<Call>,
    /// The ids of the simulated workflows that accept grants of permits, while all others decline.
    /// The first grant for each ticket is logged as `id(ticket) at seconds`.
    pub(super) holders: BTreeSet<String>,
    /// The ids of the simulated workflows that are unreachable, so that signals to them fail. Each
    /// new signal to any other workflow is logged as `id(input)`.
    pub(super) absent: BTreeSet<String>,
    /// `Some` while the app is down, with the calls that are held until it is back.
    outage: Option<Vec<Pending>>,
    pub(super) random: Random,
    /// Enables fault injection: messages are duplicated and reordered, and idle runs and an idle
    /// bus are randomly evicted from memory and loaded again.
    is_stormy: bool,
    /// An entry `step(n) at seconds` for each execution of a step's code, where `n` lists the
    /// `data.n` of the run's events.
    pub(super) log: Vec<String>,
    /// How many rows the bus has read from the store since a test last reset this counter.
    pub(super) rows_read: usize,
    /// Set only when a story file drives the world. The timeline consumes the entries of `log`.
    pub(super) timeline: Option<Timeline>,
}

/// Runs the test `tell` in eight worlds: one without faults, and seven with seeded fault injection.
/// Each of `functions` is a configuration as an SDK registers it, plus a `program` for the [fake
/// app](super::app). By default, a function is triggered by the event with its id as the name, and
/// has a single step `a`.
pub(super) fn story(functions: &Value, tell: impl Fn(&mut World)) {
    for seed in 0..8 {
        println!("seed {seed}");
        let mut world = World::new(functions, seed);
        tell(&mut world);
    }
}

fn new_bus() -> State {
    State::with(Driver::new(BUS_ID.into(), Uuid::nil(), Uuid::from_u128(1), BEGIN))
}

impl World {
    pub(super) fn new(functions: &Value, seed: u64) -> Self {
        let mut world = Self {
            env: TestEnv::default(),
            catalog: Arc::default(),
            programs: BTreeMap::new(),
            retention: Duration::from_secs(DAY),
            time: BEGIN,
            set_back: (Duration::ZERO, BEGIN),
            bus_behind: Duration::ZERO,
            bus: new_bus(),
            stored: Rows::new(),
            commits: 0,
            runs: BTreeMap::new(),
            work: Vec::new(),
            responses: BTreeMap::new(),
            calls: Vec::new(),
            holders: BTreeSet::new(),
            absent: BTreeSet::new(),
            outage: None,
            random: Random(seed),
            is_stormy: seed > 0,
            log: Vec::new(),
            rows_read: 0,
            timeline: None,
        };
        world.register(functions);
        world
    }

    pub(super) fn register(&mut self, functions: &Value) {
        let mut functions = functions.as_array().cloned().unwrap_or(vec![functions.clone()]);
        for function in &mut functions {
            let mut whole = json!({
                "triggers": [{"event": function["id"]}],
                "steps": {"step": {"runtime": {"url": "http://app"}}},
                "program": [{"id": "a"}],
            });
            whole.as_object_mut().unwrap().append(function.as_object_mut().unwrap());
            self.programs.insert(whole["id"].as_str().unwrap().into(), whole["program"].clone());
            *function = whole;
        }
        let functions = read_functions("app", &Value::from(functions).to_string()).unwrap();
        self.catalog = Arc::new(self.catalog.with_functions(functions));
        self.ask(Request::Registered(self.programs.keys().cloned().collect()));
    }

    pub(super) fn set_limits(&mut self, rules: impl IntoIterator<Item = api::LimitRule>) {
        let rules = rules.into_iter().map(|rule| Arc::new(LimitRule::new(rule).unwrap()));
        self.catalog = Arc::new(self.catalog.with_limits(rules));
    }

    pub(super) fn set_rule(&mut self, rule: api::EventRule) {
        self.catalog = Arc::new(self.catalog.with_rules([Arc::new(Rule::new(rule).unwrap())]));
    }

    /// Changes the retention and wakes the bus, as the shard does, so that an idle bus notices the
    /// change.
    pub(super) fn set_retention(&mut self, seconds: u64) {
        self.retention = Duration::from_secs(seconds);
        self.bus.wake(self.time);
        self.settle();
    }

    fn now(&mut self) -> Now {
        let seed = self.random.below(usize::MAX) as u64;
        let (step, since) = self.set_back;
        Now {
            time: self.time,
            ahead: step.saturating_sub(self.time.since(since) / 9),
            set_back_to: Timestamp::MIN,
            seed,
            task_id: 0,
        }
    }

    pub(super) fn ask(&mut self, request: Request) -> Response {
        self.try_ask(request).unwrap()
    }

    pub(super) fn try_ask(&mut self, request: Request) -> Result<Response, Rejection> {
        // Take the response before settling. Settling may reload the bus, and a reloaded bus
        // numbers its tickets from the start again, which could overwrite this response.
        let response = self.ask_without_settling(request);
        self.settle();
        response
    }

    /// Returns as soon as the bus has answered, so before it has dispatched a new event.
    pub(super) fn ask_without_settling(&mut self, request: Request) -> Result<Response, Rejection> {
        let ticket = self.bus.submit(request);
        while !self.responses.contains_key(&ticket) {
            assert!(self.step());
        }
        self.responses.remove(&ticket).unwrap()
    }

    /// Gives the bus those requests of a closed run that come before the report of its end. The
    /// whole message stays on its way, so the bus gets the rest when the world next settles.
    pub(super) fn deliver_until_end(&mut self) {
        let pending = self.work.iter().find_map(|work| match work {
            Pending::Deliver(_, AddressedMessage { message: Message::ToEventBus(it), .. }) => {
                Some(it.clone())
            }
            _ => None,
        });
        let mut of_run = *pending.unwrap();
        let end = of_run.requests.iter().position(|it| matches!(it.kind, Some(Kind::Closed(_))));
        of_run.requests.truncate(end.unwrap());
        self.ask_without_settling(Request::OfRun(of_run)).unwrap();
    }

    pub(super) fn events(&mut self, events: &Value) -> Vec<Event> {
        let first = FirstId::new("", self.time, u128::from(self.now().seed) << 8);
        event::read(&events.to_string(), "", first, self.time).unwrap()
    }

    pub(super) fn send_all(&mut self, events: &Value) {
        let events = self.events(events);
        self.ask(Request::Send(events));
    }

    /// Sends one event named `name`. Its data contains `n`, and also `key` unless that is empty.
    pub(super) fn send(&mut self, name: &str, n: u32, key: &str) {
        let data = if key.is_empty() { json!({"n": n}) } else { json!({"n": n, "key": key}) };
        self.send_all(&json!({"name": name, "data": data}));
    }

    /// Converts seconds since the test's beginning into milliseconds since the Unix epoch.
    pub(super) fn millis_at(seconds: u64) -> i64 {
        BEGIN.after(Duration::from_secs(seconds)).millis()
    }

    /// Advances the clock to `seconds` after the test's beginning, and processes all deadlines and
    /// answers of the app on the way.
    pub(super) fn until(&mut self, seconds: u64) {
        // Go 100 microseconds further. Events sent at the same moment get times that are
        // nanoseconds apart, so their timers fall just after the full second.
        let end = BEGIN.after(Duration::from_secs(seconds) + Duration::from_micros(100));
        while self.time < end {
            let runs = self.runs.values().filter_map(|run| run.state.next_deadline());
            let ends = self.calls.iter().map(|call| call.ends);
            let next = runs.chain(ends).chain(self.bus.next_deadline()).fold(end, Ord::min);
            self.time = next.max(Timestamp(self.time.0 + 1));
            self.bus.wake(self.time);
            self.settle();
        }
    }

    /// Moves the simulated time back, as if the work had moved to a node whose clock is behind.
    pub(super) fn set_clock_back(&mut self, seconds: u64) {
        self.time = self.time.before(Duration::from_secs(seconds));
    }

    /// Sets only the wall clock back, while the server's time goes on without a jump. The wall
    /// clock then catches up, by advancing ten seconds in every nine of the server's.
    pub(super) fn set_wall_clock_back(&mut self, seconds: u64) {
        self.set_back = (Duration::from_secs(seconds), self.time);
    }

    /// Simulates clock skew: from now on, the bus's clock is `seconds` behind that of the runs.
    pub(super) fn set_bus_behind(&mut self, seconds: u64) {
        self.bus_behind = Duration::from_secs(seconds);
    }

    /// Simulates a crash with a restart at `seconds` after the test's beginning. Messages and calls
    /// in flight are lost, and the bus and the runs are loaded again from what was stored.
    pub(super) fn crash_until(&mut self, seconds: u64) {
        self.time = self.time.max(BEGIN.after(Duration::from_secs(seconds)));
        self.work.clear();
        self.calls.clear();
        self.bus = new_bus();
        self.bus.wake(self.time);
        Vec::from_iter(self.runs.keys().cloned()).iter().for_each(|id| self.reload(id));
        self.settle();
    }

    pub(super) fn app_is_down_while(&mut self, happens: impl FnOnce(&mut Self)) {
        self.outage = Some(Vec::new());
        happens(self);
        self.work.extend(self.outage.take().unwrap());
        self.settle();
    }

    fn reload(&mut self, id: &str) {
        let run = self.runs.get_mut(id).unwrap();
        let loaded = load(id.into(), id_bits(id).unwrap(), None, run.records.clone()).unwrap();
        assert!(run.state.same_durable(&loaded));
        run.state = loaded;
        let effects = run.state.ready(self.time);
        self.carry_out(id, effects);
    }

    fn seconds(&self) -> f64 {
        self.time.since(BEGIN).as_secs_f64().round()
    }

    pub(super) fn settle(&mut self) {
        for _ in 0..100_000 {
            if !self.step() {
                return;
            }
        }
        panic!("the world does not come to rest");
    }

    /// Performs one action of the simulation: a round of the bus, a delivery, a call, an answer of
    /// the app, or a run's deadline. Returns false if nothing is due at the current time.
    fn step(&mut self) -> bool {
        let time = self.time;
        let is_due = |run: &&Run| run.state.next_deadline().is_some_and(|at| at <= time);
        if self.bus.can_advance(self.commits) {
            self.advance_bus();
        } else if !self.work.is_empty() {
            let index = if self.is_stormy { self.random.below(self.work.len()) } else { 0 };
            match self.work.remove(index) {
                Pending::Deliver(from, addressed) => self.deliver(from, addressed),
                Pending::Claim(run_id, step_id) => self.call(run_id, step_id),
            }
        } else if let Some(index) = self.calls.iter().position(|call| call.ends <= time) {
            let Call { run_id, token, answer, .. } = self.calls.remove(index);
            self.give(&run_id, Input::Answered(token, Box::new(answer))).unwrap();
        } else if let Some(run) = self.runs.values().find(is_due) {
            self.give(&Arc::clone(run.state.id()), Input::Deadline).unwrap();
        } else {
            return false;
        }
        timeline::record(self);
        true
    }

    fn advance_bus(&mut self) {
        let (mut now, env) = (self.now(), self.env.env());
        now.time = now.time.before(self.bus_behind);
        let context = BusContext {
            catalog: Arc::clone(&self.catalog),
            limits: env.limits,
            retention: self.retention,
            clock: SteadyTime::of(self.time),
        };
        let advanced = self.bus.advance(&mut now, (self.commits, self.commits + 1), &context);
        if let Some(queries) = advanced.reads {
            let found = Vec::from_iter(queries.iter().map(|query| find(&self.stored, query)));
            self.rows_read += found.iter().flatten().flatten().count();
            self.bus.rows_read(found);
        }
        self.commits += u64::from(!advanced.writes.is_empty());
        for (key, row) in advanced.writes {
            match row {
                Some(row) => self.stored.insert(key, row),
                None => self.stored.remove(&key),
            };
        }
        self.responses.extend(advanced.answers);
        self.work.extend(advanced.messages.into_iter().map(|it| Pending::Deliver(None, it)));
    }

    fn deliver(&mut self, from: Option<String>, addressed: AddressedMessage) {
        if self.is_stormy && self.random.percent(20) {
            self.work.push(Pending::Deliver(from.clone(), addressed.clone()));
        }
        let AddressedMessage { seq, id, message, .. } = addressed;
        let answer = match message {
            Message::ToEventBus(requests) => {
                let ticket = self.bus.submit(Request::OfRun(*requests));
                while self.responses.remove(&ticket).transpose().unwrap().is_none() {
                    self.advance_bus();
                }
                self.give(&from.unwrap(), Input::MessageAnswered(seq)).unwrap();
                return;
            }
            Message::StartFunctionRun(start) => {
                let (current, mut now) = (self.runs.get(&id).and(id_bits(&id)), self.now());
                let started = function_run::start(current, *start, &mut now, self.env.env());
                if let Some(new) = started.unwrap().new_run {
                    self.runs
                        .insert(id.clone(), Run { state: new.state, records: vec![new.record] });
                    self.carry_out(&id, new.effects);
                }
                MessageAnswer::Started(id)
            }
            Message::ToFunctionRun(_) if !self.runs.contains_key(&id) => {
                // The message has overtaken the start of its run. The real bus would resend it
                // after a backoff, which would shift the times that tests assert, so queue it again
                // at once.
                self.work.push(Pending::Deliver(
                    None,
                    AddressedMessage { seq, id, message, ..addressed },
                ));
                return;
            }
            Message::ToFunctionRun(news) => {
                self.give(&id, Input::News(news)).unwrap();
                MessageAnswer::Taken(())
            }
            Message::PermitGranted(grant) if self.holders.contains(&id) => {
                let entry = format!("{id}({}) at {}", grant.ticket, self.seconds());
                self.log.extend(
                    (!self
                        .log
                        .iter()
                        .any(|old| old.starts_with(&format!("{id}({})", grant.ticket))))
                    .then_some(entry),
                );
                MessageAnswer::Taken(())
            }
            Message::SignalWorkflow(_) if self.absent.contains(&id) => {
                return self.bus.message_failed(seq, self.time);
            }
            Message::SignalWorkflow(signal) => {
                let input = &signal.input.as_ref().unwrap().payloads[0].data;
                let entry = format!("{id}({})", String::from_utf8_lossy(input));
                if !self.log.contains(&entry) {
                    self.log.push(entry);
                }
                MessageAnswer::Taken(())
            }
            Message::PermitGranted(_) => MessageAnswer::NotFound(()),
            other => panic!("{other:?}"),
        };
        self.bus.message_answered(seq, answer);
    }

    fn call(&mut self, run_id: String, step_id: String) {
        if let Some(waiting) = &mut self.outage {
            return waiting.push(Pending::Claim(run_id, step_id));
        }
        let token = self.now().run_id();
        let Ok(Reply::FunctionCall(call)) =
            self.give(&run_id, Input::Claim(step_id, token, Sdk::Other))
        else {
            return;
        };
        let FunctionCall::App(call) = *call else { panic!("{call:?}") };
        let body: Value = serde_json::from_slice(&call.body).unwrap();
        let function_id = self.state(&run_id).start().function_id.as_str();
        let reaction = react(&self.programs[function_id], &body);
        if let Some(step) = reaction.ran {
            let events = body["events"].as_array().unwrap().iter();
            let numbers = Vec::from_iter(
                events.filter_map(|event| Some(event["data"].get("n")?.to_string())),
            );
            self.log.push(format!("{step}({}) at {}", numbers.join(" "), self.seconds()));
        }
        let ends = self.time.after(Duration::from_secs(reaction.seconds));
        self.calls.push(Call { run_id, token, body, ends, answer: reaction.answer });
    }

    pub(super) fn start_endpoint(&mut self, start: EndpointStart) {
        let (id, mut now) = (start.run_id().to_owned(), self.now());
        let current = self.runs.get(&id).and(id_bits(&id));
        let started = function_run::start_endpoint(current, start, &mut now, self.env.env());
        if let Some(new) = started.unwrap().new_run {
            self.runs.insert(id.clone(), Run { state: new.state, records: vec![new.record] });
            self.carry_out(&id, new.effects);
        }
    }

    pub(super) fn state(&self, id: &str) -> &function_run::State {
        &self.runs[id].state
    }

    pub(super) fn give(&mut self, id: &str, input: Input) -> Result<Reply, Rejection> {
        let mut now = self.now();
        let run = self.runs.get_mut(id).unwrap();
        let row = run.state.row(self.env.env().namespace);
        let done = handle(&mut run.state, input, &mut now, self.env.env())?;
        let after = run.state.row(self.env.env().namespace);
        assert!(done.row_changed || (row.attributes, row.memo) == (after.attributes, after.memo));
        run.records.extend(done.record);
        let is_at_rest = !run.state.is_volatile();
        self.carry_out(id, done.effects);
        if self.is_stormy && is_at_rest && self.random.percent(20) {
            self.reload(id);
        }
        if self.is_stormy && !self.bus.is_volatile() && self.random.percent(20) {
            self.bus = new_bus();
            self.bus.wake(self.time);
        }
        Ok(done.reply)
    }

    fn carry_out(&mut self, id: &str, effects: Vec<Effect>) {
        self.work.extend(effects.into_iter().filter_map(|effect| match effect {
            Effect::Send(addressed) => Some(Pending::Deliver(Some(id.to_owned()), addressed)),
            Effect::OfferFunctionCall(offer) => Some(Pending::Claim(id.to_owned(), offer.step_id)),
            Effect::Observe(_) => None,
            other => panic!("{other:?}"),
        }));
    }

    pub(super) fn search(&self, search: &Search) -> (Vec<Event>, Option<Timestamp>) {
        let page = self.read(|found| search.page(found)).unwrap();
        (page.events, page.next)
    }

    pub(super) fn read<T>(
        &self,
        read: impl Fn(&mut QueryResults<'_>) -> Read<T>,
    ) -> Result<T, Rejection> {
        let mut results = Vec::new();
        loop {
            let mut found = QueryResults::new(&results);
            match read(&mut found) {
                Ok(answer) => return found.finish().map(|()| answer),
                Err(query) => results.push(find(&self.stored, &query)),
            }
        }
    }

    /// The runs of a function, sorted by `data.n` of their first event.
    pub(super) fn runs(&self, function_id: &str) -> Vec<FunctionRun> {
        let mut runs = Vec::from_iter(self.runs.values().map(|run| run.state.describe()));
        runs.retain(|run| run.function_id == function_id);
        runs.sort_by_key(|run| parse(&run.events_json)[0]["data"]["n"].as_u64());
        runs
    }

    pub(super) fn statuses(&self, function_id: &str) -> Vec<FunctionRunStatus> {
        self.runs(function_id).iter().map(FunctionRun::status).collect()
    }

    /// The return value of a function's first run, which for the fake app is an object with the
    /// results of its steps by id.
    pub(super) fn output(&self, function_id: &str) -> Value {
        parse(&self.runs(function_id)[0].output_json)
    }

    /// Asserts that the log has exactly the `expected` entries, in any order. The entries contain
    /// their times, so only the order within one second goes unchecked.
    #[track_caller]
    pub(super) fn has_run(&self, expected: &[&str]) {
        let (mut log, mut expected) = (self.log.clone(), expected.to_vec());
        log.sort();
        expected.sort_unstable();
        assert_eq!(log, expected);
    }

    /// Asserts that the bus has leaked no rows. Only the head, the `Paths` and `Awaited` rows of
    /// event names, and their timers may remain.
    #[track_caller]
    pub(super) fn is_clean(&self) {
        let may_stay =
            |key: &[u8]| [Table::Head, Table::Paths, Table::Awaited].iter().any(|it| it.has(key));
        let rows = self
            .stored
            .keys()
            .map(|key| if Table::Timers.has(key) { &key[TIMER_ROW_AT..] } else { key });
        let left = Vec::from_iter(rows.filter(|key| !may_stay(key)));
        assert!(left.is_empty(), "{left:?}");
    }
}

fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_default()
}
