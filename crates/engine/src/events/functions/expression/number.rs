//! Numbers, which may meet in any mix of their types.

use std::cmp::Ordering;
use std::fmt;

use serde_json::Value as Json;

/// Up to here, a double holds each integer.
const EXACT_MAX: f64 = (1_u64 << 53) as f64;

#[derive(Clone, Copy, Debug)]
pub(super) enum Number {
    Int(i64),
    UInt(u64),
    Double(f64),
    /// A double without a fraction, from JSON or from arithmetic. It keeps all digits of a long id.
    Whole(i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Number {
    pub(super) fn from_json(number: &serde_json::Number) -> Self {
        number.as_i64().map_or_else(|| Self::of(number.as_f64().unwrap_or_default()), Self::Whole)
    }

    /// JSON does not tell `2` from `2.0`.
    pub(super) fn of(double: f64) -> Self {
        let is_whole = double.fract() == 0.0 && double.abs() <= EXACT_MAX;
        if is_whole { Self::Whole(double as i64) } else { Self::Double(double) }
    }

    /// `null` unless it is finite.
    pub(super) fn to_json(self) -> Json {
        match self {
            Self::Int(number) | Self::Whole(number) => number.into(),
            Self::UInt(number) => number.into(),
            Self::Double(number) => number.into(),
        }
    }

    pub(super) fn as_f64(self) -> f64 {
        match self {
            Self::Int(number) | Self::Whole(number) => number as f64,
            Self::UInt(number) => number as f64,
            Self::Double(number) => number,
        }
    }

    fn exact(self) -> Option<i128> {
        match self {
            Self::Int(number) | Self::Whole(number) => Some(number.into()),
            Self::UInt(number) => Some(number.into()),
            Self::Double(_) => None,
        }
    }

    /// Without its fraction. `None` if that does not fit.
    pub(super) fn truncated<T: TryFrom<i128>>(self) -> Option<T> {
        let double = self.as_f64();
        self.exact().or_else(|| double.is_finite().then_some(double as i128))?.try_into().ok()
    }

    /// `None` if it has a fraction, or does not fit.
    pub(super) fn integer<T: TryFrom<i128>>(self) -> Option<T> {
        self.truncated().filter(|_| self.as_f64().fract() == 0.0)
    }

    /// Numbers that are equal here have the same [`Self::as_f64`]. The index of waits relies on that.
    pub(super) fn compare(self, other: Self) -> Option<Ordering> {
        match self.exact().zip(other.exact()) {
            Some((one, other)) => Some(one.cmp(&other)),
            None => self.as_f64().partial_cmp(&other.as_f64()),
        }
    }

    pub(super) fn negated(self) -> Option<Self> {
        match self {
            Self::Int(number) => number.checked_neg().map(Self::Int),
            Self::Whole(number) => number.checked_neg().map(Self::Whole),
            Self::Double(number) => Some(Self::Double(-number)),
            Self::UInt(_) => None,
        }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int(number) | Self::Whole(number) => number.fmt(to),
            Self::UInt(number) => number.fmt(to),
            Self::Double(number) => number.fmt(to),
        }
    }
}

impl Arithmetic {
    /// Two integers of one type give that type, and all others a double. `None` after an overflow, for an integer divided by zero, and
    /// for the remainder of a fraction.
    pub(super) fn apply(self, one: Number, other: Number) -> Option<Number> {
        let exact = || self.of_integers(one.exact()?, other.exact()?);
        let (left, right) = (one.as_f64(), other.as_f64());
        match (one, other, self) {
            (Number::Int(_), Number::Int(_), _) => exact()?.try_into().ok().map(Number::Int),
            (Number::UInt(_), Number::UInt(_), _) => exact()?.try_into().ok().map(Number::UInt),
            (.., Self::Remainder) => exact()?.try_into().ok().map(Number::Whole),
            (.., Self::Add) => Some(Number::of(left + right)),
            (.., Self::Subtract) => Some(Number::of(left - right)),
            (.., Self::Multiply) => Some(Number::of(left * right)),
            (.., Self::Divide) => Some(Number::of(left / right)),
        }
    }

    fn of_integers(self, one: i128, other: i128) -> Option<i128> {
        match self {
            Self::Add => one.checked_add(other),
            Self::Subtract => one.checked_sub(other),
            Self::Multiply => one.checked_mul(other),
            Self::Divide => one.checked_div(other),
            Self::Remainder => one.checked_rem(other),
        }
    }
}
