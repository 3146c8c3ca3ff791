//! Where the keys for `s3://` come from.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use async_trait::async_trait;
use base::sync::{Mutex, lock};
use object_store::aws::{AwsCredential, AwsCredentialProvider};
use object_store::{CredentialProvider, StaticCredentialProvider};

use super::Variables;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Credentials {
    /// `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`.
    #[default]
    Env,
    /// A file with lines for the same names in any letter case, such as the credentials file of AWS's tools.
    File(PathBuf),
    /// The role of the pod, the container or the machine. Only this may ask a metadata address.
    Instance,
}

/// Why there are no keys.
#[derive(Debug, thiserror::Error)]
pub(super) enum CredentialsError {
    #[error("a profile needs --cold-credentials FILE")]
    ProfileWithoutFile,
    #[error(
        "{0}. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --cold-credentials with a file, \
         or with `instance` for the role of this machine"
    )]
    Environment(KeyError),
    #[error("the credentials file {file} cannot be read: {cause}")]
    Unreadable { file: PathBuf, cause: std::io::Error },
    #[error("in the credentials file {file}, for the profile `{profile}`, {cause}")]
    File { file: PathBuf, profile: String, cause: KeyError },
}

/// What is wrong with the variable of this name.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeyError {
    #[error("{0} is not set")]
    Unset(&'static str),
    #[error("{0} has a character that no key has")]
    InvalidCharacter(&'static str),
}

impl FromStr for Credentials {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "env" => Ok(Self::Env),
            "instance" => Ok(Self::Instance),
            // Errors show the path, so keys must not pass for one.
            path if path.is_empty() || path.contains([':', '=']) && !Path::new(path).exists() => {
                Err("the credentials are `env`, `instance` or the path of a file".to_owned())
            }
            path => Ok(Self::File(path.into())),
        }
    }
}

impl fmt::Display for Credentials {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Env => out.write_str("env"),
            Self::File(path) => write!(out, "{}", path.display()),
            Self::Instance => out.write_str("instance"),
        }
    }
}

impl Credentials {
    /// `None` leaves the search to the library, which then asks a metadata address.
    pub(super) fn provider(
        &self,
        profile: Option<&str>,
        variables: Variables<'_>,
    ) -> Result<Option<AwsCredentialProvider>, CredentialsError> {
        match self {
            Self::File(path) => {
                let profile = profile.map(str::to_owned).or_else(|| variables("AWS_PROFILE"));
                let profile = profile.unwrap_or_else(|| "default".to_owned());
                let last = Mutex::new(Arc::new(read(path, &profile)?));
                Ok(Some(Arc::new(KeyFile { path: path.clone(), profile, last })))
            }
            _ if profile.is_some() => Err(CredentialsError::ProfileWithoutFile),
            Self::Instance => Ok(None),
            Self::Env => match keys(variables) {
                Ok(keys) => Ok(Some(Arc::new(StaticCredentialProvider::new(keys)))),
                Err(cause) => Err(CredentialsError::Environment(cause)),
            },
        }
    }
}

fn keys(variables: Variables<'_>) -> Result<AwsCredential, KeyError> {
    let optional = |name: &'static str| match variables(name).map(|value| value.trim().to_owned()) {
        // They become a header.
        Some(value) if !value.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ') => {
            Err(KeyError::InvalidCharacter(name))
        }
        value => Ok(value.filter(|value| !value.is_empty())),
    };
    let needed = |name: &'static str| optional(name)?.ok_or(KeyError::Unset(name));
    Ok(AwsCredential {
        key_id: needed("AWS_ACCESS_KEY_ID")?,
        secret_key: needed("AWS_SECRET_ACCESS_KEY")?,
        token: optional("AWS_SESSION_TOKEN")?,
    })
}

fn read(path: &Path, profile: &str) -> Result<AwsCredential, CredentialsError> {
    let text = base::text_file::read(path)
        .map_err(|cause| CredentialsError::Unreadable { file: path.into(), cause })?;
    keys(&|name| setting(&text, profile, name)).map_err(|cause| CredentialsError::File {
        file: path.into(),
        profile: profile.to_owned(),
        cause,
    })
}

/// The last value of a name in the section of the profile, or before all sections.
fn setting(text: &str, profile: &str, wanted: &str) -> Option<String> {
    let (mut applies, mut found) = (true, None);
    for line in text.lines().map(str::trim) {
        if let Some((section, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            applies = section.trim().trim_start_matches("profile ") == profile;
        } else if let Some((name, value)) = line.trim_start_matches("export ").split_once('=')
            && applies
            && name.trim().eq_ignore_ascii_case(wanted)
        {
            found = Some(value.trim().trim_matches(['"', '\'']).to_owned());
        }
    }
    found
}

/// Reads the file for each request, which costs far less than the request.
struct KeyFile {
    path: PathBuf,
    profile: String,
    /// They stay while the file is being replaced.
    last: Mutex<Arc<AwsCredential>>,
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("KeyFile").field(&self.path).finish()
    }
}

#[async_trait]
impl CredentialProvider for KeyFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let (path, profile) = (self.path.clone(), self.profile.clone());
        let fresh = tokio::task::spawn_blocking(move || read(&path, &profile)).await?;
        let mut last = lock(&self.last);
        if let Ok(keys) = fresh {
            *last = Arc::new(keys);
        }
        Ok(last.clone())
    }
}
