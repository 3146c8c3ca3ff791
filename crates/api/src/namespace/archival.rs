//! A namespace's settings for archival, in requests (docs/operate/storage.md#archive-workflows-beyond-the-retention).

use cold::BucketUrl;
use engine::values::level;
use node::registry::namespaces::{Archival, Archived, Record};
use proto::temporal::api::enums::v1::ArchivalState;
use rpc::error::WireError;

use crate::Frontend;

/// The state and the URI that a request names for each of [`Archived::BOTH`].
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a>(pub(super) [(ArchivalState, &'a str); 2]);

impl Wanted<'_> {
    /// Call this before a record with these settings is stored. Older programs would delete the runs without archiving them, so none
    /// may run, and none may open the store afterwards.
    pub(super) async fn prepare(
        self,
        frontend: &Frontend,
        namespace: &str,
    ) -> Result<(), WireError> {
        if !self.0.iter().any(|(state, _)| *state == ArchivalState::Enabled) {
            return Ok(());
        }
        if frontend.cold.is_none() {
            // The request succeeds, as on a server of Temporal that has no archival.
            tracing::warn!(
                namespace,
                "archival was requested, but this server archives nothing: it has no --cold-store, and deletes closed workflows after the retention"
            );
            return Ok(());
        }
        frontend.node.levels.require(level::COLD, "archives").await?;
        match frontend.node.store.packs() {
            Some(packs) => Ok(packs.prepare().await?),
            None => Err(WireError::failed_precondition("this store cannot have archives")),
        }
    }

    pub(super) fn apply(self, record: &mut Record, frontend: &Frontend) -> Result<(), WireError> {
        let buckets = frontend.cold.iter().flat_map(|cold| cold.buckets().each());
        let urls = Vec::from_iter(buckets.map(|bucket| bucket.url()));
        for (of, wanted) in Archived::BOTH.into_iter().zip(self.0) {
            record.set_archival(of, next(record.archival(of), wanted, &urls)?);
        }
        Ok(())
    }
}

/// The setting after a request. `urls` are those of the cold store. Without any, archival can only be switched off.
fn next(
    mut archival: Archival,
    (state, uri): (ArchivalState, &str),
    urls: &[&str],
) -> Result<Archival, WireError> {
    if state == ArchivalState::Disabled {
        archival.is_enabled = false;
    }
    let Some(first) = urls.first() else { return Ok(archival) };
    if !uri.is_empty() && uri != archival.uri {
        if !urls.iter().any(|url| names_bucket(uri, url)) {
            return Err(WireError::invalid(format!(
                "Invalid archival URI: this server archives only to its cold store, {first}; leave the URI out"
            )));
        }
        uri.clone_into(&mut archival.uri);
    }
    if state == ArchivalState::Enabled {
        archival.is_enabled = true;
        // The server may have had another cold store.
        if !urls.iter().any(|url| names_bucket(&archival.uri, url)) {
            (*first).clone_into(&mut archival.uri);
        }
    }
    Ok(archival)
}

/// Temporal's URIs have no endpoint or region, so these may be missing.
fn names_bucket(uri: &str, url: &str) -> bool {
    let place =
        |url: &str| url.split('?').next().unwrap_or_default().trim_end_matches('/').to_owned();
    uri == url
        || uri.parse::<BucketUrl>().is_ok_and(|named| place(&named.to_string()) == place(url))
}

/// Warns of each namespace whose archival is on, if the server has no cold store.
pub fn warn_of_lost_archives(frontend: &Frontend) {
    let all = frontend.namespaces.all();
    for entry in all.iter().filter(|entry| entry.namespace.is_archived && frontend.cold.is_none()) {
        tracing::warn!(
            namespace = %entry.namespace.name,
            "archival is on, but this server has no --cold-store: closed runs stay beyond their retention until it has one, or archival is disabled"
        );
    }
}

#[cfg(test)]
mod tests {
    use ArchivalState::{Disabled, Enabled, Unspecified};

    use super::*;

    #[test]
    fn only_a_uri_of_the_cold_store_is_taken() {
        let urls = ["s3://first/packs?region=eu-west-1", "s3://second/packs"];
        let set = |is_enabled, uri: &str| Archival { is_enabled, uri: uri.to_owned() };
        for (before, wanted, after) in [
            (set(false, ""), (Unspecified, ""), Some(set(false, ""))),
            (set(false, ""), (Enabled, ""), Some(set(true, urls[0]))),
            (set(false, ""), (Enabled, "s3://first/packs/"), Some(set(true, "s3://first/packs/"))),
            (set(false, ""), (Unspecified, urls[1]), Some(set(false, urls[1]))),
            (set(false, ""), (Enabled, "s3://first/other"), None),
            (set(true, urls[1]), (Unspecified, "gs://theirs"), None),
            (set(true, urls[1]), (Disabled, ""), Some(set(false, urls[1]))),
            (set(true, "file:///old"), (Disabled, "file:///old"), Some(set(false, "file:///old"))),
            (set(false, "file:///old"), (Enabled, ""), Some(set(true, urls[0]))),
        ] {
            assert_eq!(next(before, wanted, &urls).ok(), after, "{wanted:?}");
        }
        assert_eq!(next(set(false, ""), (Enabled, "gs://any"), &[]).ok(), Some(set(false, "")));
        assert_eq!(next(set(true, "old"), (Disabled, ""), &[]).ok(), Some(set(false, "old")));
    }
}
