//! The markers of local activities and patches. A local activity runs in the worker's process, and the history has nothing of it but
//! a marker, once it has ended.

use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::history::v1::MarkerRecordedEventAttributes;
use serde_json::Value;

use crate::ALL;

/// Where an SDK's marker has its facts: each as the name of a detail, and a JSON pointer into it.
pub(crate) struct MarkerForm {
    pub(crate) marker: &'static str,
    pub(crate) name: (&'static str, &'static str),
    pub(crate) attempt: (&'static str, &'static str),
}

#[derive(Debug, PartialEq)]
pub struct LocalActivity<'m> {
    /// Its type. `None` if that is encrypted.
    pub name: Option<String>,
    pub attempt: i32,
    pub result: &'m [Payload],
}

impl<'m> LocalActivity<'m> {
    /// `None` if the marker is about something else, such as a patch of the code.
    pub fn read(marker: &'m MarkerRecordedEventAttributes) -> Option<Self> {
        let forms = ALL.iter().filter_map(|sdk| sdk.local_activity.as_ref());
        let forms = Vec::from_iter(forms.filter(|form| form.marker == marker.marker_name));
        let name =
            forms.iter().find_map(|form| Some(fact(marker, form.name)?.as_str()?.to_owned()));
        let attempt =
            forms.iter().find_map(|form| fact(marker, form.attempt)?.as_i64()?.try_into().ok());
        let result = marker.details.get("result").map_or(&[][..], |result| &result.payloads);
        (!forms.is_empty()).then_some(Self { name, attempt: attempt.unwrap_or(1), result })
    }
}

/// The name of a step of the small SDK, if this is its marker.
pub fn step_name(marker: &MarkerRecordedEventAttributes) -> Option<String> {
    Some(fact(marker, ("step", "/name"))?.as_str()?.to_owned())
}

/// The name of a patch, with its version in Go and Java. It is empty if it is encrypted, and `None` for other markers.
pub fn patch_name(marker: &MarkerRecordedEventAttributes) -> Option<String> {
    let name = match marker.marker_name.as_str() {
        "core_patch" => fact(marker, ("patch-data", "/id")),
        "steadfast-patch" => fact(marker, ("patch", "")),
        "Version" => fact(marker, ("change-id", "")).or_else(|| fact(marker, ("changeId", ""))),
        _ => return None,
    };
    let name = name.as_ref().and_then(Value::as_str).unwrap_or_default();
    Some(fact(marker, ("version", "")).map_or_else(|| name.to_owned(), |it| format!("{name}-{it}")))
}

pub(crate) fn fact(
    marker: &MarkerRecordedEventAttributes,
    (detail, pointer): (&str, &str),
) -> Option<Value> {
    /// A tree can take a hundred times the memory of its text.
    const BYTES_MAX: usize = 256 << 10;
    let payload =
        marker.details.get(detail)?.payloads.first().filter(|it| it.data.len() <= BYTES_MAX)?;
    let mut json: Value = serde_json::from_slice(&payload.data).ok()?;
    json.pointer_mut(pointer).map(Value::take)
}
