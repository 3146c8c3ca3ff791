//! Reads the values of the dynamic settings from JSON.

use std::time::Duration;

use engine::values::cron::duration;
use engine::values::limits::AllowedAddress;
use engine::values::time::DURATION_MAX;
use serde_json::Value;

/// What a setting needs in place of the value that it got, such as "a number".
pub(super) type Expected = &'static str;

pub(super) fn read<T: Setting>(value: &Value) -> Result<T, Expected> {
    T::read(value)
}

pub(super) trait Setting: Sized {
    fn read(value: &Value) -> Result<Self, Expected>;
}

/// A number of bytes, or a text such as `"4MB"`.
pub(super) fn size<T: Setting>(value: &Value) -> Result<T, Expected> {
    let bytes = value.as_str().and_then(text::typed::size).map(Value::from);
    read(bytes.as_ref().unwrap_or(value)).or(Err("a size such as 4MB, 4MiB or 4194304"))
}

fn whole_number(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| text::typed::number(value.as_str()?))
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Setting for $number {
            fn read(value: &Value) -> Result<Self, Expected> {
                let number = whole_number(value).filter(|number| *number >= 0);
                number.and_then(|number| number.try_into().ok()).ok_or("a whole number from 0")
            }
        }
    )*};
}
numbers!(usize, u32, i32, i64);

/// A share, from 0 to 1.
impl Setting for f64 {
    fn read(value: &Value) -> Result<Self, Expected> {
        value.as_f64().filter(|share| (0.0..=1.0).contains(share)).ok_or("a number from 0 to 1")
    }
}

impl Setting for bool {
    fn read(value: &Value) -> Result<Self, Expected> {
        value.as_bool().ok_or("true or false")
    }
}

/// Text such as `"1m30s"` or `"2 Days"`, or a number of seconds, which may be a text, too.
impl Setting for Duration {
    fn read(value: &Value) -> Result<Self, Expected> {
        // Go's syntax comes first: it also has units in any order.
        let of_text = || {
            let text = value.as_str()?;
            let nanos = duration::parse(text).and_then(|nanos| u64::try_from(nanos).ok());
            let span = nanos.map(Self::from_nanos).or_else(|| text::typed::span(text).ok())?;
            i64::try_from(span.as_nanos()).is_ok().then_some(span)
        };
        let seconds = value.as_f64().or_else(|| value.as_str()?.parse().ok());
        let of_number = || Self::try_from_secs_f64(seconds?).ok().filter(|it| *it <= DURATION_MAX);
        let span = value.as_u64().map(Self::from_secs).or_else(of_number).or_else(of_text);
        span.ok_or("a time such as \"10s\"")
    }
}

impl<T: Setting> Setting for Option<T> {
    fn read(value: &Value) -> Result<Self, Expected> {
        T::read(value).map(Some)
    }
}

/// Hosts: a list, or a text with commas between them.
impl Setting for Vec<String> {
    fn read(value: &Value) -> Result<Self, Expected> {
        let is_name = |it: &&str| !it.is_empty() && !it.contains(char::is_whitespace);
        let name = |it: &str| Some(it.trim()).filter(is_name).map(str::to_owned);
        let names = match value.as_str() {
            Some(text) => text.split(',').map(name).collect(),
            None => list(value, |entry| entry.as_str().map(str::to_owned)),
        };
        names.ok_or("a list of hosts such as a.example.com,b.example.com")
    }
}

/// `[{"Pattern": "*.example.com:443", "AllowInsecure": false}]`.
impl Setting for Vec<AllowedAddress> {
    fn read(value: &Value) -> Result<Self, Expected> {
        list(value, address)
            .ok_or(r#"a list such as [{"Pattern": "*.example.com:443", "AllowInsecure": false}]"#)
    }
}

fn list<T>(value: &Value, entry: fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_array()?.iter().map(entry).collect()
}

fn address(entry: &Value) -> Option<AllowedAddress> {
    // As in Temporal's server, the case of names does not matter.
    let field = |name: &str| {
        let mut fields = entry.as_object()?.iter();
        fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };
    Some(AllowedAddress {
        pattern: field("Pattern")?.as_str()?.to_owned(),
        allow_insecure: field("AllowInsecure") == Some(&Value::Bool(true)),
    })
}
