//! What happens before each page: it learns who the visitor is, and refuses forged forms.

use crate::kit::account::Account;
use crate::kit::api::sign_in::SignedIn;
use crate::kit::api::{Failure, Server};
use crate::kit::forgery::{has_token, is_same_origin};
use crate::kit::view::View;
use axum::RequestExt;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use proto::steadfast::api::v1::DescribeCallerRequest;

use crate::routes::Guarded;

/// Adds the visitor's [`Account`] to the request. Each request asks for the roles, so a change applies at once.
pub(super) async fn identify(
    State(server): State<Server>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(sign_in) = server.0.sign_in() else { return next.run(request).await };
    request.extensions_mut().insert(Guarded);
    if let Some(SignedIn { form_token }) = request.extensions().get().cloned() {
        let Ok(view) = request.extract_parts_with_state::<View, _>(&server).await;
        match view.call(DescribeCallerRequest {}).await {
            Ok(caller) => {
                let account = Account::new(caller.principal, caller.grants, form_token, sign_in);
                request.extensions_mut().insert(account);
            }
            // The session has ended just now.
            Err(Failure {
                code: Failure::PERMISSION_DENIED | Failure::UNAUTHENTICATED, ..
            }) => {}
            Err(failure) => return (failure.status(), failure.message).into_response(),
        }
    }
    next.run(request).await
}

pub(super) async fn refuse_forged_forms(
    State(server): State<Server>,
    mut request: Request,
    next: Next,
) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    let Ok(view) = request.extract_parts_with_state::<View, _>(&server).await;
    let refuse = |reason: &str| {
        if let Some(sign_in) = view.sign_in() {
            let path = view.address.split('?').next().unwrap_or_default();
            sign_in.record_refusal(view.visitor(), "", &format!("POST {path}"), reason);
        }
        Failure::new(Failure::PERMISSION_DENIED, reason).into_response()
    };
    if !is_same_origin(request.headers()) {
        return refuse("another web site sent this form, so nothing was changed");
    }
    // A sign-in does not act for the session that the browser has. Its page may be older than that session.
    let acts_for_session = request.uri().path() != super::sign_in::PATH;
    let token = view.account().and_then(|account| account.form_token.as_deref());
    let Some(token) = token.filter(|_| acts_for_session) else { return next.run(request).await };
    // The server has read the body already, and has limited its size.
    let (head, body) = request.into_parts();
    match to_bytes(body, usize::MAX).await {
        Ok(form) if has_token(&form, token) => {
            next.run(Request::from_parts(head, Body::from(form))).await
        }
        _ => refuse("this form is not from a page of your current session; open the page again"),
    }
}
