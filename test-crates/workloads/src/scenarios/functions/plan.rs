//! The functions of the app. All have the same code: they carry out the plan in their event.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::world::{Caller, Millis};

pub(super) const APP: &str = "app";
/// The names of the functions. Each is also the name of the event that triggers it.
pub(super) const PLAIN: &str = "plain";
pub(super) const LIMITED: &str = "limited";
pub(super) const THROTTLED: &str = "throttled";
pub(super) const RATE_LIMITED: &str = "rate-limited";
pub(super) const BRIEFLY_LIMITED: &str = "briefly-limited";
pub(super) const DEBOUNCED: &str = "debounced";
pub(super) const BATCHED: &str = "batched";
pub(super) const IDEMPOTENT: &str = "idempotent";
pub(super) const SINGLETON_SKIP: &str = "singleton-skip";
pub(super) const SINGLETON_CANCEL: &str = "singleton-cancel";

/// The events that resume and cancel the run with the same mark.
pub(super) const REPLY: &str = "reply";
pub(super) const CANCEL: &str = "cancel";
pub(super) const SAME_MARK: &str = "async.data.mark == event.data.mark";

/// Of [`LIMITED`], for each of its keys.
pub(super) const CONCURRENCY: usize = 2;
pub(super) const LIMITED_KEYS: [&str; 2] = ["key-a", "key-b"];
pub(super) const THROTTLE_PAUSE: Millis = 1_000;
/// Of the rate limit of [`BRIEFLY_LIMITED`].
pub(super) const BRIEF_PERIOD: Millis = 1_000;
pub(super) const BATCH_MAX: usize = 3;

/// The data of an event.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Plan {
    /// It is also the result of the run.
    pub(super) mark: String,
    /// For flow control.
    pub(super) key: String,
    pub(super) steps: Vec<Step>,
    /// `defer`: runs of [`PLAIN`] that begin when this one has ended.
    pub(super) deferred: Vec<Plan>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Step {
    /// `step.run`. Its first executions fail.
    Run {
        time: Millis,
        failures: usize,
    },
    /// This many `step.run` at once.
    Parallel(usize),
    /// A `step.run` that lasts until [`CONCURRENCY`] runs with its key have begun it.
    Gather,
    /// A `step.run` that gets its reply before it ends. The wait after it must have that reply.
    Ask,
    Sleep(Millis),
    /// `step.waitForEvent`. If it `is_answered`, the app sends the reply.
    Wait {
        is_answered: bool,
    },
    /// `step.sendEvent`, for [`PLAIN`].
    Send(Plan),
    /// `step.invoke` of [`PLAIN`].
    Invoke(Plan),
}

impl Plan {
    pub(super) fn new(mark: &str, key: &str, steps: Vec<Step>) -> Self {
        Self { mark: mark.to_owned(), key: key.to_owned(), steps, deferred: Vec::new() }
    }

    /// Up to `depth` runs in a row follow from it.
    pub(super) fn random(caller: &Caller, mark: &str, key: &str, depth: u64) -> Self {
        let step = |number| {
            let child = || Self::random(caller, &format!("{mark}.{number}"), key, depth - 1);
            match caller.below(if depth > 0 { 9 } else { 6 }) {
                0..3 => Step::Run {
                    time: caller.one_of(&[1, 50, 400]),
                    failures: caller.one_of(&[0, 0, 1]),
                },
                3 => Step::Parallel(2 + caller.below(2) as usize),
                4 => Step::Sleep(caller.one_of(&[10, 1_000])),
                5 => Step::Wait { is_answered: true },
                6 => Step::Invoke(child()),
                _ => Step::Send(child()),
            }
        };
        let steps = (0..=caller.below(3)).map(step).collect();
        let defers = depth > 0 && caller.percent(30);
        let deferred =
            defers.then(|| Self::random(caller, &format!("{mark}.later"), key, depth - 1));
        Self { deferred: Vec::from_iter(deferred), ..Self::new(mark, key, steps) }
    }

    /// The plans of all runs that follow from it, and itself.
    pub(super) fn family(&self) -> Vec<&Self> {
        let children = self.steps.iter().flat_map(|step| match step {
            Step::Send(child) | Step::Invoke(child) => child.family(),
            _ => Vec::new(),
        });
        children.chain(self.deferred.iter().flat_map(Self::family)).chain([self]).collect()
    }
}

impl Step {
    /// The ids that the server knows it by, if it has this place in its plan.
    pub(super) fn ids(&self, place: usize) -> Vec<String> {
        let count = if let Self::Parallel(count) = self { *count } else { 1 };
        (0..count).map(|part| format!("step-{place}-{part}")).collect()
    }
}

pub(super) fn function_id(name: &str) -> String {
    format!("{APP}-{name}")
}

/// The functions as an SDK registers them.
pub(super) fn registration(url: &str) -> String {
    let key = "event.data.key";
    let cancel = json!([{ "event": CANCEL, "if": SAME_MARK }]);
    let functions = [
        (PLAIN, json!({})),
        (LIMITED, json!({ "concurrency": { "key": key, "limit": CONCURRENCY }, "cancel": cancel })),
        (
            THROTTLED,
            json!({ "throttle": { "key": key, "limit": 1, "period": format!("{THROTTLE_PAUSE}ms") } }),
        ),
        (RATE_LIMITED, json!({ "rateLimit": { "key": key, "limit": 1, "period": "24h" } })),
        (
            BRIEFLY_LIMITED,
            json!({ "rateLimit": { "key": key, "limit": 1, "period": format!("{BRIEF_PERIOD}ms") } }),
        ),
        (DEBOUNCED, json!({ "debounce": { "key": key, "period": "1s" } })),
        (BATCHED, json!({ "batchEvents": { "key": key, "maxSize": BATCH_MAX, "timeout": "1s" } })),
        (IDEMPOTENT, json!({ "idempotency": key })),
        (SINGLETON_SKIP, json!({ "singleton": { "key": key, "mode": "skip" } })),
        (SINGLETON_CANCEL, json!({ "singleton": { "key": key, "mode": "cancel" } })),
    ];
    let complete = |(name, mut function): (&str, Value)| {
        let id = function_id(name);
        let runtime = json!({ "type": "http", "url": format!("{url}?fnId={id}&stepId=step") });
        // Each call that a fault breaks off costs an attempt.
        function["steps"] =
            json!({ "step": { "runtime": runtime, "retries": { "attempts": 1000 } } });
        function["triggers"] = json!([{ "event": name }]);
        function["id"] = id.into();
        function
    };
    Value::from_iter(functions.map(complete)).to_string()
}
