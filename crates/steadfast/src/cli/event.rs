//! `steadfast event`.

use proto::steadfast::api::v1::event_outcome::Kind;
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{
    DescribeEventRequest, ErrorKey, Event, EventOutcome, FunctionRunStatus, ListEventsRequest,
    SendEventsRequest, SendEventsResponse, SetExpectedErrorRequest, WorkType,
};
use serde::Deserialize;

use super::context::{Context, remark};
use super::data::Given;
use super::error::Result;
use super::function::status_word;
use super::json::{self, Json, given, object};
use super::listing::{Item, Listing};
use super::table::Column::{self, Cut, Whole};
use super::table::fields;
use super::words::{counted, of_wire, rfc_3339, to_wire, word};
use crate::config::event_command::{EventCommand, ListEvents, SendEvent};

const PAGE_MAX: usize = 100;

pub(super) async fn event(context: &Context<'_>, asked: &EventCommand) -> Result<()> {
    match asked {
        EventCommand::Send(asked) => send(context, asked).await,
        EventCommand::List(asked) => list(context, asked).await,
        EventCommand::Expect { name, note } => {
            expect(context, name, note.clone().unwrap_or_default()).await
        }
        EventCommand::Show { id } => {
            let event = describe(context, id).await?;
            context.answer(&event.json(context), &text(context, &event))
        }
    }
}

async fn expect(context: &Context<'_>, name: &str, note: String) -> Result<()> {
    let work_type = Some(WorkType { name: Some(Name::EventName(name.to_owned())) });
    let key = Some(ErrorKey { work_type, ..ErrorKey::default() });
    context
        .call(SetExpectedErrorRequest { namespace: context.namespace.clone(), key, note })
        .await?;
    context.confirm(&object! { "name": name }, &format!("The events {name} need no listener."))
}

async fn send(context: &Context<'_>, asked: &SendEvent) -> Result<()> {
    let data = Given::read(&asked.data)?;
    let json = match (&asked.name, &data) {
        (None, Some(whole)) => whole_events(whole)?,
        (name, _) => {
            let data = data.as_ref().map_or(Ok("{}".to_owned()), Given::json)?;
            object! { "name": name, "id": asked.id, "data": json::raw(&data) }.get().to_owned()
        }
    };
    let request =
        SendEventsRequest { namespace: context.namespace.clone(), json, ..Default::default() };
    let SendEventsResponse { ids, dropped_fields, failing_rules, unheard_names, .. } =
        context.call(request).await?;
    if !failing_rules.is_empty() {
        remark(&format!(
            "An event lacks a part of the workflow id of these rules: {failing_rules:?}\n"
        ));
    }
    if !unheard_names.is_empty() {
        remark(&format!(
            "No trigger or rule has these names, so only a run that waits for one gets it: {unheard_names:?}\n"
        ));
    }
    if !dropped_fields.is_empty() {
        remark(&format!(
            "These unknown fields are dropped, because they are too large: {dropped_fields:?}\n"
        ));
    }
    let sentence = match (ids.as_slice(), data) {
        ([id], Some(_)) => format!("Sent the event {id}."),
        ([id], None) => format!("Sent the event {id}, without data."),
        _ => format!("Sent {}.", counted(ids.len(), "event")),
    };
    context.confirm(&object! { "ids": ids }, &sentence)
}

/// One event, a list of them, or one in each line.
fn whole_events(given: &Given) -> Result<String> {
    given.json().or_else(|mistake| {
        let lines = given.text.lines().filter(|line| !line.trim().is_empty());
        let lines: Result<Vec<_>, _> = lines.map(text::typed::json).collect();
        lines.map(|lines| lines.join("\n")).map_err(|_| mistake)
    })
}

async fn list(context: &Context<'_>, asked: &ListEvents) -> Result<()> {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let mut request = ListEventsRequest {
        namespace: context.namespace.clone(),
        name: text(&asked.name),
        contains: asked.sought.clone().unwrap_or_else(|| text(&asked.text)),
        condition: text(&asked.condition),
        id_part: text(&asked.id),
        received_after: asked.after.map(to_wire),
        received_before: asked.before.map(to_wire),
        includes_internal: asked.internal,
        includes_large: context.is_json,
        ..Default::default()
    };
    let mut listing = Listing::new(context, asked.limit);
    loop {
        request.page_size = listing.wanted().min(PAGE_MAX) as i32;
        let page = context.call(request.clone()).await?;
        listing.add(&page.events)?;
        if page.next_before.is_none() || listing.wanted() == 0 {
            return listing.end(page.next_before.is_some(), "No event matches.");
        }
        listing.searched(page.progress.unwrap_or_default());
        request.received_before = page.next_before;
    }
}

