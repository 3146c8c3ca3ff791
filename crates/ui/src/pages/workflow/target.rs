//! The workflow that an address names.

use std::convert::Infallible;

use crate::kit::component::workflow_address;
use crate::kit::values::Values;
use crate::kit::view::{View, decoded};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use proto::steadfast::api::v1::StreamAddress;
use proto::temporal::api::common::v1::WorkflowExecution;

/// The addresses are `/namespaces/NAMESPACE/workflows/ID/RUN/…`.
const ID: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) id: String,
    /// Empty for the latest run.
    pub(crate) run_id: String,
}

impl Target {
    fn read(path: &str) -> Self {
        let mut parts = path.split('/').skip(ID).map(decoded);
        let (id, run_id) = (parts.next(), parts.next());
        Self { id: id.unwrap_or_default(), run_id: run_id.unwrap_or_default() }
    }

    pub(crate) fn execution(&self) -> WorkflowExecution {
        WorkflowExecution { workflow_id: self.id.clone(), run_id: self.run_id.clone() }
    }

    /// The run as the owner of streams.
    pub(crate) fn owner(&self) -> StreamAddress {
        let (workflow_id, run_id) = (self.id.clone(), self.run_id.clone());
        StreamAddress { workflow_id, run_id, ..StreamAddress::default() }
    }

    pub(crate) fn address(&self, view: &View) -> String {
        workflow_address(view, &self.id, &self.run_id)
    }

    /// A page below that of the run, such as the form for a signal.
    pub(crate) fn page<const N: usize>(&self, view: &View, parts: [&str; N]) -> String {
        let parts: String =
            parts.into_iter().map(|part| format!("/{}", crate::kit::view::segment(part))).collect();
        // The latest run has an empty part, or the next part would be read as the id of a run.
        let run = if self.run_id.is_empty() { "/;" } else { "" };
        self.address(view) + run + &parts
    }

    /// The data in a field of an event. The number of the value is missing.
    pub(crate) fn data(&self, view: &View, event_id: i64, field: &str) -> String {
        let values = [("event", &event_id.to_string()[..]), ("field", field)];
        Values::of(values).after(&self.page(view, ["data"]))
    }
}

impl<S: Sync> FromRequestParts<S> for Target {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Self::Rejection> {
        Ok(Self::read(parts.uri.path()))
    }
}

/// The activity in `…/activities/ID/…`.
#[derive(Debug, Clone)]
pub(crate) struct ActivityId(pub(crate) String);

impl<S: Sync> FromRequestParts<S> for ActivityId {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Self::Rejection> {
        Ok(Self(parts.uri.path().split('/').nth(ID + 3).map(decoded).unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::view::segment;

    #[test]
    fn ids_may_be_anything() {
        for id in ["order-1", "..", ".", "a/b?c#d%2F", "%2E%2E", ";", "..;", "ä 🦀", "<b>\"'"] {
            let path = format!("/namespaces/default/workflows/{}/run/signal", segment(id));
            assert_eq!(Target::read(&path), Target { id: id.to_owned(), run_id: "run".to_owned() });
        }
        let latest = Target::read("/namespaces/default/workflows/a/;/signal");
        assert_eq!(latest, Target { id: "a".to_owned(), run_id: String::new() });
    }
}
