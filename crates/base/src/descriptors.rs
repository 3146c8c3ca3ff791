//! The API's definition as data, which converts messages to JSON and back. It takes megabytes when it is decoded, and
//! many servers never need it, so it is decoded on first use.

use std::sync::LazyLock;

use prost_reflect::{DescriptorError, DescriptorPool};

static POOL: LazyLock<Result<DescriptorPool, DescriptorError>> =
    LazyLock::new(|| DescriptorPool::decode(proto::DESCRIPTOR_SET));

#[derive(Debug, thiserror::Error)]
#[error("the API's definition cannot be read: {0}")]
pub struct DefinitionError(&'static DescriptorError);

/// Returns the whole definition.
///
/// # Errors
/// None in practice: the definition is part of the binary, and tests decode it.
pub fn pool() -> Result<&'static DescriptorPool, DefinitionError> {
    POOL.as_ref().map_err(DefinitionError)
}
