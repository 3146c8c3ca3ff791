//! Finds the piece of a model's answer in a JSON message. Reasoning and the arguments of tools are no part of the answer.

use serde_json::Value;

/// Messages that say what they are: the field that does, its value, and the place of the text.
const TAGGED: [(&str, &str, &str); 9] = [
    // The AI SDK, whose versions differ.
    ("/type", "text-delta", "/delta"),
    ("/type", "text-delta", "/text"),
    ("/type", "text-delta", "/textDelta"),
    // OpenAI's Responses API, and with it OpenAI Agents.
    ("/type", "response.output_text.delta", "/delta"),
    // Anthropic.
    ("/delta/type", "text_delta", "/delta/text"),
    // Pydantic AI.
    ("/part/part_kind", "text", "/part/content"),
    ("/delta/part_delta_kind", "text", "/delta/content_delta"),
    // AG-UI.
    ("/type", "TEXT_MESSAGE_CONTENT", "/delta"),
    // LangChain.
    ("/type", "AIMessageChunk", "/content"),
];
/// OpenAI's Chat Completions, and Gemini.
const PLACES: [&str; 2] = ["/choices/0/delta/content", "/candidates/0/content/parts/0/text"];
/// What people call the type and the field in messages of their own.
const COMMON_NAMES: [&str; 5] = ["delta", "text", "token", "chunk", "content"];
/// Fields in which libraries wrap an event.
const WRAPPERS: [&str; 2] = ["event", "data"];

pub(super) fn text(message: &Value) -> Option<&str> {
    let wrapped = WRAPPERS.iter().filter_map(|name| message.get(name)).filter(|it| it.is_object());
    message.as_str().or_else(|| std::iter::once(message).chain(wrapped).find_map(in_event))
}

fn in_event(event: &Value) -> Option<&str> {
    let at = |place: &str| event.pointer(place).and_then(Value::as_str);
    // It repeats the whole part.
    if at("/event_kind") == Some("part_end") {
        return None;
    }
    let tagged = TAGGED.iter().filter(|(field, tag, _)| at(field) == Some(*tag));
    let mut places = tagged.map(|(.., place)| *place).chain(PLACES);
    places.find_map(at).or_else(|| by_common_name(event))
}

/// With other fields, such as a level or a role, a `text` or a `content` is more likely a whole line than a piece.
fn by_common_name(event: &Value) -> Option<&str> {
    let fields = event.as_object()?;
    let names = match fields.get("type") {
        Some(kind) if !COMMON_NAMES.contains(&kind.as_str()?) => return None,
        None if fields.len() > 1 => &["delta", "token"][..],
        _ => &COMMON_NAMES[..],
    };
    names.iter().find_map(|name| fields.get(*name)?.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_deltas_of_common_libraries_are_text() {
        for message in [
            json!("Hi"),
            json!({"type": "text-delta", "id": "0", "delta": "Hi"}),
            json!({"type": "response.output_text.delta", "delta": "Hi", "sequence_number": 4}),
            json!({"type": "raw_response_event", "data": {"type": "response.output_text.delta", "delta": "Hi"}}),
            json!({"choices": [{"delta": {"content": "Hi"}}]}),
            json!({"type": "content_block_delta", "delta": {"type": "text_delta", "text": "Hi"}}),
            json!({"event_kind": "part_start", "part": {"part_kind": "text", "content": "Hi"}}),
            json!({"event": {"event_kind": "part_delta", "delta": {"part_delta_kind": "text", "content_delta": "Hi"}}}),
            json!({"type": "token", "content": "Hi"}),
            json!({"text": "Hi"}),
            json!({"token": "Hi", "index": 7}),
        ] {
            assert_eq!(text(&message), Some("Hi"), "{message}");
        }
    }

    #[test]
    fn other_messages_are_not() {
        for message in [
            json!(7),
            json!(["Hi"]),
            json!({"type": "response.output_text.done", "text": "Hi"}),
            json!({"type": "response.function_call_arguments.delta", "delta": "{"}),
            json!({"type": "reasoning-delta", "delta": "Hm"}),
            json!({"event_kind": "part_end", "part": {"part_kind": "text", "content": "Hi"}}),
            json!({"choices": [{"delta": {"content": null, "tool_calls": []}}]}),
            json!({"level": "info", "text": "started"}),
            json!({"event": "done", "data": "ok"}),
        ] {
            assert_eq!(text(&message), None, "{message}");
        }
    }
}
