//! Talks to a provider of OpenID Connect: discovery, and the authorization code flow with PKCE
//! (docs/operate/sign-in.md#single-sign-on).

use std::collections::VecDeque;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::digest::Digest;
use base::fair_semaphore::FairSemaphore;
use base::hosts::{is_protected, network};
use base::secret::Secret;
use base::sync::{Mutex, lock};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clock::wall_time;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{Request, Uri, request};
use http_body_util::Full;
use net::web_client::WebClient;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use text::invisible::is_invisible;
use tokio::time::{Instant, timeout};

use super::attempt::{ATTEMPT_TIME, Attempt};
use crate::control::Credential;
use crate::jwt::{ClaimMapper, ClaimNames, Token, claim, expiry, verify};
use crate::key_set::KeySet;
use crate::principal::{SSO, Unknown, normal_name};
use crate::setting_error::{SettingError, Unprotected};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
/// In bytes: enough for two tokens with some thousand groups. This also bounds what a session keeps of the claims.
const ANSWER_MAX: usize = 1 << 20;
const ANSWER_TIME: Duration = Duration::from_secs(10);
/// How long the server uses what it has discovered, including the keys, and how long it repeats a failure to do so.
const DISCOVERY_TIME: Duration = Duration::from_secs(300);
const DISCOVERY_PAUSE: Duration = Duration::from_secs(1);
/// Strangers can make the server send a code to the provider. It sends this many at a time.
const EXCHANGES_MAX: usize = 16;
/// Of these, one network gets this many. That is most of them, because behind a proxy all visitors have one address.
const EXCHANGES_OF_NETWORK_MAX: usize = 12;
/// How many finished attempts the server remembers. Beyond that, it relies on the provider to accept a code only once.
const FINISHED_MAX: usize = 10_000;
/// In bytes.
const NAME_MAX: usize = 255;

/// The provider of single sign-on, and what the server is to it.
#[derive(Debug, Clone)]
pub struct OidcOptions {
    /// The provider describes itself at this address, followed by `/.well-known/openid-configuration`.
    pub issuer: String,
    pub client_id: String,
    /// A public client has none.
    pub client_secret: Option<Secret>,
    /// Where the secret comes from. The server reads it for each sign-in, so that the operator can replace the secret.
    pub client_secret_file: Option<PathBuf>,
    /// Besides `openid`.
    pub scopes: Vec<String>,
    /// The claim that names the visitor, or its path. Without one, it is the verified e-mail address, or else `sub`.
    pub name_claim: Option<String>,
    pub claims: ClaimNames,
}

/// Why single sign-on failed. The visitor and the audit log get these texts.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SsoError {
    /// With the cause, which is only for the server's log.
    #[error("the provider does not answer as it should; the server's log says why")]
    Provider(String),
    #[error("it was not begun in this browser, or it took too long")]
    State,
    #[error("it has been used already")]
    Replayed,
    /// With an error code of OAuth.
    #[error("the provider refused it ({0})")]
    Refused(String),
    #[error("the answer lacks the parameter `iss`, which this provider promises to send")]
    NoIssuer,
    #[error(transparent)]
    Token(#[from] Unknown),
    #[error("the token is for another sign-in")]
    Nonce,
    #[error("the token has no usable name for you")]
    Nameless,
}

impl SsoError {
    /// Anybody can write a link with an error, so the page only repeats what looks like a code.
    pub fn refused(code: &str) -> Self {
        let is_code =
            code.len() <= 40 && code.bytes().all(|it| it.is_ascii_lowercase() || it == b'_');
        Self::Refused(if is_code { code } else { "error" }.to_owned())
    }
}

/// The provider's description of itself.
#[derive(Deserialize)]
struct Description {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
    /// Whether it names itself when it sends the browser back (RFC 9207).
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

struct Discovered {
    description: Description,
    keys: Arc<KeySet>,
}

type Discovery = Result<Arc<Discovered>, SsoError>;

#[derive(Deserialize)]
struct TokenAnswer {
    id_token: String,
    access_token: Option<String>,
}

/// What the browser brings back from the provider.
#[derive(Clone, Copy)]
pub struct Authorization<'a> {
    pub code: &'a str,
    /// What the provider says about itself. Empty if it says nothing.
    pub issuer: &'a str,
}

