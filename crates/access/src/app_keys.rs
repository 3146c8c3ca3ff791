//! The keys of apps: event keys and signing keys (docs/guides/functions.md#set-the-event-key-and-signing-key). They are API keys with a purpose, and only work on the
//! paths that look for them.

use base::digest::{Digest, hex};
use base::secret::{Secret, random_bytes};
use clock::wall_time;
use engine::values::rejection::Rejection;
use node::outbound::functions::without_key_prefix;
use proto::steadfast::api::v1::KeyPurpose;
use ring::digest::{SHA256, digest};
use uuid::Uuid;

use super::accounts::Record;
use super::control::{AccessControl, Credential};
use super::principal::Role;

/// The limits for the characters of a key that an operator brings.
const LENGTH: std::ops::RangeInclusive<usize> = 16..=256;

/// A key that an app has presented.
pub struct AppKey {
    pub credential: Credential,
    pub principal: String,
    pub namespace: Uuid,
}

/// What an app presents for a signing key. `None` if the key is not hexadecimal.
fn hashed(signing_key: &str) -> Option<String> {
    let digits = without_key_prefix(signing_key)
        .chars()
        .map(|digit| digit.to_digit(16))
        .collect::<Option<Vec<_>>>()?;
    let (pairs, []) = digits.as_chunks() else { return None };
    Some(hex(digest(
        &SHA256,
        &Vec::from_iter(pairs.iter().map(|[high, low]| (high << 4 | low) as u8)),
    )
    .as_ref()))
}

fn digest_of(purpose: KeyPurpose, presented: &str) -> Digest {
    Digest::of(&format!("{}.{presented}", purpose as i32))
}

impl Record {
    pub(crate) fn is_of_app(&self) -> bool {
        self.key_purpose() != KeyPurpose::Unspecified
    }

    /// Gives a new API key its purpose, and returns its secret. `given` is the operator's, or empty.
    ///
    /// # Errors
    /// INVALID_ARGUMENT if the roles or the secret do not fit the purpose.
    pub fn give_purpose(&mut self, purpose: KeyPurpose, given: &str) -> Result<Secret, Rejection> {
        let invalid = |text: &str| Rejection::InvalidArgument(text.to_owned());
        if !matches!(&self.grants[..], [grant] if grant.namespace_id().is_some() && grant.to_grant().role == Role::Write)
        {
            return Err(invalid(
                "The key of an app needs the role write in one namespace, and no other role.",
            ));
        }
        let secret = match (given, purpose) {
            ("", KeyPurpose::Signing) => format!("signkey-prod-{}", hex(&random_bytes::<32>())),
            ("", _) => Secret::api_key().expose().to_owned(),
            // The SDKs send this if they have no key. Its owner would get the events of other namespaces' apps.
            ("NO_EVENT_KEY_SET", _) => {
                return Err(invalid("This is the SDKs' placeholder, not a key."));
            }
            _ if LENGTH.contains(&given.len())
                && given
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) =>
            {
                given.to_owned()
            }
            _ => {
                return Err(invalid(
                    "A key must have from 16 to 256 letters, digits, hyphens and underscores.",
                ));
            }
        };
        let presented = match purpose {
            KeyPurpose::Signing => hashed(&secret).ok_or_else(|| {
                invalid("A signing key must be an even number of hexadecimal digits.")
            })?,
            _ => secret.clone(),
        };
        self.key_purpose = purpose.into();
        self.key_digest = Some(digest_of(purpose, &presented).as_str().to_owned());
        self.signing_key = (purpose == KeyPurpose::Signing).then(|| secret.clone());
        Ok(secret.into())
    }
}

impl AccessControl {
    /// The key with this purpose that an app presents. It also names the app's namespace if access control is off.
    pub fn app_key(&self, purpose: KeyPurpose, presented: &str) -> Option<AppKey> {
        let accounts = self.accounts();
        let find = |presented: &str| {
            let digest = digest_of(purpose, presented);
            Some((&accounts.named(digest.as_str())?.record, digest))
        };
        let (record, digest) = match purpose {
            // The SDKs present the hash of a signing key, and people the key itself.
            KeyPurpose::Signing => {
                find(without_key_prefix(presented)).or_else(|| find(&hashed(presented)?))?
            }
            _ => find(presented)?,
        };
        let namespace = record.grants.iter().find_map(|grant| grant.namespace_id())?;
        Some(AppKey {
            credential: Credential::AppKey(digest),
            principal: record.name.clone(),
            namespace,
        })
    }

    /// The signing keys of a namespace that have not expired, each with its principal. The newest is first.
    pub fn signing_keys(&self, namespace: Uuid) -> Vec<(String, Secret)> {
        let (accounts, now) = (self.accounts(), wall_time());
        let is_usable = |record: &&Record| {
            record.signing_key.is_some()
                && record.expire_time.is_none_or(|end| now.0 < end)
                && record.grants.iter().any(|grant| grant.namespace_id() == Some(namespace))
        };
        let mut keys = Vec::from_iter(
            accounts
                .below(super::changes::KEY)
                .map(|(_, account)| &account.record)
                .filter(is_usable),
        );
        keys.sort_by_key(|record| -record.create_time);
        keys.into_iter()
            .filter_map(|record| Some((record.name.clone(), record.signing_key.clone()?.into())))
            .collect()
    }
}
