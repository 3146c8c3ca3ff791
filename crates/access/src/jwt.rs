//! Checks JSON Web Tokens, and reads the claims that Temporal's users have (docs/operate/access-control.md#jwts).

use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use base::digest::Digest;
use base::hash::HashMap;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Validation, decode, decode_header};
use node::registry::namespaces::SYSTEM_NAMESPACE;
use regex_lite::Regex;
use serde_json::Value;
use text::invisible::is_invisible;

use super::key_set::{KeySet, Signer};
use super::principal::{Grant, Place, Unknown, parse_role};
use super::revision::Revisions;
use super::setting_error::SettingError;
use super::signatures;

/// How far the provider's clock may be ahead, in seconds. The end of a token has no such allowance.
const CLOCK_AHEAD_MAX: u64 = 30;
/// How many checked tokens the server remembers. A signature costs more than the rest of a call.
const REMEMBERED_MAX: usize = 4096;
/// In bytes. OpenID Connect allows 255.
const SUBJECT_MAX: usize = 255;

/// Which JWTs the server accepts, and where their roles are.
#[derive(Debug, Clone)]
pub struct JwtOptions {
    /// URLs or files of JSON Web Key Sets.
    pub keys: Vec<String>,
    /// How often the server reads them again.
    pub refresh: Duration,
    /// If there are any, `aud` must have one of them. In a token without `aud`, `client_id` counts.
    pub audiences: Vec<String>,
    /// If there are any, `iss` must be one of them.
    pub issuers: Vec<String>,
    /// The claim that names the caller, such as `sub`.
    pub subject_claim: String,
    pub claims: ClaimNames,
    /// For entries of another form: a regular expression with the groups `namespace` and `role`.
    pub permissions_regex: Option<String>,
}

/// Where a token has the roles and the groups of its holder. Each is a name, or a path such as `realm_access.roles`.
#[derive(Debug, Clone)]
pub struct ClaimNames {
    /// The claim with entries such as `billing:write`.
    pub permissions: String,
    /// The claim with the names of groups.
    pub groups: String,
}

impl ClaimNames {
    /// The defaults are `permissions` and `groups`.
    #[must_use]
    pub fn or_default(permissions: Option<&str>, groups: Option<&str>) -> Self {
        Self {
            permissions: permissions.unwrap_or("permissions").to_owned(),
            groups: groups.unwrap_or("groups").to_owned(),
        }
    }
}

/// What a token says about its holder. Its signature has been checked.
#[derive(Debug)]
pub struct Token {
    /// The name of its principal. Connections compare this `Arc` by pointer, so each token needs its own.
    pub name: Arc<str>,
    pub grants: Vec<Grant>,
    /// As names of principals, such as `group:ops`.
    pub groups: Vec<String>,
    pub expires: Option<Timestamp>,
    /// `None` for a session of the web UI, which outlives the token that began it.
    pub(crate) signer: Option<Arc<Signer>>,
}

impl Token {
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.signer.as_deref().is_some_and(Signer::is_withdrawn)
    }
}

/// Checks the signature, the start, the audience and the issuer of a token, and returns its claims. An empty list allows all. The
/// caller must check [`expiry`].
///
/// # Errors
/// What is wrong with the token.
pub(crate) fn verify<'a>(
    token: &'a str,
    keys: &'a Arc<KeySet>,
    audiences: &'a [String],
    issuers: &'a [String],
) -> BoxFuture<'a, Result<(Value, Arc<Signer>), Unknown>> {
    Box::pin(async move {
        signatures::install();
        let header = decode_header(token).map_err(|_| Unknown::TokenMalformed)?;
        let mut validation = Validation::new(header.alg);
        validation.validate_exp = false;
        validation.validate_nbf = true;
        validation.leeway = CLOCK_AHEAD_MAX;
        validation.validate_aud = !audiences.is_empty();
        validation.required_spec_claims.clear();
        if !audiences.is_empty() {
            validation.set_audience(audiences);
            validation.required_spec_claims.insert("aud".to_owned());
        }
        if !issuers.is_empty() {
            validation.set_issuer(issuers);
            validation.required_spec_claims.insert("iss".to_owned());
        }
        let found = keys.find(&header.kid.ok_or(Unknown::TokenMalformed)?).await;
        let mut refusal = if keys.is_complete() { Unknown::TokenKey } else { Unknown::KeysUnread };
        // Two providers may use the same id.
        for signer in found {
            let Some(key) = signer.key() else { continue };
            match decode::<Value>(token, &key, &validation) {
                // The library also accepts a list that contains the issuer.
                Ok(decoded) if !issuers.is_empty() && !decoded.claims["iss"].is_string() => {
                    return Err(Unknown::TokenIssuer);
                }
                // Another source may list the same key for this issuer.
                Ok(decoded) if !signer.signs_for(&decoded.claims, issuers) => {
                    refusal = Unknown::TokenIssuer;
                    continue;
                }
                Ok(decoded) => return Ok((decoded.claims, signer)),
                Err(error) => refusal = why(error.kind()),
            }
            if refusal != Unknown::TokenSignature {
                break;
            }
        }
        Err(refusal)
    })
}

