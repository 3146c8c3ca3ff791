//! Finds out who asks for a page, and signs visitors in and out (docs/operate/sign-in.md). Only the pages read the cookie of a
//! session: it opens neither the API nor the Nexus routes.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use access::changes::USER;
use access::sign_in::{
    ATTEMPT_TIME, Attempt, Authorization, Browser, Guesser, Guesses, NewSession, PasswordQueue,
    Provider, Session, SessionToken, Sessions, Spent, SsoError, browser_mark,
};
use access::{Credential, Role, includes};
use api::{Caller, Frontend, Metadata};
use axum::extract::Request;
use base::digest::Digest;
use base::secret::Secret;
use clock::wall_time;
use futures_util::future::BoxFuture;
use http::header::{HOST, USER_AGENT};
use http::{Extensions, HeaderMap, HeaderValue};
use rpc::error::WireError;
use telemetry::audit::Event;
use telemetry::audit::action::{OPEN_PAGE, RESUME_SESSION, SIGN_IN, SIGN_OUT};
use tokio::time::Instant;
use tonic::Code;
use ui::{Failure, Onward, Proof, SignIn, SignedIn, SsoAnswer, Visitor};

use super::cookies::Cookies;
use crate::codec::AccessToken;

/// The names of cookies.
const SESSION: &str = "session";
const BROWSER: &str = "browser";
/// One for each attempt of single sign-on, so that a visitor can sign in from several tabs. They are few, because a browser
/// with too many cookies cannot open any page.
const ATTEMPTS: [&str; 3] = ["sso-1", "sso-2", "sso-3"];
const BROWSER_TIME: Duration = Duration::from_secs(365 * 24 * 3600);

const WRONG_PASSWORD: &str = "The name or the password is wrong.";

/// The sign-in of a server with access control.
pub(super) struct Visitors {
    frontend: Arc<Frontend>,
    sessions: Arc<Sessions>,
    provider: Option<Arc<Provider>>,
    guesses: Arc<Guesses>,
    queue: PasswordQueue,
    cookies: Cookies,
    /// `--ui-url`, with `path`.
    url: Option<String>,
    path: String,
    /// Whether the codec server needs the access tokens of single sign-on.
    keeps_access_tokens: bool,
}

/// A sign-in whose proof is right.
struct Proven {
    credential: Credential,
    /// For the audit log.
    method: &'static str,
    access_token: Option<Secret>,
    onward: Onward,
}

impl Visitors {
    /// `None` without access control.
    pub(super) fn new(
        frontend: &Arc<Frontend>,
        url: Option<String>,
        path: &str,
        is_secure: bool,
        keeps_access_tokens: bool,
    ) -> Option<Self> {
        let sign_in = frontend.sign_in.clone()?;
        Some(Self {
            frontend: Arc::clone(frontend),
            sessions: sign_in.sessions,
            provider: sign_in.provider,
            guesses: sign_in.guesses,
            queue: PasswordQueue::default(),
            cookies: Cookies { are_secure: is_secure },
            url,
            path: path.to_owned(),
            keeps_access_tokens,
        })
    }

    /// Adds the visitor's [`Credential`] to a request, if the server accepts it. A session counts first, so that people
    /// can sign in behind a proxy that sends a header of its own, and with a shared certificate.
    pub(super) async fn identify(&self, request: Request) -> Request {
        let (mut head, body) = request.into_parts();
        if !self.resume_session(&head.headers, &mut head.extensions).await {
            let caller = head.extensions.get::<Caller>().cloned();
            if let Some(caller) = caller {
                let metadata = self.frontend.identify(caller, &head.headers, Instant::now()).await;
                self.accept_header(metadata, &head.headers, &mut head.extensions);
            }
        }
        Request::from_parts(head, body)
    }

    fn accept_header(&self, metadata: Metadata, headers: &HeaderMap, extensions: &mut Extensions) {
        match metadata.principal.unknown {
            None => {
                extensions.insert(metadata.credential);
                extensions.insert(SignedIn { form_token: None });
            }
            Some(why) if ui::has_bearer_token(headers) => {
                let event =
                    self.event(extensions, OPEN_PAGE, &metadata.principal.name, &why.to_string());
                self.frontend.audit_refusal(event, false);
            }
            // The visitor is on the way to the sign-in.
            Some(_) => {}
        }
    }

