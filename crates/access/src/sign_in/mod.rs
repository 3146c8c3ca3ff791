//! What the web UI needs to know its visitors (docs/operate/sign-in.md). `http-port/pages` connects it with requests and cookies.
//!
//! - [`sessions`]: who has signed in, in the registry. [`token`]: the secret in the browser's cookie.
//! - [`guesses`]: slows down those who guess passwords, or sign in again and again. [`queue`]: lets known users pass them.
//! - [`provider`]: talks to the provider of single sign-on. [`attempt`]: one sign-in with it.
//!
//! May use the accounts, and the registry.

mod attempt;
mod guesses;
mod provider;
mod queue;
mod sessions;
mod token;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use node::registry::Registries;
use tokio::time::Instant;

pub use self::attempt::{ATTEMPT_TIME, Attempt};
pub use self::guesses::{Guesser, Guesses, Spent, browser_mark};
pub use self::provider::OidcOptions;
pub use self::provider::{Authorization, Provider, SsoError};
pub use self::queue::PasswordQueue;
pub use self::sessions::SessionOptions;
pub use self::sessions::{Browser, NewSession, Session, Sessions};
pub use self::token::{SessionId, SessionToken};
use super::control::OpenError;
use super::first_admin;

/// What a server with access control keeps for its web UI.
#[derive(Clone)]
pub struct SignIn {
    pub sessions: Arc<Sessions>,
    pub guesses: Arc<Guesses>,
    /// `None` without single sign-on.
    pub provider: Option<Arc<Provider>>,
}

impl SignIn {
    pub fn open(
        registries: &Registries,
        options: SignInOptions,
    ) -> BoxFuture<'_, Result<Self, OpenError>> {
        Box::pin(async move {
            let provider = options.oidc.map(Provider::new).transpose()?;
            let settings = provider.as_ref().map(Provider::settings);
            let sessions = Arc::new(Sessions::open(registries, options.sessions, settings).await?);
            let guesses = Arc::new(Guesses::new(Instant::now()));
            Ok(Self { sessions, guesses, provider: provider.map(Arc::new) })
        })
    }

    /// For a server that has made the first admin anew. The key may be the same as before, and its sessions would go on.
    pub async fn sign_out_first_admin(&self) {
        for principal in first_admin::PRINCIPALS {
            if let Err(error) = self.sessions.end_all(principal).await {
                tracing::warn!(%error, "the sessions of {principal} have only ended until the next start");
            }
        }
    }
}

/// How people sign in to the web UI of a server with access control.
#[derive(Debug, Clone, Default)]
pub struct SignInOptions {
    pub sessions: SessionOptions,
    /// Without them, people sign in with passwords and API keys.
    pub oidc: Option<OidcOptions>,
}
