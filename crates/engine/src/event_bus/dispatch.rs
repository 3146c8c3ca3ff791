//! Passes an event on: to functions, to rules, and to the runs that wait for it. An event may have any number of receivers, so this can take
//! several transactions.

use std::cell::LazyCell;

use bytes::Bytes;
use proto::steadfast::api::v1::EventOutcome;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use serde_json::Value;

use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, entry};
use crate::formats::event_bus::{OutboxEntry, Position};
use crate::functions::event::is_covered;
use crate::functions::{Event, Expression, Function, Rule};
use crate::machine::{MessageAnswer, WorkflowTarget};

const FUNCTIONS: u32 = 0;
const RULES: u32 = 1;
const FIRST_BUCKET: u32 = 2;
/// A transaction begins no further receiver after so many uses of rows.
const USES_MAX: usize = 8 * PAGE;

impl Transaction<'_> {
    /// Goes on with the oldest event that has not reached all its receivers.
    pub(super) fn dispatch(&mut self, event: &Event) -> Decided {
        self.moment = event.time;
        let parsed = LazyCell::new(|| event.parsed());
        let (around, uses_max) = (self.around, self.rows.uses + USES_MAX);
        let mut position = std::mem::take(&mut self.head.position);
        loop {
            let is_next = |name: &str| name.as_bytes() > &position.after[..];
            let served = match position.stage {
                FUNCTIONS if !event.function_id.is_empty() => {
                    self.invoke(event, &parsed)?;
                    None
                }
                FUNCTIONS => {
                    let next = around
                        .catalog
                        .triggered_by(&event.name)
                        .find(|function| is_next(&function.id));
                    next.map(|function| {
                        self.offer(function, event, &parsed).map(|()| function.id.clone().into())
                    })
                    .transpose()?
                }
                RULES => around
                    .catalog
                    .rules_for(&event.name)
                    .find(|rule| is_next(&rule.given.name))
                    .map(|rule| {
                        self.apply_rule(rule, event, &parsed);
                        Bytes::from(rule.given.name.clone())
                    }),
                stage => match event.buckets.get((stage - FIRST_BUCKET) as usize) {
                    Some(bucket) => self.end_waits(bucket, &position.after, event, &|| &*parsed)?,
                    None => {
                        self.head.dispatched = event.time;
                        return Ok(());
                    }
                },
            };
            let Some(after) = served else {
                position = Position { stage: position.stage + 1, after: Bytes::new() };
                continue;
            };
            position.after = after;
            self.count_bytes(event.json.len());
            self.rows.uses += 1;
            if self.rows.uses >= uses_max {
                self.head.position = position;
                return Ok(());
            }
        }
    }

    fn is_in_loop(&self, event: &Event) -> Option<String> {
        let max = self.around.limits.event_chain_max;
        (event.depth > max).then(|| {
            format!("more than {max} runs in a row have led to this event, so it looks like a loop")
        })
    }

    fn invoke(&mut self, event: &Event, parsed: &Value) -> Decided {
        let around = self.around;
        match (around.catalog.function(&event.function_id), self.is_in_loop(event)) {
            (Some(function), None) => return self.trigger(function, event, parsed),
            (None, _) => self.drop_event(
                &event.function_id,
                event,
                OutcomeKind::Failed,
                "no app has registered this function",
            ),
            (_, Some(why)) => self.drop_event(&event.function_id, event, OutcomeKind::Failed, &why),
        }
        Ok(())
    }

    /// Triggers a function, if the event matches one of its triggers.
    fn offer(&mut self, function: &Function, event: &Event, parsed: &Value) -> Decided {
        let triggers = function.triggers.iter().filter(|(name, _)| is_covered(&event.name, name));
        let results = self.evaluate(|work| {
            let mut matches = |test: &Expression| test.matches(parsed, work);
            Vec::from_iter(triggers.map(|(_, test)| test.as_ref().map_or(Ok(true), &mut matches)))
        });
        let failure = match (results.contains(&Ok(true)), self.is_in_loop(event)) {
            (true, None) => return self.trigger(function, event, parsed),
            (true, why) => why,
            (false, _) => results.into_iter().find_map(Result::err),
        };
        failure
            .into_iter()
            .for_each(|why| self.drop_event(&function.id, event, OutcomeKind::Failed, &why));
        Ok(())
    }

    fn apply_rule(&mut self, rule: &Rule, event: &Event, parsed: &Value) {
        let matches = rule
            .condition
            .as_ref()
            .map_or(Ok(true), |test| self.evaluate(|work| test.matches(parsed, work)));
        if matches == Ok(false) {
            return;
        }
        // A workflow hands ids of this form on to its next runs, so that they recognise a repeat.
        let request_id = format!("{}:{}:0", self.now.uuid(), self.head.last_message + 1);
        let name = &rule.given.name;
        let outcome = EventOutcome { rule: name.clone(), ..EventOutcome::default() };
        let limits = self.around.limits;
        let message = |work: &mut _| rule.message(event, parsed, request_id, limits, work);
        match matches.and_then(|_| self.evaluate(message)) {
            Err(detail) => self.note(
                event.time,
                &["rule", name],
                OutcomeKind::Failed,
                EventOutcome { detail, ..outcome },
            ),
            Ok((workflow_id, message)) => {
                let entry = OutboxEntry {
                    rule: name.clone(),
                    event_time: event.time,
                    ..entry(&workflow_id, message)
                };
                let mut outcome = EventOutcome { workflow_id, ..outcome };
                if event.not_before > self.time() {
                    self.post_later(event.not_before, &entry);
                    "at the time of the event".clone_into(&mut outcome.detail);
                } else {
                    self.post(entry);
                }
                self.note(event.time, &["rule", name], OutcomeKind::SentToWorkflow, outcome);
            }
        }
    }

    fn post_later(&mut self, time: i64, entry: &OutboxEntry) {
        self.head.last_place += 1;
        let key = Table::Delayed.key().number(self.head.last_place).done();
        self.set_timer(time, &key);
        self.put(key, entry);
    }

    /// Notes if a workflow has refused the message of a rule.
    pub(super) fn workflow_answered(
        &mut self,
        OutboxEntry { to, rule, event_time, .. }: OutboxEntry,
        answer: &MessageAnswer,
    ) {
        if let Some(why) = WorkflowTarget::refusal(answer) {
            let outcome = EventOutcome {
                rule: rule.clone(),
                workflow_id: to,
                detail: why.to_owned(),
                ..EventOutcome::default()
            };
            self.note(event_time, &["rule", &rule], OutcomeKind::Failed, outcome);
        }
    }
}
