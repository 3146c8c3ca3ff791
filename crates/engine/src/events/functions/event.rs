//! Reads the events that senders write, and makes those of the server (docs/reference/events.md#sending).

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ring::digest::{SHA256, digest};
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use ulid::Ulid;

use super::json::{quoted, well_formed};
pub(crate) use super::written::Written;
use super::{Event, new_id};
use crate::values::ids::Now;
use crate::values::json_tree;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// The limits for the JSON of one event, for the events in one request, and for names and ids.
pub const SIZE_MAX: usize = 3 << 20;
const COUNT_MAX: usize = 5000;
pub(crate) const NAME_MAX: usize = 512;
/// How many characters of a longer id are shown.
const ID_CHARS_KEPT: usize = 100;

/// Only the server sends events whose names begin with this.
pub const INTERNAL: &str = "inngest/";
pub const INVOKED: &str = "inngest/function.invoked";
pub(crate) const FINISHED: &str = "inngest/function.finished";
pub(crate) const FAILED: &str = "inngest/function.failed";
pub(crate) const CANCELLED: &str = "inngest/function.cancelled";
pub(crate) const TIMER: &str = "inngest/scheduled.timer";

/// The latest `ts`: the beginning of the year 2100. A later one is in another unit than milliseconds.
const TS_MAX: i64 = 4_102_444_800_000;

/// An event names this many of its unknown fields, with this many characters each.
const UNKNOWN_NAMED: (usize, usize) = (20, 100);

/// Why an event is not valid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EventError {
    #[error(transparent)]
    Json(serde_json::Error),
    #[error("it needs a name of at most {NAME_MAX} bytes")]
    Name,
    #[error("its ts {millis} is after the year 2100; it must be in milliseconds since 1970")]
    TooLate { millis: i64 },
    #[error("its data must be an object")]
    NoObject,
    #[error("its data cannot be read: {0}")]
    Data(serde_json::Error),
    #[error("its meta cannot be read: {}", text::typed::wrong_type(.0))]
    Meta(serde_json::Error),
    #[error("it has {size} bytes, and may have {SIZE_MAX}")]
    TooLarge { size: usize },
}

/// The id of the first event in a request. The following ones count up from it.
#[derive(Clone, Copy)]
pub struct FirstId(Ulid);

impl FirstId {
    /// From the header `x-inngest-event-id-seed`: milliseconds, a comma, and ten bytes in Base64. Without a valid one, `random` is used.
    pub fn new(seed: &str, now: Timestamp, random: u128) -> Self {
        let seeded = seed.split_once(',').and_then(|(millis, entropy)| {
            let entropy = STANDARD.decode(entropy).ok().filter(|bytes| bytes.len() == 10)?;
            Some((
                millis.parse().ok()?,
                entropy.iter().fold(0, |bits, byte| bits << 8 | u128::from(*byte)),
            ))
        });
        let (millis, entropy) = seeded.unwrap_or((now.millis().cast_unsigned(), random));
        Self(Ulid::from_parts(millis, entropy))
    }
}

/// Reads the body of a request: an event, a list of events, or one event in each line. With `function_id`, they invoke that function.
///
/// # Errors
/// INVALID_ARGUMENT if any of them is not valid.
pub fn read(
    json: &str,
    function_id: &str,
    first: FirstId,
    now: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    // Tools on Windows begin a file with a byte order mark.
    let json = well_formed(json.strip_prefix('\u{feff}').unwrap_or(json));
    let unreadable = |error| {
        let mistake = text::typed::json_mistake(&json, &error);
        Rejection::InvalidArgument(format!("the events cannot be read: {mistake}"))
    };
    let too_many = || Rejection::InvalidArgument(format!("a request may have {COUNT_MAX} events"));
    let is_list = json.trim_start().starts_with('[');
    // Count first: a list of `IgnoredAny` takes no memory.
    if is_list
        && serde_json::from_str::<Vec<IgnoredAny>>(&json).map_err(unreadable)?.len() > COUNT_MAX
    {
        return Err(too_many());
    }
    let written: Result<Vec<Written<'_>>, _> = match is_list {
        true => serde_json::from_str(&json),
        false => {
            serde_json::Deserializer::from_str(&json).into_iter().take(COUNT_MAX + 1).collect()
        }
    };
    let written = written.map_err(unreadable)?;
    if written.len() > COUNT_MAX {
        return Err(too_many());
    }
    let events = (0..).zip(written).map(|(index, written): (u128, Written<'_>)| {
        let id = Ulid(first.0.0.wrapping_add(index)).to_string();
        let event = if !function_id.is_empty() {
            written.into_invocation(function_id, id, now)
        } else if written.name.starts_with(INTERNAL) {
            // These are Inngest's words. The name says which event is meant.
            let name = text::cut(&written.name, NAME_MAX);
            let why = format!("event name is reserved for internal use: {name}");
            return Err(Rejection::InvalidArgument(why));
        } else {
            written.into_event(id, now)
        };
        event.map_err(|why| Rejection::InvalidArgument(format!("event {}: {why}", index + 1)))
    });
    events.collect()
}

