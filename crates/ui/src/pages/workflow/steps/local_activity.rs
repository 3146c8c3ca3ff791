//! Local activities. They run in the worker's process, and the history has nothing of them but a marker, once they have
//! ended. Each family of SDKs writes this marker in its own way.

use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::history::v1::MarkerRecordedEventAttributes;
use serde_json::Value;

use crate::component::payload::{small_json, string};

#[derive(Debug, PartialEq)]
pub(super) struct LocalActivity<'a> {
    pub(super) name: String,
    pub(super) attempt: i32,
    pub(super) result: &'a [Payload],
}

impl<'a> LocalActivity<'a> {
    /// `None` if the marker is about something else, such as a patch of the code.
    pub(super) fn read(marker: &'a MarkerRecordedEventAttributes) -> Option<Self> {
        // TypeScript, Python, .NET, Ruby and Rust share the first name; Go, Java and PHP the second one.
        if !matches!(&*marker.marker_name, "core_local_activity" | "LocalActivity") {
            return None;
        }
        let details = |name: &str| -> &'a [Payload] {
            marker.details.get(name).map_or(&[], |details| &details.payloads)
        };
        let data = small_json(details("data").first());
        let field =
            |names: [&str; 2]| names.iter().map(|name| &data[*name]).find(|it| !it.is_null());
        // Java has the name in a payload of its own.
        let name = field(["activity_type", "ActivityType"]).and_then(Value::as_str);
        let name = name.map(str::to_owned).or_else(|| string(details("type").first()?));
        let attempt = field(["attempt", "Attempt"]).and_then(Value::as_i64).unwrap_or(1);
        Some(Self {
            name: name.unwrap_or_else(|| "Local activity".to_owned()),
            attempt: i32::try_from(attempt).unwrap_or(1),
            result: details("result"),
        })
    }
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::common::v1::Payloads;

    use super::*;
    use crate::component::payload::json;

    fn marker(name: &str, details: &[(&str, &str)]) -> MarkerRecordedEventAttributes {
        let payloads = |text: &str| Payloads { payloads: vec![json(text)] };
        let details = details.iter().map(|(name, text)| ((*name).to_owned(), payloads(text)));
        MarkerRecordedEventAttributes {
            marker_name: name.to_owned(),
            details: details.collect(),
            ..Default::default()
        }
    }

    #[test]
    fn the_markers_of_all_sdks_are_read() {
        let markers = [
            marker(
                "core_local_activity",
                &[("data", r#"{"seq":1,"attempt":2,"activity_type":"price"}"#), ("result", "7")],
            ),
            marker(
                "LocalActivity",
                &[("data", r#"{"ActivityType":"price","Attempt":2}"#), ("result", "7")],
            ),
            marker("LocalActivity", &[("type", r#""price""#), ("result", "7")]),
        ];
        let read = markers.iter().map(|marker| {
            let read = LocalActivity::read(marker).unwrap();
            (read.name, read.attempt, read.result.len())
        });
        let expected = [2, 2, 1].map(|attempt| ("price".to_owned(), attempt, 1));
        assert_eq!(read.collect::<Vec<_>>(), expected);
        assert_eq!(LocalActivity::read(&marker("core_patch", &[])), None);
        // Data that is encrypted.
        let unknown = marker("core_local_activity", &[("data", "?")]);
        assert_eq!(LocalActivity::read(&unknown).unwrap().name, "Local activity");
    }
}
