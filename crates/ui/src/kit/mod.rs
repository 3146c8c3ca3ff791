//! What the pages of the web UI are built from. It knows no page.
//!
//! May use `base`, `client`, `proto`, `sdk-failures`, `text` and `runbooks`, and nothing of the server.
//!
//! - [`api`]: the way to the API.
//! - [`account`]: who the visitor is, and which roles they have.
//! - [`forgery`]: keeps the forms of other web sites out.
//! - [`codec`]: has the codec server decode and encode payloads.
//! - [`payloads`]: finds payloads in messages of any type.
//! - [`view`]: what every page needs: the caller, the namespace, the time and the time zone.
//! - [`component`]: the parts of pages. One function for each class of the style sheet, with the same name.
//! - [`listing`]: lists with a filter, an order and pages.
//! - [`values`]: what came in the query of an address or in a form.
//! - [`words`]: times, spans and numbers as text.

pub(crate) mod account;
pub(crate) mod api;
pub(crate) mod codec;
pub(crate) mod component;
pub(crate) mod forgery;
pub(crate) mod listing;
pub(crate) mod payloads;
pub(crate) mod values;
pub(crate) mod view;
pub(crate) mod words;