impl Written<'_> {
    /// An event for one function. As the SDKs expect, its data has a field `_inngest`.
    pub(crate) fn into_invocation(
        self,
        function_id: &str,
        id: String,
        now: Timestamp,
    ) -> Result<Event, EventError> {
        let fields =
            self.data.map_or("{}", RawValue::get).strip_suffix('}').ok_or(EventError::NoObject)?;
        let comma = if fields.trim_end() == "{" { "" } else { "," };
        let data = format!(r#"{fields}{comma}"_inngest":{{"fn_id":{}}}}}"#, quoted(function_id));
        let data = RawValue::from_string(data).map_err(EventError::Json)?;
        let written = Written { name: INVOKED.to_owned(), data: Some(&data), ..self };
        Ok(Event { function_id: function_id.to_owned(), ..written.into_event(id, now)? })
    }

    pub(crate) fn into_event(self, id: String, now: Timestamp) -> Result<Event, EventError> {
        if !(1..=NAME_MAX).contains(&self.name.len()) {
            return Err(EventError::Name);
        }
        let own_id = self.id.unwrap_or_default();
        let data = self.data.map_or("{}", RawValue::get);
        if !data.starts_with('{') {
            return Err(EventError::NoObject);
        }
        // The Python SDK sends 0 for none.
        let millis = self.ts.filter(|millis| *millis != 0.0).map(|millis| millis as i64);
        if let Some(millis) = millis.filter(|millis| *millis > TS_MAX) {
            return Err(EventError::TooLate { millis });
        }
        let mut rest = format!(r#""user":{}"#, self.user.map_or("{}", RawValue::get));
        rest.extend(self.v.map(|version| format!(r#","v":{}"#, quoted(&version))));
        let meta = self.meta.map(|meta| json_tree::parse(meta.get().as_bytes())).transpose();
        let meta = meta.map_err(EventError::Meta)?;
        rest.extend(meta.map(|meta| format!(r#","meta":{}"#, with_final_sessions(meta))));
        let known_len = rest.len();
        rest.extend(
            self.unknown.iter().map(|(field, value)| format!(",{}:{value}", quoted(field))),
        );
        let shown_id = if own_id.is_empty() { &id } else { &own_id };
        let with = |rest: &str| {
            let ts = millis.unwrap_or(now.millis());
            let json = json_of(&self.name, shown_id, ts, data.as_bytes(), rest);
            nested(&json).map(|nested| (json, nested))
        };
        let named = self.unknown.iter().take(UNKNOWN_NAMED.0);
        let named = Vec::from_iter(named.map(|(field, _)| text::cut(field, UNKNOWN_NAMED.1)));
        // An unknown field is no reason to refuse an event.
        let ((json, nested), unknown_fields, dropped_fields) = match with(&rest) {
            Err(_) if !named.is_empty() => (with(&rest[..known_len])?, Vec::new(), named),
            whole => (whole?, named, Vec::new()),
        };
        let data = nested.pointer("/0/0/0/0/0/0/0/0/data").filter(|_| !own_id.is_empty());
        Ok(Event {
            id,
            name: self.name,
            json: json.into(),
            own_id: short_id(own_id),
            unknown_fields,
            dropped_fields,
            not_before: millis.map_or(0, |millis| Timestamp::from_millis(millis).0),
            data_digest: data.map(digest_of).unwrap_or_default(),
            ..Event::default()
        })
    }
}

/// A sender's id as keys and lists have it: a long one becomes its beginning and its digest. The event's JSON has all of it.
pub(crate) fn short_id(id: String) -> String {
    if id.len() <= NAME_MAX {
        return id;
    }
    text::cut(&id, ID_CHARS_KEPT) + &STANDARD.encode(digest(&SHA256, id.as_bytes()))
}

/// An event within eight lists. The parser refuses more than 128 levels, and a call or the event of a failure adds some.
fn nested(json: &[u8]) -> Result<Value, EventError> {
    if json.len() > SIZE_MAX {
        return Err(EventError::TooLarge { size: json.len() });
    }
    json_tree::parse(&[&b"[[[[[[[["[..], json, &b"]]]]]]]]"[..]].concat()).map_err(EventError::Data)
}

/// It does not depend on blanks, or on the order of fields.
fn digest_of(data: &Value) -> Bytes {
    Bytes::copy_from_slice(&digest(&SHA256, data.to_string().as_bytes()).as_ref()[..16])
}

/// An SDK sends the sessions of the sending run apart from those that the code names. Receivers read one object, in which the named
/// ones win. `null` removes one session, or all.
fn with_final_sessions(mut meta: Map<String, Value>) -> Value {
    let object = |value| if let Some(Value::Object(fields)) = value { fields } else { Map::new() };
    let (inherited, named) = (meta.remove("propagated_sessions"), meta.remove("sessions"));
    let mut sessions = object(inherited.filter(|_| named != Some(Value::Null)));
    sessions.extend(object(named));
    sessions.retain(|_, id| !id.is_null());
    meta.extend((!sessions.is_empty()).then(|| ("sessions".to_owned(), sessions.into())));
    meta.into()
}

fn json_of(name: &str, id: &str, millis: i64, data: &[u8], rest: &str) -> Vec<u8> {
    let mut json = Vec::with_capacity(name.len() + data.len() + 96);
    // A write to memory cannot fail.
    let _ = write!(
        json,
        r#"{{"name":{},"id":{},"ts":{millis},{rest},"data":"#,
        quoted(name),
        quoted(id)
    );
    json.extend_from_slice(data);
    json.push(b'}');
    json
}

impl Event {
    /// An event of the server. `data` is a JSON object.
    pub(crate) fn internal(name: &str, data: &[u8], ts: Timestamp, now: &mut Now) -> Self {
        let id = new_id(now);
        let json = json_of(name, &id, ts.millis(), data, r#""user":{}"#).into();
        Self { id, name: name.to_owned(), json, ..Self::default() }
    }

    /// When it has happened, by its `ts` if it has one, in milliseconds since the epoch.
    pub(crate) fn millis(&self) -> i64 {
        Timestamp(if self.not_before == 0 { self.time } else { self.not_before }).millis()
    }

    /// The field `data`, as the sender wrote it.
    pub fn data(&self) -> &str {
        data_of(&self.json)
    }

    /// `null` if it cannot be parsed.
    pub(crate) fn parsed(&self) -> Value {
        serde_json::from_slice(&self.json).unwrap_or_default()
    }
}

/// The field `data` in the JSON of an event.
pub fn data_of(json: &[u8]) -> &str {
    #[derive(serde::Deserialize)]
    struct WithData<'j> {
        #[serde(borrow)]
        data: &'j RawValue,
    }
    serde_json::from_slice::<WithData<'_>>(json).map_or("{}", |event| event.data.get())
}

/// Whether a trigger's name covers the name of an event. One that ends with `*` covers all that begin like it.
pub(crate) fn is_covered(name: &str, trigger: &str) -> bool {
    match trigger.strip_suffix('*') {
        // Otherwise `*` would start a run for the end of each run.
        Some(prefix) => {
            name.starts_with(prefix)
                && (prefix.starts_with(INTERNAL) || !name.starts_with(INTERNAL))
        }
        None => name == trigger,
    }
}
