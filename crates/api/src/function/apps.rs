//! RegisterApp, SyncApp, DeleteApp and ListFunctions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::offload;
use engine::Namespace;
use engine::events::event_bus::{Request, cron_list, read};
use engine::events::functions::read_functions;
use engine::execution::Kind;
use engine::values::level;
use futures_util::future::BoxFuture;
use net::web_client::web_address;
use node::Node;
use node::outbound::functions::{self, Registered, may_have_credentials};
use node::visibility::{count_groups, kind_is, text_is};
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::FunctionRunStatus;
use store::{Column, Filter, Value};
use tokio::time::sleep;

use super::function_runs::of_endpoints;
use super::{ask_bus, check_signing_key};
use crate::diagnosis::functions::{stuck_runs, with_what_waits};
use crate::recurring::removed;
use crate::{Call, Frontend, WireError};

const TEXT_MAX: usize = 2000;
const SYNC_EVERY: Duration = Duration::from_secs(5);

pub(crate) async fn register(
    Call { frontend, request, namespace, .. }: Call<own::RegisterAppRequest>,
) -> Result<own::RegisterAppResponse, WireError> {
    let app = own::App { update_time: None, ..request.app.unwrap_or_default() };
    if app.name.is_empty()
        || [&app.name, &app.url, &app.sdk, &app.version].iter().any(|text| text.len() > TEXT_MAX)
    {
        return Err(WireError::invalid(format!(
            "An app needs a name. Its name, URL and version may have {TEXT_MAX} bytes."
        )));
    }
    check_signing_key(&frontend, &namespace, &app.signing_key)?;
    // To compile an expression takes much longer than to parse as many bytes of JSON.
    let weight = 16 * app.functions_json.len();
    let read = move || {
        read_functions(&app.name, &app.functions_json)
            .map(|functions| Registered { app, functions })
    };
    let registered = offload::JSON.run(weight, read).await?;
    for function in registered.functions.iter().filter(|function| !function.url.is_empty()) {
        web_address(&function.url).map_err(|why| {
            WireError::invalid(format!("function {}: its address {why}", function.id))
        })?;
    }
    let (node, name) = (&frontend.node, registered.app.name.clone());
    if registered.functions.iter().any(|function| function.needs_new_nodes()) {
        node.levels.require(level::RECURRING, "extended cron expressions").await?;
    }
    let held_back = BTreeMap::from_iter(node.shards.read_bus(&namespace, read::held_back).await?);
    let has_line = |id: &String| held_back.get(id).is_some_and(|counts| counts.waiting > 0);
    let for_bus = registered.functions.iter().filter(|it| it.has_crons() || has_line(&it.id));
    let for_bus = Vec::from_iter(for_bus.map(|function| function.id.clone()));
    removed::keep_cron_functions(&frontend, &namespace, &name, &registered.functions).await?;
    let has_changed =
        node.functions.apps.register(namespace.id, registered, node.clock.now()).await?;
    node.functions.outages.end_all(namespace.id, &name);
    // Also without a change: the last registration may have failed here.
    tell_bus(&frontend, &namespace, for_bus).await?;
    Ok(own::RegisterAppResponse { has_changed })
}

/// Lets the bus follow the catalog: for these functions, and for those that have lost their crons.
async fn tell_bus(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    mut ids: Vec<String>,
) -> Result<(), WireError> {
    let node = &frontend.node;
    let catalog = node.functions.apps.catalogs.of(namespace.id);
    ids.extend(
        node.shards.read_bus(namespace, |found| cron_list::left_over(&catalog, found)).await?,
    );
    if !ids.is_empty() {
        ask_bus(frontend, namespace, Request::Registered(ids)).await?;
    }
    Ok(())
}

pub(crate) async fn sync(
    Call { frontend, request, namespace, metadata }: Call<own::SyncAppRequest>,
) -> Result<own::SyncAppResponse, WireError> {
    web_address(&request.url)
        .map_err(|why| WireError::invalid(format!("The address of the app {why}.")))?;
    let keys = frontend.access.signing_keys(namespace.id);
    // Also without keys: revoking the last one must not switch signatures off.
    let needs_signature = frontend.access.is_on() || !keys.is_empty();
    if let Some(app) =
        functions::sync(&frontend.node.functions.web, &request.url, keys, needs_signature)
            .await
            .map_err(|error| WireError::failed_precondition(error.to_string()))?
    {
        let register = own::RegisterAppRequest { namespace: request.namespace, app: Some(app) };
        let message = register.encode_to_vec().into();
        frontend
            .invoke_own_as(metadata.of_caller(), own::RegisterAppRequest::METHOD, message)
            .await?;
    }
    Ok(own::SyncAppResponse {})
}

