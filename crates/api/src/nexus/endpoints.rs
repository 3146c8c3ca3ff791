use engine::values::time::Timestamp;
use engine::workflows::nexus::endpoint;
use node::outbound::nexus::endpoints::{Endpoint, Target, Worker};
use proto::temporal::api::nexus::v1::endpoint_target::Variant;
use proto::temporal::api::nexus::v1::{
    Endpoint as ApiEndpoint, EndpointSpec, EndpointTarget, endpoint_target,
};
use proto::temporal::api::operatorservice::v1::{
    CreateNexusEndpointRequest, CreateNexusEndpointResponse, DeleteNexusEndpointRequest,
    DeleteNexusEndpointResponse, GetNexusEndpointRequest, GetNexusEndpointResponse,
    ListNexusEndpointsRequest, ListNexusEndpointsResponse, UpdateNexusEndpointRequest,
    UpdateNexusEndpointResponse,
};
use rpc::page_token::PageTokens;
use uuid::Uuid;

use crate::{About, Call, Frontend, Metadata, WireError};

const PAGE_DEFAULT: i32 = 100;
const PAGE_MAX: i32 = 1000;

pub(crate) async fn create(
    call: Call<CreateNexusEndpointRequest, ()>,
) -> Result<CreateNexusEndpointResponse, WireError> {
    let frontend = call.frontend;
    let spec = spec(&frontend, &call.metadata, call.request.spec)?;
    let now = frontend.node.clock.now();
    let endpoint = frontend.node.nexus.endpoints.create(spec, now).await?;
    Ok(CreateNexusEndpointResponse { endpoint: Some(shown(&frontend, &endpoint)) })
}

pub(crate) async fn update(
    call: Call<UpdateNexusEndpointRequest, ()>,
) -> Result<UpdateNexusEndpointResponse, WireError> {
    let frontend = call.frontend;
    let UpdateNexusEndpointRequest { id, version, spec: wanted } = call.request;
    let spec = spec(&frontend, &call.metadata, wanted)?;
    let now = frontend.node.clock.now();
    let endpoints = &frontend.node.nexus.endpoints;
    let endpoint = endpoints.update(&id, version, spec, now).await?;
    Ok(UpdateNexusEndpointResponse { endpoint: Some(shown(&frontend, &endpoint)) })
}

pub(crate) async fn delete(
    call: Call<DeleteNexusEndpointRequest, ()>,
) -> Result<DeleteNexusEndpointResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    let mut issues: Vec<String> = id_issue(&request.id).into_iter().collect();
    if request.version <= 0 {
        issues.push("endpoint version is non-positive".to_owned());
    }
    if !issues.is_empty() {
        return Err(WireError::invalid(issues.join(", ")));
    }
    frontend.node.nexus.endpoints.delete(&request.id).await?;
    Ok(DeleteNexusEndpointResponse {})
}

pub(crate) async fn get(
    call: Call<GetNexusEndpointRequest, ()>,
) -> Result<GetNexusEndpointResponse, WireError> {
    let frontend = call.frontend;
    let id = call.request.id;
    if let Some(issue) = id_issue(&id) {
        return Err(WireError::invalid(issue));
    }
    let endpoint = frontend.node.nexus.endpoints.get(&id);
    let endpoint = endpoint
        .ok_or_else(|| WireError::not_found(format!("Nexus endpoint with ID `{id}` not found")))?;
    Ok(GetNexusEndpointResponse { endpoint: Some(shown(&frontend, &endpoint)) })
}

/// Lists endpoints. A page token is the id of the first endpoint on the next page.
pub(crate) async fn list(
    call: Call<ListNexusEndpointsRequest, ()>,
) -> Result<ListNexusEndpointsResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    let endpoints = &frontend.node.nexus.endpoints;
    if !request.name.is_empty() {
        let found = endpoints.named(&request.name);
        return Ok(ListNexusEndpointsResponse {
            endpoints: found.iter().map(|e| shown(&frontend, e)).collect(),
            ..Default::default()
        });
    }
    let size = match request.page_size {
        0 => PAGE_DEFAULT,
        size if size < 0 => return Err(WireError::invalid("page_size is negative")),
        size if size > PAGE_MAX => {
            let text = format!("page_size exceeds limit of {PAGE_MAX}");
            return Err(WireError::invalid(text));
        }
        size => size,
    };
    let tokens = PageTokens::new("ListNexusEndpoints", Uuid::nil());
    let from = tokens.name(&request.next_page_token)?;
    // From 1 to 1000.
    let size = usize::try_from(size).unwrap_or(1);
    let mut page = endpoints.page(&from, size + 1);
    let next = page.get(size).map(|endpoint| tokens.token(endpoint.id.as_bytes()));
    page.truncate(size);
    Ok(ListNexusEndpointsResponse {
        next_page_token: next.unwrap_or_default(),
        endpoints: page.iter().map(|e| shown(&frontend, e)).collect(),
    })
}

fn id_issue(id: &str) -> Option<String> {
    if id.is_empty() {
        return Some("endpoint ID not set".to_owned());
    }
    let malformed = || {
        let length = id.len();
        format!("malformed endpoint ID: \"invalid UUID length: {length}\"")
    };
    Uuid::parse_str(id).is_err().then(malformed)
}

/// Checks a specification, and replaces the name of the target's namespace by its id.
fn spec(
    frontend: &Frontend,
    metadata: &Metadata,
    wanted: Option<EndpointSpec>,
) -> Result<Endpoint, WireError> {
    let exists = |name: &str| frontend.namespaces.by_name(name).is_some();
    endpoint::check(wanted.as_ref(), exists, &frontend.limits)?;
    let wanted = wanted.unwrap_or_default();
    let target = match wanted.target.and_then(|target| target.variant) {
        Some(Variant::Worker(worker)) => {
            let about = About::TaskQueue(&worker.task_queue);
            let namespace = frontend.admit_elsewhere(metadata, &worker.namespace, &about)?;
            Some(Target::Worker(Worker {
                namespace_id: namespace.id.as_bytes().to_vec(),
                task_queue: worker.task_queue,
            }))
        }
        Some(Variant::External(external)) => Some(Target::External(external.url)),
        None => None,
    };
    let EndpointSpec { name, description, .. } = wanted;
    Ok(Endpoint { name, description, target, ..Default::default() })
}

fn shown(frontend: &Frontend, endpoint: &Endpoint) -> ApiEndpoint {
    let variant = endpoint.target.as_ref().map(|target| match target {
        Target::Worker(worker) => {
            let namespace = frontend.namespaces.by_id(worker.namespace());
            Variant::Worker(endpoint_target::Worker {
                namespace: namespace.map_or_else(String::new, |entry| entry.record.name.clone()),
                task_queue: worker.task_queue.clone(),
            })
        }
        Target::External(url) => Variant::External(endpoint_target::External { url: url.clone() }),
    });
    let modified = (endpoint.modified_time != 0).then_some(endpoint.modified_time);
    ApiEndpoint {
        version: endpoint.version,
        id: endpoint.id.clone(),
        spec: Some(EndpointSpec {
            name: endpoint.name.clone(),
            description: endpoint.description.clone(),
            target: Some(EndpointTarget { variant }),
        }),
        created_time: Some(Timestamp(endpoint.created_time).to_proto()),
        last_modified_time: modified.map(|time| Timestamp(time).to_proto()),
        url_prefix: format!("/nexus/endpoints/{}/services", endpoint.id),
    }
}