pub struct Provider {
    options: OidcOptions,
    mapper: ClaimMapper,
    web: WebClient,
    /// The last discovery, and until when it counts. It is locked while the next one runs.
    discovery: tokio::sync::Mutex<Option<(Instant, Discovery)>>,
    exchanges: Arc<FairSemaphore<Option<IpAddr>>>,
    /// The states of the attempts that have succeeded, with their times, oldest first.
    finished: Mutex<VecDeque<(Instant, Digest)>>,
}

impl Provider {
    /// Does not call the provider, so the server starts without it.
    ///
    /// # Errors
    /// If a setting is wrong.
    pub(crate) fn new(options: OidcOptions) -> Result<Self, SettingError> {
        check_address(&options.issuer)?;
        Ok(Self {
            mapper: ClaimMapper::new(options.claims.clone(), None)?,
            options,
            web: WebClient::new(ANSWER_MAX),
            discovery: tokio::sync::Mutex::default(),
            exchanges: FairSemaphore::new(EXCHANGES_OF_NETWORK_MAX, EXCHANGES_MAX),
            finished: Mutex::default(),
        })
    }

    /// The digest of the settings that decide who a visitor is, and which roles the visitor has.
    pub(super) fn settings(&self) -> Digest {
        let OidcOptions { issuer, client_id, name_claim, claims, .. } = &self.options;
        let issuer = issuer.trim_end_matches('/');
        let all = json!([issuer, client_id, name_claim, claims.permissions, claims.groups]);
        Digest::of(&all.to_string())
    }

    /// Logs a warning if the provider cannot be used now, so that the operator sees a wrong setting before a visitor does.
    pub async fn check(self: Arc<Self>) {
        let _ = self.discover().await;
    }

