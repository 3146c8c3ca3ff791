//! Reads a secret from the command line.

use base::secret::Secret;
use clap::builder::{NonEmptyStringValueParser, TypedValueParser};

/// Checks nothing else: the message about a wrong value would repeat it.
pub(super) fn parser() -> impl TypedValueParser<Value = Secret> {
    NonEmptyStringValueParser::new().map(Secret::from)
}