fn why(error: &ErrorKind) -> Unknown {
    match error {
        ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => Unknown::TokenSignature,
        ErrorKind::ImmatureSignature => Unknown::TokenEarly,
        ErrorKind::InvalidAudience => Unknown::TokenAudience,
        ErrorKind::InvalidIssuer => Unknown::TokenIssuer,
        ErrorKind::MissingRequiredClaim(claim) if claim == "aud" => Unknown::TokenAudience,
        ErrorKind::MissingRequiredClaim(claim) if claim == "iss" => Unknown::TokenIssuer,
        _ => Unknown::TokenMalformed,
    }
}

/// Whether an access token is meant for one of the audiences. Those of Amazon Cognito have no `aud`, and only name their client.
fn is_meant_for(claims: &Value, audiences: &[String]) -> bool {
    let named = claims.get("aud").or_else(|| claims.get("client_id"));
    audiences.is_empty() || texts(named).any(|name| audiences.iter().any(|own| own == name))
}

/// When a token ends. Temporal's server accepts tokens without an end, too.
///
/// # Errors
/// If `exp` is not a number.
pub(crate) fn expiry(claims: &Value) -> Result<Option<Timestamp>, Unknown> {
    let Some(end) = claims.get("exp") else { return Ok(None) };
    let seconds = end.as_f64().ok_or(Unknown::TokenMalformed)?;
    Ok(Some(Timestamp((seconds * 1e9) as i64)))
}

/// Finds the roles and the groups in the claims of a token.
#[derive(Debug, Clone)]
pub(crate) struct ClaimMapper {
    names: ClaimNames,
    permissions_regex: Option<Regex>,
}

impl ClaimMapper {
    /// # Errors
    /// If the regular expression cannot be used.
    pub(crate) fn new(
        names: ClaimNames,
        permissions_regex: Option<&str>,
    ) -> Result<Self, SettingError> {
        let compile = |pattern: &str| {
            let regex = Regex::new(pattern)?;
            let has = |group| regex.capture_names().any(|name| name == Some(group));
            match has("namespace") && has("role") {
                true => Ok(regex),
                false => Err(SettingError::RegexGroups),
            }
        };
        Ok(Self { names, permissions_regex: permissions_regex.map(compile).transpose()? })
    }

    /// Entries that name no role are ignored.
    pub(crate) fn grants(&self, claims: &Value) -> Vec<Grant> {
        let entries: Vec<&str> = match claim(claims, &self.names.permissions) {
            // OAuth's `scope` is one text with spaces.
            Some(Value::String(entries)) => entries.split(' ').collect(),
            other => texts(other).collect(),
        };
        entries.into_iter().filter_map(|entry| self.grant(entry)).collect()
    }

    fn grant(&self, entry: &str) -> Option<Grant> {
        let (namespace, role) = match &self.permissions_regex {
            Some(regex) => {
                let found = regex.captures(entry)?;
                (found.name("namespace")?.as_str(), found.name("role")?.as_str())
            }
            None => entry.rsplit_once(':')?,
        };
        let place = match namespace {
            "" => return None,
            SYSTEM_NAMESPACE => Place::All,
            name => Place::Name(name.to_owned()),
        };
        Some(Grant { place, role: parse_role(role)? })
    }

    /// The groups as names of principals.
    pub(crate) fn groups(&self, claims: &Value) -> Vec<String> {
        texts(claim(claims, &self.names.groups)).map(|name| format!("group:{name}")).collect()
    }
}

/// The claim with this name, or at this path: Keycloak has `realm_access.roles`. Each name may have dots itself.
pub(crate) fn claim<'c>(claims: &'c Value, name: &str) -> Option<&'c Value> {
    let mut splits = name.match_indices('.').map(|(at, _)| (&name[..at], &name[at + 1..]));
    claims.get(name).or_else(|| splits.find_map(|(outer, rest)| claim(claims.get(outer)?, rest)))
}

/// The texts in a list. Some providers write a list of one text as that text.
fn texts(claim: Option<&Value>) -> impl Iterator<Item = &str> {
    let values = match claim {
        Some(Value::Array(values)) => values.as_slice(),
        other => other.map(std::slice::from_ref).unwrap_or_default(),
    };
    values.iter().filter_map(Value::as_str)
}

/// Checks the tokens that clients send.
pub(crate) struct Tokens {
    options: JwtOptions,
    keys: Arc<KeySet>,
    mapper: ClaimMapper,
    remembered: RwLock<HashMap<Digest, Arc<Token>>>,
}

