//! Tells from the head of a request whether the server knows its sender, so that strangers cannot take the memory for large
//! requests (docs/operate/access-control.md#debug-request-unauthorized-permission-denied). This admits nothing: each route still checks its caller.

use std::sync::Arc;

use api::{Caller, Frontend};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use engine::workflows::nexus::callback::TOKEN_HEADER;
use node::outbound::callback_tokens::TokenHolder;

use super::{PageOptions, functions, pages};
use crate::json_api;

/// The extension of a stranger's request whose body is too large. Reading that body fails.
#[derive(Clone, Copy)]
pub(crate) struct Unread;

/// Those who have no valid credential, session or callback token.
pub(crate) struct Strangers {
    pub frontend: Arc<Frontend>,
    /// Sessions only count on the port of the web UI.
    pub pages: Option<PageOptions>,
}

impl Strangers {
    pub(crate) async fn is_from_stranger(&self, head: &Parts) -> bool {
        let access = &self.frontend.access;
        let certificate_name = head.extensions.get().and_then(Caller::certificate_name);
        let credential = access
            .credential(json_api::forwarded(&head.headers).get(AUTHORIZATION), certificate_name)
            .await;
        let has_session = |options| pages::has_session(&self.frontend, options, &head.headers);
        access.principal(&credential).unknown.is_some()
            && !self.pages.as_ref().is_some_and(has_session)
            && !self.is_signed_callback(head)
            && !functions::has_key(&self.frontend, head).await
    }

    /// Only a handler on another server has nothing but its token.
    fn is_signed_callback(&self, head: &Parts) -> bool {
        let token = head.headers.get(TOKEN_HEADER).and_then(|token| token.to_str().ok());
        let both = self.frontend.access.callback_tokens().zip(token);
        head.uri.path().ends_with("/nexus/callback")
            && both.is_some_and(|(tokens, token)| {
                matches!(tokens.holder(token), Some(TokenHolder::External))
            })
    }
}
