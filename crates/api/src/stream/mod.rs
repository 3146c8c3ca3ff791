//! The RPCs of streams (docs/internals/streams.md). [`workflow`] serves the stream that a workflow has through Temporal's Workflow
//! Streams, [`log`] the log of a run, and [`token`] lets a browser read a stream.
//!
//! May use the node, and what the RPCs share.

pub(crate) mod append_stream;
pub(crate) mod create_stream;
pub(crate) mod delete_stream;
pub(crate) mod describe_stream;
pub(crate) mod list_streams;
pub(crate) mod log;
pub(crate) mod read_stream;
pub(crate) mod token;
pub(crate) mod workflow;

use engine::streams::Address;
use proto::steadfast::api::v1::StreamAddress;

use crate::{Frontend, WireError};

/// The address of a stream that callers may change.
fn writable(frontend: &Frontend, address: Option<&StreamAddress>) -> Result<Address, WireError> {
    let address = Address::checked(address, &frontend.limits)?;
    if address.is_of_library() {
        return Err(WireError::invalid(
            "The stream has no name. A workflow's stream without a name is that of Workflow Streams, and can only be read.",
        ));
    }
    Ok(address)
}
