//! Events of a name that nothing listens to.

use proto::steadfast::api::v1::{ActionKind, Condition, Explanation, Level, Problem, Reason};
use text::counted;

use super::expected::key_of;
use super::words::{Target, Words, say};
use super::work_type::Category;
use super::{Finding, action, explanation, similar};
use crate::events::event_bus::read::Unheard;
use crate::events::functions::Catalog;
use crate::values::time::Timestamp;

#[derive(Clone, Debug)]
pub struct UnheardEvents {
    events: Unheard,
    has_listener_now: bool,
    /// A similar name that has a listener.
    meant: Option<String>,
}

impl UnheardEvents {
    pub fn new(events: Unheard, catalog: &Catalog) -> Self {
        let has_listener_now = catalog.listens_to(&events.name);
        let meant = similar(&events.name, catalog.event_names().map(|name| (name, 1)));
        Self { events, has_listener_now, meant: meant.map(|(name, _)| name) }
    }

    fn sentence(&self) -> Words {
        let Unheard { name, count, .. } = &self.events;
        let events = format!("{} ", counted(*count, "event"));
        if self.has_listener_now {
            return say(&events)
                .code(name)
                .text(" came before anything listened to this name.")
                .strong();
        }
        let sentence = say("Nothing listens to the event ").code(name).strong();
        let sentence = sentence.text(format!("; {events}started nothing."));
        match &self.meant {
            Some(meant) => sentence.text(" Did you mean ").code(meant).text("?"),
            None => sentence,
        }
    }

    fn latest(&self) -> Words {
        let latest = say("The latest").link(Target::Event(self.events.last_id.clone()));
        latest.text(" came at ").time(Timestamp(self.events.last_time)).text(".")
    }

    pub fn problem(&self) -> Problem {
        let Unheard { name, count, first_time, .. } = &self.events;
        let level = if self.has_listener_now { Level::Info } else { Level::Warning };
        Problem {
            level: level.into(),
            reason: Reason::NoEventListener.into(),
            sentence: Some(self.sentence().end()),
            detail: Some(self.latest().end()),
            count: i64::try_from(*count).unwrap_or(i64::MAX),
            since: Some(Timestamp(*first_time).to_proto()),
            event_name: name.clone(),
            error_key: key_of(&Category::Event.named(name), ""),
            ..Problem::default()
        }
    }

    fn finding(&self) -> Finding {
        let condition = if self.has_listener_now { Condition::Waiting } else { Condition::Stuck };
        let remedy = match self.has_listener_now {
            true => say("If they should start something, send them again.").strong(),
            false => say("Correct the name, or deploy the function.")
                .strong()
                .text(" Then send the events again."),
        };
        let expect = say("If nothing needs to listen, mark the name as expected.");
        Finding::new(condition, Reason::NoEventListener, self.sentence())
            .know(Level::Info, self.latest())
            .todo(remedy)
            .can(expect, action(ActionKind::ExpectEvent, &self.events.name))
            .since(Timestamp(self.events.first_time))
    }
}

/// Explains the events of a name.
pub fn explain(unheard: Option<&UnheardEvents>) -> Explanation {
    let is_well = || {
        let sentence = say("Nothing is wrong. ")
            .strong()
            .text("No event of this name has lacked a listener that it needs.");
        Finding::new(Condition::Running, Reason::WaitsForEvent, sentence)
    };
    explanation(vec![unheard.map_or_else(is_well, UnheardEvents::finding)])
}
