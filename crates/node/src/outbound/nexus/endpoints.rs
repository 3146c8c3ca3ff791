//! Nexus endpoints, in the [registry](crate::registry). The rules for endpoints are in [`engine::workflows::nexus::endpoint`].

use std::sync::Arc;

use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use uuid::Uuid;

use crate::registry::namespaces::ALL;
use crate::registry::{Entries, Entry, Registry, put};
pub use crate::schemas::registry::endpoint::Target;
pub use crate::schemas::registry::{Endpoint, Worker};
use crate::shard::CallError;

/// All endpoints are in memory, in every server.
const ENDPOINTS_MAX: usize = 1000;

impl Endpoint {
    /// Whether the executions of a namespace may call it. Those of the handlers' own namespace always may.
    pub fn is_open_to(&self, namespace: Uuid) -> bool {
        matches!(&self.target, Some(Target::Worker(worker)) if worker.namespace() == namespace)
            || self.callers.iter().any(|it| it == ALL || Uuid::parse_str(it) == Ok(namespace))
    }
}

impl Worker {
    pub fn namespace(&self) -> Uuid {
        Uuid::from_slice(&self.namespace_id).unwrap_or_default()
    }
}

impl Entry for Endpoint {
    type Record = Self;
    const PREFIX: &'static str = "nexus-endpoint/";

    fn name(&self) -> Option<&str> {
        Some(&self.name)
    }
}

/// All endpoints, by id and by name.
pub type Endpoints = Registry<Endpoint>;

impl Endpoints {
    /// Up to `limit` endpoints, sorted by id, from this id on.
    pub fn page(&self, from: &str, limit: usize) -> Vec<Arc<Endpoint>> {
        let all = self.entries();
        all.from(from).take(limit).map(|(_, endpoint)| Arc::clone(endpoint)).collect()
    }

    /// An endpoint whose workers are in this namespace, if there is one.
    pub fn targeting(&self, namespace: Uuid) -> Option<Arc<Endpoint>> {
        let targets = |endpoint: &&Arc<Endpoint>| match &endpoint.target {
            Some(Target::Worker(worker)) => worker.namespace() == namespace,
            Some(Target::External(_)) | None => false,
        };
        self.entries().by_name().find(targets).cloned()
    }

    /// Whether the handler of any endpoint is on another server.
    pub(crate) fn has_external(&self) -> bool {
        self.entries().by_name().any(|it| matches!(it.target, Some(Target::External(_))))
    }

    /// Adds an endpoint with this name, description and target, and with a new id.
    pub async fn create(
        &self,
        wanted: Endpoint,
        now: Timestamp,
    ) -> Result<Arc<Endpoint>, CallError> {
        let id = Uuid::now_v7().to_string();
        let create = |all: &Entries<Endpoint>| {
            if all.holder(&wanted.name)?.is_some() {
                return Err(taken("creating", &wanted.name));
            }
            if all.by_name().len() >= ENDPOINTS_MAX {
                let text = format!("there are {ENDPOINTS_MAX} Nexus endpoints, which is the limit");
                return Err(Rejection::FailedPrecondition(text).into());
            }
            let (id, created_time) = (id.clone(), now.0);
            Ok(put(id.clone(), Endpoint { id, version: 1, created_time, ..wanted.clone() }))
        };
        self.change(create).await
    }

    /// Changes the name, description and target of an endpoint.
    pub async fn update(
        &self,
        id: &str,
        version: i64,
        wanted: Endpoint,
        now: Timestamp,
    ) -> Result<Arc<Endpoint>, CallError> {
        let update = |all: &Entries<Endpoint>| {
            let Some(before) = all.get(id) else {
                let text = format!("error updating Nexus endpoint. endpoint ID {id} not found");
                return Err(Rejection::NotFound(text).into());
            };
            if before.version != version {
                return Err(Rejection::FailedPrecondition(format!(
                    "nexus endpoint version mismatch. received: {version} expected {}",
                    before.version
                ))
                .into());
            }
            if all.holder(&wanted.name)?.is_some_and(|other| other.id != id) {
                return Err(taken("updating", &wanted.name));
            }
            let endpoint = Endpoint {
                id: id.to_owned(),
                version: version + 1,
                created_time: before.created_time,
                modified_time: now.0,
                callers: before.callers.clone(),
                ..wanted.clone()
            };
            Ok(put(id, endpoint))
        };
        self.change(update).await
    }

