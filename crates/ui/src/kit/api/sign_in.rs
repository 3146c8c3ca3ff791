//! What the pages need of a server with access control. The server has the sessions and checks all secrets; the pages
//! only ask for them.

use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue};
use futures_util::future::BoxFuture;
use proto::steadfast::api::v1::Role;

use super::{Failure, Visitor};

/// The page to which the provider of single sign-on sends the browser back.
pub const SSO_CALLBACK: &str = "/sign-in/callback";

/// Whether a request brings a key or a token. A proxy may have left a password of its own in the same header.
pub fn has_bearer_token(headers: &HeaderMap) -> bool {
    let start = headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().get(..7));
    start.is_some_and(|start| start.eq_ignore_ascii_case(b"bearer "))
}

/// Signs visitors in and out. The message of each [`Failure`] is a sentence for the visitor.
pub trait SignIn: Send + Sync {
    /// Whether the role `own` allows all that `needed` allows.
    fn includes(&self, own: Role, needed: Role) -> bool;

    /// Whether there is a provider of single sign-on.
    fn has_sso(&self) -> bool;

    /// The address to which the provider sends browsers back, without a path, if the visitor seems to use another one.
    fn other_sso_origin(&self, visitor: &Visitor) -> Option<&str>;

    /// Sends the browser to the provider. `next` is the page that the visitor wants.
    fn begin_sso<'a>(
        &'a self,
        visitor: &'a Visitor,
        next: &'a str,
    ) -> BoxFuture<'a, Result<Onward, Failure>>;

    /// Begins a session, and ends the one that the browser had.
    fn sign_in<'a>(
        &'a self,
        visitor: &'a Visitor,
        proof: Proof<'a>,
    ) -> BoxFuture<'a, Result<Onward, Failure>>;

    /// Ends the browser's session.
    fn sign_out<'a>(&'a self, visitor: &'a Visitor) -> BoxFuture<'a, Result<Onward, Failure>>;

    /// Checks a password. Wrong ones count towards the same limits as those of a sign-in.
    fn confirm_password<'a>(
        &'a self,
        visitor: &'a Visitor,
        name: &'a str,
        password: &'a str,
    ) -> BoxFuture<'a, Result<(), Failure>>;

    /// Records that a page refused the visitor before it called the API. `subject` is the method and the path.
    fn record_refusal(&self, visitor: &Visitor, namespace: &str, subject: &str, reason: &str);
}

/// How visitors show who they are.
#[derive(Clone, Copy)]
pub enum Proof<'a> {
    Password {
        name: &'a str,
        password: &'a str,
    },
    /// The password that the visitor has set in this very request. The limits for guesses do not apply.
    NewPassword {
        name: &'a str,
        password: &'a str,
    },
    Key(&'a str),
    Sso(SsoAnswer<'a>),
}

/// What the provider sends to [`SSO_CALLBACK`]. Missing values are empty.
#[derive(Clone, Copy)]
pub struct SsoAnswer<'a> {
    pub state: &'a str,
    pub code: &'a str,
    pub issuer: &'a str,
    pub error: &'a str,
}

/// What the browser gets after a step.
#[derive(Default)]
pub struct Onward {
    /// Values of `Set-Cookie`.
    pub cookies: Vec<HeaderValue>,
    /// Where it goes next, if the server knows.
    pub address: Option<String>,
}

/// The server adds this extension to the request of a visitor whom it knows.
#[derive(Clone)]
pub struct SignedIn {
    /// A secret of the session that each form must bring. `None` if a header or a certificate identifies the visitor.
    pub form_token: Option<String>,
}