pub(super) async fn describe(context: &Context<'_>, id: &str) -> Result<Event> {
    let request = DescribeEventRequest { namespace: context.namespace.clone(), id: id.to_owned() };
    Ok(context.call(request).await?.event.unwrap_or_default())
}

/// The parts of an event's JSON that the commands print on their own.
#[derive(Default, Deserialize)]
struct Parts {
    id: Option<String>,
    data: Option<Json>,
}

fn parts(event: &Event) -> Parts {
    serde_json::from_str(&event.json).unwrap_or_default()
}

impl Item for Event {
    const COLUMNS: &'static [Column] =
        &[Whole("ID"), Whole("TIME"), Cut("NAME"), Cut("DATA"), Cut("OUTCOME")];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let data = match parts(self).data {
            Some(data) => json::in_one_line(&text::cut(data.get(), 1000)),
            None => format!("({})", text::size(self.size.unsigned_abs())),
        };
        let outcomes = Vec::from_iter(self.outcomes.iter().map(in_short)).join(", ");
        let time = context.short_time(of_wire(self.receive_time));
        vec![self.id.clone(), time, self.name.clone(), data, outcomes]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let outcome = |it: &EventOutcome| {
            object! {
                "kind": word(it.kind().as_str_name(), "KIND_"), "function": given(&it.function_id),
                "run": given(&it.run_id), "runStatus": run_status(it), "rule": given(&it.rule),
                "workflow": given(&it.workflow_id), "detail": given(&it.detail),
            }
        };
        let Parts { id, data } = parts(self);
        object! {
            "id": self.id, "name": self.name, "receivedAt": rfc_3339(of_wire(self.receive_time)),
            "ownId": id.filter(|id| *id != self.id), "data": data, "sender": given(&self.sender),
            "outcomes": Vec::from_iter(self.outcomes.iter().map(outcome)),
            "hasMoreOutcomes": self.has_more_outcomes, "isPending": self.is_pending,
            "unknownFields": self.unknown_fields, "json": json::raw(&self.json),
        }
    }
}

fn run_status(outcome: &EventOutcome) -> Option<String> {
    Some(outcome.run_status()).filter(|it| *it != FunctionRunStatus::Unspecified).map(status_word)
}

/// Such as "started shop-mail (failed)".
fn in_short(outcome: &EventOutcome) -> String {
    let verb = match outcome.kind() {
        Kind::Held => "held for".to_owned(),
        Kind::Failed => "failed for".to_owned(),
        kind => word(kind.as_str_name(), "KIND_").replace('-', " "),
    };
    let receivers = [&outcome.function_id, &outcome.workflow_id, &outcome.rule];
    let receiver = receivers.into_iter().find_map(|name| given(name)).unwrap_or_default();
    let status = run_status(outcome).map(|status| format!(" ({status})")).unwrap_or_default();
    format!("{verb} {receiver}{status}")
}

/// All that an event has done, each outcome in a line.
pub(super) fn outcomes(event: &Event) -> String {
    let line = |outcome: &EventOutcome| {
        let run = given(&outcome.run_id).map(|run| format!(", run {run}")).unwrap_or_default();
        let detail = given(&outcome.detail).map(|it| format!(": {it}")).unwrap_or_default();
        format!("{}{run}{detail}", in_short(outcome))
    };
    let mut lines = Vec::from_iter(event.outcomes.iter().map(line));
    if event.is_pending {
        lines.push("the server still looks for its receivers".to_owned());
    } else if event.has_more_outcomes {
        lines.push("and more".to_owned());
    } else if lines.is_empty() {
        lines.push("nothing listened to it when it came".to_owned());
    }
    lines.join("\n")
}

fn text(context: &Context<'_>, event: &Event) -> String {
    let unknown = match event.unknown_fields.join(", ") {
        names if names.is_empty() => names,
        names => format!("{names}: no SDK reads this. The payload belongs in `data`."),
    };
    let all = [
        ("Event", event.id.clone()),
        ("Name", event.name.clone()),
        ("Received", context.time(of_wire(event.receive_time))),
        ("Sender", event.sender.clone()),
        ("Outcomes", outcomes(event)),
        ("Unknown", unknown),
        ("JSON", json::indented(&event.json)),
    ];
    fields(&all, context.style)
}
