//! Cron functions as recurring work. The catalog says which there are, and the rows of the event bus how they fare.

use std::sync::Arc;

use engine::Namespace;
use engine::events::event_bus::{Request, cron_list};
use engine::events::functions::Function;
use engine::values::recurring::Detail;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, ListRecurringWorkRequest, ListRecurringWorkResponse,
    RecurringAction, RecurringKey, RecurringWork,
};
use text::search::Needle;

use crate::{Frontend, WireError};

/// The page token is the id of the last function.
pub(super) async fn list(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    request: &ListRecurringWorkRequest,
) -> Result<ListRecurringWorkResponse, WireError> {
    let catalog = frontend.node.functions.apps.catalogs.of(namespace.id);
    let (needle, size) = (Needle::new(&request.search), request.page_size.unsigned_abs() as usize);
    let after = &request.next_page_token[..];
    let mut functions = Vec::from_iter(catalog.functions());
    functions.retain(|it| it.has_crons() && it.id.as_bytes() > after && needle.is_in(&it.id));
    let last = if functions.len() > size { functions[size - 1].id.clone() } else { String::new() };
    functions.truncate(size);
    let work = read(frontend, namespace, &functions, Detail::of_list(request)).await?;
    Ok(ListRecurringWorkResponse { work, next_page_token: last.into() })
}

pub(super) async fn describe(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
) -> Result<RecurringWork, WireError> {
    let function = find(frontend, namespace, &key.id).await?;
    let mut work = read(frontend, namespace, &[&function], Detail::Whole).await?;
    work.pop().ok_or_else(not_found)
}

pub(super) async fn change(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    key: &RecurringKey,
    request: &ChangeRecurringWorkRequest,
) -> Result<(), WireError> {
    let function_id = find(frontend, namespace, &key.id).await?.id.clone();
    let asked = match request.action() {
        RecurringAction::Run => Request::RunCron {
            function_id,
            request_id: request.request_id.clone(),
            time: frontend.node.clock.read().wall(),
        },
        RecurringAction::Pause => {
            Request::Pause { function_id, reason: request.reason.clone(), allows_queues: true }
        }
        RecurringAction::Resume => Request::Resume { function_id },
        RecurringAction::SetGracePeriod => {
            Request::SetGracePeriod { function_id, period: request.grace_period }
        }
        RecurringAction::Unspecified => return Ok(()),
    };
    let response = frontend.node.shards.ask_bus(namespace, asked).await?;
    if request.action() == RecurringAction::Run && response.ids.is_empty() {
        return Err(WireError::failed_precondition(
            "The function is a singleton, and a run is still open. Wait for its end, or cancel it.",
        ));
    }
    Ok(())
}

async fn read(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    functions: &[&Arc<Function>],
    detail: Detail,
) -> Result<Vec<RecurringWork>, WireError> {
    let (shards, now) = (&frontend.node.shards, frontend.node.clock.read().wall());
    Ok(shards.read_bus(namespace, |found| cron_list::work(functions, now, detail, found)).await?)
}

async fn find(
    frontend: &Frontend,
    namespace: &Namespace,
    id: &str,
) -> Result<Arc<Function>, WireError> {
    let apps = &frontend.node.functions.apps;
    if !apps.have_function(namespace.id, id).await? {
        return Err(not_found());
    }
    let catalog = apps.catalogs.of(namespace.id);
    catalog.function(id).filter(|it| it.has_crons()).cloned().ok_or_else(not_found)
}

fn not_found() -> WireError {
    WireError::not_found("No app has a function with this id and a cron trigger.")
}
