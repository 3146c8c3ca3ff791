//! What one can do with many jobs or function runs at once (docs/guides/bulk-actions.md): the count and a sample first, then the start of a
//! bulk action. [`super::batches`] shows its progress.

mod act;
mod page;
pub(super) mod words;

use axum::response::Response;

pub(super) use self::act::Asked;
pub(super) use self::page::{form, start, start_unless_fewer};
use crate::kit::account::WRITE;
use crate::kit::api::Failure;
pub(crate) use crate::kit::component::bulk_link::{for_jobs, for_runs};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::pages::action::Action;
use crate::routes::Routes;

/// The actions on jobs are among those of their queue's `/change`.
pub(crate) fn routes() -> Routes {
    Routes::new().form(
        "/namespaces/{namespace}/start-bulk-action",
        WRITE,
        form_for_runs,
        start_for_runs,
    )
}

async fn form_for_runs(view: View, values: Values) -> Result<Response, Failure> {
    form(&view, Asked::of_runs(&values).ok_or_else(Action::unknown)?).await
}

async fn start_for_runs(view: View, values: Values) -> Result<Response, Failure> {
    start(&view, Asked::of_runs(&values).ok_or_else(Action::unknown)?).await
}
