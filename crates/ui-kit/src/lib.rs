//! **ui-kit has what the pages of the web UI are built from.** It knows no page.
//!
//! May use `proto`, `sdks`, `prose` and `runbooks`, and nothing of the server.
//!
//! - [`api`]: typed calls of the API.
//! - [`account`]: who the visitor is, and which roles they have.
//! - [`forgery`]: keeps the forms of other web sites out.
//! - [`codec`]: has the codec server decode and encode payloads.
//! - [`payloads`]: finds payloads in messages of any type.
//! - [`view`]: what every page needs: the caller, the namespace, the time and the time zone.
//! - [`component`]: the parts of pages. One function for each class of the style sheet, with the same name.
//! - [`listing`]: lists with a filter, an order and pages.
//! - [`values`]: what came in the query of an address or in a form.
//! - [`words`]: times, spans and numbers as text.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod account;
pub mod api;
pub mod codec;
pub mod component;
pub mod forgery;
pub mod listing;
pub mod payloads;
pub mod values;
pub mod view;
pub mod words;
