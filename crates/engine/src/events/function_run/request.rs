//! The body of a call to the app. It is put together from stored pieces of JSON, which need no parsing.

use std::time::Duration;

use ring::digest::{SHA256, digest};
use uuid::Uuid;

use super::sdk::Sdk;
use super::state::{DISCOVERY, State};
use crate::events::functions::json::{list, quoted};
use crate::machine::{AppCall, FunctionCall};
use crate::values::formats::function_run::{Call, StepEnded};
use crate::values::time::Timestamp;

/// Hosts of apps refuse larger requests. The app then fetches the events and the steps.
const BODY_MAX: usize = if cfg!(test) { 4 << 10 } else { 4_000_000 };
/// A run that has lasted this long begins a new chain of events. A function may schedule itself for ever, as long as it takes its time.
const NEW_CHAIN_AFTER: Duration = Duration::from_secs(10);

/// The depth of the events that a run causes now.
pub(super) fn depth(state: &State, now: Timestamp) -> u32 {
    let deepest = state.start().events.iter().map(|event| event.depth).max().unwrap_or_default();
    let start = state.started().unwrap_or(now);
    // The time in a queue does not count, or a flood would hide its own cause.
    let delay = Timestamp(state.start().not_before()).since(Timestamp(state.stored.created.time));
    if now.since(start) + delay >= NEW_CHAIN_AFTER { 0 } else { deepest.saturating_add(1) }
}

pub(super) fn events_json(state: &State) -> Vec<u8> {
    list(state.start().events.iter().map(|event| &event.json[..]))
}

/// The results of all steps that have ended, by id.
fn steps_json(state: &State, sdk: Sdk) -> Vec<u8> {
    let mut json = vec![b'{'];
    for (index, ended) in ended(state).enumerate() {
        json.extend((index > 0).then_some(b','));
        json.extend_from_slice(quoted(&ended.id).as_bytes());
        json.push(b':');
        json.extend_from_slice(&sdk.result_of(ended));
    }
    json.push(b'}');
    json
}

/// Tells the SDK what it need not report again. Empty, or a field with a comma after it.
fn defers_field(state: &State) -> String {
    let known =
        Vec::from_iter(state.stored.deferred.iter().map(|it| {
            format!(r#"{}:{{"abortable":{}}}"#, quoted(&it.shown.id), !it.event.is_empty())
        }));
    if known.is_empty() { String::new() } else { format!(r#""defers":{{{}}},"#, known.join(",")) }
}

fn ended(state: &State) -> impl Iterator<Item = &StepEnded> {
    state.stored.steps.values().filter_map(|step| step.ended.as_ref())
}

/// The protocol has a UUID for each function, and Go's SDK refuses anything else. The SDKs find the function by the call's URL.
fn function_uuid(function_id: &str) -> Uuid {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&digest(&SHA256, function_id.as_bytes()).as_ref()[..16]);
    uuid::Builder::from_custom_bytes(bytes).into_uuid()
}

pub(super) fn make(
    state: &State,
    call: &Call,
    token: Uuid,
    sdk: Sdk,
    now: Timestamp,
) -> FunctionCall {
    if let Some(fetch) = state.open_step(&call.step_id).and_then(|step| step.fetch.as_deref()) {
        return FunctionCall::Fetch(fetch.clone());
    }
    // The SDK would run a step that is open if it found no other one.
    let only_plans = call.step_id != DISCOVERY || state.open_steps().next().is_some();
    let app_call = |body, endpoint| {
        let (version, depth) = (state.stored.version, depth(state, now));
        FunctionCall::App(AppCall {
            body,
            version,
            attempt: call.attempt,
            depth,
            only_plans,
            endpoint,
        })
    };
    if let Some(endpoint) = &state.stored.created.endpoint {
        // The app fetches the event and the steps.
        return app_call(endpoint.body.clone(), Some(endpoint.clone()));
    }
    let start = state.start();
    let event = start.events.first().map_or(&b"{}"[..], |event| &event.json);
    let events_size = start.events.iter().map(|event| event.json.len()).sum::<usize>();
    let uses_api =
        sdk.fetches_state() && event.len() + events_size + state.stored.size as usize > BODY_MAX;
    let (events, steps) = if uses_api {
        (list([]), b"{}".to_vec())
    } else {
        (events_json(state), steps_json(state, sdk))
    };
    // The SDK decides races by this order.
    let mut stack = Vec::from_iter(ended(state));
    stack.sort_unstable_by_key(|ended| ended.order);
    let stack = Vec::from_iter(stack.into_iter().map(|ended| quoted(&ended.id)));
    let head = format!(
        concat!(
            r#"{{"version":{version},"use_api":{uses_api},"ctx":{{"run_id":"{run_id}","fn_id":"{function_id}","step_id":{step_id},"#,
            r#""qi_id":"{token}","attempt":{attempt},"max_attempts":{attempts_max},"disable_immediate_execution":{only_plans},"#,
            r#""use_api":{uses_api},"stack":{{"stack":[{stack}],"current":{current}}}}},{defers}"event":"#,
        ),
        version = state.stored.version.unwrap_or(-1),
        uses_api = uses_api,
        run_id = state.id,
        function_id = function_uuid(&start.function_id),
        step_id = quoted(&call.step_id),
        token = token,
        attempt = call.attempt,
        attempts_max = start.attempts_max,
        only_plans = only_plans,
        stack = stack.join(","),
        current = stack.len(),
        defers = defers_field(state),
    );
    let body =
        [head.as_bytes(), event, br#","events":"#, &events, br#","steps":"#, &steps, b"}"].concat();
    app_call(body.into(), None)
}
