//! Where the SDKs need different treatment (docs/reference/functions.md#the-go-sdk).

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::values::formats::function_run::StepEnded;
use crate::values::json_tree;

/// The SDK of an app, as far as it matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sdk {
    Go,
    Other,
}

impl Sdk {
    /// From a name with a version, such as `go:v0.16.0`.
    pub fn named(name: &str) -> Self {
        if name.starts_with("go:") { Self::Go } else { Self::Other }
    }

    /// Go's SDK checks the signature of a call, but signs only its answer to a sync.
    pub fn signs_answers(self) -> bool {
        self != Self::Go
    }

    /// Whether it fetches what a large call leaves out. Go's SDK would run the steps again.
    pub(super) fn fetches_state(self) -> bool {
        self != Self::Go
    }

    /// The result of a step, for a call. Go's SDK cannot read an error without the field `data`.
    pub(super) fn result_of(self, ended: &StepEnded) -> Cow<'_, [u8]> {
        let completed = (self == Self::Go && ended.has_failed).then(|| with_data(&ended.result));
        completed.flatten().map_or(Cow::Borrowed(&ended.result[..]), Cow::Owned)
    }
}

fn with_data(result: &[u8]) -> Option<Vec<u8>> {
    json_tree::check(result).ok()?;
    let mut result: BTreeMap<String, BTreeMap<String, &RawValue>> =
        serde_json::from_slice(result).ok()?;
    result.get_mut("error")?.entry("data".to_owned()).or_insert(RawValue::NULL);
    serde_json::to_vec(&result).ok()
}
