//! Methods that only return why they are not served. For methods that are switched off in Temporal's server, the
//! answers are the same as there, so that clients which try them continue.

use proto::Request;
use proto::temporal::api::errordetails::v1::PermissionDeniedFailure;
use rpc::error::WireError;
use tonic::Code;

use super::Call;

type Refusal = Result<(), WireError>;

pub(crate) async fn version_sets<R: Request>(_: Call<R>) -> Refusal {
    Err(deprecated("v0.1 (Version Set-based"))
}

pub(crate) async fn versioning_rules<R: Request>(_: Call<R>) -> Refusal {
    Err(deprecated("v0.2 (Rules-based"))
}

fn deprecated(version: &str) -> WireError {
    let text = format!("Worker versioning {version}, deprecated) is disabled on this namespace.");
    WireError::new(Code::PermissionDenied, text).with(&PermissionDeniedFailure::default())
}

pub(crate) async fn early_deployments<R: Request>(_: Call<R>) -> Refusal {
    Err(WireError::unimplemented(
        "Deployments are deprecated and no longer supported, use Worker Deployments instead",
    ))
}

pub(crate) async fn workflow_rules<R: Request>(_: Call<R>) -> Refusal {
    Err(WireError::unimplemented(format!("method {} not supported", R::METHOD)))
}

pub(crate) async fn worker_config<R: Request>(_: Call<R>) -> Refusal {
    Err(WireError::unimplemented(format!("{} command is not enabled.", R::METHOD)))
}

pub(crate) async fn not_served<R: Request>(_: Call<R, ()>) -> Refusal {
    let text = format!("{} is not served by this version of Steadfast", R::METHOD);
    Err(WireError::unimplemented(text))
}
