//! **ui renders the web UI**: HTML pages about workflows, task queues, schedules and the server.
//!
//! The pages call the server's API through [`Api`] and have no other source of data. So scripts can get whatever a page
//! shows. Only the operator's codec server makes payloads readable. May use `base`, `client`, `due-times`, `sdk-failures` and
//! `runbooks`, and nothing of the server.
//!
//! - [`kit`]: what pages are built from.
//! - [`routes`]: declares pages, each with the role that it needs.
//! - [`offers`]: takes out of a page what the visitor may not do.
//! - [`headers`]: keeps other web sites out.
//! - [`public_path`]: puts all pages under a path.
//! - [`frame`]: what is around every page: the search, the navigation, the icons.
//! - [`pages`]: one file for each page.
//! - [`audit_export`]: a file to download.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

mod assets;
mod audit_export;
mod direction;
mod frame;
mod headers;
mod kit;
mod navigation;
mod offers;
mod pages;
mod public_path;
mod routes;

pub use audit_export::AuditFormat;
pub use headers::add_security_headers;
pub use kit::api::sign_in::{
    Onward, Proof, SSO_CALLBACK, SignIn, SignedIn, SsoAnswer, has_bearer_token,
};
pub use kit::api::{Api, Codec, CodecCall, Failure, Visitor};
pub use kit::forgery::is_same_origin;
pub use kit::view::{REFRESH, segment};
pub use public_path::under_path;
pub use runbooks::Runbook;

use std::sync::Arc;

use axum::Router;
use axum::middleware::map_response;
use axum::response::Response;

/// All pages, for a server whose API is `api`.
pub fn router(api: Arc<dyn Api>) -> Router {
    pages::routes(kit::api::Server(api)).layer(map_response(async |mut response: Response| {
        add_security_headers(response.headers_mut());
        response
    }))
}