    async fn discover(&self) -> Discovery {
        let mut last = self.discovery.lock().await;
        if let Some((_, found)) = last.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return found.clone();
        }
        let found = self.describe().await.map(|description| {
            let keys = KeySet::new(std::slice::from_ref(&description.jwks_uri));
            Arc::new(Discovered { description, keys })
        });
        if let Err(SsoError::Provider(cause)) = &found {
            tracing::warn!("single sign-on does not work: {cause}; each sign-in tries again");
        }
        let time = if found.is_ok() { DISCOVERY_TIME } else { DISCOVERY_PAUSE };
        *last = Some((Instant::now() + time, found.clone()));
        found
    }

    fn describe(&self) -> BoxFuture<'_, Result<Description, SsoError>> {
        Box::pin(async move {
            let issuer = self.options.issuer.trim_end_matches('/');
            let address = format!("{issuer}/.well-known/openid-configuration");
            let found: Description = self.ask(Request::get(address), String::new()).await?;
            if found.issuer.trim_end_matches('/') != issuer {
                let cause =
                    format!("--oidc-issuer is {issuer}, but the provider is {:?}", found.issuer);
                return Err(SsoError::Provider(cause));
            }
            let addresses = [&found.authorization_endpoint, &found.token_endpoint, &found.jwks_uri];
            for address in addresses.into_iter().chain(&found.userinfo_endpoint) {
                check_address(address).map_err(|error| SsoError::Provider(error.to_string()))?;
            }
            Ok(found)
        })
    }

    /// Where the browser signs in. The provider sends it back to `callback`. With `asks_again`, the provider does not rely
    /// on a session of its own, so the visitor can become somebody else.
    pub async fn address(
        &self,
        attempt: &Attempt,
        callback: &str,
        asks_again: bool,
    ) -> Result<String, SsoError> {
        let endpoint = &self.discover().await?.description.authorization_endpoint;
        let scopes = self.options.scopes.iter().filter(|scope| *scope != "openid");
        let scope = scopes.fold("openid".to_owned(), |all, scope| all + " " + scope);
        let [state, nonce, challenge] = [attempt.state(), attempt.nonce(), attempt.challenge()];
        let mut query = vec![
            ("response_type", "code"),
            ("client_id", &self.options.client_id),
            ("redirect_uri", callback),
            ("scope", &scope),
            ("state", state.as_str()),
            ("nonce", nonce.as_str()),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
        ];
        query.extend(asks_again.then_some(("prompt", "login")));
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(format!("{endpoint}{separator}{}", encode_form(&query)))
    }

    /// Turns the code with which the browser has come back into a credential and an access token.
    pub fn finish<'a>(
        &'a self,
        attempt: &'a Attempt,
        Authorization { code, issuer }: Authorization<'a>,
        callback: &'a str,
        visitor: Option<IpAddr>,
    ) -> BoxFuture<'a, Result<(Credential, Option<Secret>), SsoError>> {
        Box::pin(async move {
            let state = attempt.state();
            // Providers take back their tokens when they see a code again.
            if lock(&self.finished).iter().any(|(_, other)| *other == state) {
                return Err(SsoError::Replayed);
            }
            let _turn = self.exchanges.take(visitor.map(network)).await;
            let Discovered { description, keys } = &*self.discover().await?;
            let names_itself = description.authorization_response_iss_parameter_supported;
            if issuer.is_empty() && names_itself {
                return Err(SsoError::NoIssuer);
            }
            if !issuer.is_empty() && issuer != description.issuer {
                return Err(Unknown::TokenIssuer.into());
            }
            let tokens = self.exchange(description, attempt, code, callback).await?;
            let client = std::slice::from_ref(&self.options.client_id);
            let issuers = std::slice::from_ref(&description.issuer);
            let (mut claims, _) = verify(&tokens.id_token, keys, client, issuers).await?;
            check_id_token(
                &claims,
                &self.options.client_id,
                attempt.nonce().as_str(),
                wall_time(),
            )?;
            if let (Some(address), Some(token)) =
                (&description.userinfo_endpoint, &tokens.access_token)
            {
                self.add_user_info(&mut claims, address, token).await;
            }
            let name =
                name(&claims, self.options.name_claim.as_deref()).ok_or(SsoError::Nameless)?;
            self.finish_once(state)?;
            self.warn_of_missing_claims(&claims, &name);
            let token = Token {
                signer: None,
                name: normal_name(&format!("{SSO}{name}")).into(),
                grants: self.mapper.grants(&claims),
                groups: self.mapper.groups(&claims),
                expires: None,
            };
            Ok((Credential::Token(Arc::new(token)), tokens.access_token.map(Secret::from)))
        })
    }

    /// In these cases the visitor lacks roles that the operator has granted, and nothing else says why.
    fn warn_of_missing_claims(&self, claims: &Value, name: &str) {
        let email = claims["email"].as_str();
        if self.options.name_claim.is_none() && email.is_some_and(|email| email != name) {
            tracing::warn!(
                "the visitor is {SSO}{name}, because the provider does not say that the e-mail address is verified; \
                 --oidc-name-claim chooses another claim"
            );
        }
        let groups = &self.options.claims.groups;
        if claims["_claim_names"].get(groups).is_some() && claims.get(groups).is_none() {
            tracing::warn!(
                "{SSO}{name} gets no roles of groups, because the provider has left the groups out of the token, \
                 as it does if there are too many; let it send only the groups of this application"
            );
        }
        let (chosen, usual) = (&self.options.claims, ClaimNames::or_default(None, None));
        let names = [(&chosen.permissions, usual.permissions), (&chosen.groups, usual.groups)];
        for (missing, _) in
            names.iter().filter(|(it, usual)| *it != usual && claim(claims, it).is_none())
        {
            let present =
                claims.as_object().into_iter().flat_map(|all| all.keys()).map(String::as_str);
            tracing::warn!(
                "{SSO}{name} gets no roles from the claim {missing}, because the ID token and the user info have only {}; \
                 in Keycloak, turn on \"Add to ID token\" in the claim's mapper",
                Vec::from_iter(present).join(", ")
            );
        }
    }

    fn finish_once(&self, state: Digest) -> Result<(), SsoError> {
        let mut finished = lock(&self.finished);
        if finished.iter().any(|(_, other)| *other == state) {
            return Err(SsoError::Replayed);
        }
        finished.retain(|(time, _)| time.elapsed() < ATTEMPT_TIME);
        if finished.len() >= FINISHED_MAX {
            finished.pop_front();
        }
        finished.push_back((Instant::now(), state));
        Ok(())
    }

    /// `None` without a file, or while the file is missing or empty. The secret from the start is then the best guess.
    async fn read_client_secret(&self) -> Option<Secret> {
        let file = self.options.client_secret_file.clone()?;
        let read = tokio::task::spawn_blocking(|| base::text_file::read(file)).await.ok()?;
        let warn = |error: &std::io::Error| {
            tracing::warn!(%error, "cannot read --oidc-client-secret-file; using the secret from the start");
        };
        let text = read.inspect_err(warn).ok()?;
        if text.trim().is_empty() {
            tracing::warn!(
                "--oidc-client-secret-file is empty; using the secret from the start, if any"
            );
            return None;
        }
        Some(Secret::from(text.trim().to_owned()))
    }

    async fn exchange(
        &self,
        description: &Description,
        attempt: &Attempt,
        code: &str,
        callback: &str,
    ) -> Result<TokenAnswer, SsoError> {
        let (id, verifier) = (&*self.options.client_id, attempt.verifier());
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", callback),
            ("code_verifier", verifier.as_str()),
        ];
        let mut request = Request::post(&description.token_endpoint)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let methods = &description.token_endpoint_auth_methods_supported;
        let takes_header =
            methods.is_empty() || methods.iter().any(|it| it == "client_secret_basic");
        let newest = self.read_client_secret().await;
        match newest.as_ref().or(self.options.client_secret.as_ref()).map(Secret::expose) {
            Some(secret) if takes_header => {
                let both = STANDARD.encode(format!("{}:{}", encode(id), encode(secret)));
                request = request.header(AUTHORIZATION, format!("Basic {both}"));
            }
            Some(secret) => form.extend([("client_id", id), ("client_secret", secret)]),
            None => form.push(("client_id", id)),
        }
        self.ask(request, encode_form(&form)).await.inspect_err(|error| match error {
            SsoError::Provider(cause) => tracing::warn!("single sign-on has failed: {cause}"),
            // Keycloak answers with the second code.
            SsoError::Refused(code)
                if code == "invalid_client" || code == "unauthorized_client" =>
            {
                tracing::warn!(
                    "the provider does not accept --oidc-client-id or the client secret"
                );
            }
            _ => {}
        })
    }

    /// Many providers put little into the ID token, and tell the rest when they are asked.
    async fn add_user_info(&self, claims: &mut Value, address: &str, token: &str) {
        let request = Request::get(address).header(AUTHORIZATION, format!("Bearer {token}"));
        match self.ask(request, String::new()).await {
            Ok(info) => merge(claims, info),
            Err(SsoError::Provider(cause) | SsoError::Refused(cause)) => {
                tracing::warn!("single sign-on only has the claims of the ID token: {cause}");
            }
            Err(_) => {}
        }
    }

    /// Sends a request, and reads the answer as JSON. Errors have no part of a body, which may contain a token.
    async fn ask<T: DeserializeOwned>(
        &self,
        request: request::Builder,
        body: String,
    ) -> Result<T, SsoError> {
        let address = request.uri_ref().map(Uri::to_string).unwrap_or_default();
        let failed = |cause: String| SsoError::Provider(format!("{address}: {cause}"));
        let request = request.header(ACCEPT, "application/json").header(USER_AGENT, "steadfast");
        let answer = timeout(ANSWER_TIME, async {
            let request = request.body(Full::new(Bytes::from(body)));
            let request = request.map_err(|error| error.to_string())?;
            self.web.fetch(request, ANSWER_MAX).await.map_err(|error| error.to_string())
        });
        let late = |_| Err(format!("no answer within {ANSWER_TIME:?}"));
        let answer = answer.await.unwrap_or_else(late).map_err(failed)?;
        let (status, body) = (answer.status(), answer.into_body().to_bytes());
        if status.is_success() {
            let wrong = |_| failed("the answer is not what OpenID Connect demands".to_owned());
            return serde_json::from_slice(&body).map_err(wrong);
        }
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        match answer["error"].as_str() {
            Some(code) if matches!(status.as_u16(), 400 | 401) => Err(SsoError::refused(code)),
            _ => Err(failed(format!("the answer is {status}"))),
        }
    }
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn encode_form(pairs: &[(&str, &str)]) -> String {
    let pairs = pairs.iter().map(|(name, value)| format!("{name}={}", encode(value)));
    pairs.collect::<Vec<_>>().join("&")
}

