//! The API's definition as data, which converts messages to JSON and back. It takes megabytes when it is decoded, and
//! many servers never need it, so it is decoded on first use.

use std::sync::LazyLock;

use prost_reflect::DescriptorPool;

static POOL: LazyLock<Result<DescriptorPool, String>> = LazyLock::new(|| {
    DescriptorPool::decode(proto::DESCRIPTOR_SET)
        .map_err(|error| format!("the API's definition cannot be read: {error}"))
});

/// Returns the whole definition.
///
/// # Errors
/// None in practice: the definition is part of the binary, and tests decode it.
pub fn pool() -> Result<&'static DescriptorPool, String> {
    POOL.as_ref().map_err(Clone::clone)
}
