//! Writes an explanation for a terminal.

use std::fmt::Write;

use engine::explain::plain;
use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{Action, Explanation, Level, Text};
pub(super) use text::invisible::is_unprintable;

/// How the output looks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Style {
    pub colours: bool,
}

impl Style {
    pub(super) fn bold(self, text: &str) -> String {
        self.with("1", text)
    }

    pub(super) fn dim(self, text: &str) -> String {
        self.with("2", text)
    }

    pub(super) fn red(self, text: &str) -> String {
        self.with("31", text)
    }

    fn with(self, code: &str, text: &str) -> String {
        if self.colours { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// The sentence is the first line, so that scripts can use it. `command` gives the command for an action.
pub(super) fn explanation(
    why: &Explanation,
    zone: &TimeZone,
    style: Style,
    command: impl Fn(&Action) -> Option<String>,
) -> String {
    let line = |text: &Option<Text>| {
        text.as_ref().map_or_else(String::new, |text| printable(&plain(text, zone)))
    };
    let mut page = style.bold(&line(&why.sentence));
    page.push('\n');
    for evidence in &why.evidence {
        let text = line(&evidence.text);
        // Writing to a string cannot fail.
        let _ = match evidence.level() {
            Level::Warning | Level::Error => writeln!(page, "  {} {text}", style.red("!")),
            Level::Unspecified | Level::Info | Level::Ok => writeln!(page, "  - {text}"),
        };
    }
    if !why.next_steps.is_empty() {
        let _ = writeln!(page, "\n{}", style.bold("What to do"));
    }
    for (number, step) in why.next_steps.iter().enumerate() {
        let _ = writeln!(page, "  {}. {}", number + 1, line(&step.text));
        if let Some(command) = step.action.as_ref().and_then(&command) {
            let _ = writeln!(page, "     {}", style.dim(&command));
        }
    }
    page
}

/// Names and errors may contain anything, also codes that control the terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(is_unprintable, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use proto::Timestamp;
    use proto::steadfast::api::v1::span::Value;
    use proto::steadfast::api::v1::{Evidence, NextStep, Span};

    use super::*;

    fn text(spans: impl IntoIterator<Item = Value>) -> Option<Text> {
        let span = |value| Span { value: Some(value), ..Span::default() };
        Some(Text { spans: spans.into_iter().map(span).collect() })
    }

    #[test]
    fn the_sentence_is_the_first_line_and_times_are_local() {
        let error = Value::Code("card\n\x1b[2J refused".to_owned());
        let since = Value::Time(Timestamp { seconds: 1_700_000_000, nanos: 0 });
        let why = Explanation {
            sentence: text([Value::Text("It fails with ".to_owned()), error]),
            evidence: vec![Evidence {
                level: Level::Warning.into(),
                text: text([Value::Text("Since ".to_owned()), since]),
            }],
            next_steps: vec![
                NextStep { text: text([Value::Text("Fix it.".to_owned())]), action: None },
                NextStep {
                    text: text([Value::Text("Retry.".to_owned())]),
                    action: Some(Action::default()),
                },
            ],
            ..Explanation::default()
        };
        let tokyo = TimeZone::get("Asia/Tokyo").unwrap();
        let page = |colours| {
            explanation(&why, &tokyo, Style { colours }, |_| Some("steadfast retry".to_owned()))
        };
        let expected = "It fails with card \u{fffd}[2J refused\n  ! Since 2023-11-15 07:13:20 JST\n\n\
                        What to do\n  1. Fix it.\n  2. Retry.\n     steadfast retry\n";
        assert_eq!(page(false), expected);
        let coloured = page(true);
        assert!(coloured.starts_with("\x1b[1mIt fails"), "{coloured:?}");
    }
}
