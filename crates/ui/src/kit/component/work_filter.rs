//! The filter that the lists of jobs and of function runs share with the actions on many (docs/guides/bulk-actions.md).

use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{SearchProgress, WorkFilter};
use text::typed::{self, Mistake};

use super::form::hidden;
use super::name;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, time};

/// Its parameters in addresses.
pub(crate) const NAMES: [&str; 7] = ["q", "name", "error", "id", "after", "before", "exact"];

/// The usual spans: a label, `after` and `before`.
const SPANS: [(&str, &str, &str); 6] = [
    ("Any time", "", ""),
    ("1 h", "1 hour ago", ""),
    ("24 h", "24 hours ago", ""),
    ("7 days", "7 days ago", ""),
    ("Today", "today", ""),
    ("Yesterday", "yesterday", "today"),
];

/// The time in a field, in the visitor's zone. `None` if the field is empty.
fn moment(view: &View, values: &Values, field: &str) -> Option<Result<Timestamp, Mistake>> {
    let text = values.get(field);
    (!text.is_empty()).then(|| typed::moment(text, view.now, &view.zone))
}

/// Its times are in RFC 3339, or as they were typed if they cannot be read.
pub(crate) fn read(view: &View, values: &Values) -> WorkFilter {
    // A form changes the line breaks in its fields.
    let text = |field| values.get(field).replace("\r\n", "\n");
    let time = |field| match moment(view, values, field) {
        Some(Ok(time)) => time.to_string(),
        _ => text(field),
    };
    WorkFilter {
        after: time("after"),
        before: time("before"),
        name: text("name"),
        error: text("error"),
        text: text("q"),
        id: text("id"),
        is_exact_error: values.get("exact") == "1",
    }
}

/// The parameters from which [`read`] makes this filter, at any time and in any zone.
pub(crate) fn values_of(filter: &WorkFilter) -> Values {
    let WorkFilter { after, before, name, error, text, id, is_exact_error } = filter;
    let exact = if *is_exact_error { "1" } else { "" };
    let fields = NAMES.into_iter().zip([text, name, error, id, after, before, exact]);
    fields.fold(Values::default(), |values, (field, text)| values.with(field, text))
}

/// The parameters for one group of errors. `is_recent` limits it to the failures that the overview counts.
pub(crate) fn of_group(form: &str, is_recent: bool) -> Values {
    let group = Values::default().with("error", form).with("exact", "1");
    group.with("after", if is_recent { "24 hours ago" } else { "" })
}

/// What is wrong with a field.
fn mistake(view: &View, values: &Values, field: &str) -> Option<String> {
    let time = match field {
        "after" | "before" => moment(view, values, field)?,
        _ => return None,
    };
    match (time, moment(view, values, "after")) {
        (Err(mistake), _) => Some(mistake.to_string()),
        (Ok(time), Some(Ok(after))) if time < after => {
            Some(format!("This must be later than {}.", view.when(after)))
        }
        _ => None,
    }
}

/// Otherwise [`form`] shows the mistake.
pub(crate) fn is_readable(view: &View, values: &Values) -> bool {
    NAMES.into_iter().all(|field| mistake(view, values, field).is_none())
}