impl Tokens {
    /// Reads the keys. A provider that does not answer is only logged, because API keys must work without it.
    ///
    /// # Errors
    /// If a setting or a file is wrong.
    pub(crate) async fn open(
        options: JwtOptions,
        revisions: Arc<Revisions>,
    ) -> Result<Self, SettingError> {
        let regex = options.permissions_regex.as_deref();
        let mapper = ClaimMapper::new(options.claims.clone(), regex)?;
        let keys = KeySet::with_listener(&options.keys, move || revisions.advance());
        // Only a warning, because many providers within a cluster have no TLS.
        for host in keys.unprotected_hosts() {
            tracing::warn!(
                "--jwt-keys: the keys come from {host} without TLS, so whoever can change that traffic can make tokens \
                 for any role; use https:// or a file"
            );
        }
        for error in keys.read().await {
            if error.is_file() {
                return Err(SettingError::Keys(Box::new(error)));
            }
            tracing::warn!("{error}; {}", error.consequence());
        }
        if options.audiences.is_empty() {
            tracing::warn!(
                "without --jwt-audience, the server also accepts tokens that are meant for other services"
            );
        }
        if options.issuers.is_empty() {
            tracing::warn!(
                "without --jwt-issuer, the server may also accept tokens of other customers of the provider, if it signs for all with the same keys"
            );
        }
        Ok(Self { options, keys, mapper, remembered: RwLock::default() })
    }

    /// Notices keys that the provider has withdrawn. Never returns.
    pub(crate) async fn keep_fresh(&self) {
        loop {
            tokio::time::sleep(self.options.refresh).await;
            self.keys.refresh().await;
        }
    }

    /// The token with this digest, if it has passed [`Self::check`] with the present keys.
    pub(crate) fn remembered(&self, digest: &Digest) -> Option<Arc<Token>> {
        let all = self.remembered.read().unwrap_or_else(PoisonError::into_inner);
        all.get(digest).filter(|token| !token.is_withdrawn()).cloned()
    }

    /// # Errors
    /// What is wrong with the token. That it has expired is found later, for each call.
    pub(crate) async fn check(&self, text: &str, digest: Digest) -> Result<Arc<Token>, Unknown> {
        let JwtOptions { audiences, issuers, .. } = &self.options;
        let (claims, signer) = verify(text, &self.keys, &[], issuers).await?;
        if !is_meant_for(&claims, audiences) {
            return Err(Unknown::TokenAudience);
        }
        let subject = claim(&claims, &self.options.subject_claim).and_then(Value::as_str);
        let subject = subject.filter(|subject| (1..=SUBJECT_MAX).contains(&subject.len()));
        let subject = subject.filter(|subject| !subject.contains(is_invisible));
        let token = Arc::new(Token {
            name: format!("jwt:{}", subject.ok_or(Unknown::TokenSubject)?).into(),
            grants: self.mapper.grants(&claims),
            groups: self.mapper.groups(&claims),
            expires: expiry(&claims)?,
            signer: Some(signer),
        });
        let mut all = self.remembered.write().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= REMEMBERED_MAX {
            all.clear();
        }
        all.insert(digest, Arc::clone(&token));
        Ok(token)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::principal::Role;
    use super::*;

    fn grants(claim: &str, regex: Option<&str>, claims: &Value) -> Vec<(Place, Role)> {
        let grants = ClaimMapper::new(ClaimNames::or_default(Some(claim), None), regex)
            .unwrap()
            .grants(claims);
        grants.into_iter().map(|grant| (grant.place, grant.role)).collect()
    }

    fn named(name: &str) -> Place {
        Place::Name(name.to_owned())
    }

    #[test]
    fn permissions_have_the_form_of_temporals_claim() {
        let entries =
            json!(["a:READ", "temporal-system:admin", "a:b:worker", "*:admin", "c:owner", "d", 7]);
        let expected = [
            (named("a"), Role::Read),
            (Place::All, Role::Admin),
            (named("a:b"), Role::Worker),
            (named("*"), Role::Admin),
        ];
        assert_eq!(grants("permissions", None, &json!({ "permissions": entries })), expected);
    }

    #[test]
    fn permissions_may_be_elsewhere_and_have_another_form() {
        let expected = [(named("a"), Role::Write)];
        assert_eq!(grants("scope", None, &json!({"scope": "openid a:write"})), expected);
        assert_eq!(
            grants("realm.roles", None, &json!({"realm": {"roles": ["a:write"]}})),
            expected
        );
        assert_eq!(
            grants("https://x.io/p", None, &json!({"https://x.io/p": ["a:write"]})),
            expected
        );
        let nested = json!({"access": {"my.client": {"roles": ["a:write"]}}});
        assert_eq!(grants("access.my.client.roles", None, &nested), expected);
        let regex = Some(r"^(?P<role>\w+)@(?P<namespace>\w+)$");
        assert_eq!(grants("p", regex, &json!({"p": ["write@a", "b:write"]})), expected);
        assert!(
            ClaimMapper::new(ClaimNames::or_default(None, None), Some("(?P<role>.*)")).is_err()
        );
    }
}