/// Syncs an app into the namespace `default` again and again, so that the server follows its code.
pub fn keep_in_sync(frontend: Arc<Frontend>, url: String) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let request = own::SyncAppRequest { namespace: "default".to_owned(), url };
        let mut last_failure = None;
        loop {
            let failure = frontend
                .invoke_own(own::SyncAppRequest::METHOD, request.encode_to_vec().into())
                .await
                .err()
                .map(|error| error.message);
            if let Some(why) = failure.as_ref().filter(|_| failure != last_failure) {
                let url = without_credentials(&request.url);
                tracing::warn!(
                    url,
                    why,
                    "an app of --app-url is not in sync; the server tries again"
                );
            }
            // An app that is starting should not have to wait long.
            sleep(if failure.is_some() { SYNC_EVERY / 5 } else { SYNC_EVERY }).await;
            last_failure = failure;
        }
    })
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<own::DeleteAppRequest>,
) -> Result<own::DeleteAppResponse, WireError> {
    removed::keep_cron_functions(&frontend, &namespace, &request.name, &[]).await?;
    if !frontend.node.functions.apps.delete(namespace.id, &request.name).await? {
        return Err(WireError::not_found("There is no such app."));
    }
    // A bus on another node removes the rows at the next due time, or with the next registration.
    let _ = tell_bus(&frontend, &namespace, Vec::new()).await;
    Ok(own::DeleteAppResponse {})
}

/// The user and the query of a URL may be credentials.
fn without_credentials(url: &str) -> String {
    let (scheme, rest) =
        url.split('?').next().and_then(|url| url.split_once("://")).unwrap_or_default();
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    format!("{scheme}://{}{path}", authority.rsplit('@').next().unwrap_or_default())
}

/// The definitions of the functions have their URLs, so they are left out if any URL has credentials.
fn without_secrets(Registered { app, functions, .. }: &Registered) -> own::App {
    let mut shown = app.clone();
    if !app.url.is_empty() {
        shown.url = without_credentials(&app.url);
    }
    if shown.url != app.url || functions.iter().any(|function| may_have_credentials(&function.url))
    {
        shown.functions_json.clear();
    }
    shown
}

pub(crate) async fn list(
    Call { frontend, request, namespace, .. }: Call<own::ListFunctionsRequest>,
) -> Result<own::ListFunctionsResponse, WireError> {
    Ok(own::ListFunctionsResponse {
        apps: frontend
            .node
            .functions
            .apps
            .list(namespace.id)
            .iter()
            .map(|registered| without_secrets(registered))
            .collect(),
        functions: describe_functions(&frontend, &namespace, None, request.includes_counts).await?,
    })
}

/// The functions that apps have, or `only` this one, by id.
pub(crate) async fn describe_functions(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    only: Option<&str>,
    with_counts: bool,
) -> Result<Vec<own::Function>, WireError> {
    let mut functions = with_what_waits(
        &frontend.node,
        namespace,
        |id| only.is_none_or(|only| only == id),
        with_counts,
    )
    .await?;
    if with_counts && !functions.is_empty() {
        let of_function =
            only.map_or(Filter::True, |id| text_is(Column::WorkflowType, id.to_owned()));
        add_counts(&frontend.node, namespace, of_function, &mut functions).await?;
    }
    Ok(functions.into_values().collect())
}

async fn add_counts(
    node: &Node,
    namespace: &Namespace,
    of_function: Filter,
    functions: &mut BTreeMap<String, own::Function>,
) -> Result<(), WireError> {
    // The names of durable endpoints may contain ids, so they would make too many groups.
    let among =
        |runs| Filter::all(vec![runs, of_function.clone(), Filter::Not(Box::new(of_endpoints()))]);
    let (store, by) = (node.store.as_ref(), [Column::WorkflowType, Column::Status]);
    for (runs, are_stuck) in [(kind_is(Kind::FunctionRun), false), (stuck_runs(), true)] {
        for (group, count) in
            count_groups(store, namespace.id, &among(runs), &by).await?.unwrap_or_default()
        {
            let [Value::Text(id), Value::Int(status)] = &group[..] else { continue };
            let Some(function) = functions.get_mut(id.as_str()) else { continue };
            *match FunctionRunStatus::try_from(*status as i32) {
                _ if are_stuck => &mut function.stuck_count,
                Ok(FunctionRunStatus::Completed) => &mut function.completed_count,
                Ok(FunctionRunStatus::Failed) => &mut function.failed_count,
                Ok(FunctionRunStatus::Canceled) => &mut function.canceled_count,
                _ => &mut function.running_count,
            } += count.cast_signed();
        }
    }
    Ok(())
}