/// Whoever can change the provider's answers can sign in as anybody.
fn check_address(address: &str) -> Result<(), Unprotected> {
    match address.parse().is_ok_and(|address| is_protected(&address)) {
        true => Ok(()),
        false => Err(Unprotected { address: address.to_owned() }),
    }
}

/// The checks of OpenID Connect Core 3.1.3.7 that other JWTs do not have.
fn check_id_token(
    claims: &Value,
    client: &str,
    nonce: &str,
    now: Timestamp,
) -> Result<(), SsoError> {
    let has_other_audiences = claims["aud"].as_array().is_some_and(|all| all.len() > 1);
    if claims.get("azp").map_or(has_other_audiences, |party| party != client) {
        return Err(Unknown::TokenAudience.into());
    }
    if expiry(claims)?.ok_or(Unknown::TokenMalformed)? <= now {
        return Err(Unknown::TokenExpired.into());
    }
    if !claims["sub"].is_string() {
        return Err(Unknown::TokenMalformed.into());
    }
    if claims["nonce"] == nonce { Ok(()) } else { Err(SsoError::Nonce) }
}

/// Adds the claims that the ID token lacks, if they are about the same visitor.
fn merge(claims: &mut Value, info: Value) {
    let Value::Object(mut info) = info else { return };
    // A name with dots would take the place of a nested claim.
    info.retain(|name, _| !name.contains('.') || claim(claims, name).is_none());
    let Some(claims) = claims.as_object_mut() else { return };
    if info.get("sub") != claims.get("sub") {
        return;
    }
    // A verification only counts for the address that it came with.
    match claims.get("email") {
        Some(email) if info.get("email") != Some(email) => drop(info.remove("email_verified")),
        Some(_) => {}
        None => drop(claims.remove("email_verified")),
    }
    for (name, value) in info {
        claims.entry(name).or_insert(value);
    }
}

