//! `read_stream`: the messages of a stream from an offset, or the streams of an owner.

use proto::steadfast::api::v1::{
    ListStreamsRequest, ReadStreamRequest, StreamAddress, StreamEntry, StreamInfo, WorkKind,
};

use super::{CURSOR, Effect, NAMESPACE, QUEUE, RUN_ID, TEXT_BYTES, TEXT_FROM, Tool, kind};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, escaped, name, object};
use crate::pages::LIST_MAX;
use crate::target::Target;

const KINDS: &[&str] = &["workflow", "job", "function_run", "activity"];

pub(super) const TOOL: Tool = Tool {
    name: "read_stream",
    title: "Read a stream",
    description: "Reads what a workflow, job or function run has streamed, such as a model's tokens. Messages that follow each other \
                  are joined. A `retry` entry means that the producer's earlier messages belong to a failed attempt.",
    effect: Effect::Reads,
    parameters: &[
        Parameter(
            "id",
            Type::Text,
            "Of the stream's owner. Leave it out for a stream without one.",
        ),
        kind(KINDS),
        Parameter(
            "name",
            Type::Text,
            "Of the stream. Without it: the only one, or the list of all.",
        ),
        Parameter("wait_seconds", Type::Count(20), "How long to wait for a message, at most 20."),
        QUEUE,
        RUN_ID,
        CURSOR,
        TEXT_FROM,
        TEXT_BYTES,
        NAMESPACE,
    ],
    required: &[],
    run: |call| Box::pin(read_stream(call)),
};

/// The bytes of a text, unless the call says otherwise. A stream is read for its text.
pub(super) const TEXT_DEFAULT: usize = 4000;
const STREAMS_MAX: usize = 20;
const ENTRIES_MAX: u32 = 2000;

async fn read_stream(call: &Call) -> Answer {
    let mut address = StreamAddress { name: call.text("name"), ..StreamAddress::default() };
    if !call.arguments.has("id") {
        return match address.name.is_empty() {
            true => {
                Err(Error::own("Pass the `id` of the owner, the `name` of the stream, or both."))
            }
            false => read(call, address).await,
        };
    }
    let owner = Target::of(call, KINDS).await?;
    let id = owner.id.clone();
    match owner.kind {
        WorkKind::Workflow => address.workflow_id = id,
        WorkKind::Activity => address.activity_id = id,
        WorkKind::Job => (address.job_queue, address.job_id) = (owner.queue.clone(), id),
        _ => address.function_run_id = id,
    }
    address.run_id.clone_from(&owner.run_id);
    if !address.name.is_empty() {
        return Ok(owner.json().and(read(call, address).await?));
    }
    let request = ListStreamsRequest { namespace: call.namespace(), stream: Some(address.clone()) };
    let streams = call.ask(request).await?.streams;
    let names = Vec::from_iter(streams.iter().map(name_of));
    let rows = Json::List(streams.iter().take(STREAMS_MAX).map(row).collect());
    let listed = object! { "streams": rows, "left_out": streams.len().checked_sub(STREAMS_MAX).filter(|it| *it > 0) };
    Ok(owner.json().and(match names.as_slice() {
        [only] => read(call, StreamAddress { name: (*only).to_owned(), ..address }).await?,
        // The stream of Workflow Streams has no name. If only the workflow's code writes to it, no list has it.
        [] if owner.kind == WorkKind::Workflow => read(call, address).await?.and(listed),
        _ if names.contains(&"") => read(call, address).await?.and(listed),
        _ => listed,
    }))
}

fn name_of(info: &StreamInfo) -> &str {
    info.address.as_ref().map_or("", |address| &address.name)
}

fn row(info: &StreamInfo) -> Json {
    object! { "name": name(name_of(info)), "messages": info.messages, "closed": info.closed }
}

