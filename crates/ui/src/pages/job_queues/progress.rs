//! The progress of a job as a bar.

use maud::{Html, html};
use proto::steadfast::jobs::v1::Job;
use serde_json::Value;

use crate::kit::component::payload;

/// `None` if the progress is no share of a whole. BullMQ allows any JSON.
pub(super) fn bar(job: &Job) -> Option<Html> {
    let percent = percent(&job.progress.as_ref()?.text)?;
    // Rounding up would show unfinished work as 100%.
    let shown = (percent * 10.0 + 1e-9).floor() / 10.0;
    Some(
        html! { span.progress { progress max="100" value=(shown) aria-label="Progress" {} (shown) "%" } },
    )
}

/// Whether the bar leaves nothing out.
pub(super) fn is_only_percent(json: &str) -> bool {
    !json.contains('{') && percent(json).is_some()
}

fn percent(json: &str) -> Option<f64> {
    let value = payload::small_json(Some(&payload::json(json)));
    let field = |names: &[&str]| names.iter().find_map(|name| value[name].as_f64());
    let done = field(&["done", "current", "completed", "processed", "progress"]);
    let share = done.zip(field(&["total"])).map(|(done, total)| 100.0 * done / total);
    let percent = match &value {
        Value::String(text) => text.trim_end_matches('%').trim().parse().ok(),
        Value::Object(_) => field(&["percent", "percentage"]).or(share).or(field(&["progress"])),
        other => other.as_f64(),
    };
    percent.filter(|percent| (0.0..=100.0).contains(percent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_share_of_a_whole_is_a_percentage() {
        for json in ["25", r#""25%""#, r#"{"percent":25}"#, r#"{"done":1,"total":4}"#] {
            assert_eq!(percent(json), Some(25.0), "{json}");
        }
        for json in ["101", "-1", r#""NaN""#, r#"{"step":2}"#, r#"{"done":0,"total":0}"#, "[1]"] {
            assert_eq!(percent(json), None, "{json}");
        }
    }
}