    /// Replaces the namespaces that may call the endpoint with this name.
    pub async fn set_callers(&self, name: &str, callers: &[String]) -> Result<(), CallError> {
        let set = |all: &Entries<Endpoint>| {
            let before = all.named(name).ok_or_else(|| unknown(name))?;
            let endpoint = Endpoint { callers: callers.to_vec(), ..Endpoint::clone(before) };
            Ok::<_, CallError>(put(&before.id, endpoint))
        };
        self.change(set).await.map(drop)
    }

    pub async fn delete(&self, id: &str) -> Result<(), CallError> {
        let delete = |all: &Entries<Endpoint>| match all.get(id) {
            Some(_) => Ok(((), vec![(id.to_owned(), None)])),
            None => {
                let text = format!("error deleting nexus endpoint with ID: {id}");
                Err(Rejection::NotFound(text).into())
            }
        };
        self.change(delete).await
    }
}

pub fn unknown(name: &str) -> Rejection {
    Rejection::NotFound(format!("could not find Nexus endpoint by name: {name}"))
}

fn taken(doing: &str, name: &str) -> CallError {
    let text =
        format!("error {doing} Nexus endpoint. Endpoint with name {name} already registered");
    Rejection::AlreadyExists(text).into()
}

#[cfg(test)]
mod tests {
    use store::{MemoryStore, Store};

    use super::*;

    fn spec(name: &str) -> Endpoint {
        Endpoint {
            name: name.into(),
            target: Some(Target::Worker(Worker {
                namespace_id: Uuid::from_u128(7).as_bytes().to_vec(),
                task_queue: "q".into(),
            })),
            ..Default::default()
        }
    }

    fn text<T: std::fmt::Debug>(result: Result<T, CallError>) -> String {
        result.unwrap_err().to_string()
    }

    #[tokio::test]
    async fn the_number_of_endpoints_has_a_limit() {
        let endpoints =
            Endpoints::open(&crate::registry::Registries::alone(Arc::new(MemoryStore::new())))
                .await
                .unwrap();
        let create = |number: usize| endpoints.create(spec(&format!("e{number}")), Timestamp(5));
        for number in 0..ENDPOINTS_MAX {
            create(number).await.unwrap();
        }
        let refusal = text(create(ENDPOINTS_MAX).await);
        assert_eq!(refusal, "there are 1000 Nexus endpoints, which is the limit");
    }

    #[tokio::test]
    async fn the_registry_is_kept_and_names_are_unique() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let endpoints =
            Endpoints::open(&crate::registry::Registries::alone(Arc::clone(&store))).await.unwrap();
        let now = Timestamp(5);
        let one = endpoints.create(spec("one"), now).await.unwrap();
        let two = endpoints.create(spec("two"), now).await.unwrap();
        assert_eq!(
            text(endpoints.create(spec("one"), now).await),
            "error creating Nexus endpoint. Endpoint with name one already registered"
        );
        assert_eq!(
            text(endpoints.update(&one.id, 2, spec("x"), now).await),
            "nexus endpoint version mismatch. received: 2 expected 1"
        );
        assert_eq!(
            text(endpoints.update(&one.id, 1, spec("two"), now).await),
            "error updating Nexus endpoint. Endpoint with name two already registered"
        );
        let renamed = endpoints.update(&one.id, 1, spec("uno"), Timestamp(9));
        let renamed = renamed.await.unwrap();
        assert_eq!((renamed.version, renamed.created_time), (2, 5));
        assert!(endpoints.named("one").is_none());
        assert!(endpoints.targeting(Uuid::from_u128(7)).is_some());
        assert!(endpoints.targeting(Uuid::from_u128(8)).is_none());
        endpoints.delete(&two.id).await.unwrap();
        assert_eq!(
            text(endpoints.delete(&two.id).await),
            format!("error deleting nexus endpoint with ID: {}", two.id)
        );

        let again = Endpoints::open(&crate::registry::Registries::alone(store)).await.unwrap();
        assert_eq!(again.page("", 10), [renamed]);
    }
}
