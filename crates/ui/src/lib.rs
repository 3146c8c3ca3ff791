//! **ui renders the web UI**: HTML pages about workflows, task queues, schedules and the server.
//!
//! The pages call the server's API through [`Api`] and have no other source of data. So scripts can get whatever a page
//! shows. Only the operator's codec server makes payloads readable. May use `proto`, `sdks` and `prose`, and nothing of the server.
//!
//! - [`api`]: typed calls of the API.
//! - [`account`]: who the visitor is, and which roles they have.
//! - [`routes`]: declares pages, each with the role that it needs.
//! - [`offers`]: takes out of a page what the visitor may not do.
//! - [`forgery`], [`headers`]: keep other web sites out.
//! - [`codec`]: has the codec server decode and encode payloads.
//! - [`payloads`]: finds payloads in messages of any type.
//! - [`view`]: what every page needs: the caller, the namespace, the time and the time zone.
//! - [`frame`]: what is around every page: the search, the navigation, the icons.
//! - [`component`]: the parts of pages. One function for each class of the style sheet, with the same name.
//! - [`listing`]: lists with a filter, an order and pages.
//! - [`pages`]: one file for each page.
//! - [`runbooks`]: the runbooks, and which of them helps with a problem.
//! - [`audit_export`]: a file to download.
//! - [`values`]: what came in the query of an address or in a form.
//! - [`words`]: times, spans and numbers as text.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

mod account;
mod api;
mod assets;
mod audit_export;
mod codec;
mod component;
mod forgery;
mod frame;
mod headers;
mod listing;
mod offers;
mod pages;
mod payloads;
mod routes;
mod values;
mod view;
mod words;

pub use api::sign_in::{
    Onward, Proof, SSO_CALLBACK, SignIn, SignedIn, SsoAnswer, has_bearer_token,
};
pub use api::{Api, Codec, CodecCall, Failure, Visitor};
pub use audit_export::AuditFormat;
pub use forgery::is_same_origin;
pub use headers::add_security_headers;
pub use runbooks::Runbook;
pub use view::{REFRESH, segment};

use std::sync::Arc;

use axum::Router;
use axum::middleware::map_response;
use axum::response::Response;

/// All pages, for a server whose API is `api`.
pub fn router(api: Arc<dyn Api>) -> Router {
    pages::routes(api::Server(api)).layer(map_response(async |mut response: Response| {
        add_security_headers(response.headers_mut());
        response
    }))
}