    async fn resume_session(&self, headers: &HeaderMap, extensions: &mut Extensions) -> bool {
        let Some((token, session, credential)) =
            find_session(&self.frontend, self.cookies, headers)
        else {
            return false;
        };
        if !session.is_of(browser(headers)) {
            let reason = "another browser sent the cookie of a session, so the session has ended";
            let event = self.event(extensions, RESUME_SESSION, session.principal(), reason);
            self.frontend.audit_refusal(event, true);
            // The session has ended in any case, and the store logs its errors.
            let _ = self.sessions.end(&token).await;
            return false;
        }
        // A page that updates itself does not show that somebody is there.
        if !headers.contains_key(ui::REFRESH) {
            self.sessions.used(&token, &session, wall_time());
        }
        if let Some(access_token) = session.access_token(&token) {
            extensions.insert(AccessToken(access_token));
        }
        extensions.insert(credential);
        extensions.insert(token.id());
        extensions.insert(SignedIn { form_token: Some(token.form_token()) });
        true
    }

    fn event(
        &self,
        request: &Extensions,
        action: &'static str,
        principal: &str,
        detail: &str,
    ) -> Event {
        let caller = request.get::<Caller>().cloned().unwrap_or(Caller::Program);
        Event {
            principal: principal.into(),
            detail: detail.to_owned(),
            client: super::CLIENT_NAME.into(),
            ..Metadata::of(caller).audit_event(action)
        }
    }

    /// The name of the visitor's principal, or `anonymous`.
    fn name(&self, visitor: &Visitor) -> Arc<str> {
        let credential = visitor.extensions.get().unwrap_or(&Credential::NONE);
        Arc::clone(&self.frontend.access.principal(credential).name)
    }

    /// Whether the visitor has proved to be this principal.
    fn is(&self, visitor: &Visitor, principal: &str) -> bool {
        visitor.extensions.get::<SignedIn>().is_some() && *self.name(visitor) == *principal
    }

    /// Records a sign-in that has failed, and returns the answer for the visitor.
    fn refuse(&self, visitor: &Visitor, principal: &str, code: Code, message: String) -> Failure {
        let event = self.event(&visitor.extensions, SIGN_IN, principal, &message);
        // Anybody can type a name. The refusal only uses the allowance of a principal if the visitor is that principal.
        self.frontend.audit_refusal(event, self.is(visitor, principal));
        Failure { code: code as i32, message }
    }

    async fn check_password(
        &self,
        visitor: &Visitor,
        name: &str,
        password: &str,
    ) -> Result<Credential, Failure> {
        let access = &self.frontend.access;
        let refuse = |code, message| {
            // People type their password into the wrong field, so the log only gets names that exist.
            let user =
                Some(format!("{USER}{name}")).filter(|user| access.accounts().get(user).is_some());
            self.refuse(visitor, user.as_deref().unwrap_or(&self.name(visitor)), code, message)
        };
        let guesser = Guesser::new(
            access,
            name,
            address(visitor),
            self.cookies.get(&visitor.headers, BROWSER),
        );
        if let Err(wait) = self.guesses.take(guesser, Instant::now()) {
            let message = too_many("wrong passwords", wait);
            return Err(refuse(Code::ResourceExhausted, message));
        }
        let check = access.check_password(name, password);
        let may_skip_queue =
            guesser.has_known_browser() || self.is(visitor, &format!("{USER}{name}"));
        let Some(checked) = self.queue.in_turn(may_skip_queue.then_some(name), check).await else {
            self.guesses.give_back(guesser);
            let message = "Too many people are signing in. Try again in a moment.".to_owned();
            return Err(refuse(Code::ResourceExhausted, message));
        };
        let Some(credential) = checked else {
            self.tell_peers(Spent::guess(guesser)).await;
            return Err(refuse(Code::Unauthenticated, WRONG_PASSWORD.to_owned()));
        };
        self.guesses.give_back(guesser);
        Ok(credential)
    }

    /// It goes on if the visitor disconnects. Otherwise a guesser could keep the other nodes from counting.
    async fn tell_peers(&self, spent: Spent) {
        if let Some(peers) = self.frontend.node.peers.clone() {
            let _ = tokio::spawn(async move { drop(peers.ask_reachable(&spent).await) }).await;
        }
    }

    /// A key is too long to guess, so there is no limit for wrong ones.
    fn check_key(&self, visitor: &Visitor, key: &str) -> Result<Credential, Failure> {
        let credential = Credential::Key(Digest::of(key));
        let principal = self.frontend.access.principal(&credential);
        let message = match principal.unknown {
            None => return Ok(credential),
            Some(why) if why.is_expiry() => "This key has expired.",
            Some(_) => "The server does not know this key. It may have been revoked.",
        };
        Err(self.refuse(visitor, &principal.name, Code::Unauthenticated, message.to_owned()))
    }

    /// Where the provider sends the browser back to. It only accepts addresses that the operator has registered there, so
    /// a false `Host` does no harm.
    fn callback(&self, headers: &HeaderMap) -> String {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let scheme = if self.cookies.are_secure { "https" } else { "http" };
        self.url.clone().unwrap_or_else(|| format!("{scheme}://{host}{}", self.path))
            + ui::SSO_CALLBACK
    }

