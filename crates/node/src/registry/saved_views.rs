//! Saved views of lists, in the [registry](crate::registry). Everybody in a namespace shares them.

use proto::steadfast::api::v1::SavedView;
use store::StoreError;
use uuid::Uuid;

use crate::registry::{Entries, Entry, Registries, Registry, put};

impl Entry for SavedView {
    type Record = Self;
    const PREFIX: &'static str = "saved-view/";
}

pub struct SavedViews(Registry<SavedView>);

/// The prefix of the keys of a namespace's views. Their names follow.
fn of_namespace(namespace: Uuid) -> String {
    format!("{namespace}/")
}

impl SavedViews {
    pub async fn open(registries: &Registries) -> Result<Self, StoreError> {
        Registry::open(registries).await.map(Self)
    }

    /// The views of a namespace, by name.
    pub fn list(&self, namespace: Uuid) -> Vec<SavedView> {
        let prefix = of_namespace(namespace);
        self.0.entries().below(&prefix).map(|(_, view)| SavedView::clone(view)).collect()
    }

    /// Saves a view, unless `check` refuses it. `check` gets the number of other views in the namespace.
    pub async fn save<E: From<StoreError>>(
        &self,
        namespace: Uuid,
        view: &SavedView,
        check: impl Fn(usize) -> Result<(), E>,
    ) -> Result<(), E> {
        let prefix = of_namespace(namespace);
        let key = format!("{prefix}{}", view.name);
        let save = |all: &Entries<SavedView>| {
            check(all.below(&prefix).filter(|(other, _)| *other != key).count())?;
            let (_, writes) = put(&key, view.clone());
            Ok(((), writes))
        };
        self.0.change(save).await
    }

    /// Deletes a view. Returns whether there was one.
    pub async fn delete(&self, namespace: Uuid, name: &str) -> Result<bool, StoreError> {
        self.0.remove(&format!("{}{name}", of_namespace(namespace))).await
    }

    pub(crate) async fn remove_namespace(&self, namespace: Uuid) -> Result<(), StoreError> {
        self.0.remove_below(&of_namespace(namespace)).await
    }
}