/// The visitor's name. At many providers, anybody can enter an address that they do not own, so it must be verified.
fn name(claims: &Value, name_claim: Option<&str>) -> Option<String> {
    let text = |path: &str| claim(claims, path)?.as_str().map(str::to_owned);
    // Amazon Cognito writes it as text.
    let is_verified = claims["email_verified"] == true || claims["email_verified"] == "true";
    let email = text("email").filter(|email| is_verified && email.contains('@'));
    // At some providers, people choose their `sub`. It must not pass for the address of somebody else.
    let subject = || text("sub").map(|sub| sub.replace('%', "%25").replace('@', "%40"));
    let name = name_claim.map_or_else(|| email.or_else(subject), text);
    name.filter(|name| (1..=NAME_MAX).contains(&name.len()) && !name.contains(is_invisible))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_verified_address_names_the_visitor() {
        let named = |mut token: Value, info: Value| {
            token["sub"] = "7".into();
            merge(&mut token, info);
            normal_name(&format!("{SSO}{}", name(&token, None).unwrap()))[SSO.len()..].to_owned()
        };
        let verified = || json!({"sub": "7", "email": "Al@a.example", "email_verified": true});
        assert_eq!(named(verified(), Value::Null), "al@a.example");
        assert_eq!(named(json!({}), verified()), "al@a.example");
        assert_eq!(named(json!({"email": "boss@a.example"}), verified()), "7");
        let unverified = json!({"sub": "7", "email": "boss@a.example"});
        assert_eq!(named(json!({"email_verified": true}), unverified), "7");
        let other = json!({"sub": "8", "email": "boss@a.example", "email_verified": true});
        assert_eq!(named(json!({}), other), "7");
    }

    #[test]
    fn user_info_replaces_no_claim_of_the_token() {
        let mut token = json!({"sub": "7", "realm": {"roles": []}});
        merge(&mut token, json!({"sub": "7", "realm.roles": ["all"], "a.example/team": "b"}));
        assert_eq!(claim(&token, "realm.roles"), Some(&json!([])));
        assert_eq!(claim(&token, "a.example/team"), Some(&json!("b")));
    }

    #[test]
    fn a_subject_and_an_address_never_give_the_same_name() {
        let named = |claims: Value| name(&claims, None).unwrap();
        assert_eq!(named(json!({"sub": "boss@a.example"})), "boss%40a.example");
        assert_eq!(named(json!({"sub": "boss%40a.example"})), "boss%2540a.example");
        assert_eq!(named(json!({"sub": "7", "email": "8", "email_verified": true})), "7");
    }

    #[test]
    fn a_provider_needs_https_unless_it_is_on_this_machine() {
        for address in ["https://id.example/realm", "http://localhost:1", "http://[::1]:1"] {
            assert_eq!(check_address(address), Ok(()));
        }
        for address in ["http://id.example", "id.example", "/etc/keys", "javascript:x", ""] {
            assert!(check_address(address).is_err(), "{address}");
        }
    }

    #[test]
    fn a_name_may_be_at_a_path_and_hides_nothing() {
        let named = |login| name(&json!({"user": {"login": login}}), Some("user.login"));
        assert_eq!(named("zoë").as_deref(), Some("zoë"));
        for login in ["a\n", "a\u{202e}b", "a\u{200b}", "a\u{ad}", "a\u{e0041}"] {
            assert_eq!(named(login), None, "{login:?}");
        }
    }
}