/// The form that loads `path` with another filter, and with the parameters in `keep` as they are.
pub(crate) fn form(view: &View, path: &str, values: &Values, keep: &[&str]) -> Html {
    let only = |wanted: &dyn Fn(&str) -> bool| {
        Values::of(values.pairs().filter(|(name, value)| wanted(name) && !value.is_empty()))
    };
    let kept = only(&|name| keep.contains(&name));
    let timeless = only(&|name| keep.contains(&name) || NAMES.contains(&name));
    let timeless = timeless.without(&["after", "before"]);
    let field = |name, label, example| field(view, values, name, label, example);
    let is_set = |name: &&str| !values.get(name).is_empty();
    html! {
        form.search role="search" aria-label="Filter" action=(path) {
            input id="filter-q" name="q" value=(values.raw("q")) aria-label="Text" placeholder="Id, error or data" autocomplete="off";
            button.btn { "Find" }
            @if NAMES.iter().any(is_set) { a.btn.bare href=(kept.after(path)) { "Clear the filter" } }
            details open[NAMES[1..].iter().any(is_set)] {
                summary { "More filters" }
                div.filters {
                    (field("name", "Name", "of the job or event"))
                    (field("error", "Error", "a part of it"))
                    (field("id", "Id", "a part of it"))
                    (field("after", "From", "2 hours ago"))
                    (field("before", "Until", "2026-03-17 14:00"))
                }
                label.opt {
                    input type="checkbox" name="exact" value="1" checked[values.get("exact") == "1"];
                    " " span { "Only the group with exactly this error" }
                }
                span.seg role="group" aria-label="Time" {
                    @for (label, after, before) in SPANS {
                        @let is_chosen = (values.get("after"), values.get("before")) == (after, before);
                        a href=(timeless.clone().with("after", after).with("before", before).after(path))
                            aria-current=[is_chosen.then_some("true")] { (label) }
                    }
                }
            }
            (hidden(kept.pairs()))
        }
    }
}

/// The box at the top of each page has the id `q`, so these fields have ids of their own.
fn field(view: &View, values: &Values, name: &str, label: &str, example: &str) -> Html {
    let (id, mistake) = (format!("filter-{name}"), mistake(view, values, name));
    let described = mistake.as_ref().map(|_| format!("{id}-error"));
    html! {
        div.field {
            label for=(id) { (label) }
            input id=(id) name=(name) value=(values.raw(name)) placeholder=(example) autocomplete="off"
                aria-invalid=[mistake.as_ref().map(|_| "true")] aria-describedby=[described.as_deref()];
            @if let Some(mistake) = &mistake { small.err id=[described.as_deref()] { (mistake) } }
        }
    }
}

/// The conditions, each after a comma. `event` is what the times are about, such as "ended".
pub(crate) fn in_words(view: &View, filter: &WorkFilter, event: &str) -> Html {
    let texts = [
        ("with the name", &filter.name),
        (
            if filter.is_exact_error { "with exactly the error" } else { "with the error" },
            &filter.error,
        ),
        ("with the text", &filter.text),
        ("whose id has", &filter.id),
    ];
    // A time of today has no day, which would mislead next to one that has.
    let with_day = |time: String| if time.contains(' ') { time } else { format!("today {time}") };
    let when = |text: &str| text.parse().ok().map(|time| with_day(view.when(time)));
    html! {
        @for (words, text) in texts {
            @if !text.is_empty() { ", " (words) " " code { (name::shown(text, 300)) } }
        }
        @if filter.is_exact_error && filter.error.is_empty() { ", without an error message" }
        @match (when(&filter.after), when(&filter.before)) {
            (Some(after), Some(before)) => { ", " (event) " from " b { (after) } " until " b { (before) } }
            (Some(after), None) => { ", " (event) " since " b { (after) } }
            (None, Some(before)) => { ", " (event) " until " b { (before) } }
            (None, None) => {}
        }
    }
}

/// "Looked at 4,000 of 25,001 jobs, back to yesterday 17:03." Nothing if the search does not say.
pub(crate) fn looked_at(view: &View, progress: &SearchProgress, noun: &str) -> Html {
    let (examined, total) = (progress.examined, progress.total);
    html! {
        @if examined > 0 {
            "Looked at "
            @if total > examined { (number(examined)) " of " }
            (counted(total.max(examined), noun))
            @if let Some(reached) = time(progress.reached_time.as_ref()) { ", back to " (view.when(reached)) }
            "."
        }
    }
}

/// How far a search has got, if it goes on at the address `more`.
pub(crate) fn progress(
    view: &View,
    progress: &SearchProgress,
    noun: &str,
    more: Option<&str>,
) -> Html {
    html! {
        p.row.pad id="progress" hidden[more.is_none()] {
            @if let Some(more) = more {
                a.btn href=(more) data-go-on { "More" }
                span.soft { (looked_at(view, progress, noun)) }
            }
        }
    }
}
