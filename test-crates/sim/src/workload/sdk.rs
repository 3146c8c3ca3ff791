//! Calls a node over the network, and repeats calls as the official SDKs do.

use std::ops::Deref;
use std::sync::Arc;

use proto::Request;
use tonic::Status;
use workloads::world::Caller;

use crate::cluster::Cluster;
use crate::connection::{Connection, text};
use crate::trace;

/// A client in one namespace, which calls any node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Sdk {
    caller: Caller,
    pub(super) namespace: String,
}

impl Sdk {
    pub(super) fn new(cluster: &Arc<Cluster>, namespace: &str) -> Self {
        let caller = Caller::new(Arc::new(Connection::new(cluster, None, false)));
        Self { caller, namespace: namespace.to_owned() }
    }
}

impl Deref for Sdk {
    type Target = Caller;

    fn deref(&self) -> &Caller {
        &self.caller
    }
}

pub(super) fn unexpected<R: Request>(about: &str, status: &Status) {
    trace::problem(format_args!("{} of {about} is refused: {}", R::METHOD, text(status)));
}