async fn read(call: &Call, address: StreamAddress) -> Answer {
    let wait = call.arguments.count("wait_seconds");
    let (stream, mut cursor) = (name(&address.name), call.text("cursor"));
    let request = ReadStreamRequest {
        namespace: call.namespace(),
        stream: Some(address),
        offset: cursor.clone(),
        wait: wait.map(|seconds| proto::Duration { seconds: seconds as i64, nanos: 0 }),
        entries_max: ENTRIES_MAX,
        bytes_max: 4 * LIST_MAX as u32,
    };
    let page = call.ask(request).await?;
    let (mut rest, mut entries, mut bytes) = (page.entries.as_slice(), Vec::new(), 0);
    while !rest.is_empty() {
        let (run, later) = rest.split_at(joined_count(rest, call.cut.bytes_max));
        let mut entry = joined(run, &page.content_type);
        if entry.measure(call.cut).1 {
            entry = entry
                .and(object! { "cursor": offset(if cursor.is_empty() { "-1" } else { &cursor }) });
        }
        bytes += entry.measure(call.cut).0 + 1;
        if bytes > LIST_MAX - 2000 && !entries.is_empty() {
            break;
        }
        entries.push(entry);
        cursor = run.last().map(|last| last.offset.clone()).unwrap_or_default();
        rest = later;
    }
    let is_at_end = rest.is_empty() && page.up_to_date;
    Ok(object! {
        "name": stream, "content_type": name(&page.content_type), "entries": Json::List(entries),
        "cursor": offset(if rest.is_empty() { &page.next_offset } else { &cursor }),
        "up_to_date": is_at_end, "closed": is_at_end && page.closed, "notice": data(page.notice.clone()),
    })
}

/// The server has made it, or has accepted it as one of its own.
fn offset(text: &str) -> Json {
    Json::Own(escaped(text))
}

/// How many entries at the beginning are shown as one: messages of one attempt, topic and encoding, as long as their text is not cut.
fn joined_count(entries: &[StreamEntry], bytes_max: usize) -> usize {
    fn source(entry: &StreamEntry) -> (Option<(&str, u64)>, &str) {
        (entry.producer.as_ref().map(|it| (it.id.as_str(), it.attempt)), &entry.topic)
    }
    let mut bytes = 0;
    let joins = |entry: &&StreamEntry| {
        bytes += entry.message.as_ref().map_or(usize::MAX / 2, |it| it.data.len() + 1);
        bytes <= bytes_max
            && source(entry) == source(&entries[0])
            && encoding_of(entry) == encoding_of(&entries[0])
    };
    entries.iter().take_while(joins).count().max(1)
}

fn joined(entries: &[StreamEntry], content_type: &str) -> Json {
    let first = &entries[0];
    let is_mark = first.message.is_none();
    object! {
        "retry": is_mark.then_some(true), "time": first.time, "topic": name(&first.topic),
        "producer": first.producer.as_ref().map(|it| name(&it.id)),
        "attempt": first.producer.as_ref().map(|it| it.attempt),
        "messages": (!is_mark).then_some(entries.len()),
        "data": content(entries, content_type),
    }
}

/// That of a Temporal payload. Other messages have none.
fn encoding_of(entry: &StreamEntry) -> &[u8] {
    match entry.message.as_ref().and_then(|it| it.metadata.get("encoding")) {
        Some(encoding) => encoding,
        None => &[],
    }
}

/// The text of these messages. Encrypted and binary ones show only their encoding and size, as payloads do.
fn content(entries: &[StreamEntry], content_type: &str) -> Json {
    let messages = entries.iter().filter_map(|entry| Some(&entry.message.as_ref()?.data[..]));
    let messages: Vec<&[u8]> = messages.collect();
    let (encoding, content_type) = (encoding_of(&entries[0]), content_type.to_ascii_lowercase());
    let is_json = content_type.contains("json");
    let is_text = match encoding {
        b"binary/null" => return Json::Own("null".to_owned()),
        b"" if is_json || content_type.starts_with("text/") => true,
        b"" | b"binary/plain" => String::from_utf8(messages.concat()).is_ok(),
        other => other.starts_with(b"json/"),
    };
    if !is_text {
        let size: usize = messages.iter().map(|message| message.len()).sum();
        let encoding = name(String::from_utf8_lossy(encoding));
        return object! { "encoding": encoding, "bytes_not_shown": size };
    }
    let separator: &[u8] = if is_json { b"\n" } else { b"" };
    data(messages.join(separator))
}
