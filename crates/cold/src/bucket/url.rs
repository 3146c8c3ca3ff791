//! The URL of a bucket. No refusal repeats any part of it but the scheme, because a wrong one may have a secret.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use url::Url;

const FORMS: &str = "a cold store is s3://BUCKET/PREFIX or file:///FOLDER";

#[derive(Debug, thiserror::Error)]
enum UrlError {
    #[error("{FORMS}")]
    UnknownForm,
    #[error("{FORMS}; name another server with s3://BUCKET?endpoint=URL")]
    WebAddress,
    #[error(
        "{0}:// is not supported: {FORMS}; name a service that speaks the protocol of S3 with \
         s3://BUCKET?endpoint=URL"
    )]
    UnsupportedScheme(String),
    #[error(
        "the URL of a cold store may not have keys: set AWS_ACCESS_KEY_ID and \
    AWS_SECRET_ACCESS_KEY, or use --cold-credentials FILE"
    )]
    HasKeys,
    #[error("the URL is not UTF-8; write %25 for a percent sign")]
    NotUtf8,
    #[error("a file:// URL has no parameters; write %3F for a question mark")]
    FolderWithParameters,
    #[error("the folder is missing: {FORMS}")]
    NoFolder,
    #[error(
        "s3:// must be followed by the name of a bucket, of letters, digits, dots and hyphens; \
         name a server with s3://BUCKET?endpoint=URL"
    )]
    InvalidBucket,
    #[error("the prefix in a bucket may not have `.`, `..` or control characters")]
    InvalidPrefix,
    #[error("the parameter `{name}` {rule}")]
    InvalidParameter { name: String, rule: &'static str },
    #[error("the only parameters of s3:// are endpoint, region, profile and style")]
    UnknownParameter,
}

/// It is shown in a normal form, which reads back as the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl(pub(super) Location);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Location {
    /// An absolute path.
    Folder(PathBuf),
    S3(S3Url),
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct S3Url {
    pub(super) bucket: String,
    pub(super) prefix: object_store::path::Path,
    pub(super) endpoint: Option<String>,
    pub(super) region: Option<String>,
    /// The section of the credentials file.
    pub(super) profile: Option<String>,
    /// `path` or `virtual`: whether the bucket's name is in the path of a request, or in its host.
    pub(super) style: Option<String>,
}

impl BucketUrl {
    /// The folder of a `file://` URL.
    #[must_use]
    pub fn folder(&self) -> Option<&Path> {
        match &self.0 {
            Location::Folder(path) => Some(path),
            Location::S3(_) => None,
        }
    }

    /// Without the parameters, so that the name of an object can follow.
    pub(super) fn base(&self) -> String {
        let escaped = |text: &str| text.replace('%', "%25").replace('?', "%3F");
        match &self.0 {
            Location::Folder(path) => format!("file://{}", escaped(&path.to_string_lossy())),
            Location::S3(S3Url { bucket, prefix, .. }) => match prefix.as_ref() {
                "" => format!("s3://{bucket}"),
                prefix => format!("s3://{bucket}/{}", escaped(prefix)),
            },
        }
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.base())?;
        let Location::S3(S3Url { endpoint, region, profile, style, .. }) = &self.0 else {
            return Ok(());
        };
        let all =
            [("endpoint", endpoint), ("region", region), ("profile", profile), ("style", style)];
        let given = all.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        for (at, (name, value)) in given.enumerate() {
            write!(out, "{}{name}={value}", if at == 0 { '?' } else { '&' })?;
        }
        Ok(())
    }
}

impl FromStr for BucketUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        location(text).map(Self).map_err(|error| error.to_string())
    }
}

