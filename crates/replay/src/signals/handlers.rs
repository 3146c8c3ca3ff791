//! The handlers that a run has now, from a worker's answer to the query for its metadata.

use proto::temporal::api::common::v1::Payload;
use serde_json::Value;

use crate::probe::Form;
use crate::sdk::Sdk;

pub(super) struct Handlers {
    /// A dynamic handler has an empty name.
    pub(super) signals: Vec<String>,
    pub(super) has_updates: bool,
    /// The small SDK lists only the waits that are open, but also the signals that nothing has read.
    unread: Option<Vec<String>>,
}

impl Handlers {
    /// `None` if a codec has encoded the answer.
    pub(super) fn read(answer: &Payload, sdk: Sdk) -> Option<Self> {
        let metadata: Value = serde_json::from_slice(&answer.data).ok()?;
        let definition = metadata.get("definition")?;
        let names = |kind: &str| {
            let all = definition[kind].as_array().into_iter().flatten();
            Vec::from_iter(all.map(|it| it["name"].as_str().unwrap_or_default().to_owned()))
        };
        let unread = sdk_failures::small::unread_signals(&metadata);
        Some(Self {
            signals: names("signalDefinitions"),
            has_updates: !names("updateDefinitions").is_empty(),
            unread: unread.filter(|_| sdk.form == Form::ReplayQuery),
        })
    }

    pub(super) fn take(&self, signal: &str) -> bool {
        self.signals.iter().any(|name| name == signal || name.is_empty())
            || self.unread.as_ref().is_some_and(|unread| unread.iter().all(|name| name != signal))
    }
}
