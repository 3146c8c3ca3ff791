//! The arguments of workflows, activities and messages in forms: JSON, sent exactly as it is written.

use maud::{Html, html};
use proto::temporal::api::common::v1::{Payload, Payloads};

use super::failed_call::full_stop;
use super::form::Typed;
use super::payload;
use crate::kit::view::View;

/// The name of the fields, and the id of the first one.
const NAME: &str = "input";
/// An argument that is not typed: data that is no text, or too long for a form. The number is its place in the source.
const KEPT: &str = "kept:";
const TYPED_BYTES: usize = 20_000;
const ROWS: std::ops::RangeInclusive<usize> = 3..=20;

fn id(index: usize) -> String {
    if index == 0 { NAME.to_owned() } else { format!("{NAME}{index}") }
}

fn kept(text: &str, source: &[Payload]) -> Option<usize> {
    let index = text.strip_prefix(KEPT)?.parse().ok()?;
    (index < source.len()).then_some(index)
}

/// The text with which a form shows an argument.
fn text((index, payload): (usize, &Payload)) -> String {
    match payload::text(payload) {
        Some(text) if text.len() <= TYPED_BYTES => text.to_owned(),
        _ => format!("{KEPT}{index}"),
    }
}

impl Typed {
    /// Browsers send each line end of a text field as two characters.
    fn texts(&self) -> Vec<String> {
        self.all(NAME).map(|text| text.replace("\r\n", "\n")).collect()
    }

    /// One field for each argument, and a button that asks for one more with the value `more`. Until somebody has typed
    /// something, the fields show the arguments of `source`, which are decoded.
    pub(crate) fn arguments(&self, source: &[Payload]) -> Html {
        let is_typed = self.has(NAME);
        let mut texts =
            if is_typed { self.texts() } else { source.iter().enumerate().map(text).collect() };
        if texts.is_empty() || self.has("more") {
            texts.push(String::new());
        }
        html! {
            @for (index, text) in texts.iter().enumerate() {
                @let label = format!("Argument {}", index + 1);
                @if let Some(payload) = kept(text, source).and_then(|index| source.get(index)) {
                    div.field {
                        b { (label) }
                        input type="hidden" name=(NAME) value=(text);
                        small {
                            (payload::inline(payload, 100))
                            " Too long for a form, or no text. It is sent again as it is."
                        }
                    }
                } @else {
                    @let rows = text.lines().count().clamp(*ROWS.start(), *ROWS.end());
                    @let help = if index == 0 { "JSON, sent exactly as written. Leave it empty to send nothing." } else { "" };
                    (self.lines(&id(index), NAME, &label, rows, text, help))
                }
            }
            p {
                // Enter in a field presses the first button, and that must send the form.
                button hidden {}
                button.btn name="more" value="true" { "Add argument" }
            }
        }
    }

    /// The arguments that were typed, encoded as workers expect them. What is not changed is sent as it was in `stored`,
    /// byte for byte.
    pub(crate) async fn payloads(&mut self, view: &View, stored: &[Payload]) -> Option<Payloads> {
        let source = view.decoded(stored).await;
        let arguments = self.read_arguments(&source);
        let new = arguments.iter().filter_map(|argument| match argument {
            Argument::New(payload) => Some(payload.clone()),
            Argument::Source(_) => None,
        });
        // Something may be wrong with the form already.
        let new = if self.is_fine() { view.encode(new.collect()).await } else { Ok(Vec::new()) };
        let mut new = new.unwrap_or_else(|problem| {
            let error = "The codec server did not encode the arguments, so nothing was sent.";
            self.wrong("", format!("{error} {}", full_stop(&problem.to_string())));
            Vec::new()
        });
        new.reverse();
        let payloads: Vec<_> = arguments
            .into_iter()
            .filter_map(|argument| match argument {
                Argument::New(_) => new.pop(),
                Argument::Source(index) => stored.get(index).cloned(),
            })
            .collect();
        (!payloads.is_empty()).then_some(Payloads { payloads })
    }

    fn read_arguments(&mut self, source: &[Payload]) -> Vec<Argument> {
        let texts = self.texts();
        let used =
            texts.iter().rposition(|text| !text.trim().is_empty()).map_or(0, |last| last + 1);
        let mut arguments = Vec::new();
        for (index, text) in texts.into_iter().take(used).enumerate() {
            let original = source.get(index);
            let is_same = original.is_some_and(|original| payload::text(original) == Some(&text));
            if let Some(place) = kept(&text, source).or(is_same.then_some(index)) {
                arguments.push(Argument::Source(place));
                continue;
            }
            if text.trim().is_empty() {
                let error =
                    "This is empty, but later arguments are not. Write null to send nothing here.";
                self.wrong(&id(index), error);
                continue;
            }
            let mut payload = match text::typed::json(&text) {
                Ok(json) => payload::json(json.into_owned()),
                Err(mistake) => {
                    self.wrong(&id(index), mistake.sentence());
                    continue;
                }
            };
            // A changed value is still of the type that it was, for example a protobuf message as JSON.
            let is_json = |it: &&Payload| {
                it.metadata.get("encoding").is_some_and(|encoding| encoding.starts_with(b"json/"))
            };
            if let Some(original) = original.filter(is_json) {
                payload.metadata.clone_from(&original.metadata);
            }
            arguments.push(Argument::New(payload));
        }
        arguments
    }
}

/// An argument to send.
#[derive(Debug, PartialEq)]
enum Argument {
    New(Payload),
    /// The one with this index in the source.
    Source(usize),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn payload(encoding: &str, data: &str) -> Payload {
        let metadata = [("encoding".to_owned(), encoding.to_owned().into())].into();
        Payload { metadata, ..payload::json(data) }
    }

    fn typed<const N: usize>(texts: [&str; N]) -> Typed {
        Typed::new(texts.map(|text| (NAME, text.to_owned())))
    }

    #[test]
    fn arguments_are_sent_as_they_are_written() {
        let source =
            [payload("json/protobuf", "{\"a\": 1}"), payload("binary/encrypted", "\u{1}x")];
        let texts: Vec<String> = source.iter().enumerate().map(text).collect();
        assert_eq!(texts, ["{\"a\": 1}", "kept:1"]);
        let sent = typed([&texts[0], &texts[1]]).read_arguments(&source);
        assert_eq!(sent, [Argument::Source(0), Argument::Source(1)]);

        let changed = typed(["{\"a\":\r\n9007199254740993}", ""]).read_arguments(&source);
        let expected = payload("json/protobuf", "{\"a\":\n9007199254740993}");
        assert_eq!(changed, [Argument::New(expected)]);
        assert_eq!(typed([""]).read_arguments(&[]), []);
    }

    #[test]
    fn a_wrong_argument_is_named() {
        let mut wrong = typed(["", "{\"a\": 1,}"]);
        wrong.read_arguments(&[]);
        assert!(wrong.error("input").is_some_and(|error| error.contains("Write null")));
        assert!(wrong.error("input1").is_some_and(|error| error.contains("line 1 column 9")));
    }
}