fn location(text: &str) -> Result<Location, UrlError> {
    let (scheme, rest) = text.trim().split_once(':').unwrap_or_default();
    match (scheme.to_ascii_lowercase().as_str(), rest.strip_prefix("//")) {
        ("file", after_slashes) => folder(after_slashes.unwrap_or(rest)).map(Location::Folder),
        ("s3", Some(rest)) => s3(rest).map(Location::S3),
        ("http" | "https", Some(_)) => Err(UrlError::WebAddress),
        (other, Some(_)) if other.len() <= 8 && is_name(other) => {
            Err(UrlError::UnsupportedScheme(other.to_owned()))
        }
        _ => Err(UrlError::UnknownForm),
    }
}

fn folder(text: &str) -> Result<PathBuf, UrlError> {
    refuse_keys(text)?;
    if text.contains('?') {
        return Err(UrlError::FolderWithParameters);
    }
    let text = text.strip_prefix("localhost").filter(|rest| rest.starts_with('/')).unwrap_or(text);
    let path = std::path::absolute(decoded(platform::files::path_in_url(text))?);
    let path = path.map_err(|_| UrlError::NoFolder)?;
    // This drops a slash at the end.
    Ok(path.components().collect())
}

fn s3(text: &str) -> Result<S3Url, UrlError> {
    let (path, parameters) = text.split_once('?').unwrap_or((text, ""));
    refuse_keys(path)?;
    let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
    if !is_name(bucket) || bucket.starts_with('.') {
        return Err(UrlError::InvalidBucket);
    }
    let prefix = decoded(prefix)?;
    let parts: Vec<_> = prefix.split('/').filter(|part| !part.is_empty()).collect();
    let prefix =
        object_store::path::Path::parse(parts.join("/")).map_err(|_| UrlError::InvalidPrefix)?;
    let mut url = S3Url { bucket: bucket.to_owned(), prefix, ..S3Url::default() };
    for parameter in parameters.split('&').filter(|parameter| !parameter.is_empty()) {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        url.set(&name.to_ascii_lowercase(), decoded(value)?)?;
    }
    Ok(url)
}

impl S3Url {
    fn set(&mut self, name: &str, value: String) -> Result<(), UrlError> {
        let wrong = |rule| UrlError::InvalidParameter { name: name.to_owned(), rule };
        let (field, value) = match name {
            "endpoint" => (&mut self.endpoint, endpoint(&value).map_err(wrong)?),
            "region" | "profile" if !is_name(&value) => {
                return Err(wrong("must be a name of letters, digits, dots and hyphens"));
            }
            "region" => (&mut self.region, value),
            "profile" => (&mut self.profile, value),
            "style" if value == "path" || value == "virtual" => (&mut self.style, value),
            "style" => return Err(wrong("must be `path` or `virtual`")),
            _ if ["key", "secret", "token", "pass"].iter().any(|word| name.contains(word)) => {
                return Err(UrlError::HasKeys);
            }
            _ => return Err(UrlError::UnknownParameter),
        };
        field.replace(value).map_or(Ok(()), |_| Err(wrong("is given twice")))
    }
}

/// The address of a server in a normal form. The error follows the name of the setting.
pub(super) fn endpoint(text: &str) -> Result<String, &'static str> {
    const WRONG: &str = "must be a URL such as https://HOST:PORT, or http://HOST:PORT without TLS";
    if text.contains('@') {
        return Err("may not have a user or a password");
    }
    let url = Url::parse(text.trim()).map_err(|_| WRONG)?;
    let is_plain = url.query().is_none() && url.fragment().is_none();
    // The library parses it in both ways, and panics if one fails.
    let is_web = net::web_client::web_address(url.as_str()).is_ok();
    (is_plain && is_web).then(|| url.as_str().trim_end_matches('/').to_owned()).ok_or(WRONG)
}

pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

/// Finds `KEY:SECRET@`, also if the secret has a slash.
fn refuse_keys(after_scheme: &str) -> Result<(), UrlError> {
    let first = after_scheme.split('/').next().unwrap_or_default();
    match first.contains(['@', ':']) && after_scheme.contains('@') {
        true => Err(UrlError::HasKeys),
        false => Ok(()),
    }
}

fn decoded(text: &str) -> Result<String, UrlError> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(String::from).map_err(|_| UrlError::NotUtf8)
}
