//! Lists and deletes the versions of objects in a bucket of S3. The library has no calls for that, but it signs the requests.

use std::collections::BTreeMap;

use http::Method;
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::{HttpClient, HttpRequestBody};
use object_store::path::Path;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use uuid::Uuid;

use super::failure::{self, Failure};
use crate::error::Fault;
use crate::format::PackName;

/// What a signature expects to be escaped.
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');

#[derive(Debug)]
pub(super) struct Versions {
    pub(super) client: HttpClient,
    pub(super) keys: AwsCredentialProvider,
    pub(super) region: String,
    /// The URL of the whole bucket.
    pub(super) root: String,
    pub(super) prefix: Path,
}

#[derive(Debug, Default)]
pub(crate) struct Page {
    /// In the order of their keys.
    pub(crate) objects: Vec<Versioned>,
    pub(crate) has_more: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Versioned {
    /// Without the prefix of the cold store.
    pub(crate) key: String,
    /// The ids of those that have content.
    pub(crate) versions: Vec<String>,
    /// Whether the latest version is a delete marker.
    is_deleted: bool,
}

impl Versioned {
    /// Its name, if it is a pack of which only old versions are left.
    pub(crate) fn deleted_pack(&self) -> Option<PackName> {
        PackName::parse(&self.key).filter(|_| self.is_deleted && !self.versions.is_empty())
    }
}

/// A server that does not know the request may list the objects instead, under another name.
#[derive(Deserialize)]
enum Answer {
    #[serde(rename_all = "PascalCase")]
    ListVersionsResult {
        #[serde(default)]
        is_truncated: bool,
        #[serde(default)]
        version: Vec<Entry>,
        #[serde(default)]
        delete_marker: Vec<Entry>,
    },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    key: String,
    version_id: String,
    is_latest: bool,
}

impl Versions {
    pub(super) async fn list(&self, namespace: Option<Uuid>, after: &str) -> Result<Page, Failure> {
        let escaped = |key: &str| utf8_percent_encode(&self.whole(key), IN_QUERY).to_string();
        let folder = namespace.map(|id| format!("{id}/")).unwrap_or_default();
        let mut query = format!("?versions=&prefix={}", escaped(&folder));
        if !after.is_empty() {
            query += &format!("&key-marker={}", escaped(after));
        }
        match self.send(Method::GET, &query).await {
            // Such a service has no versions.
            Err((_, cause)) if cause.contains("NotImplemented") => Ok(Page::default()),
            answer => page(&answer?, &self.whole(""), after),
        }
    }

    pub(super) async fn delete(&self, key: &str, id: &str) -> Result<(), Failure> {
        let path = utf8_percent_encode(&self.whole(key), IN_PATH).to_string();
        let target = format!("/{path}?versionId={}", utf8_percent_encode(id, IN_QUERY));
        self.send(Method::DELETE, &target).await.map(drop)
    }

    fn whole(&self, key: &str) -> String {
        format!("{}/{key}", self.prefix).trim_start_matches('/').to_owned()
    }

    async fn send(&self, method: Method, target: &str) -> Result<String, Failure> {
        let keys = self.keys.get_credential().await.map_err(|error| failure::of(&error))?;
        let url = url::Url::parse(&format!("{}{target}", self.root)).map_err(away)?;
        let request = http::Request::builder().method(method).uri(url.as_str());
        let mut request = request.body(HttpRequestBody::empty()).map_err(away)?;
        AwsAuthorizer::new(&keys, "s3", &self.region)
            .try_authorize(&mut request, None)
            .map_err(away)?;
        let (head, body) = self.client.execute(request).await.map_err(away)?.into_parts();
        let body = String::from_utf8_lossy(&body.bytes().await.map_err(away)?).into_owned();
        match head.status.is_success() {
            true => Ok(body),
            false => Err(failure::of_answer(&format!("{}: {body}", head.status))),
        }
    }
}

fn page(xml: &str, prefix: &str, after: &str) -> Result<Page, Failure> {
    let Answer::ListVersionsResult { is_truncated, version, delete_marker } =
        quick_xml::de::from_str(xml).map_err(|_| away("its server answers with something else"))?;
    let mut objects = BTreeMap::<&str, Versioned>::new();
    for (entries, are_markers) in [(&version, false), (&delete_marker, true)] {
        for Entry { key, version_id, is_latest } in entries {
            let Some(key) = key.strip_prefix(prefix).filter(|key| *key > after) else { continue };
            let object = objects.entry(key).or_default();
            key.clone_into(&mut object.key);
            object.is_deleted |= are_markers && *is_latest;
            object.versions.extend((!are_markers).then(|| version_id.clone()));
        }
    }
    match objects.len() {
        0 if is_truncated => return Err(away("its server's list does not advance")),
        // The last object may have more versions, so the next page begins with it.
        2.. if is_truncated => drop(objects.pop_last()),
        _ => {}
    }
    Ok(Page { objects: objects.into_values().collect(), has_more: is_truncated })
}

fn away(cause: impl ToString) -> Failure {
    (Fault::Away, cause.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_whole_objects_and_another_answer_is_an_error() {
        let entries = [
            ("Version", "a", 1, true),
            ("DeleteMarker", "a", 2, false),
            ("DeleteMarker", "b", 3, true),
            ("Version", "b", 4, false),
            ("DeleteMarker", "c", 5, true),
        ];
        let entries = entries.map(|(tag, key, id, is_latest)| {
            format!("<{tag}><Key>r&amp;d/{key}</Key><VersionId>{id}</VersionId><IsLatest>{is_latest}</IsLatest></{tag}>")
        });
        let xml = format!(
            "<ListVersionsResult><IsTruncated>true</IsTruncated>{}</ListVersionsResult>",
            entries.concat()
        );
        let Page { objects, has_more } = page(&xml, "r&d/", "").unwrap();
        let shown = objects
            .iter()
            .map(|it| format!("{} {} {}", it.key, it.versions.concat(), it.is_deleted));
        assert_eq!(Vec::from_iter(shown), ["a 1 false", "b 4 true"]);
        assert!(has_more);
        assert!(page(&xml, "r&d/", "c").is_err());
        assert!(page("<ListBucketResult></ListBucketResult>", "", "").is_err());
    }
}
