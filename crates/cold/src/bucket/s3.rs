//! A bucket that speaks the protocol of S3.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http_body_util::{BodyExt as _, Full};
use net::web_client::{CaFile, SendError, WebClient};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};

use super::credentials::CredentialsError;
use super::url::{S3Url, endpoint, is_name};
use super::versions::Versions;
use super::{Credentials, OBJECT_BYTES_MAX, Variables};

/// The library reads these as they are. It gets no other variable, so none can switch off a signature or a condition.
const ENCRYPTION: [&str; 2] = ["AWS_SERVER_SIDE_ENCRYPTION", "AWS_SSE_KMS_KEY_ID"];
/// And these, which say where a role's keys come from, only for [`Credentials::Instance`].
const ROLE: [&str; 7] = [
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_ENDPOINT_URL_STS",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
];

/// Why a URL, the credentials and the variables give no client.
#[derive(Debug, thiserror::Error)]
pub(super) enum S3Error {
    #[error("{variable} is not the name of a region")]
    InvalidRegion { variable: &'static str },
    #[error("{variable} {rule}")]
    InvalidEndpoint { variable: &'static str, rule: &'static str },
    #[error("{0} is no valid address")]
    InvalidAddress(String),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Library(#[from] object_store::Error),
}

pub(super) fn open(
    url: &S3Url,
    credentials: &Credentials,
    variables: Variables<'_>,
) -> Result<(Arc<dyn ObjectStore>, Versions), S3Error> {
    // A reader has another bucket to try or a caller who waits, and the mover tries again anyway.
    let backoff = BackoffConfig { max_backoff: Duration::from_millis(300), ..Default::default() };
    let retry = RetryConfig { backoff, max_retries: 2, retry_timeout: Duration::from_secs(30) };
    let web = Web(WebClient::new(256 << 10).trusting(CaFile::named_by("AWS_CA_BUNDLE", variables)));
    let mut builder = address(url, variables)?
        .with_http_connector(web.clone())
        .with_retry(retry)
        // Not every service has it.
        .with_disable_bulk_delete(true);
    // Object Lock demands a checksum. The variable is how AWS's own clients serve a service that refuses one.
    let checksums = variables("AWS_REQUEST_CHECKSUM_CALCULATION").unwrap_or_default();
    if !checksums.trim().eq_ignore_ascii_case("when_required") {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    let mut passed = ENCRYPTION.to_vec();
    match credentials.provider(url.profile.as_deref(), variables)? {
        Some(keys) => builder = builder.with_credentials(keys),
        None => passed.extend(ROLE),
    }
    for name in passed {
        if let (Ok(key), Some(value)) = (name.to_ascii_lowercase().parse(), variables(name)) {
            builder = builder.with_config(key, value.trim());
        }
    }
    let setting = |key| builder.get_config_value(&key).unwrap_or_default();
    let (mut root, region) =
        (setting(AmazonS3ConfigKey::Endpoint), setting(AmazonS3ConfigKey::Region));
    if setting(AmazonS3ConfigKey::VirtualHostedStyleRequest) != "true" {
        root = format!("{}/{}", root.trim_end_matches('/'), url.bucket);
    }
    let bucket = builder.build()?;
    let (client, keys) = (HttpClient::new(web), Arc::clone(bucket.credentials()));
    let versions = Versions { client, keys, region, root, prefix: url.prefix.clone() };
    Ok((Arc::new(PrefixStore::new(bucket, url.prefix.clone())), versions))
}

/// Where requests go. The URL's parameters count before the environment.
pub(super) fn address(url: &S3Url, variables: Variables<'_>) -> Result<AmazonS3Builder, S3Error> {
    let first =
        |names: &[&'static str]| names.iter().find_map(|name| Some((*name, variables(name)?)));
    let region = match (&url.region, first(&["AWS_REGION", "AWS_DEFAULT_REGION"])) {
        (Some(region), _) => region.clone(),
        (None, Some((_, region))) if is_name(region.trim()) => region.trim().to_owned(),
        (None, Some((name, _))) => return Err(S3Error::InvalidRegion { variable: name }),
        (None, None) => "us-east-1".to_owned(),
    };
    let named = first(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
    let server = match (&url.endpoint, named) {
        (None, Some((name, text))) => Some(
            endpoint(&text).map_err(|rule| S3Error::InvalidEndpoint { variable: name, rule })?,
        ),
        (server, _) => server.clone(),
    };
    // Amazon prefers the name in the host, but its certificates cover only names without a dot.
    let fits_host = url.bucket.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    let is_virtual =
        url.style.as_deref().map_or(server.is_none() && fits_host, |it| it == "virtual");
    let mut server = server.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    if is_virtual {
        server = server.replacen("://", &format!("://{}.", url.bucket), 1);
    }
    let server = endpoint(&server).map_err(|_| S3Error::InvalidAddress(server))?;
    Ok(AmazonS3Builder::new()
        .with_bucket_name(&url.bucket)
        .with_region(region)
        .with_virtual_hosted_style_request(is_virtual)
        .with_endpoint(server))
}

/// Sends the library's requests through the server's own client, with its certificates and its proxy.
#[derive(Debug, Clone)]
struct Web(WebClient);

impl HttpConnector for Web {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Web {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, Full::new(body.collect().await?.to_bytes()));
        match self.0.fetch(request, OBJECT_BYTES_MAX as usize).await {
            Ok(response) => Ok(response.map(|body| body.to_bytes().into())),
            Err(error @ SendError::NotSent(_)) => {
                Err(HttpError::new(HttpErrorKind::Connect, error))
            }
            // The library repeats this kind. That is safe for a put, too, because no pack is overwritten.
            Err(error @ SendError::Broken(_)) => Err(HttpError::new(HttpErrorKind::Request, error)),
        }
    }
}
