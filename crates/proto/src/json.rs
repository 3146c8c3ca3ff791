//! The two kinds of fields of `steadfast.jobs.v1` whose JSON serde cannot derive.

use std::marker::PhantomData;

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use serde_json::value::RawValue;

use crate::steadfast::jobs::v1::Json;

/// The value itself, not a string that contains it. Its text is checked, and otherwise stays as it is.
impl Serialize for Json {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        serde_json::from_str::<&RawValue>(&self.text).map_err(ser::Error::custom)?.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Self { text: <&RawValue>::deserialize(from)?.get().to_owned() })
    }
}

/// The number of an enum's value, which JSON has by its name.
pub(crate) struct Named<E>(PhantomData<E>);

impl<E> Named<E>
where
    E: Serialize + for<'de> Deserialize<'de> + TryFrom<i32> + Into<i32> + Default,
{
    pub(crate) fn serialize<S: Serializer>(number: &i32, to: S) -> Result<S::Ok, S::Error> {
        E::try_from(*number).unwrap_or_default().serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<i32, D::Error> {
        E::deserialize(from).map(Into::into)
    }
}

pub(crate) fn is_unspecified(number: &i32) -> bool {
    *number == 0
}
