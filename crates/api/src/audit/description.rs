//! What the audit entries of one call say.

use telemetry::audit::Detail;

/// What a request says about its change.
#[derive(Default)]
pub(super) struct Description {
    /// Replaces the subject from the table of the API. Without any, the namespace is the subject.
    pub(super) subject: Option<String>,
    pub(super) detail: Detail,
    /// What one entry has no room for.
    pub(super) further: Vec<Detail>,
    /// The name of the namespace that a call concerns, if it was admitted without one.
    pub(super) namespace: Option<String>,
}

impl Description {
    /// Adds facts to the last detail, or begins a further one if that has no room for them.
    pub(super) fn add(&mut self, facts: &Detail) {
        while !self.further.last_mut().unwrap_or(&mut self.detail).try_append(facts) {
            self.further.push(Detail::default());
        }
    }

    /// Adds each of the values.
    pub(super) fn add_all<'v>(&mut self, name: &str, values: impl IntoIterator<Item = &'v String>) {
        values.into_iter().for_each(|value| self.add(Detail::default().text(name, value)));
    }
}
