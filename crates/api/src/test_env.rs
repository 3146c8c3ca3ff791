//! A frontend without ports, for the tests of this crate and of those above it.

#![allow(clippy::unwrap_used, reason = "only tests use it")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::AccessControl;
use engine::values::limits::Limits;
use node::registry::Registries;
use node::registry::namespaces::Namespaces;
use node::{Handed, Node, NodeOptions};
use store::{MemoryStore, Store};
use tokio::sync::watch;

use super::{Addresses, Frontend, FrontendParts};

pub struct TestEnv {
    pub frontend: Arc<Frontend>,
    pub stop: watch::Sender<bool>,
}

pub async fn env() -> TestEnv {
    env_over(Arc::new(MemoryStore::new())).await
}

pub(crate) async fn env_over(store: Arc<dyn Store>) -> TestEnv {
    let (env, handed) = env_without_drivers(store).await;
    crate::batch_driver::serve(&env.frontend, handed.batch_operations);
    env
}

/// In this environment, batch operations wait for a driver.
pub async fn env_without_drivers(store: Arc<dyn Store>) -> (TestEnv, Handed) {
    let namespaces =
        Namespaces::open(&Registries::alone(Arc::clone(&store)), &[], &BTreeMap::new()).await;
    let namespaces = Arc::new(namespaces.unwrap());
    let options = NodeOptions::default();
    let access =
        Arc::new(AccessControl::open(&Registries::alone(Arc::clone(&store)), None).await.unwrap());
    let (node, handed) =
        Node::start(options, &Registries::alone(store), namespaces.clone()).await.unwrap();
    let (stop, stopping) = watch::channel(false);
    let frontend = Frontend::new(FrontendParts {
        alerting: crate::Alerting::default(),
        node,
        namespaces,
        access,
        sign_in: None,
        limits: Limits::default(),
        history_wait: Duration::from_millis(50),
        addresses: Addresses::none(None),
        tls: None,
        tracer: None,
        time_skipping: None,
        audit: None,
        cold: None,
        recall: None,
        stopping,
    });
    (TestEnv { frontend: Arc::new(frontend), stop }, handed)
}
