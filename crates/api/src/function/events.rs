//! SendEvents, ListEvents and DescribeEvent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::offload;
use engine::Namespace;
use engine::events::event_bus::search::Search;
use engine::events::event_bus::{Request, read};
use engine::events::function_run::listed::Listed;
use engine::events::functions::event::FirstId;
use engine::events::functions::{Event, Expression, Variables, event, id_bits};
use engine::execution::Kind;
use engine::values::time::Timestamp;
use node::visibility::kind_is;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use rpc::page_token::page_size;
use store::{Column, Filter, VALUES_MAX, Value};
use uuid::Uuid;

use super::{ask_bus, moment};
use crate::{Call, Frontend, WireError};

const PAGE_MAX: usize = 100;
/// The answer to a sender names this many unknown fields.
const UNKNOWN_NAMED: usize = 20;

pub(crate) async fn send(
    Call { frontend, request, namespace, metadata }: Call<own::SendEventsRequest>,
) -> Result<own::SendEventsResponse, WireError> {
    let own::SendEventsRequest { json, id_seed, depth, function_id, outbox_rows, .. } = request;
    if outbox_rows.is_some() {
        metadata.expect_server("outboxRows")?;
    }
    // This node may not have heard of a rule or a function that the sender relies on.
    frontend.node.registries.catch_up().await?;
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    if !function_id.is_empty() && catalog.function(&function_id).is_none() {
        return Err(WireError::not_found("No app has registered this function."));
    }
    let now = frontend.node.clock.read().wall();
    let first = FirstId::new(&id_seed, now, Uuid::new_v4().as_u128());
    let reading = offload::JSON.run(json.len(), move || {
        let events = event::read(&json, &function_id, first, now);
        events.map(|events| (catalog.failing_rules(&events, now), events))
    });
    let (failing_rules, mut events) = reading.await?;
    for event in &mut events {
        (event.sender, event.depth) = (metadata.principal.name.to_string(), depth);
    }
    let unknown = BTreeSet::from_iter(events.iter().flat_map(|event| &event.unknown_fields));
    let unknown_fields = unknown.into_iter().take(UNKNOWN_NAMED).cloned().collect();
    let dropped = BTreeSet::from_iter(events.iter().flat_map(|event| &event.dropped_fields));
    let dropped_fields = dropped.into_iter().take(UNKNOWN_NAMED).cloned().collect();
    let names = events.iter().filter(|event| event.function_id.is_empty()).map(|event| &event.name);
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    let unheard = BTreeSet::from_iter(names).into_iter().filter(|name| !catalog.listens_to(name));
    let unheard_names = unheard.take(UNKNOWN_NAMED).cloned().collect();
    let request = match outbox_rows {
        None => Request::Send(events),
        Some(rows) if rows.numbers.len() == events.len() => Request::SendRows(events, rows),
        Some(_) => return Err(WireError::invalid("each row must have one event")),
    };
    Ok(own::SendEventsResponse {
        unheard_names,
        dropped_fields,
        failing_rules,
        unknown_fields,
        ids: ask_bus(&frontend, &namespace, request).await?.ids,
    })
}

pub(crate) async fn list(
    Call { frontend, request, namespace, .. }: Call<own::ListEventsRequest>,
) -> Result<own::ListEventsResponse, WireError> {
    let read = |condition: &str| Expression::optional(condition, Variables::Event);
    let condition = read(&request.condition)
        .or_else(|_| read(&text::typed::plain_quotes(&request.condition)))
        .map_err(|error| WireError::invalid(error.to_string()))?;
    let patterns = condition.iter().try_for_each(Expression::check_patterns);
    let after = moment(&frontend, "after", &request.after)?.unwrap_or(Timestamp::MIN);
    let before = moment(&frontend, "before", &request.before)?.unwrap_or(Timestamp(i64::MAX));
    let (count, now) = (page_size(request.page_size, PAGE_MAX), frontend.node.clock.read().wall());
    let search = Search { request, condition, within: after..before, count, now };
    let page = frontend.node.shards.read_bus(&namespace, |found| search.page(found)).await?;
    // An invalid pattern matches nothing. Another part of the condition may still match, also on another page.
    if page.events.is_empty() && page.next.is_none() && search.request.before.is_empty() {
        patterns?;
    }
    let progress = own::SearchProgress {
        examined: page.examined as i64,
        total: 0,
        reached_time: page.reached.map(Timestamp::to_proto),
    };
    Ok(own::ListEventsResponse {
        events: described(&frontend, &namespace, &page.events, search.request.includes_large)
            .await?,
        next_before: page.next.map(Timestamp::to_proto),
        progress: (page.examined > 0).then_some(progress),
    })
}

pub(crate) async fn describe(
    Call { frontend, request, namespace, .. }: Call<own::DescribeEventRequest>,
) -> Result<own::DescribeEventResponse, WireError> {
    let missing = || WireError::not_found("There is no such event. Its retention may be over.");
    id_bits(&request.id).ok_or_else(missing)?;
    let id = request.id.to_uppercase();
    let shards = &frontend.node.shards;
    let found = shards.read_bus(&namespace, |found| read::event(&id, found)).await?;
    shards.confirm().await?;
    let event = found.ok_or_else(missing)?;
    Ok(own::DescribeEventResponse {
        event: described(&frontend, &namespace, &[event], true).await?.pop(),
    })
}

async fn described(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    events: &[Event],
    whole: bool,
) -> Result<Vec<own::Event>, WireError> {
    let mut events = frontend
        .node
        .shards
        .read_bus(namespace, |found| read::describe(events, whole, found))
        .await?;
    let outcomes = events.iter_mut().flat_map(|event| &mut event.outcomes);
    let started = Vec::from_iter(outcomes.filter(|outcome| outcome.kind() == OutcomeKind::Started));
    let mut statuses = BTreeMap::new();
    for some in started.chunks(VALUES_MAX) {
        let values = some.iter().map(|outcome| Value::Text(outcome.run_id.clone())).collect();
        let filter = Filter::And(vec![
            kind_is(Kind::FunctionRun),
            Filter::In { column: Column::WorkflowId, values },
        ]);
        let page = frontend.node.store.list(namespace.id, &filter, &[], None, some.len()).await?;
        statuses.extend(page.rows.into_iter().map(|(key, row)| {
            (key.id, (row.status, Listed::of_memo(&row.memo).is_some_and(|listed| listed.is_stuck)))
        }));
    }
    for outcome in started {
        (outcome.run_status, outcome.is_run_stuck) =
            statuses.get(&*outcome.run_id).copied().unwrap_or_default();
    }
    Ok(events)
}
