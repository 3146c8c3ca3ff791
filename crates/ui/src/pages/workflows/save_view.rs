//! Saves a view, or deletes one.

use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::listing::list::List;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use proto::steadfast::api::v1::{DeleteSavedViewRequest, SaveViewRequest, SavedView};

use super::page;

pub(super) async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let list = List::read(&typed);
    let sort = list.sort.clone();
    let saved = SavedView {
        name: typed.needed("name", "A view needs a name."),
        query: list.query.clone(),
        columns: list.columns.clone(),
        descending: sort.as_ref().is_some_and(|sort| sort.descending),
        order_by: sort.map(|sort| sort.column).unwrap_or_default(),
    };
    let request = SaveViewRequest { namespace: view.namespace.clone(), view: Some(saved) };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&list.address(&view.link(["workflows"]))).into_response()),
        None => page::show(view, typed).await,
    }
}

pub(super) async fn delete(view: View, typed: Typed) -> Result<Response, Failure> {
    let name = typed.raw("name").to_owned();
    view.call(DeleteSavedViewRequest { namespace: view.namespace.clone(), name }).await?;
    Ok(Redirect::to(&view.link(["workflows"])).into_response())
}