    fn provider(&self) -> Result<&Provider, Failure> {
        let message = "This server has no single sign-on.".to_owned();
        self.provider.as_deref().ok_or(Failure { code: Code::NotFound as i32, message })
    }

    fn refuse_sso(&self, visitor: &Visitor, error: &SsoError) -> Failure {
        let is_down = matches!(error, SsoError::Provider(_));
        let code = if is_down { Code::Unavailable } else { Code::Unauthenticated };
        self.refuse(visitor, &self.name(visitor), code, format!("Single sign-on failed: {error}."))
    }

    async fn check_sso(&self, visitor: &Visitor, answer: SsoAnswer<'_>) -> Result<Proven, Failure> {
        let (provider, refuse) = (self.provider()?, |error| self.refuse_sso(visitor, &error));
        let attempt = ATTEMPTS.into_iter().find_map(|name| {
            let cookie = self.cookies.get(&visitor.headers, name)?;
            Some((name, Attempt::resume(cookie, answer.state, wall_time())?))
        });
        let (name, attempt) = attempt.ok_or(SsoError::State).map_err(refuse)?;
        if !answer.error.is_empty() {
            return Err(refuse(SsoError::refused(answer.error)));
        }
        let callback = self.callback(&visitor.headers);
        let authorization = Authorization { code: answer.code, issuer: answer.issuer };
        let finished = provider.finish(&attempt, authorization, &callback, address(visitor)).await;
        let (credential, access_token) = finished.map_err(refuse)?;
        let cookies = self.cookies.remove(name).into_iter().collect();
        Ok(Proven {
            credential,
            method: "with single sign-on",
            access_token: access_token.filter(|_| self.keeps_access_tokens),
            onward: Onward { cookies, address: attempt.next() },
        })
    }

    async fn check(&self, visitor: &Visitor, proof: Proof<'_>) -> Result<Proven, Failure> {
        let access = &self.frontend.access;
        let (name, credential) = match proof {
            Proof::Sso(answer) => return self.check_sso(visitor, answer).await,
            Proof::Key(key) => {
                let (credential, onward) = (self.check_key(visitor, key)?, Onward::default());
                return Ok(Proven {
                    credential,
                    method: "with an API key",
                    access_token: None,
                    onward,
                });
            }
            Proof::Password { name, password } => {
                (name, self.check_password(visitor, name, password).await?)
            }
            // The limits for guesses must not apply here. The new password has made the browser's mark invalid, so the
            // visitor would count as a stranger, and an attacker may have used up the guesses of strangers.
            Proof::NewPassword { name, password } => {
                let wrong = || {
                    self.refuse(
                        visitor,
                        &self.name(visitor),
                        Code::Unauthenticated,
                        WRONG_PASSWORD.to_owned(),
                    )
                };
                (name, access.check_password(name, password).await.ok_or_else(wrong)?)
            }
        };
        let mark = browser_mark(access, name);
        let cookie = mark.and_then(|mark| self.cookies.set(BROWSER, &mark, BROWSER_TIME));
        let onward = Onward { cookies: cookie.into_iter().collect(), address: None };
        Ok(Proven { credential, method: "with a password", access_token: None, onward })
    }

    /// Each sign-in writes a session and an entry of the audit log, and it needs no role.
    fn take_sign_in(&self, visitor: &Visitor, principal: &str) -> Result<(), Failure> {
        self.guesses.take_sign_in(principal, Instant::now()).map_err(|wait| {
            let message = too_many("sign-ins", wait);
            let event = self.event(&visitor.extensions, SIGN_IN, principal, &message);
            self.frontend.audit_refusal(event, true);
            Failure { code: Code::ResourceExhausted as i32, message }
        })
    }
}

/// The session whose cookie a request has, if its credential is still valid.
pub(super) fn find_session(
    frontend: &Frontend,
    cookies: Cookies,
    headers: &HeaderMap,
) -> Option<(SessionToken, Arc<Session>, Credential)> {
    let token = token(cookies, headers)?;
    let session = frontend.sign_in.as_ref()?.sessions.find(&token, wall_time())?;
    let credential = session.credential();
    frontend.access.principal(&credential).unknown.is_none().then_some((token, session, credential))
}

fn token(cookies: Cookies, headers: &HeaderMap) -> Option<SessionToken> {
    cookies.get(headers, SESSION).map(SessionToken::from_cookie)
}

/// The time is in steps, so that the audit log can fold these refusals.
fn too_many(what: &str, wait: Duration) -> String {
    format!("Too many {what}. Try again in {} s.", wait.as_secs().next_multiple_of(10))
}

