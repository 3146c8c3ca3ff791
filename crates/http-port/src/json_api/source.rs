//! The text from which a JSON value was parsed. A tree of values rounds fractions and large integers, but a payload must keep its digits.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Deserializer, Map, Value};

type Fields<'t> = BTreeMap<String, &'t RawValue>;

/// It is empty if the value has no number that may be rounded. So most bodies are parsed only once.
#[derive(Clone, Copy)]
pub(super) struct Source<'t>(Option<&'t RawValue>);

fn may_be_rounded(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.is_f64(),
        Value::Array(items) => items.iter().any(may_be_rounded),
        Value::Object(fields) => fields.values().any(may_be_rounded),
        _ => false,
    }
}

impl<'t> Source<'t> {
    /// `value` is the first one in `text`.
    pub(super) fn of(text: &'t [u8], value: &Value) -> Self {
        let first = || Deserializer::from_slice(text).into_iter().next()?.ok();
        Self(may_be_rounded(value).then(first).flatten())
    }

    fn part(text: Option<&'t RawValue>, value: &Value) -> Self {
        Self(text.filter(|_| may_be_rounded(value)))
    }

    fn split<T: Deserialize<'t> + Default>(self) -> serde_json::Result<T> {
        let parts = self.0.map(|text| serde_json::from_str(text.get())).transpose();
        Ok(parts?.unwrap_or_default())
    }

    /// Visits the items of the list of which this is the source.
    pub(super) fn each_item<E: From<serde_json::Error>>(
        self,
        items: &mut [Value],
        visit: impl Fn(&mut Value, Self) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut texts = self.split::<Vec<&RawValue>>()?.into_iter();
        items.iter_mut().try_for_each(|item| {
            let source = Self::part(texts.next(), item);
            visit(item, source)
        })
    }

    /// Visits the fields of the object of which this is the source.
    pub(super) fn each_field<E: From<serde_json::Error>>(
        self,
        fields: &mut Map<String, Value>,
        visit: impl Fn(&str, &mut Value, Self) -> Result<(), E>,
    ) -> Result<(), E> {
        let texts: Fields<'t> = self.split()?;
        fields.iter_mut().try_for_each(|(name, value)| {
            let source = Self::part(texts.get(name).copied(), value);
            visit(name, value, source)
        })
    }

    /// The text, perhaps without one field of its object.
    pub(super) fn text_without(self, field: Option<&str>) -> Option<String> {
        let text = self.0?.get();
        let Some(field) = field else { return Some(text.to_owned()) };
        let mut fields: Fields<'t> = self.split().ok()?;
        fields.remove(field);
        serde_json::to_string(&fields).ok()
    }
}
