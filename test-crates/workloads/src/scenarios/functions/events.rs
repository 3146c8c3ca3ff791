//! Sends events, and finds out what has become of them.

use proto::steadfast::api::v1::event_outcome::Kind;
use proto::steadfast::api::v1::{
    DescribeEventRequest, EventOutcome, FunctionRunStatus, SendEventsRequest,
};
use serde_json::{Value, json};

use super::plan::{BRIEFLY_LIMITED, DEBOUNCED, Plan, RATE_LIMITED, REPLY, SINGLETON_SKIP};
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis};

/// No two clocks of a cluster differ by more.
const SKEW_MAX: Millis = 9_000;

/// What becomes of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// It starts a run that ends like this.
    Run(FunctionRunStatus),
    /// Flow control drops it.
    Dropped,
}

/// Events in one request. The server recognises a repeat by their own ids.
pub(super) fn with_ids(name: &str, plans: &[Plan]) -> SendEventsRequest {
    request(plans.iter().map(
        |plan| json!({ "name": name, "id": format!("{}/{}", plan.mark, plan.key), "data": plan }),
    ))
}

fn request(events: impl Iterator<Item = Value>) -> SendEventsRequest {
    SendEventsRequest {
        namespace: NAMESPACE.to_owned(),
        json: Value::from_iter(events).to_string(),
        ..Default::default()
    }
}

/// Sends events in one request, sometimes twice, and returns their ids.
pub(super) async fn send(caller: &Caller, name: &str, plans: &[Plan]) -> Option<Vec<String>> {
    let about = &plans.first()?.mark;
    // A repeat of these could end a second wait, or get the run that flow control has denied the first event.
    let repeat_has_effect =
        [REPLY, SINGLETON_SKIP, DEBOUNCED, RATE_LIMITED, BRIEFLY_LIMITED].contains(&name);
    let request = match caller.percent(50) && !repeat_has_effect {
        true => with_ids(name, plans),
        // As the SDKs repeat a request. The ids of the events count up from the last of these ten bytes.
        false => SendEventsRequest {
            id_seed: format!("1893456000000,{:010}AAAA==", caller.number()),
            ..request(plans.iter().map(|plan| json!({ "name": name, "data": plan })))
        },
    };
    let ids = caller.must(about, &request).await?.ids;
    if caller.percent(20) {
        let again = caller.must(about, &request).await?.ids;
        caller.check(again == ids, about, format_args!("a repeat has got {again:?} for {ids:?}"));
        caller.count("repeated events");
    }
    Some(ids)
}

/// Sends the event that the run with this mark waits for, or will wait for after its present step.
///
/// The run's node says since when events count, and the bus's node says when one has come. If their clocks differ, the wait may miss an
/// event that comes before it, so a second one follows. Clocks that agree still drift a little, and the first one waits for that long.
pub(super) async fn reply(caller: Caller, mark: String) {
    let [first, second] = [(); 2].map(|()| [Plan::new(&mark, &caller.mark("reply"), Vec::new())]);
    if caller.clocks_agree() {
        caller.sleep(caller.clock_error()).await;
    }
    send(&caller, REPLY, &first).await;
    tokio::spawn(async move {
        caller.sleep(SKEW_MAX).await;
        if !caller.clocks_agree() {
            send(&caller, REPLY, &second).await;
        }
    });
}

/// Waits until an event for one function has started a run, or has been dropped.
pub(super) async fn await_outcome(caller: &Caller, mark: &str, id: &str) -> Option<EventOutcome> {
    let request = DescribeEventRequest { namespace: NAMESPACE.to_owned(), id: id.to_owned() };
    let mut backoff = caller.backoff();
    loop {
        let mut event = caller.must(mark, &request).await?.event.unwrap_or_default();
        // A singleton also cancels the run before.
        event.outcomes.retain(|outcome| outcome.kind() != Kind::Canceled);
        match &event.outcomes[..] {
            _ if event.is_pending => {}
            [outcome] if outcome.kind() == Kind::Held => {}
            [outcome] if matches!(outcome.kind(), Kind::Started | Kind::Skipped) => {
                return event.outcomes.pop();
            }
            outcomes => {
                return caller.fail(mark, format_args!("its event has the outcomes {outcomes:?}"));
            }
        }
        backoff.wait().await;
    }
}

pub(super) async fn await_fate(caller: &Caller, mark: &str, id: &str) -> Option<Fate> {
    let mut backoff = caller.backoff();
    loop {
        let outcome = await_outcome(caller, mark, id).await?;
        match outcome.run_status() {
            _ if outcome.kind() == Kind::Skipped => return Some(Fate::Dropped),
            FunctionRunStatus::Unspecified | FunctionRunStatus::Running => backoff.wait().await,
            status => return Some(Fate::Run(status)),
        }
    }
}