/// The name of the cookie for a new attempt: one that the browser does not have, or else that of its oldest attempt.
fn attempt_cookie(cookies: Cookies, headers: &HeaderMap) -> &'static str {
    let began = |name: &&str| cookies.get(headers, name).and_then(Attempt::began);
    ATTEMPTS.into_iter().min_by_key(began).unwrap_or(ATTEMPTS[0])
}

fn address(visitor: &Visitor) -> Option<IpAddr> {
    match visitor.extensions.get() {
        Some(Caller::Client(address, ..)) => Some(address.ip()),
        _ => None,
    }
}

fn browser(headers: &HeaderMap) -> Browser {
    Browser::of(headers.get(USER_AGENT).map(HeaderValue::as_bytes).unwrap_or_default())
}

fn not_stored(error: impl Into<WireError>) -> Failure {
    let message = "The server cannot store anything at the moment. Its log says why.".to_owned();
    Failure { code: error.into().code as i32, message }
}

impl SignIn for Visitors {
    fn includes(&self, own: Role, needed: Role) -> bool {
        includes(own, needed)
    }

    fn has_sso(&self) -> bool {
        self.provider.is_some()
    }

    fn other_sso_origin(&self, visitor: &Visitor) -> Option<&str> {
        let url = self.url.as_deref().filter(|_| self.has_sso())?;
        let (_, host) = url.strip_suffix(&self.path)?.split_once("://")?;
        let called = visitor.headers.get(HOST)?;
        (!called.as_bytes().eq_ignore_ascii_case(host.as_bytes())).then_some(url)
    }

    fn begin_sso<'a>(
        &'a self,
        visitor: &'a Visitor,
        next: &'a str,
    ) -> BoxFuture<'a, Result<Onward, Failure>> {
        Box::pin(async move {
            let (attempt, callback) =
                (Attempt::new(next, wall_time()), self.callback(&visitor.headers));
            let has_signed_in = visitor.extensions.get::<SignedIn>().is_some();
            let address = self.provider()?.address(&attempt, &callback, has_signed_in).await;
            let address = address.map_err(|error| self.refuse_sso(visitor, &error))?;
            let name = attempt_cookie(self.cookies, &visitor.headers);
            let cookie = self.cookies.set(name, attempt.cookie(), ATTEMPT_TIME);
            Ok(Onward { cookies: cookie.into_iter().collect(), address: Some(address) })
        })
    }

    fn sign_in<'a>(
        &'a self,
        visitor: &'a Visitor,
        proof: Proof<'a>,
    ) -> BoxFuture<'a, Result<Onward, Failure>> {
        Box::pin(async move {
            let Proven { credential, method, access_token, mut onward } =
                self.check(visitor, proof).await?;
            let name = &self.frontend.access.principal(&credential).name;
            self.take_sign_in(visitor, name)?;
            self.tell_peers(Spent::sign_in(name)).await;
            let new = NewSession {
                principal: name,
                credential: &credential,
                access_token: access_token.as_ref(),
                browser: browser(&visitor.headers),
            };
            let old = token(self.cookies, &visitor.headers);
            let begin = self.sessions.begin(new, old.as_ref(), wall_time());
            let event = self.event(&visitor.extensions, SIGN_IN, name, method);
            let token = self.frontend.audit_change(event, begin).await.map_err(not_stored)?;
            onward.cookies.extend(self.cookies.set(
                SESSION,
                token.cookie(),
                self.sessions.lifetime(),
            ));
            Ok(onward)
        })
    }

    fn sign_out<'a>(&'a self, visitor: &'a Visitor) -> BoxFuture<'a, Result<Onward, Failure>> {
        Box::pin(async move {
            if let Some(token) = token(self.cookies, &visitor.headers) {
                let event = self.event(&visitor.extensions, SIGN_OUT, &self.name(visitor), "");
                // Also if the store fails, the session has ended and the browser must forget the cookie.
                let _ = self.frontend.audit_change(event, self.sessions.end(&token)).await;
            }
            Ok(Onward {
                cookies: self.cookies.remove(SESSION).into_iter().collect(),
                address: None,
            })
        })
    }

    fn confirm_password<'a>(
        &'a self,
        visitor: &'a Visitor,
        name: &'a str,
        password: &'a str,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move { self.check_password(visitor, name, password).await.map(drop) })
    }

    fn record_refusal(&self, visitor: &Visitor, namespace: &str, subject: &str, reason: &str) {
        let event = self.event(&visitor.extensions, OPEN_PAGE, &self.name(visitor), reason);
        let event = Event { namespace: namespace.into(), subject: subject.to_owned(), ..event };
        self.frontend.audit_refusal(event, visitor.extensions.get::<SignedIn>().is_some());
    }
}
