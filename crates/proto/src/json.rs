//! The fields of `steadfast.jobs.v1` whose JSON serde cannot derive.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, SeqAccess, Visitor};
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

/// Reads a list of messages, and stops if it is far too long. An empty message has three bytes in JSON, but hundreds in memory.
///
/// # Errors
/// The list is too long, or an item is wrong.
pub fn bounded<'de, D, T>(from: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    const LENGTH_MAX: usize = 100_000;

    struct List<T>(Vec<T>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for List<T> {
        type Value = Vec<T>;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("a sequence")
        }

        fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Vec<T>, A::Error> {
            while let Some(item) = items.next_element()? {
                if self.0.len() == LENGTH_MAX {
                    return Err(de::Error::custom(format_args!(
                        "a list has more than {LENGTH_MAX} entries"
                    )));
                }
                self.0.push(item);
            }
            Ok(self.0)
        }
    }

    from.deserialize_seq(List(Vec::new()))
}
